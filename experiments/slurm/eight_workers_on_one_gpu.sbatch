#!/bin/bash
# Train all workers in one process on one GPU. The arguments are a module and its options:
#   sbatch experiments/slurm/eight_workers_on_one_gpu.sbatch experiments.final_accuracy --preset paper --data /path/to/data
# Without arguments it trains on the bundled digits and stores the runs in my_results.
# The job requeues itself until all runs are complete. In a job array, the index is the seed. See docs/running.md.
#SBATCH --job-name=aldsgd
#SBATCH --nodes=1
#SBATCH --ntasks=1
#SBATCH --gpus=1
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
run_attempt 1 "$python" -m "${arguments[@]}"
