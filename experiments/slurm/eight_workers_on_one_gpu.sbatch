#!/bin/bash
# All workers on one GPU: one process hosts them, nothing is launched but Python.
#   sbatch experiments/slurm/eight_workers_on_one_gpu.sbatch experiments.studies.robustness.cifar10_short --preset paper --data /path/to/data
# Without arguments it trains the bundled digits, into my_results.
#SBATCH --job-name=aldsgd
#SBATCH --nodes=1
#SBATCH --ntasks=1
#SBATCH --gpus=1
#SBATCH --cpus-per-task=8
#SBATCH --time=24:00:00
#SBATCH --output=%x-%j.log

set -euo pipefail
cd "$SLURM_SUBMIT_DIR"
if [ $# -eq 0 ]; then set -- experiments.quickstart --results my_results; fi
# Stop at a checkpoint ten minutes before the job ends (a tenth of a short one), with exit code 3; submitted again, it
# goes on from there.
left=$((${SLURM_JOB_END_TIME:-0} - $(date +%s)))
left=$((left - (left < 6000 ? left / 10 : 600)))
case "$1" in
    experiments.tools.half_hour) if [ $left -gt 0 ]; then set -- "$1" --minutes $((left / 60)) "${@:2}"; fi ;;
    experiments.tools.bench*) ;;
    *)
        if [ $left -gt 0 ] && [ "$1" != experiments.all ]; then set -- "$1" --time-limit $left "${@:2}"; fi
        set -- "$@" --device cuda
        ;;
esac

.venv/bin/python -m "$@"
