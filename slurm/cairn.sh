# shellcheck shell=bash
# Read by the batch scripts of this folder: runs a job under `cairn run`, has a last snapshot taken before the time limit, and
# hands the job in again until it is done. docs/slurm.md says what may be set from outside.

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

# With --no-kill Slurm lets a job go on without any of its nodes, even that of the batch script, and
# then nobody is left to do anything. So another node looks now and then whether that one is still
# there. Should it come back, its slurmd takes the old start of the job for alive even if it is not:
# it refuses the new one, and Slurm drains the node and holds the job. So the new start goes
# elsewhere, if there are enough other nodes. Enough are as many as the job started on: Slurm's
# NumNodes lacks the lost ones until the next start.
#
# Without slurmdbd, Slurm lets nobody update a job that has lost a node before its old start is
# over, and the guard is a part of that. So the job is requeued in a held state, and whoever is
# first excludes the node and releases the job: the guard, or a small job of its own.
# shellcheck disable=SC2016
cairn_exclude_script='
    log() {
        echo "$(date -u +%Y-%m-%dT%H:%M:%SZ) cairn: job $job: $1" >>"$file"
    }
    ask() {
        sed -n "s/^\(.* \|\)$1=\([^ ]*\).*/\2/p" <<<"$said" | head -n 1
    }
    exclude() {
        local without partition others
        without=$(ask ExcNodeList)
        [ "$without" != "(null)" ] || without=
        [ -z "$without" ] || ! scontrol show hostnames "$without" | grep -qxF "$lost" || return 0
        without=${without:+$without,}$lost
        partition=$(ask Partition)
        others=$(sinfo --noheader --Node --partition="$partition" --format=%N | sort -u |
            grep -vcxF "$(scontrol show hostnames "$without")")
        if [ "$others" -lt "$needed" ]; then
            log "it may come back to $lost: there are not enough other nodes. If Slurm holds it then: scontrol release $job"
            return 0
        fi
        scontrol update JobId="$job" ExcNodeList="$without"
    }
    while sleep 1; do
        said=$(scontrol show job "$job" 2>&1)
        case $said in
        *"Invalid job id"*) exit ;;
        *" Restarts=$restarts "*) continue ;; # it has not been requeued yet
        *JobState=PENDING*) exclude || continue ;;
        *JobState=COMPLETING* | *JobState=REQUEUED*) continue ;;
        *JobState=*) exit ;;
        *) continue ;; # slurmctld is away
        esac
        [[ $said == *" Priority=0 "* ]] || exit
        ! scontrol release "$job" || exit
    done'
# shellcheck disable=SC2016
cairn_guard_script='
    lost=$1 job=$2 file=$4 exclude=$5 restarts=$6 needed=$7
    while sleep $3; do
        # At the end of a job its nodes leave it one by one. If the job ended as soon as this step
        # began, the step missed its SIGTERM, and would keep its node until KillWait is over.
        said=$(scontrol show job "$job" 2>/dev/null)
        [[ $said != *JobState=COMPLETING* ]] || exit 0
        nodes=$(sed -n "s/^ *NodeList=//p" <<<"$said")
        if [[ $said != *JobState=RUNNING* ]] || [ -z "$nodes" ] || scontrol show hostnames "$nodes" | grep -qx "$lost"; then
            continue
        fi
        trap "" TERM # the end of this step, too
        echo "$(date -u +%Y-%m-%dT%H:%M:%SZ) cairn: job $job: $lost, the node of the batch script, is lost; requeueing" >>"$file"
        partition=$(sed -n "s/^ *Partition=\([^ ]*\).*/\1/p" <<<"$said")
        held=
        { echo "#!/usr/bin/env bash" && declare -p lost job file restarts needed && echo "$exclude"; } |
            sbatch --job-name="cairn-$job" --partition="$partition" --exclude="$lost" --nodes=1 --ntasks=1 --time=30 --requeue \
                --output=/dev/null && held=hold
        until scontrol "requeue$held" "$job"; do # slurmctld may be away for a moment
            sleep 5
            [[ $(scontrol show job "$job" 2>&1) =~ JobState=RUNNING|"Unable to contact" ]] || break
        done
        eval "$exclude"
    done'
cairn_guard() {
    local other period
    cairn_guard_pid=
    period=${CAIRN_GUARD:-30} # sleep takes 1h30m as two arguments
    period=${period/d/d } period=${period/h/h } period=${period/m/m }
    other=$(scontrol show hostnames "$SLURM_JOB_NODELIST" | grep -vx "${SLURMD_NODENAME:-?}" | tail -n 1)
    [ -n "$other" ] || return 0
    SLURM_OVERLAP=1 srun --quiet --mpi=none --nodes=1 --ntasks=1 --nodelist="$other" --input=none bash -c "$cairn_guard_script" \
        guard "$SLURMD_NODENAME" "$cairn_job" "$period" "$CAIRN_DIR.guard" \
        "$cairn_exclude_script" "${SLURM_RESTART_COUNT:-0}" "$SLURM_JOB_NUM_NODES" >/dev/null 2>&1 &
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

# Hand the job in again, unless Slurm does so itself. The exit status of the batch script.
cairn_requeue() {
    local why=$1 state restarts count=${SLURM_RESTART_COUNT:-0} most=${CAIRN_REQUEUES:-100}
    state=$(cairn_ask JobState)
    restarts=$(cairn_ask Restarts)
    if [ -n "$state" ] && { [ "$state" != RUNNING ] || [ "${restarts:-$count}" != "$count" ]; }; then
        cairn_log "$why; Slurm has taken the job already (${state}, restart ${restarts:-?}): nothing to do here"
        [ "${restarts:-$count}" != "$count" ] || cairn_log "if it does not start again: $(cairn_again) resumes it"
        return 0
    fi
    if [ "$count" -ge "$most" ]; then
        cairn_log "$why; not requeued: it was restarted $count times, and CAIRN_REQUEUES is $most"
        cairn_log "$(cairn_again) resumes it"
        return 69
    fi
    cairn_log "$why; requeueing, restart $((count + 1)) of at most $most"
    # slurmctld may be away for a moment.
    for _ in 1 2 3 4 5 6; do
        if timeout 30 scontrol requeue "$cairn_job"; then
            return 0
        fi
        sleep 5
    done
    cairn_log "it could not be requeued: $(cairn_again) resumes it"
    return 75
}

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

# The folder of this run: CAIRN_DIR if that is given; otherwise each call of cairn_batch in a script has one of its own, the same one in
# each start of the job.
cairn_calls=0
cairn_own_dir=
cairn_settle_dir() {
    local nth=
    cairn_calls=$((cairn_calls + 1))
    [ "$cairn_calls" -eq 1 ] || nth=-$cairn_calls
    if [ -z "${CAIRN_DIR-}" ] || [ "$CAIRN_DIR" = "$cairn_own_dir" ]; then
        cairn_own_dir=${SLURM_SUBMIT_DIR:-.}/${1##*/}-${SLURM_JOB_ID:-0}$nth.cairn
        CAIRN_DIR=$cairn_own_dir
    fi
}

# When this job was handed in, in seconds since 1970. Nothing when Slurm does not answer.
cairn_submitted() {
    date -d "$(cairn_ask SubmitTime)" +%s 2>/dev/null
}

# cairn_is_taken WISH PID: our `cairn run`, process PID, made room for another one, by WISH, which is gone when that one has begun. If it is
# another start of this job Slurm knows.
cairn_is_taken() {
    [ "$(cairn_ask Restarts)" = "${SLURM_RESTART_COUNT:-0}" ] &&
        { [[ $1 == 'cairn-stop 1 yield'* ]] || [ "$(head -n 1 "$CAIRN_DIR/lock")" != "process $2 on $(uname -n)" ]; }
}

# Whether the program has itself ended the run with status $1. Under --transparent that may be
# any status, also one that means "stopped".
cairn_is_own_status() {
    grep -qs "^cairn-ending 1 launch [0-9]* status $1 " "$CAIRN_DIR/status/ending"
}

# cairn_batch [--transparent] JOB [ARGS]: run JOB, one of Cairn's by name or any program by its path.
# cairn_batch --resume DIR [OPTIONS]: resume the run in DIR, as `cairn resume` does.
# Returns 0 when it is done, or its own status. If it is to resume in another start of this batch
# script, or was stopped for good, the script ends here.
cairn_batch() {
    local cairn job code end again wish submitted pid input options=() transparent=() command=run
    [ "$1" != --transparent ] || { transparent=("$1") && shift; }
    CAIRN_HOME=${CAIRN_HOME:-${SLURM_SUBMIT_DIR:-.}}
    cairn=$(cairn_find bin cairn) && cairn_split || exit 2
    if [ "$1" = --resume ]; then
        command=resume cairn_arguments=("${@:2}")
        CAIRN_DIR=$(realpath -e -- "${2-}") || exit 2
        cairn_own_dir=$CAIRN_DIR # a later call has another
        options=(${CAIRN_LAUNCHER:+--launcher "$CAIRN_LAUNCHER"} ${CAIRN_GRACE:+--grace "$CAIRN_GRACE"})
        set -- "${@:3}"
    else
        cairn_settle_dir "$1"
        job=$(cairn_find jobs "$1") || exit 2
        cairn_arguments=(${transparent:+"$1"} "${@:2}")
        cairn_words+=("${transparent[@]}")
        options=(--launcher "${CAIRN_LAUNCHER:-mpirun}" --grace "${CAIRN_GRACE:-90}")
        set -- -- "$job" "${@:2}"
    fi
    trap cairn_on_signal TERM USR1 HUP INT
    options+=(--dir "$CAIRN_DIR" --take-over 120)
    submitted=$(cairn_submitted)
    # DIR/stop is meant for this job when it is not older. (When Slurm has restarted it, `cairn run` knows.)
    if [ -e "$CAIRN_DIR/stop" ] && [ "$(stat -c %Y "$CAIRN_DIR/stop")" -ge "${submitted:-9999999999}" ]; then
        options+=(--obey-stop)
    fi
    # Another start of this job on a node that was cut off, or a job that was before this one in its DIR, may have come to the end of the
    # run since: then it is not begun again.
    if [ -z "${CAIRN_SERVICE-}" ]; then
        [ "${SLURM_RESTART_COUNT:-0}" -eq 0 ] || submitted=0
        [ -z "$submitted" ] || options+=(--unless-done "$submitted")
    fi
    cairn_log "start ${SLURM_RESTART_COUNT:-0} on ${SLURM_JOB_NODELIST:-this host}, in $CAIRN_DIR"
    # For cairn_should_stop. Slurm before 23.02 does not set SLURM_JOB_END_TIME.
    if [ -z "${SLURM_JOB_END_TIME-}" ] && end=$(cairn_ask EndTime) && [[ $end == [0-9]* ]] &&
        end=$(date -d "$end" +%s 2>/dev/null); then
        export CAIRN_END_TIME=$end
    fi
    cairn_guard
    if [[ $command == resume || " ${cairn_words[*]} " == *' --transparent '* ]]; then
        exec {input}<&0
    else
        exec {input}</dev/null
    fi
    "$cairn" "$command" "${options[@]}" "${cairn_words[@]}" "$@" \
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
    if [ "$code" -eq 0 ] && [ -n "${CAIRN_SERVICE-}" ] && [ -n "$cairn_told" ] && [ ! -e "$CAIRN_DIR/stop" ]; then
        code=85 # a service has no end of its own
    fi
    case $code$([ "$code" -eq 0 ] || ! cairn_is_own_status "$code" || echo ' own') in
    *own)
        cairn_log "failed with status $code: not requeued"
        ;;
    0)
        cairn_log "done; the answer is in ${CAIRN_OUTPUT:-$CAIRN_DIR.out}"
        ;;
    85)
        # A request to make room may be gone by now, with whoever made it at work.
        if wish=$(cat "$CAIRN_DIR/stop" 2>/dev/null) && [[ $wish != 'cairn-stop 1 yield'* ]]; then
            cairn_log "stopped by cairn stop: not requeued"
            cairn_log "$(cairn_again) resumes it"
            exit 85
        fi
        if cairn_is_taken "$wish" "$pid"; then
            cairn_log "another cairn run has taken over $CAIRN_DIR: not requeued"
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
    trap - TERM USR1 HUP INT
    return "$code"
}
