#!/bin/bash
# Train all workers in one process on one GPU. The arguments are a module and its options:
#   sbatch experiments/slurm/eight_workers_on_one_gpu.sbatch experiments.final_accuracy --preset paper --data /path/to/data
# Without arguments it trains on the bundled digits and stores the runs in my_results.
# If the job ends before all runs are complete, submit it again: it resumes from the checkpoints.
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

# Stop with a checkpoint and exit code 3 ten minutes before the job ends, or after nine tenths of a short job. If SLURM
# does not set SLURM_JOB_END_TIME, the SIGTERM that it sends at the end of the job stops the run.
left=$((${SLURM_JOB_END_TIME:-0} - $(date +%s)))
left=$((left - (left < 6000 ? left / 10 : 600)))
case " $* " in *" --checkpoint-every 0 "* | *" --checkpoint-every=0 "*) left=0 ;; esac

# These options come before yours, so yours take precedence.
case "$1" in
    experiments.half_hour | experiments.tools.half_hour)
        if [ $left -ge 60 ]; then set -- "$1" --minutes $((left / 60)) "${@:2}"; fi
        ;;
    experiments.bench* | experiments.tools.bench*) ;;
    *)
        if [ $left -gt 0 ]; then set -- "$1" --time-limit $left "${@:2}"; fi
        set -- "$1" --device cuda "${@:2}"
        ;;
esac

# With exec, signals for the batch script (scancel --batch, --signal=B:USR1) reach Python.
exec "${PYTHON:-.venv/bin/python}" -m "$@"
