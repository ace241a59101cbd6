# What the batch files do: add the job's options, run one attempt, and requeue the job if work is left.
#
# The shell and Python communicate through the folder $ALDSGD_ATTEMPT (aldsgd/support/attempt.py). Signals and exit
# codes are not enough: torchrun dies on SIGUSR1, and restarts every process that exits with another code than 0.
#
# The job writes a checkpoint and requeues itself when a tenth of its time is left, at --time-limit, and on
# scancel --signal=USR1. It fails if it stops without a new checkpoint or a finished run, or was submitted with
# --no-requeue, and is COMPLETED only if no work is left. The theory scripts and the tools run once, on one node.
#
# PYTHON names the interpreter (default: .venv/bin/python). Set ALDSGD_JOB_FOLDER to a shared folder if the nodes cannot
# write to the submission folder. The tasks meet on the first node, at a port between 20000 and 29999 that follows from
# the job's ID; MASTER_ADDR and MASTER_PORT override both.

# The plain ID of an array's last job would stand for the whole array.
job_id=${SLURM_JOB_ID:-}
if [ -n "${SLURM_ARRAY_JOB_ID:-}" ]; then job_id=${SLURM_ARRAY_JOB_ID}_$SLURM_ARRAY_TASK_ID; fi

# Print one field of the job, such as EndTime, or nothing if Slurm does not answer.
job_field() {
    if [ -n "$job_id" ]; then
        SLURM_TIME_FORMAT=%s scontrol show job "$job_id" 2>/dev/null | sed -n "s/.* $1=\([^ ]*\).*/\1/p" || true
    fi
}

# Print the seconds for which the job may train, or 0 if it has no limit. The margin for the checkpoint is a tenth of
# the job, but at least 15 seconds and at most ten minutes.
seconds_to_train() {
    local end=${SLURM_JOB_END_TIME:-$(job_field EndTime)} left margin # Slurm 22.05 lacks the variable
    if [[ ! $end =~ ^[0-9]+$ ]]; then
        echo 0
        return
    fi
    left=$((end - $(date +%s)))
    margin=$((left > 6000 ? 600 : left > 150 ? left / 10 : 15))
    echo $((left > margin ? left - margin : 1))
}

# Succeed if a module takes --device and --time-limit. Your own modules are expected to.
is_training() {
    case "$1" in
        experiments.theory* | experiments.tools.* | experiments.check* | experiments.*flat) return 1 ;;
        figures.* | paper_tables | theory_report) return 1 ;;
    esac
}

# Set "arguments" to the module, the job's options and then the user's, which therefore take precedence.
prepare_arguments() {
    if [ $# -eq 0 ]; then set -- experiments.quickstart --results my_results; fi
    local seconds
    seconds=$(seconds_to_train)
    case " $* " in *" --checkpoint"[-_]"every"[\ =]"0 "*) seconds=0 ;; esac
    arguments=("$1")
    if is_training "$1"; then
        if [[ -n ${SLURM_ARRAY_TASK_ID:-} && $1 == experiments.* ]]; then
            arguments+=(--seeds "$SLURM_ARRAY_TASK_ID")
        fi
        arguments+=(--device cuda)
        if ((seconds > 0)); then arguments+=(--time-limit "$seconds"); fi
    elif [[ $1 == *.half_hour ]] && ((seconds >= 60)); then
        arguments+=(--minutes $((seconds / 60)))
    fi
    arguments+=("${@:2}")
}

# Run a command and return its exit code. A signal leaves a request to stop, which Python reads between two steps.
supervise() {
    local child=""
    trap 'touch "$ALDSGD_ATTEMPT/SIGUSR1"; kill -USR1 $child 2>/dev/null || true' USR1
    trap 'touch "$ALDSGD_ATTEMPT/SIGTERM"' TERM INT
    (
        trap '' USR1
        exec "$@"
    ) &
    child=$!
    while kill -0 "$child" 2>/dev/null; do wait "$child" || true; done # a signal interrupts "wait"
    wait "$child"
}

requeue_if_progressing() {
    trap '' TERM # requeueing sends it, also to the command that removes the attempt's folder
    if [ -e "$ALDSGD_ATTEMPT/SIGTERM" ]; then
        echo "job: cancelled with work left"
    elif [ ! -e "$ALDSGD_ATTEMPT/progress" ]; then
        echo "job: work is left, but this attempt made no progress, so the job is not requeued"
    # Slurm would also requeue a job that has just been cancelled.
    elif [ "$(job_field JobState)" = RUNNING ] && [ "$(job_field Requeue)" = 1 ] && scontrol requeue "$job_id"; then
        echo "job: requeued, because work is left"
    else
        echo "job: work is left; submit the job again to continue"
    fi >&2
}

# Run a command once on each of so many nodes, and exit. The exit code is 0 only if no work is left.
run_attempt() {
    local nodes=$1 code=0
    shift
    ALDSGD_ATTEMPT=$(mktemp -d "${ALDSGD_JOB_FOLDER:-$PWD}/.aldsgd-job-XXXXXX")
    trap 'rm -rf "$ALDSGD_ATTEMPT"' EXIT
    ALDSGD_ATTEMPT_START=$(date +%s)
    # Some versions of srun do not inherit the number of CPUs from sbatch.
    export ALDSGD_ATTEMPT ALDSGD_ATTEMPT_START SRUN_CPUS_PER_TASK="${SLURM_CPUS_PER_TASK:-1}"
    if [ -n "$job_id" ]; then
        # "scancel --signal" reaches only job steps. --kill-on-bad-exit ends the job when a node is lost for good.
        set -- srun --nodes="$nodes" --ntasks="$nodes" --export=ALL --kill-on-bad-exit=1 \
            bash -c "$(declare -f supervise)"'; supervise "$@"' aldsgd "$@"
    fi
    supervise "$@" || code=$?
    if [ -s "$ALDSGD_ATTEMPT/exit_code" ]; then code=$(<"$ALDSGD_ATTEMPT/exit_code"); fi
    if ((code == 3 || code == 128 + $(kill -l USR1))); then requeue_if_progressing; fi
    exit "$code"
}
