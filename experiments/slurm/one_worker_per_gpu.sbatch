#!/bin/bash
# Train the paper's 8 workers on 8 nodes with one GPU each. The arguments are a module and its options:
#   sbatch experiments/slurm/one_worker_per_gpu.sbatch experiments.final_accuracy --preset paper --data /path/to/data
# For 2 nodes with 4 GPUs each, put --nodes=2 --gpus-per-node=4 after sbatch.
# Without arguments it trains on the bundled digits and stores the runs in my_results.
# The job requeues itself until all runs are complete. In a job array, the index is the seed. See docs/running.md.
#
# All nodes must share the results folder, because torchrun chooses where rank 0 runs, and must reach each other on any
# port. NCCL chooses its own network interface. To choose another, export NCCL_SOCKET_IFNAME with its name.
#SBATCH --job-name=aldsgd
#SBATCH --nodes=8
#SBATCH --ntasks-per-node=1
#SBATCH --gpus-per-node=1
#SBATCH --cpus-per-task=8
#SBATCH --time=24:00:00
#SBATCH --output=%x-%j.log
#SBATCH --open-mode=append
#SBATCH --requeue

set -euo pipefail
# Slurm runs a copy of this file, so job.sh is usually not beside it.
library=$(realpath "$(dirname "$0")")/job.sh
cd "$SLURM_SUBMIT_DIR"
python=${PYTHON:-.venv/bin/python}
if [ ! -f "$library" ]; then
    library=$("$python" -c 'from aldsgd.support.installation import folder; print(folder())')/experiments/slurm/job.sh
fi
source "$library"

prepare_arguments "$@"
if ! is_training "${arguments[0]}"; then
    run_attempt 1 "$python" -m "${arguments[@]}"
fi

# The port depends on the job, since another job may have the same first node.
hosts=$(scontrol show hostnames "$SLURM_JOB_NODELIST")
first=${hosts%%$'\n'*}
port=$((20000 + SLURM_JOB_ID % 10000))
# One process per GPU. The value may begin with the type of GPU, as in a100:4.
gpus=${SLURM_GPUS_PER_NODE:-1}

# After "--", torchrun leaves the options to the module.
run_attempt "$SLURM_JOB_NUM_NODES" "$python" -m torch.distributed.run \
    --nnodes "$SLURM_JOB_NUM_NODES" --nproc_per_node "${gpus##*:}" --max-restarts 3 \
    --rdzv_backend c10d --rdzv_id "$SLURM_JOB_ID" --rdzv_endpoint "$first:$port" \
    -m -- "${arguments[@]}"
