#!/bin/bash
# One worker per GPU: 8 nodes with one GPU each, the paper's 8 workers. For 2 nodes with 4 GPUs each, set
# --nodes=2, --gpus-per-node=4 and --nproc_per_node 4.
#   sbatch experiments/slurm/one_worker_per_gpu.sbatch experiments.studies.robustness.cifar10_short --preset paper --data /path/to/data
# Without arguments it trains the bundled digits, into my_results.
#
# The results folder must be shared by all nodes: torchrun chooses where rank 0 runs. The nodes must reach each other on
# any port. Where a host's name leads to another network than the fast one, add --local-addr with the node's address
# there to torchrun, and export GLOO_SOCKET_IFNAME and NCCL_SOCKET_IFNAME with the name of the interface.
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

# A port of this job's own, since another job may have the same first node.
first=$(scontrol show hostnames "$SLURM_JOB_NODELIST" | head -n 1)
port=$((20000 + SLURM_JOB_ID % 10000))
# Some versions of srun do not take this over from sbatch.
export SRUN_CPUS_PER_TASK="${SLURM_CPUS_PER_TASK:-1}"
# Stop at a checkpoint ten minutes before the job ends (a tenth of a short one); submitted again, it goes on from there.
left=$((${SLURM_JOB_END_TIME:-0} - $(date +%s)))
left=$((left - (left < 6000 ? left / 10 : 600)))
if [ $left -gt 0 ] && [ "$1" != experiments.all ]; then set -- "$1" --time-limit $left "${@:2}"; fi

# --kill-on-bad-exit ends the job when one node is lost for good.
srun --kill-on-bad-exit=1 .venv/bin/torchrun \
    --nnodes "$SLURM_JOB_NUM_NODES" --nproc_per_node 1 --max-restarts 3 \
    --rdzv_backend c10d --rdzv_id "$SLURM_JOB_ID" --rdzv_endpoint "$first:$port" \
    -m "$@" --device cuda
