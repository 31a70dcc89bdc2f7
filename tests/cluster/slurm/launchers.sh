# shellcheck shell=bash disable=SC2034,SC2154
# The srun and mpirun of a job script: their ranks lie where, and see what, they would without
# Cairn. Steps use the present allocation after a resume, and the hosts that are left after a loss.

# script_in NAME <<EOF: makes $work, with that as job.sh.
script_in() {
    work=$room/launchers-$1 dir=$room/launchers-$1/run log=$room/launchers-$1/log
    show=$log
    mkdir -p "$work" && cp "$tools/plain_whereabouts" "$work/where"
    { echo '#!/bin/bash' && cat; } >"$work/job.sh" && chmod +x "$work/job.sh"
    user_directory "$work"
}

# launch 'OPTIONS OF SBATCH' COMMAND: as the user, in $work.
launch() {
    local options
    read -ra options <<<"$1"
    id=$(as_cluster_user "$work" sbatch --parsable --output=log --open-mode=append "${options[@]}" --wrap "$2") ||
        fail "sbatch $1"
}
checkpointed="cairn run --transparent --script --dir run --interval off --grace $patience"

completes() {
    await_slurm 90 "$1" is_over
    [ "$(state_of "$id")" = COMPLETED ] || fail "$1: it ended as $(state_of "$id")"
    took "$1"
}

# has_said COUNT PATTERN WHAT
has_said() {
    [ "$(grep -Ec -- "$2" "$log")" = "$1" ] || fail "$3: not $1 times '$2'"
}

as_without_cairn() {
    script_in same <<'JOB'
try() {
    echo "== $*"
    "$@" 2>errors | sort
    echo "status ${PIPESTATUS[0]}"
}
cat >tell <<'TELL'
#!/bin/sh
echo "$SLURM_PROCID of $SLURM_NTASKS, $SLURM_LOCALID on $SLURM_NODEID $(uname -n) of $SLURM_STEP_NODELIST in $PWD" \
    "with $SLURM_CPUS_PER_TASK $(grep Cpus_allowed_list /proc/self/status) $KEPT $SET $*"
TELL
chmod +x tell && mkdir -p other
printf '0,2 ./tell even %%o\n* ./tell odd %%t\n' >programs
export KEPT=kept
second=$(scontrol show hostnames | tail -n 1)

try srun ./tell
try srun -N1 -n1 test -t 1
try srun -N1 -n1 --unbuffered test -t 1
try mpirun -n 1 test -t 1
try srun -lm cyclic -n3 --chdir other --export=SET=set "$PWD/tell"
try srun -N1 -n1 -c2 -w "$second" -o 'out-%j-%3t' --job-name=one cat <<<line
try srun -o 'host-%N' -e 'task-%t' --open-mode=truncate sh -c 'echo out; echo "error $SLURM_PROCID" >&2'
grep . out-* host-* task-* && rm out-* host-* task-*
try srun -n3 --multi-prog programs
try srun -N1 -n1 ./tell first : -N1 -n1 ./tell second
try srun -N2 -n2 sh -c '[ "$SLURM_PROCID" = 1 ] || { touch failed; exit 5; }
    until [ -e failed ]; do sleep 0.1; done; sleep 1.5; echo "it continues"; rm failed; exit 3'
try srun -N2 -n2 ./missing
try srun -n 99 ./tell
grep -c 'More processors' errors
try mpirun --map-by node ./where KEPT
JOB
    launch '--nodes=2 --ntasks-per-node=2' "./job.sh >plain && $checkpointed -- ./job.sh >checkpointed &&
        srun ./tell | sort >alone && cairn srun ./tell | sort >in-front"
    completes "srun and mpirun as without Cairn"
    expect_text "$work/plain" '^3 of 4, 1 on 1 ' "the script without Cairn"
    diff "$work/plain" "$work/checkpointed" >"$work/differences" ||
        show=$work/differences fail "the steps differ from plain ones"
    expect_text "$work/in-front" '^3 of 4, 1 on 1 ' "cairn srun"
    cmp -s "$work/alone" "$work/in-front" || show=$work/in-front fail "cairn srun differs from srun"
}

# Hydra takes its hosts from the allocation, and starts its proxies with srun.
with_mpich() {
    local what="MPICH's programs under Hydra and srun"
    script_in mpich <<'JOB'
try() {
    echo "== $*"
    "$@" 2>errors | sort
    echo "status ${PIPESTATUS[0]}"
}
tell='echo "$PMI_RANK of $PMI_SIZE, $MPI_LOCALRANKID on $(uname -n)"'
try mpiexec.mpich sh -c "$tell"
try mpiexec.mpich -ppn 1 -n 3 -l sh -c "$tell"
try srun --mpi=pmi2 sh -c "$tell"
[ "$1" != plain ] || exit 0
try srun --mpi=pmi2 ./where
try srun --mpi=none -n 2 ./where
try mpiexec.mpich -ppn 1 ./where --until open
JOB
    mpicc.mpich -D_GNU_SOURCE "$top/tests/mpi/transparent/plain_whereabouts.c" -o "$work/where" || fail "$what: mpicc"
    launch '--nodes=2 --ntasks-per-node=2' "./job.sh plain >plain && $checkpointed -- ./job.sh"
    await_slurm 120 "$what" grep -qs waiting "$dir/steps/000006/stdout"
    as_cluster_user "$work" cairn stop run >/dev/null || fail "$what: cairn stop"
    await_slurm 60 "$what" is_over
    touch "$work/open"
    launch '--nodes=2 --ntasks-per-node=2' "cairn resume run"
    completes "$what"
    expect_text "$work/plain" '^3 of 4, 1 on ' "the script without Cairn"
    grep -Ev '^cairn: |resuming the unfinished run' "$log" | head -n "$(wc -l <"$work/plain")" |
        diff "$work/plain" - >"$work/differences" ||
        show=$work/differences fail "$what: the steps differ from plain ones"
    has_said 4 '^rank [0-3] of 4 ' "$what"
    has_said 4 '^rank [01] of 2 ' "$what"
}

# One step runs and one waits for its core when the job stops. Then "stone" and "cairn" become
# "moss" and "cairn", in which the first has the other's position.
on_other_hosts() {
    local what="a resume on other hosts" first
    script_in moved <<'JOB'
echo "stone slots=1" >hosts
srun -N1 -n1 --exact -w stone ./where --until open SLURM_JOB_ID &
until [ -e queue ]; do sleep 0.1; done
srun -N1 -n1 --exact -w stone sh -c 'test -e open && echo "queued on $(uname -n)"' &
wait
mpirun --hostfile hosts sh -c 'echo "stored name on $(uname -n)"'
srun ./where SLURM_JOB_NODELIST
JOB
    launch '--nodelist=stone,cairn --nodes=2 --ntasks-per-node=1' "$checkpointed -- ./job.sh"
    first=$id
    await_slurm 60 "$what" says waiting
    touch "$work/queue"
    await_slurm 60 "$what" has_queued "$dir/steps/000002"
    as_cluster_user "$work" cairn stop run >/dev/null || fail "$what: cairn stop"
    await_slurm 60 "$what" is_over
    touch "$work/open"
    launch '--nodelist=cairn,moss --nodes=2 --ntasks-per-node=1' "cairn resume run"
    completes "$what"
    has_said 1 "^rank 0 of 1 .* on moss .* SLURM_JOB_ID=$first\$" "$what"
    has_said 1 '^queued on moss$' "$what"
    has_said 1 '^stored name on moss$' "$what"
    has_said 2 '^rank [01] of 2 .* SLURM_JOB_NODELIST=(cairn,moss|moss,cairn)$' "$what"
}

has_queued() {
    compgen -G "$1/tasks/survey-*"
}

# When Slurm requeues the job, it refuses the step that waits for a core. That is not the step's
# result.
requeued_while_queued() {
    local what="a job is requeued while a step waits"
    script_in requeued <<'JOB'
srun -n1 ./where --until open &
until [ -e queue ]; do sleep 0.1; done
srun -n1 echo "it has run"
echo "status $?"
wait
JOB
    launch '--nodes=1 --ntasks=1' "exec $checkpointed -- ./job.sh"
    await_slurm 60 "$what" says waiting
    touch "$work/queue"
    await_slurm 60 "$what" has_queued "$dir/steps/000002"
    on head scontrol requeue "$id"
    await_slurm 120 "$what" is_restarted 1
    touch "$work/open"
    completes "$what"
    has_said 1 '^it has run$' "$what"
    has_said 1 '^status 0$' "$what"
}

# A refusal that does not repeat is no result either.
refused_once() {
    local what="srun fails once"
    script_in once <<'JOB'
srun -n1 --task-prolog="$PWD/prolog" echo "it has run"
JOB
    printf '#!/bin/sh\n! mkdir %s 2>/dev/null\n' "$work/failed" >"$work/prolog" && chmod a+rx "$work/prolog"
    launch '--nodes=1 --ntasks=1' "$checkpointed -- ./job.sh"
    completes "$what"
    has_said 1 '^it has run$' "$what"
    [ -d "$work/failed" ] || fail "$what: it has not failed"
}

# mpirun's daemon is the parent of the rank's proxy.
kill_daemon() {
    local proxy
    proxy=$(on "$1" pgrep -f "^[^ ]*cairn-task enter .*${dir#"$room"}/steps/000001")
    # shellcheck disable=SC2016 # for the shell on the host
    on "$1" bash -c 'kill -KILL "$(ps -o ppid= -p "$1")" "$1"' kill "$proxy"
}

put_down() {
    on head scontrol update NodeName="$1" State=DOWN Reason=test
    await_slurm 60 "a node is set down" node_is "$1" idle
}

# without_a_host LOSS PARTITION OPTIONS: the steps' options name the lost host, or need it.
without_a_host() {
    local what="a step loses a host ($1)"
    script_in "$1" <<'JOB'
hosts=$(scontrol show hostnames | paste -sd ,)
srun -w "$hosts" ./where --until open || exit
mpirun --host "$hosts" ./where || exit
mpirun -N 1 ./where || exit
srun ./where
JOB
    launch "--no-kill --partition=$2 --nodes=2 --ntasks-per-node=1" "$checkpointed $3 -- ./job.sh"
    await_slurm 60 "$what" says waiting
    "$1" "$(dir=$dir/steps/000001 other_host)"
    await_slurm 60 "$what" grep -Eq 'placement relaxed: 1 rank runs unbound|recovered in place' \
        "$dir/steps/000001/log/mpirun.log"
    touch "$work/open"
    completes "$what"
    has_said 8 "^rank [01] of 2 .* on $(batch_host) " "$what"
    expect_text "$dir/steps/000004/log/mpirun.log" 'placement relaxed: the options' "$what"
}

beside as_without_cairn
if command -v mpicc.mpich >/dev/null; then beside with_mpich; else left_out "Debian's MPICH is not installed"; fi
beside on_other_hosts
beside requeued_while_queued
beside refused_once
beside without_a_host kill_daemon main ""
together # no other job may lose the node
beside without_a_host put_down rough "--spares 1"
together
