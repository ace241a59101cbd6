"""Old name -> where that is now: modules, classes and functions of released versions. ``aldsgd.compat.names`` asks."""

#: Module or package that was moved as a whole -> its name today. Both names give the same module object, and
#: ``python -m OLD_NAME`` runs the new one. The submodules of a package move with it.
RELOCATED: dict[str, str] = {
    "experiments.alone": "experiments.studies.robustness.alone",
    "experiments.async_scale": "experiments.studies.asynchronous.async_scale",
    "experiments.bench": "experiments.tools.bench",
    "experiments.check": "experiments.tools.check",
    "experiments.cifar10_short": "experiments.studies.robustness.cifar10_short",
    "experiments.compare": "experiments.tools.compare",
    "experiments.compression": "experiments.studies.other_methods.compression",
    "experiments.degree_effect": "experiments.studies.robustness.degree_effect",
    "experiments.doubts": "experiments.studies.robustness.doubts",
    "experiments.equal_time": "experiments.studies.leader_choice.equal_time",
    "experiments.faults": "experiments.studies.heterogeneity.faults",
    "experiments.field": "experiments.studies.other_methods.field",
    "experiments.field_rates": "experiments.searches.field_rates",
    "experiments.flat": "experiments.studies.robustness.flat",
    "experiments.gossip_diloco": "experiments.studies.other_methods.gossip_diloco",
    "experiments.gossip_diloco_rates": "experiments.searches.gossip_diloco_rates",
    "experiments.groupnorm": "experiments.studies.robustness.groupnorm",
    "experiments.half_hour": "experiments.tools.half_hour",
    "experiments.half_rates": "experiments.studies.robustness.half_rates",
    "experiments.heterogeneous": "experiments.studies.heterogeneity.heterogeneous",
    "experiments.judges": "experiments.studies.leader_choice.judges",
    "experiments.language": "experiments.studies.other_methods.language",
    "experiments.language_rates": "experiments.searches.language_rates",
    "experiments.leader_rates": "experiments.searches.leader_rates",
    "experiments.leaders": "experiments.studies.leader_choice.leaders",
    "experiments.leaders_cifar10": "experiments.studies.leader_choice.leaders_cifar10",
    "experiments.local_steps": "experiments.studies.other_methods.local_steps",
    "experiments.losses": "experiments.studies.asynchronous.losses",
    "experiments.lost_workers": "experiments.tools.lost_workers",
    "experiments.momentum": "experiments.studies.robustness.momentum",
    "experiments.non_iid": "experiments.studies.heterogeneity.non_iid",
    "experiments.own_rates": "experiments.searches.own_rates",
    "experiments.pack": "experiments.tools.pack",
    "experiments.plan": "experiments.tools.plan",
    "experiments.proposal": "experiments.studies.leader_choice.proposal",
    "experiments.published": "experiments.main_result",
    "experiments.real_links": "experiments.tools.real_links",
    "experiments.referee": "experiments.studies.other_methods.referee",
    "experiments.reference": "experiments.shared.reference",
    "experiments.running.absent_data": "experiments.cli.absent_data",
    "experiments.running.notebook": "experiments.cli.notebook",
    "experiments.running.paper_plan": "experiments.cli.paper_plan",
    "experiments.schedules": "experiments.studies.other_methods.schedules",
    "experiments.sensitivity": "experiments.studies.robustness.sensitivity",
    "experiments.sixteen_workers": "experiments.studies.robustness.sixteen_workers",
    "experiments.skew": "experiments.studies.heterogeneity.skew",
    "experiments.soak": "experiments.tools.soak",
    "experiments.staleness": "experiments.studies.asynchronous.staleness",
    "experiments.starts": "experiments.studies.robustness.starts",
    "experiments.stragglers": "experiments.studies.asynchronous.stragglers",
    "experiments.theory_assumptions": "experiments.theory.assumptions",
    "experiments.theory_fading": "experiments.theory.fading",
    "experiments.theory_floor": "experiments.theory.floor",
    "experiments.theory_gossip": "experiments.theory.gossip",
    "experiments.theory_leader_mixing": "experiments.theory.leader_mixing",
    "experiments.theory_lies": "experiments.theory.lies",
    "experiments.theory_lsgd": "experiments.theory.lsgd",
    "experiments.theory_observed": "experiments.shared.theory.observed",
    "experiments.theory_orders": "experiments.theory.orders",
    "experiments.theory_rate": "experiments.theory.rate",
    "experiments.theory_scaling": "experiments.theory.scaling",
    "experiments.theory_selection": "experiments.theory.selection",
    "experiments.theory_spectrum": "experiments.theory.spectrum",
    "experiments.theory_staleness": "experiments.theory.staleness",
    "experiments.tuning": "experiments.searches.tuning",
    "experiments.tuning_debt": "experiments.studies.other_methods.tuning_debt",
    "experiments.who_leads": "experiments.studies.leader_choice.who_leads",
}
#: Package of today -> modules that it has taken in, by what they were called within theirs, and are called now.
ROOMS = {
    "aldsgd": "selections:al_dsgd",
    "aldsgd.asynchronous": "clocks events mailbox peers training.events:events training.mailbox:mailbox "
    "training.peers:peers training.virtual_time:virtual_time virtual:virtual_time",
    "aldsgd.data": "datasets differences:heterogeneity judging:shards tasks "
    "data.published:torchvision_sets data.judging:shards",
    "aldsgd.files": "data.arff:table_formats data.cells:cells data.columns:columns data.files:loading "
    "data.gaps:missing_codes data.headings:headings data.images:images data.letters:encodings "
    "data.own_names:data_names data.pixels:pixels data.rows:text_rows data.sheets:table_formats data.tables:tables "
    "data.targets:columns data.totals:total_rows data.workbooks:workbooks edge_file:graph_file "
    "graph_formats:graph_file graph_layouts graph_matrix:graph_layouts graph_reading graph_table "
    "graph_words:graph_reading own_files:loading own_names:data_names",
    "aldsgd.graphs": "links matchings mixing:weights paper_graphs:paper schedules topology",
    "aldsgd.method": "algorithm codecs iteration methods:catalogue neighbourhood step wrapper:algorithm",
    "aldsgd.network": "crossings:messages defences distrust:faulty_network faults finite:nonfinite "
    "network.byzantine:faulty_network network.local:one_process world",
    "aldsgd.own_loop": "elastic:membership frameworks launch workers.average:average workers.elastic:elastic_group "
    "workers.gathered:model_row workers.one_worker:one_worker workers.proxy:wrapped_optimizer "
    "workers.states:method_state workers.trained:model_row workers.wrapped:wrapped_optimizer",
    "aldsgd.own_loop.frameworks": "frameworks.accelerate:accelerate frameworks.hugging_face:hugging_face "
    "frameworks.lightning:lightning",
    "aldsgd.records": "environment:provenance listings runs",
    "aldsgd.support": "cache choices commands console errors installation parts:installation statistics streams "
    "values:as_python",
    "aldsgd.theory": "theory_adversary:adversary theory_leaders:leaders theory_records:records trajectories "
    "theory.watched:virtual_time",
    "aldsgd.training": "checkpoint identity result settings stepper trainers:start_run watching "
    "training.entry:start_run training.passes:gradients training.remarks:unused_settings",
    "aldsgd.workers": "engines evaluation local:optimizer models precision rows:flat_models saving:saved_models "
    "stacked workers.rows:flat_models workers.hosted:virtual_workers",
    "baselines": "annealed:dsgd_ac registry:discovery",
    "experiments.tools.bench": "bench_gpu:gpu bench_network:network engine_agreement:agreement",
    "experiments.report": "report.typed:paper_numbers report.studies:discovery report.primary:primary_comparisons",
    "experiments.running": "command configuration one_run options pool run_help run_options runner samples script",
    "experiments.shared": "claimed mistakes:known_mistakes old_common:compat rates theory_common today:modern_gossip "
    "travel:offline_machines verdicts",
}
#: What tables/ held -> modules of experiments/ that do now.
TABLES = {
    "base": "report.cells report.captions report.columns report.runs", "catalogue": "report.inventory",
    "claims": "report.claims_page report.claims", "commands": "report.inventory",
    "compared": "report.columns baseline_audit who_leads", "comparison": "report.comparison",
    "cost": "report.inventory", "excerpts": "report.excerpts", "experiments": "degree_effect communication",
    "faults": "faults", "field": "field", "flat": "flat", "language": "language", "links": "report.links",
    "measures": "report.claims", "named": "report.named", "paper": "report.claims_page", "policies": "final_accuracy",
    "primary": "report.primary", "promises": "proposal", "published": "published", "prose": "report.named",
    "referee": "referee", "query": "report.runs", "rates": "tuning sensitivity report.runs",
    "refused": "report.inventory", "soak": "soak", "terminal": "report.terminal",
    "theory_verdicts": "report.statements", "today": "shared.modern_gossip schedules",
    "virtual": "stragglers async_scale",
}  # fmt: skip
#: Scripts that are ``figures.all --only NAME`` now.
DRAWN = (
    "ablation compression equal_time field_rates heterogeneous leader_rates leaders leaders_cifar10 "
    "local_steps non_iid own_rates proposal staleness who_leads"
)
FIGURES = {f"figures.{name}": "figures.all" for name in DRAWN.split()}
#: Module that is gone -> all those that hold its names now; a script is the first.
MOVED = {
    f"{room.partition('.')[0]}.{old}": f"{room}.{new or old}"
    for room, modules in ROOMS.items()
    for old, _, new in (module.partition(":") for module in modules.split())
}
MOVED |= {f"tables.{old}": " ".join(f"experiments.{name}" for name in new.split()) for old, new in TABLES.items()}
MOVED |= FIGURES | {
    "tables": "",
    "aldsgd.communication": "aldsgd.graphs.links aldsgd.method.step",
    "aldsgd.distributed": "aldsgd.network.processes aldsgd.network.messages",
    "aldsgd.files.matrix_file": "aldsgd.compat.matrix_file",
    "aldsgd.image_files": "aldsgd.files.images aldsgd.files.pixels aldsgd.data.torchvision_sets",
    "aldsgd.leaders": "aldsgd.al_dsgd_variants aldsgd.al_dsgd",
    "aldsgd.quadratics": "aldsgd.theory.quadratics aldsgd.theory.selection",
    "aldsgd.theory_mixing_statements": "experiments.theory_leader_mixing experiments.theory_spectrum",
    "aldsgd.theory_observed": "experiments.theory_observed experiments.shared.compat",
    "aldsgd.theory_training_statements": "experiments.theory_rate experiments.report.statements",
    "aldsgd.theory_verdicts": "experiments.report.statements",
    "experiments.common": "experiments.shared.compat experiments.running.script experiments.shared.scales",
    "experiments.report.discovery": "experiments.study.catalogue experiments.compat.study experiments.report.named",
    "experiments.report.paper.results": "experiments.study.results experiments.study.lookup",
    "experiments.report.paper.terminal": "experiments.report.terminal experiments.compat.commands",
    "experiments.running.overrides": "experiments.study.overrides experiments.cli.override_options",
    "experiments.running.study": "experiments.compat.study experiments.study.definition experiments.study.catalogue",
    "experiments.running.study_command": "experiments.compat.study_command experiments.cli.study_command "
    "experiments.cli.request",
    "experiments.running.study_output": "experiments.cli.output experiments.compat.commands",
    "experiments.scales": "experiments.shared.scales experiments.running.script experiments.shared.compat",
}
#: Module -> others that hold names which it gave away before it went, or still stands without.
GIVEN = {
    "aldsgd.theory.setting": "aldsgd.theory.graph_input",
    "aldsgd.al_dsgd": "aldsgd.al_dsgd_variants",
    "aldsgd.al_dsgd_variants": "aldsgd.al_dsgd",
    "aldsgd.algorithm": "aldsgd.method.iteration aldsgd.graphs aldsgd.method.catalogue",
    "aldsgd.clocks": "aldsgd.support.streams",
    "aldsgd.data": "aldsgd.data.shards aldsgd.data.datasets aldsgd.data.torchvision_sets aldsgd.files.images",
    "aldsgd.data.images": "aldsgd.files.pixels aldsgd.data.torchvision_sets",
    "aldsgd.network": "aldsgd.network.one_process",
    "aldsgd.records": "aldsgd.records.store aldsgd.records.writer aldsgd.records.listings aldsgd.records.provenance",
    "aldsgd.step": "aldsgd.training.stepper",
    "aldsgd.theory": "aldsgd.theory.bounds aldsgd.theory.spectra",
    "aldsgd.theory.leaders": "aldsgd.graphs.weights",
    "aldsgd.theory_leaders": "aldsgd.graphs.weights",
    "aldsgd.training": "aldsgd.training.trainer aldsgd.training.start_run",
    "aldsgd.workers": "aldsgd.workers.virtual_workers",
    "experiments.bench": "experiments.tools.bench.common experiments.tools.bench.cpu",
    "experiments.configuration": "baselines.discovery",
    "experiments.baseline_audit": "experiments.report.tables.baseline_audit experiments.shared.setups.paper",
    "experiments.communication": "experiments.report.tables.communication experiments.shared.setups.paper",
    "experiments.convergence": "experiments.report.tables.convergence",
    "experiments.final_accuracy": "experiments.report.tables.final_accuracy",
    "experiments.paper_grid": "experiments.cli.paper_plan experiments.report.paper.grid experiments.shared.scales",
    "experiments.published": "experiments.report.tables.published",
    "experiments.sparsity": "experiments.report.tables.sparsity experiments.shared.setups.paper",
    "experiments.compression": "experiments.shared.setups.compression",
    "experiments.degree_effect": "experiments.report.tables.degree_effect",
    "experiments.equal_time": "experiments.shared.setups.leader_studies",
    "experiments.faults": "experiments.report.tables.faults",
    "experiments.field": "experiments.shared.setups.field experiments.report.tables.field",
    "experiments.gossip_diloco": "experiments.shared.setups.gossip_diloco experiments.report.tables.gossip_diloco",
    "experiments.heterogeneous": "experiments.shared.setups.heterogeneous",
    "experiments.language": "experiments.shared.setups.language experiments.report.tables.language",
    "experiments.leaders": "experiments.shared.setups.leader_studies",
    "experiments.leaders_cifar10": "experiments.shared.setups.leader_studies",
    "experiments.local_steps": "experiments.shared.setups.local_steps",
    "experiments.own_rates": "experiments.shared.setups.searches",
    "experiments.plan": "experiments.shared.step_times",
    "experiments.proposal": "experiments.shared.setups.leader_studies",
    "experiments.real_links": "experiments.shared.setups.real_links experiments.report.tables.real_links",
    "experiments.schedules": "experiments.shared.setups.schedules",
    "experiments.skew": "experiments.shared.setups.skew",
    "experiments.stragglers": "experiments.shared.setups.asynchronous experiments.report.tables.stragglers",
    "experiments.theory_floor": "experiments.report.tables.theory_floor experiments.compat.removed",
    "experiments.theory_leader_mixing": "experiments.shared.theory.schedules",
    "experiments.theory_rate": "experiments.shared.theory.problems",
    "experiments.theory_selection": "experiments.shared.theory.selection",
    "experiments.theory_spectrum": "experiments.shared.theory.graphs",
    "experiments.tuning": "experiments.report.tables.searches",
    "experiments.tuning_debt": "experiments.report.tables.tuning_debt",
    "experiments.who_leads": "experiments.shared.setups.leader_studies experiments.report.tables.who_leads",
    "experiments.flat": "aldsgd.theory.trajectories",
    "experiments.options": "experiments.running.run_options",
    "experiments.run": "experiments.running.options experiments.running.run_options",
    "experiments.runner": "experiments.running.one_run experiments.running.samples experiments.shared.scales "
    "experiments.running.side_by_side",
    "experiments.running.runner": "experiments.running.side_by_side",
    "experiments.theory_scaling": "aldsgd.theory.many_workers",
    "experiments.theory_staleness": "aldsgd.theory.virtual_time",
    "figures.common": "experiments.report.captions figures.style",
    "figures.style": "figures.options aldsgd.method.catalogue",
    "paper_tables": "experiments.report.layouts",
    "aldsgd.console": "aldsgd.compat.commands",
    "aldsgd.support.commands": "aldsgd.compat.commands",
    "experiments.all": "experiments.compat.commands experiments.compat.removed aldsgd.training.watching",
    "experiments.report.claims_page": "experiments.compat.removed",
    "experiments.report.layouts": "experiments.report.latex_tables experiments.compat.removed",
    "experiments.report.statements": "experiments.compat.removed",
    "experiments.report.tables.cpu_engines": "experiments.compat.removed",
    "experiments.running.script": "experiments.compat.commands experiments.cli.study_command experiments.shared.scales",
    "figures.all": "figures.catalogue",
    "figures.theory_floor": "experiments.compat.removed",
}
#: The paper's scripts that also held their extended study: the name under which each asks for old names -> its own.
EXTENDED = {"published": "main_result"} | {
    name: name for name in ("final_accuracy", "convergence", "sparsity", "communication", "ablation", "baseline_audit")
}
GIVEN |= {
    f"experiments.{old}": f"experiments.studies.extended.{name} {GIVEN.get(f'experiments.{old}', '')}"
    for old, name in EXTENDED.items()
}
#: What has another name now, by both names.
RENAMED = {
    "aldsgd.al_dsgd_variants.LeaderOptions": "aldsgd.al_dsgd_variants.METHOD.options",
    "aldsgd.al_dsgd_variants.build": "aldsgd.al_dsgd_variants.METHOD.build",
    "aldsgd.algorithm.AVERAGE": "aldsgd.compat.methods.AVERAGE",
    "aldsgd.asynchronous.Gossip": "aldsgd.asynchronous.AsynchronousGossip",
    "aldsgd.clocks.Fault": "aldsgd.asynchronous.clocks.Outage",
    "aldsgd.distrust.Distrust": "aldsgd.network.faulty_network.FaultyNetwork",
    "aldsgd.leaders.LeaderOptions": "aldsgd.al_dsgd_variants.METHOD.options",
    "aldsgd.leaders.build": "aldsgd.al_dsgd_variants.METHOD.build",
    "aldsgd.network.byzantine.Distrust": "aldsgd.network.faulty_network.FaultyNetwork",
    "aldsgd.theory.spectral_rho": "aldsgd.graphs.weights.rho",
    "aldsgd.theory_leaders.Step": "aldsgd.theory.leaders.GossipStep",
    "baselines.annealed.AnnealedConsensus": "baselines.dsgd_ac.AdaptiveConsensus",
    "baselines.dsgd_ac.AnnealedConsensus": "baselines.dsgd_ac.AdaptiveConsensus",
    "baselines.quasi_global.Momentum": "baselines.decentlam.METHOD.options",
    "experiments.paper_grid.CIFAR10": "experiments.compat.removed.CIFAR10",
    "experiments.paper_grid.list_complete_runs": "experiments.compat.commands.list_complete_runs",
    "experiments.running.study_output.FOLDER": "experiments.cli.arguments.FIGURE_FOLDER",
    **{
        f"experiments.{old}.TABLES": f"experiments.compat.commands:SCRIPT_TABLES.{name}"
        for old, name in (EXTENDED | {"replication": "replication"}).items()
    },
    "figures.common.worst_and_averaged": "figures.common.under_conditions",
    "tables.base.table": "experiments.report.cells.Table.of",
    "aldsgd.theory_mixing_statements.leader_statements": "experiments.theory_leader_mixing.statements",
    "aldsgd.theory_mixing_statements.spectrum_statements": "experiments.theory_spectrum.statements",
    "aldsgd.theory_training_statements.assumption_statements": "experiments.theory_assumptions.statements",
    "aldsgd.theory_training_statements.floor_statements": "experiments.theory_floor.statements",
    "aldsgd.theory_training_statements.rate_statements": "experiments.theory_rate.statements",
    "aldsgd.theory_training_statements.scaling_statements": "experiments.theory_scaling.statements",
}
#: Module -> what is kept of it in ``aldsgd.compat.functions``, whose texts say what to write today.
KEPT = {
    "aldsgd.al_dsgd_variants": "Coefficients",
    "aldsgd.algorithm": "Heard advance iterate kind_of meet",
    "aldsgd.communication": "allreduce_cost exchange_cost",
    "aldsgd.data": "shards_of",
    "aldsgd.evaluation": "Evaluator",
    "aldsgd.iteration": "Heard advance meet",
    "aldsgd.leaders": "Coefficients best_worker maximum_degree_worker",
    "aldsgd.listings": "path_of",
    "aldsgd.models": "build:model",
    "aldsgd.network": "LocalNetwork",
    "aldsgd.network.local": "LocalNetwork",
    "aldsgd.quadratics": "exact_trajectory leader_mixer selection_floor simulate",
    "aldsgd.theory": "algebraic_connectivity consensus_recursion",
    "aldsgd.theory_adversary": "ergodic_coefficient",
    "aldsgd.theory_leaders": "laplacian sample_matrix",
    "figures.style": "accuracy_axis",
    "baselines.choco": "compressed",
    "baselines.lsgd": "build",
    "baselines.outer_step": "apart check_outer",
    "baselines.quasi_global": "check_beta",
    "tables.base": "available",
}
