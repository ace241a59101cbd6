"""The methods that AL-DSGD is compared with, one file each.

This folder holds the paper's baselines and two references, all-reduce and no communication. All other methods are in
``related``. To add one:

1. Add a file there that starts with its equation and ends with a ``METHOD`` entry. Export the class from
   ``aldsgd/__init__.py`` and from this file.
2. Write the equation in NumPy in ``tests/helpers/equations/``, and add a run to ``tests/helpers/compared.py``.
3. Run ``python -m experiments.tools.check --write results/reference``, and certify the file (CONTRIBUTING.md).
4. Run ``make api tables lint test``.

The library imports these files as ``aldsgd.baselines.NAME``, because ``baselines`` may be a package of the user's. They
therefore import each other with relative imports. ``baselines.NAME`` is a second name for the same module.
"""

from typing import TYPE_CHECKING

from aldsgd.support.shared_names import share_name

if TYPE_CHECKING:  # the types of ``from aldsgd import DPSGD``
    from .dpsgd import DPSGD as DPSGD
    from .dpsgd import ReleasedDPSGD as ReleasedDPSGD
    from .matcha import MATCHA as MATCHA
    from .related.acid import A2CiD2 as A2CiD2
    from .related.adpsgd import ADPSGD as ADPSGD
    from .related.adsgd import ADSGD as ADSGD
    from .related.async_aldsgd import AsynchronousALDSGD as AsynchronousALDSGD
    from .related.async_easgd import AsynchronousEAMSGD as AsynchronousEAMSGD
    from .related.async_easgd import AsynchronousEASGD as AsynchronousEASGD
    from .related.async_lsgd import AsynchronousLSGD as AsynchronousLSGD
    from .related.async_server import AsynchronousServer as AsynchronousServer
    from .related.beer import BEER as BEER
    from .related.choco import CHOCO as CHOCO
    from .related.d2 import D2 as D2
    from .related.decentlam import DecentLaM as DecentLaM
    from .related.demo import DeMo as DeMo
    from .related.demuon import DeMuon as DeMuon
    from .related.dfedsam import DFedSAM as DFedSAM
    from .related.downpour import Downpour as Downpour
    from .related.dppf import DPPF as DPPF
    from .related.dsgd_ac import AdaptiveConsensus as AdaptiveConsensus
    from .related.easgd import EAMSGD as EAMSGD
    from .related.easgd import EASGD as EASGD
    from .related.epidemic import EpidemicLearning as EpidemicLearning
    from .related.exact_diffusion import ExactDiffusion as ExactDiffusion
    from .related.gasloc import GASLoC as GASLoC
    from .related.gradient_tracking import GradientTracking as GradientTracking
    from .related.grawa import GRAWA as GRAWA
    from .related.kgt import KGT as KGT
    from .related.lgd import LGD as LGD
    from .related.local_sgd import LocalSGD as LocalSGD
    from .related.local_sgd import LocalSteps as LocalSteps
    from .related.lsgd import LSGD as LSGD
    from .related.lsgd_plus import LSGDPlus as LSGDPlus
    from .related.lsgd_released import ReleasedLSGD as ReleasedLSGD
    from .related.momentum_tracking import MomentumTracking as MomentumTracking
    from .related.motef import MoTEF as MoTEF
    from .related.noloco import NoLoCo as NoLoCo
    from .related.outer_step import DiLoCo as DiLoCo
    from .related.outer_step import OuterStep as OuterStep
    from .related.quasi_global import QuasiGlobal as QuasiGlobal
    from .related.relaysgd import RelaySGD as RelaySGD
    from .related.sgp import PushSum as PushSum
    from .related.sparseloco import SparseLoCo as SparseLoCo
    from .related.streaming_diloco import StreamingDiLoCo as StreamingDiLoCo
    from .related.swift import SWIFT as SWIFT
    from .related.teleportation import Teleportation as Teleportation
    from .related.wasgd import WASGD as WASGD
    from .single import Apart as Apart
    from .single import Single as Single


if __name__ == "baselines":
    share_name(__name__)
