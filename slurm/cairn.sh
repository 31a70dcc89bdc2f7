# shellcheck shell=bash
# The batch scripts of this directory source this file. It runs a job under `cairn run`, has a last
# snapshot taken before the time limit, and requeues the job until it is done.
# docs/named-state/batch-scripts.md describes the settings.

# One line for each decision, with its time.
cairn_log() {
    printf '%s cairn: job %s: %s\n' "$(date -u +%Y-%m-%dT%H:%M:%SZ)" "${SLURM_JOB_ID:-?}" "$*" >&2
}

# How Slurm's commands are to call this job. The last task of an array has the array's own number as its SLURM_JOB_ID, which would mean
# all of its tasks.
cairn_job=${SLURM_JOB_ID-}
[ -z "${SLURM_ARRAY_TASK_ID-}" ] || cairn_job=${SLURM_ARRAY_JOB_ID}_$SLURM_ARRAY_TASK_ID

# sbatch --export=NONE also holds for every srun below the script, which then does not find what it is to start.
export SLURM_EXPORT_ENV=ALL

# cairn_find WHAT NAME: a program of ours, in a build tree, in an installation, or in PATH; or any, by its path
cairn_find() {
    local path here
    here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
    if [[ $2 == */* ]]; then
        set -- "$1" "$2" "$2"
    else
        set -- "$1" "$2" "$CAIRN_HOME/build/$1/$2" "$CAIRN_HOME/$1/$2" "$CAIRN_HOME/bin/$2" "$here/../build/$1/$2" \
            "$here/../../../bin/$2" "$here/../../../libexec/cairn/$2" "$(type -P "$2")"
    fi
    for path in "${@:3}"; do
        if [ -n "$path" ] && [ -x "$path" ] && [ ! -d "$path" ]; then
            echo "$path"
            return
        fi
    done
    if [[ $2 == */* ]]; then
        cairn_log "$2 does not exist or is not executable"
    else
        cairn_log "$2 is not in CAIRN_HOME ($CAIRN_HOME), nor in PATH"
    fi
    return 1
}

# What Slurm says of this job: JobState, Restarts. Nothing when it does not answer.
cairn_ask() {
    timeout 30 scontrol show job "$cairn_job" 2>/dev/null | sed -n "s/.*\<$1=\([^ ]*\).*/\1/p" | head -n 1
}

# The other nodes watch that of the batch script (src/command/cli/sbatch/job/guard.h).
cairn_guard() {
    "$cairn_command" slurm-job watch "$cairn_dir.guard" "${CAIRN_GUARD:-30}" >/dev/null 2>&1 &
    cairn_guard_pid=$!
}

# How to go on with a job that is not handed in again, to be typed in the folder where sbatch was called.
cairn_again() {
    local command words
    command=$(timeout 30 scontrol show job "$cairn_job" 2>/dev/null | sed -n 's/^ *Command=//p' | head -n 1)
    # Slurm shows the arguments without their quotes; as a rule they are those of the job.
    if [ "$command" = "${command%% *}${cairn_arguments:+ ${cairn_arguments[*]}}" ]; then
        printf -v words ' %q' "${command%% *}" "${cairn_arguments[@]}"
        command=${words# }
    fi
    printf 'CAIRN_DIR=%q sbatch %s' "$CAIRN_DIR" "${command:-SCRIPT}"
}

cairn_told= # a signal has come: the time limit is near, or the job is to leave
cairn_on_signal() {
    if [ -z "$cairn_told" ]; then
        cairn_log "asked to stop: taking a last snapshot"
    fi
    cairn_told=1
    # USR2, since it may have got the signal as well, and a second TERM would kill at once.
    [ -z "${cairn_pid-}" ] || kill -USR2 "$cairn_pid" 2>/dev/null
}

# cairn_requeue WHY: requeues the job, unless Slurm does so itself. Returns the exit status of the
# batch script.
cairn_requeue() {
    "$cairn_command" slurm-job requeue "$1" "${CAIRN_REQUEUES:-100}" "$(cairn_again)"
}

# The signal has come after a call. Bash runs this once the command at hand has ended, which may be
# by Slurm's SIGTERM at the time limit. The next start repeats these commands, and has nearly all of
# its time for them. If that is not enough, no later one will do better.
cairn_between_calls() {
    local marker=$cairn_dir/log/interrupted-${SLURM_JOB_ID:-0} IFS=$' \t\n'
    set +eu
    trap '' TERM USR1
    if [ "$(cairn_ask Restarts)" = "${SLURM_RESTART_COUNT:-0}" ] && ! mkdir "$marker" 2>/dev/null; then
        cairn_log "the commands after cairn_batch were interrupted again: not requeued; cairn sbatch can save them"
        exit 69
    fi
    cairn_requeue "asked to stop between calls of cairn_batch"
    exit
}

# cairn_watch_limit END: with proctrack/cgroup, Slurm's SIGTERM at the time limit reaches only the
# script, whose trap waits for the command at hand. So this ends that command once Slurm has ended
# the job. It asks Slurm nothing before END, in seconds since 1970.
cairn_watch_limit() {
    local end=$1
    while sleep 3 && kill -0 $$; do
        [ "$(date +%s)" -ge "$end" ] || continue
        case $(cairn_ask JobState) in
        RUNNING | SUSPENDED | '') end=$(date -d "$(cairn_ask EndTime)" +%s) || return ;;
        *)
            # A call needs no help. Otherwise the trap must be due before the command ends.
            pgrep -P $$ -x cairn || { kill -TERM $$ && pkill -TERM -P $$; }
            return
            ;;
        esac
    done
}
cairn_is_watched=

# The words of CAIRN_RUN_OPTIONS go to cairn_words: split at blanks but for quoted ones, as a shell does, and nothing else of a shell. In a
# script of one's own it may be an array.
cairn_split() {
    cairn_words=()
    if [[ $(declare -p CAIRN_RUN_OPTIONS 2>/dev/null) == 'declare -a'* ]]; then
        cairn_words=("${CAIRN_RUN_OPTIONS[@]}")
    elif [ -n "${CAIRN_RUN_OPTIONS-}" ]; then
        if ! xargs -r printf '%s\n' <<<"$CAIRN_RUN_OPTIONS" >/dev/null 2>&1; then
            cairn_log "CAIRN_RUN_OPTIONS: a quote is not closed: $CAIRN_RUN_OPTIONS"
            return 2
        fi
        mapfile -d '' -t cairn_words < <(xargs -r printf '%s\0' <<<"$CAIRN_RUN_OPTIONS")
    fi
}

# Sets cairn_dir, the run directory of this call, which is the same in each start of the job.
# Without CAIRN_DIR each call has its own. With it, a call that follows a finished one has
# CAIRN_DIR-2 and so on, unless it begins with that one's snapshot: it would be skipped as finished,
# too.
cairn_calls=0
cairn_own_dir=
declare -gA cairn_finished=() # the number of runs, by CAIRN_DIR
cairn_settle_dir() {
    local nth='' finished
    cairn_calls=$((cairn_calls + 1))
    [ "$cairn_calls" -eq 1 ] || nth=-$cairn_calls
    if [ -z "${CAIRN_DIR-}" ] || [ "$CAIRN_DIR" = "$cairn_own_dir" ]; then
        cairn_own_dir=${SLURM_SUBMIT_DIR:-.}/${1##*/}-${SLURM_JOB_ID:-0}$nth.cairn
        CAIRN_DIR=$cairn_own_dir
    fi
    finished=${cairn_finished[$CAIRN_DIR]:-0}
    if [ "$finished" -gt 0 ] && [[ " ${cairn_words[*]} " =~ \ --from(-finished|[\ =][0-9]+)\  ]]; then
        finished=$((finished - 1))
    fi
    cairn_nth=$((finished + 1)) cairn_dir=$CAIRN_DIR
    [ "$finished" -eq 0 ] || cairn_dir=${CAIRN_DIR%/}-$cairn_nth
}

# When this job was handed in, in seconds since 1970. Nothing when Slurm does not answer.
cairn_submitted() {
    date -d "$(cairn_ask SubmitTime)" +%s 2>/dev/null
}

# cairn_is_taken WISH PID: our `cairn run`, process PID, made room for another one, by WISH, which is gone when that one has begun. If it is
# another start of this job Slurm knows.
cairn_is_taken() {
    [ "$(cairn_ask Restarts)" = "${SLURM_RESTART_COUNT:-0}" ] &&
        { [[ $1 == 'cairn-stop 1 yield'* ]] || [ "$(head -n 1 "$cairn_dir/lock")" != "process $2 on $(uname -n)" ]; }
}

# Whether the program has itself ended the run with status $1. Under --transparent that may be
# any status, also one that means "stopped".
cairn_is_own_status() {
    grep -qs "^cairn-ending 1 launch [0-9]* status $1 " "$cairn_dir/status/ending"
}

# cairn_batch [--transparent] JOB [ARGS]: run JOB, one of Cairn's by name or any program by its path.
# cairn_batch --resume DIR [OPTIONS]: resume the run in DIR, as `cairn resume` does.
# Returns 0 when it is done, or its own status. If it is to resume in another start of this batch
# script, or was stopped for good, the script ends here.
cairn_batch() {
    # The script's own options, such as -e and -u, do not hold inside.
    local - IFS=$' \t\n'
    set +eu +o pipefail
    cairn_call "$@" || return
}

cairn_call() {
    local job code end again wish submitted pid input options=() transparent=() command=run
    [ "$1" != --transparent ] || { transparent=("$1") && shift; }
    CAIRN_HOME=${CAIRN_HOME:-${SLURM_SUBMIT_DIR:-.}}
    cairn_command=$(cairn_find bin cairn) && cairn_split || exit 2
    if [ "$1" = --resume ]; then
        command=resume cairn_arguments=("${@:2}")
        CAIRN_DIR=$(realpath -e -- "${2-}") || exit 2
        cairn_own_dir=$CAIRN_DIR cairn_dir=$CAIRN_DIR cairn_nth=1 # a later call has another
        options=(${CAIRN_LAUNCHER:+--launcher "$CAIRN_LAUNCHER"} ${CAIRN_GRACE:+--grace "$CAIRN_GRACE"})
        set -- "${@:3}"
    else
        cairn_settle_dir "$1"
        job=$(cairn_find jobs "$1") || exit 2
        cairn_arguments=(${transparent:+"$1"} "${@:2}")
        cairn_words+=("${transparent[@]}")
        options=(${CAIRN_LAUNCHER:+--launcher "$CAIRN_LAUNCHER"} --base-grace 90 ${CAIRN_GRACE:+--grace "$CAIRN_GRACE"})
        set -- -- "$job" "${@:2}"
    fi
    trap cairn_on_signal TERM USR1 HUP INT
    options+=(--dir "$cairn_dir" --take-over 120)
    submitted=$(cairn_submitted)
    # DIR/stop is meant for this job when it is not older. (When Slurm has restarted it, `cairn run` knows.)
    if [ -e "$cairn_dir/stop" ] && [ "$(stat -c %Y "$cairn_dir/stop")" -ge "${submitted:-9999999999}" ]; then
        options+=(--obey-stop)
    fi
    # Another start of this job on a node that was cut off, or a job that was before this one in its DIR, may have come to the end of the
    # run since: then it is not begun again.
    if [ -z "${CAIRN_SERVICE-}" ]; then
        [ "${SLURM_RESTART_COUNT:-0}" -eq 0 ] || submitted=0
        [ -z "$submitted" ] || options+=(--unless-done "$submitted")
    fi
    cairn_log "start ${SLURM_RESTART_COUNT:-0} on ${SLURM_JOB_NODELIST:-this host}, in $cairn_dir"
    # For cairn_should_stop. Slurm before 23.02 does not set SLURM_JOB_END_TIME.
    if [ -z "${SLURM_JOB_END_TIME-}" ] && end=$(cairn_ask EndTime) && [[ $end == [0-9]* ]] &&
        end=$(date -d "$end" +%s 2>/dev/null); then
        export CAIRN_END_TIME=$end
    fi
    "$cairn_command" slurm-job index "$cairn_dir"
    cairn_guard
    if [[ $command == resume || " ${cairn_words[*]} " == *' --transparent '* ]]; then
        exec {input}<&0
    else
        exec {input}</dev/null
    fi
    "$cairn_command" "$command" "${options[@]}" "${cairn_words[@]}" "$@" \
        <&"$input" {input}<&- >>"${CAIRN_OUTPUT:-$CAIRN_DIR.out}" &
    cairn_pid=$! pid=$!
    exec {input}<&-
    [ -z "$cairn_told" ] || cairn_on_signal
    wait "$cairn_pid"
    code=$?
    # A signal ends this wait, not that process; its status is 127 when there is nothing more to wait for.
    while [ "$code" -gt 128 ] && [ -n "$cairn_told" ]; do
        wait "$cairn_pid"
        again=$?
        [ "$again" -ne 127 ] || break
        code=$again
        kill -0 "$cairn_pid" 2>/dev/null || break
    done
    cairn_pid=
    if [ "$code" -eq 0 ] && [ -n "${CAIRN_SERVICE-}" ] && [ -n "$cairn_told" ] && [ ! -e "$cairn_dir/stop" ]; then
        code=85 # a service has no end of its own
    fi
    case $code$([ "$code" -eq 0 ] || ! cairn_is_own_status "$code" || echo ' own') in
    *own)
        cairn_log "failed with status $code: not requeued"
        ;;
    0)
        cairn_finished[$CAIRN_DIR]=$cairn_nth
        cairn_log "done; the answer is in ${CAIRN_OUTPUT:-$CAIRN_DIR.out}"
        ;;
    85)
        # A request to make room may be gone by now, with whoever made it at work.
        if wish=$(cat "$cairn_dir/stop" 2>/dev/null) && [[ $wish != 'cairn-stop 1 yield'* ]]; then
            cairn_log "stopped by cairn stop: not requeued"
            cairn_log "$(cairn_again) resumes it"
            exit 85
        fi
        if cairn_is_taken "$wish" "$pid"; then
            cairn_log "another cairn run has taken over $cairn_dir: not requeued"
            exit 85
        fi
        cairn_requeue "stopped after a last snapshot"
        exit
        ;;
    *)
        # Not for a crash (134, 139), which is the job's own.
        if [ "$code" -eq 137 ] || [ "$code" -eq 143 ]; then
            cairn_requeue "cairn run was killed (status $code)"
            exit
        fi
        cairn_log "failed with status $code: not requeued"
        ;;
    esac
    [ -z "$cairn_guard_pid" ] || kill "$cairn_guard_pid" 2>/dev/null
    trap - HUP INT
    trap cairn_between_calls TERM USR1
    end=${SLURM_JOB_END_TIME:-${CAIRN_END_TIME-}}
    if [ -n "$end" ] && [ -z "$cairn_is_watched" ]; then
        (cairn_watch_limit "$end" </dev/null &>/dev/null &) # not a child, for which `wait` would wait
        cairn_is_watched=1
    fi
    return "$code"
}
