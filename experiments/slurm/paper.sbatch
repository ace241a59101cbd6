#!/bin/bash
# Rerun the paper on one node, with a run on each of its GPUs. The arguments are options of experiments.paper_grid:
#   sbatch --gpus-per-node=8 experiments/slurm/paper.sbatch --data /path/to/data --results my_results
# The job requeues itself until all runs are complete. It then writes the logs, tables and figures of the six scripts
# into the results folder. "python -m experiments.paper_grid --list --gpus 8" gives the time and the space that it needs.
#SBATCH --job-name=aldsgd
#SBATCH --nodes=1
#SBATCH --ntasks=1
#SBATCH --gpus-per-node=4
#SBATCH --cpus-per-task=16
#SBATCH --mem-per-gpu=16G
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

# A number, unlike "all", also takes a card that still looks busy after the previous job.
prepare_arguments experiments.paper_grid --gpus "${SLURM_GPUS_ON_NODE:-all}" "$@"
run_attempt 1 "$python" -m "${arguments[@]}"
