"""The methods that AL-DSGD is compared with, one file each.

The library imports these files as ``aldsgd.baselines.NAME``, because ``baselines`` may be a package of the user's. They
therefore import each other with relative imports. ``baselines.NAME`` is a second name for the same module.
"""

from typing import TYPE_CHECKING

from aldsgd.compat.names import lost_or_method
from aldsgd.support.shared_names import share_name

if TYPE_CHECKING:  # the types of ``from aldsgd import DPSGD``
    from .acid import A2CiD2 as A2CiD2
    from .adpsgd import ADPSGD as ADPSGD
    from .adsgd import ADSGD as ADSGD
    from .async_aldsgd import AsynchronousALDSGD as AsynchronousALDSGD
    from .async_easgd import AsynchronousEAMSGD as AsynchronousEAMSGD
    from .async_easgd import AsynchronousEASGD as AsynchronousEASGD
    from .async_lsgd import AsynchronousLSGD as AsynchronousLSGD
    from .async_server import AsynchronousServer as AsynchronousServer
    from .beer import BEER as BEER
    from .choco import CHOCO as CHOCO
    from .d2 import D2 as D2
    from .decentlam import DecentLaM as DecentLaM
    from .demo import DeMo as DeMo
    from .demuon import DeMuon as DeMuon
    from .dfedsam import DFedSAM as DFedSAM
    from .downpour import Downpour as Downpour
    from .dppf import DPPF as DPPF
    from .dpsgd import DPSGD as DPSGD
    from .dpsgd import ReleasedDPSGD as ReleasedDPSGD
    from .dsgd_ac import AdaptiveConsensus as AdaptiveConsensus
    from .easgd import EAMSGD as EAMSGD
    from .easgd import EASGD as EASGD
    from .epidemic import EpidemicLearning as EpidemicLearning
    from .exact_diffusion import ExactDiffusion as ExactDiffusion
    from .gasloc import GASLoC as GASLoC
    from .gradient_tracking import GradientTracking as GradientTracking
    from .grawa import GRAWA as GRAWA
    from .kgt import KGT as KGT
    from .lgd import LGD as LGD
    from .local_sgd import LocalSGD as LocalSGD
    from .local_sgd import LocalSteps as LocalSteps
    from .lsgd import LSGD as LSGD
    from .lsgd_plus import LSGDPlus as LSGDPlus
    from .lsgd_released import ReleasedLSGD as ReleasedLSGD
    from .matcha import MATCHA as MATCHA
    from .momentum_tracking import MomentumTracking as MomentumTracking
    from .motef import MoTEF as MoTEF
    from .noloco import NoLoCo as NoLoCo
    from .outer_step import DiLoCo as DiLoCo
    from .outer_step import OuterStep as OuterStep
    from .quasi_global import QuasiGlobal as QuasiGlobal
    from .relaysgd import RelaySGD as RelaySGD
    from .sgp import PushSum as PushSum
    from .single import Apart as Apart
    from .single import Single as Single
    from .sparseloco import SparseLoCo as SparseLoCo
    from .streaming_diloco import StreamingDiLoCo as StreamingDiLoCo
    from .swift import SWIFT as SWIFT
    from .teleportation import Teleportation as Teleportation
    from .wasgd import WASGD as WASGD

__getattr__ = lost_or_method(__name__)

if __name__ == "baselines":
    share_name(__name__)
