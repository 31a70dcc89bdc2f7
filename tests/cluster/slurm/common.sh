# shellcheck shell=bash disable=SC2013,SC2030,SC2031,SC2034,SC2154
# Read by slurm.sh before the tests of this folder: jobs on its cluster, what is known of them, and
# how to wait for what becomes of them.
quick=(--accounts 20 --transfers 500) # of bank
slow=("${quick[@]}" --work 4001)      # the same, and does not end before it is released
flights=(--group-by origin --agg 'count,mean(delay)' --format csv "$top/data/flights")
plate=(--size 60 --steps 200) # of heat

# hand_in OPTIONS AND ARGUMENTS OF SBATCH: the id of the job goes to $id. preload/hold.c says what
# holds it.
hand_in() {
    local hold=$room/hold-$BASHPID-$((handed_in += 1))
    : >"$hold"
    id=$(on head env LD_PRELOAD="$tools/preload_hold.so" HOLD_MICROS=4001 HOLD="$hold" sbatch --parsable --ntasks-per-node=1 "$@") ||
        fail "sbatch $*"
    echo "$hold" >"$room/hold-of-$id"
}
handed_in=0

# The job may come to its end.
release() {
    rm -f "$(cat "$room/hold-of-$id")"
}

# submit SCRIPT [OPTIONS OF SBATCH] -- ARGUMENTS: its id goes to $id, and then there are $dir,
# $answer and $log.
submit() {
    local script=$1 options=()
    shift
    while [ "$1" != -- ]; do
        options+=("$1")
        shift
    done
    shift
    hand_in --nodes=3 "${options[@]}" "$top/slurm/$script.sbatch" "$@"
    use "$script" "$id"
}

# use SCRIPT JOB: that one is meant from now on.
use() {
    id=$2 dir=$room/$1-$2.cairn answer=$room/$1-$2.cairn.out log=$room/$1-$2.log
    show=$log
}

# What became of it: it is not over before nothing of it is left.
is_over() {
    case $(state_of "$id") in
    COMPLETED | FAILED | CANCELLED | TIMEOUT | NODE_FAIL) ;;
    *) return 1 ;;
    esac
}

is_restarted() {
    [ "$(on head scontrol show job "$id" | sed -n 's/.*Restarts=\([0-9]*\).*/\1/p')" = "$1" ]
}

says() {
    grep -Eq -- "$1" "$log"
}

# await_slurm SECONDS WHAT COMMAND...: if it waits in vain, it fails the test and returns 1, so that
# other cases go on. The seconds are a limit for a good machine. What takes longer is asked for less
# often: a question to Slurm costs 20 ms of processor time, and many wait at once.
await_slurm() {
    local seconds=$(($1 * slowness)) what=$2
    shift 2
    local deadline=$((SECONDS + seconds)) asked=0
    until "$@" >/dev/null 2>&1; do
        if [ "$SECONDS" -gt "$deadline" ]; then
            fail "$what: waited $seconds s for: $*"
            [ -z "${id-}" ] || on head scontrol show job "$id" | sed -n 's/^ *\(JobState.*\|.*Restarts.*\|StartTime.*\)/    | \1/p'
            tail -n 8 "$room/slurm-log/slurmctld" | sed 's/^/    | /'
            return 1
        fi
        if [ $((asked += 1)) -lt 5 ]; then nap 0.05; else nap 0.3; fi
    done
}

# ends_well WHAT [FILE]: the job ends as if nothing had been, with the answer that is in FILE.
ends_well() {
    release
    await_slurm 90 "$1" is_over
    [ "$(state_of "$id")" = COMPLETED ] || fail "$1: it ended as $(state_of "$id")"
    cmp -s "$answer" "${2-$room/bank}" || fail "$1: another answer: $(head -n 3 "$answer")"
    took "$1"
}

took() {
    echo "  $1: $((SECONDS - began)) s"
    began=$SECONDS
}

# process_of HOST: the process of the job there, in the host's own numbers
process_of() {
    heartbeats "$dir" | sed -n "s/.* pid \([0-9]*\) host $1 .*/\1/p" | head -n 1
}

no_process_on() {
    ! on "$1" pgrep -x bank
}

batch_host() {
    on head scontrol show job "$id" | sed -n 's/.*BatchHost=\(.*\)/\1/p'
}

# A host of the job, but for that of the batch script.
other_host() {
    local name batch
    batch=$(batch_host)
    for name in $(sed -n 's/ slots=.*//p' "$dir/log/hosts"); do
        [ "$name" = "$batch" ] || { echo "$name"; return; }
    done
}

# The first snapshot of a job that is to be disturbed is there.
snapshot_of() {
    submit "$@"
    await_slurm 40 "$*" has_committed "$dir"
}

# All have done something: before, a process that is told to stop may not have come to cairn_restore.
all_run() {
    ranks_show "$dir" 3 'phase running .* done [1-9]'
}

# A job that takes no snapshot unless it is told to: what it goes on from is its last one.
without_snapshots() {
    CAIRN_RUN_OPTIONS="--interval off" submit "$@"
    await_slurm 40 "$*" all_run
    has_committed "$dir" && fail "$*: there is a snapshot already"
}

# stop_from HOST: cairn stop, as `run` would
stop_from() {
    out=$room/out-$id err=$room/err-$id
    on "$1" timeout 60 "$cairn" stop "$dir" >"$out" 2>"$err"
    code=$?
    cat "$err"
}

# beside FUNCTION [ARGUMENTS]: it goes on at the same time as others, $most of them at once, since
# they mostly wait. Each reports when all is over: together waits for that.
most=6
beside() {
    while [ "$(jobs -pr | wc -l)" -ge "$most" ]; do
        nap 0.2
    done
    besides+=("$room/beside-${#beside_pids[@]}-$RANDOM")
    (
        failures=0
        began=$SECONDS
        "$@"
        [ "$failures" -eq 0 ] && touch "${besides[-1]}.passed"
    ) >"${besides[-1]}" 2>&1 &
    beside_pids+=($!)
}

together() {
    local i
    for i in "${!besides[@]}"; do
        # Bash forgets the status of a job when another child gets the same pid.
        wait "${beside_pids[$i]}" 2>/dev/null
        [ -e "${besides[$i]}.passed" ] || failures=$((failures + 1))
        cat "${besides[$i]}"
    done
    besides=() beside_pids=()
    began=$SECONDS
}
besides=() beside_pids=()

# What the scripts are told by their environment.
by_srun() {
    CAIRN_LAUNCHER=srun "$@"
}

# --- jobs of `cairn sbatch`, which the cluster's user submits in $work ---

# A process id would not do as the directory's name: the ids wrap around during a whole run.
begin_case() {
    what=$1 work=$(mktemp -d "$room/case-XXXXXX")
    echo "- $what"
    chmod 755 "$work" && user_directory "$work"
}

user() {
    as_cluster_user "$work" env -u CAIRN_RUN_OPTIONS "$@"
}

# write_gated_script LINE...: job.sh, whose step waits until the gate is opened. The gate is a link,
# which no rollback of the script's files touches.
write_gated_script() {
    printf '%s\n' '#!/bin/bash' "$@" 'echo before' \
        "mpirun -n 1 sh -c 'echo waiting; until [ -L $work.gate ]; do sleep 0.5; done; echo step done'" \
        'echo after' >"$work/job.sh"
}

let_job_pass() {
    ln -s open "$work.gate"
}

submit_script() {
    id=$(user cairn sbatch --parsable "$@") || fail "$what: cairn sbatch $*"
    dir=$work/.cairn/$id log=$work/slurm-$id.out show=$dir/log/slurm.log
}

noted() {
    grep -Eq -- "$1" "$dir/log/slurm.log"
}

job_field() {
    on head scontrol show job "$id" | sed -n "s/^\(.* \|\)$1=\([^ ]*\).*/\2/p"
}

is_computing() {
    "$cairn" status --json "$dir" | grep -q '^  "state": "running"' && heartbeats "$dir" | grep -q 'phase running'
}

# await_start N: the script runs in that start, counted from 0. $id becomes that of its job.
await_start() {
    await_slurm 90 "$what" noted "start $1 on" || return
    id=$(sed -n "s/.* job \([0-9_]*\): start $1 on.*/\1/p" "$dir/log/slurm.log" | tail -n 1)
    await_slurm 60 "$what" is_computing
}

# The job does what it would before its time limit. But Slurm appends a notice to the log, which
# stays if output follows it: await the output first, if the log is to be compared.
near_time_limit() {
    on head scancel --batch --signal=TERM "$id"
}

expect_end() {
    await_slurm 90 "$what" is_over
    [ "$(state_of "$id")" = "$1" ] || fail "$what: job $id has ended as $(state_of "$id")"
}

expect_log() {
    printf '%s\n' "$@" | cmp -s - "$log" || show=$log fail "$what: the log is not: $*"
}
