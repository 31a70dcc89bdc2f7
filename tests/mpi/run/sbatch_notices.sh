#!/usr/bin/env bash
# Slurm's notice of a lost node leaves the job's log, although the script prints after it. The test
# appends the notices in Slurm's place, since a real one comes at no certain moment.
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/run/queue.bash
. "$top/tests/mpi/run/queue.bash"
[ -x "$build/libexec/cairn/cairn-companion" ] || skip "this build has no --transparent"
cd "$room" || exit
export XDG_STATE_HOME=$room/state

cancelled='slurmstepd-moss: error: *** JOB 7 ON moss CANCELLED AT 2024-05-17T09:30:00'
lost="$cancelled DUE TO NODE FAILURE, SEE SLURMCTLD LOG FOR DETAILS ***"
cat >job.sh <<SCRIPT
#!/bin/sh
echo one
until [ -L gate-one ]; do sleep 0.05; done
echo two
until [ -L gate-two ]; do sleep 0.05; done
echo three
SCRIPT

# append_after WORD LINE...
append_after() {
    until_true 30 grep -qs "$1" log || show=log give_up "the script has not printed $1"
    printf '%s\n' "${@:2}" >>log
    ln -s open "gate-$1"
}

JOB=7 run "$cairn" sbatch job.sh
begin env SLURM_JOB_ID=7 sh -c "exec bash $queue/7 >>log 2>&1"
append_after one "$lost" "$cancelled DUE TO JOB REQUEUE ***"
append_after two "$cancelled ***"
finish
expect_code 0 "the job"
printf '%s\n' one two "$cancelled ***" three | diff - log || fail "only the notice of a scancel should stay"
report
