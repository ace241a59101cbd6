#!/bin/bash
# Train the paper's 8 workers on 8 nodes with one GPU each. The arguments are a module and its options:
#   sbatch experiments/slurm/one_worker_per_gpu.sbatch experiments.final_accuracy --preset paper --data /path/to/data
# For 2 nodes with 4 GPUs each, put --nodes=2 --gpus-per-node=4 after sbatch.
# Without arguments it trains on the bundled digits and stores the runs in my_results.
# If the job ends before all runs are complete, submit it again: it resumes from the checkpoints.
#
# All nodes must share the results folder, because torchrun chooses where rank 0 runs, and must reach each other on any
# port. If a host's name resolves to a slow network, give torchrun --local-addr with the node's address on the fast one,
# and export GLOO_SOCKET_IFNAME and NCCL_SOCKET_IFNAME with the name of that interface.
#SBATCH --job-name=aldsgd
#SBATCH --nodes=8
#SBATCH --ntasks-per-node=1
#SBATCH --gpus-per-node=1
#SBATCH --cpus-per-task=8
#SBATCH --time=24:00:00
#SBATCH --output=%x-%j.log

set -euo pipefail
cd "$SLURM_SUBMIT_DIR"
if [ $# -eq 0 ]; then set -- experiments.quickstart --results my_results; fi

# The port depends on the job, since another job may have the same first node.
hosts=$(scontrol show hostnames "$SLURM_JOB_NODELIST")
first=${hosts%%$'\n'*}
port=$((20000 + SLURM_JOB_ID % 10000))
# Some versions of srun do not inherit this from sbatch.
export SRUN_CPUS_PER_TASK="${SLURM_CPUS_PER_TASK:-1}"
# One process per GPU. The value may begin with the type of GPU, as in a100:4.
gpus=${SLURM_GPUS_PER_NODE:-1}

# Stop with a checkpoint ten minutes before the job ends, or after nine tenths of a short job. If SLURM does not set
# SLURM_JOB_END_TIME, the SIGTERM that it sends at the end of the job stops the run.
left=$((${SLURM_JOB_END_TIME:-0} - $(date +%s)))
left=$((left - (left < 6000 ? left / 10 : 600)))
case " $* " in *" --checkpoint-every 0 "* | *" --checkpoint-every=0 "*) left=0 ;; esac

# These options come before yours, so yours take precedence.
if [ $left -gt 0 ]; then set -- "$1" --time-limit $left "${@:2}"; fi
set -- "$1" --device cuda "${@:2}"

# --kill-on-bad-exit ends the job when a node is lost for good. After "--", torchrun leaves the options to the module.
exec srun --kill-on-bad-exit=1 "${PYTHON:-.venv/bin/python}" -m torch.distributed.run \
    --nnodes "$SLURM_JOB_NUM_NODES" --nproc_per_node "${gpus##*:}" --max-restarts 3 \
    --rdzv_backend c10d --rdzv_id "$SLURM_JOB_ID" --rdzv_endpoint "$first:$port" \
    -m -- "$@"
