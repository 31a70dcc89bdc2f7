#!/usr/bin/env bash
# wide
# timeout: 120
# covers: src/command/cli/sbatch/script src/command/cli/sbatch/job src/command/supervisor/steps
# shellcheck disable=SC2016 # the mocks and the jobs expand their variables
# A script's own requeue and its `sbatch --wait`, with the crashes and the replies that a real Slurm
# does not give on demand. tests/cluster/slurm/itself.sh has the rest.
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

# The mocks must be executables of these names. Slurm's state is in the files of $slurm.
export slurm=$room/slurm open=$room/open
mkdir -m 777 "$slurm"
cc -xc -o "$slurm/sbatch" - <<'EOF' || skip "no C compiler"
#include <stdlib.h>
#include <unistd.h>
int main(int argc, char **argv)
{
    setenv("name", argv[0], 1);
    argv[0] = getenv("mock");
    return execv(argv[0], argv);
}
EOF
for name in scontrol squeue sacct; do cp "$slurm/sbatch" "$slurm/$name"; done
export mock=$slurm/mock PATH=$slurm:$PATH
cat >"$mock" <<'EOF'
#!/bin/sh
cd "$slurm" || exit
echo "${name##*/} $*" >>calls
case "${name##*/} $*" in
sbatch*--wait*) echo "Submitted batch job 9"; exec sleep 900 ;;
sbatch*) cat >queued; echo "Submitted batch job 5" ;;
"scontrol show job 5") echo "JobState=RUNNING Requeue=1 Restarts=$(cat restarts)" ;;
"scontrol show config") printf 'JobFileAppend = 0\nAccountingStorageType = %s\n' "$(cat accounting)" ;;
"scontrol requeue"*) [ ! -e refuses ] && echo $(($(cat restarts) + 1)) >restarts ;;
scontrol*" 9") cat controller; grep -q JobId controller ;;
sacct*) cat booked ;;
esac
EOF
chmod 755 "$mock"

# tell FILE TEXT
tell() {
    echo "$2" >"$slurm/$1" && chmod 666 "$slurm/$1"
}
tell calls ''
tell accounting accounting_storage/slurmdbd

# start_job RESTARTS LOG: as Slurm would.
start_job() {
    tell restarts "$1"
    out=$work/$2 show=$work/$2
    "${as_user[@]}" SLURM_JOB_ID=5 SLURM_RESTART_COUNT="$1" sh -c 'exec bash "$slurm/queued" >>"$0" 2>&1' "$2" \
        </dev/null &
    pid=$!
    started+=("$pid")
}

what="a crash between a script's request and the requeue"
write_job <<'EOF'
#SBATCH -o log-%j-%N
trap '' TERM
echo "leg ${SLURM_RESTART_COUNT-none}" | tee -a legs
[ -z "${SLURM_RESTART_COUNT-}" ] || exit 0
scontrol requeue "$SLURM_JOB_ID"
echo "status $?"
sleep 900
EOF
run "${as_user[@]}" "$cairn" sbatch --cairn-dir "$dir" "$job"
expect_code 0 "$what"
start_job 3 log-5-moss
await_text "$out" '^status 0$'
kill_job
start_job 4 log-5-stone
finish
expect_code 0 "$what"
expect_lines "$work/legs" "$what: its files" "leg none" "leg 1"
expect_lines "$work/log-5-moss" "$what: its log" "leg 1"
[ ! -e "$work/log-5-stone" ] || fail "$what: it has a second log"

what="the stored count of requeues"
fresh
write_job <<<'echo "leg ${SLURM_RESTART_COUNT-none}"; until [ -L "$open" ]; do sleep 0.2; done'
run "${as_user[@]}" "$cairn" sbatch --cairn-dir "$dir" --cairn-interval off "$job"
start_job 0 log
await_text "$out" 'leg none'
kill_job
install -m 644 "$top/tests/released/requeued" "$dir/batch/requeued"
start_job 1 log
await_text "$out" 'leg 2'
kill_job
sed -i 's/ 2 / 3 /' "$dir/batch/requeued"
start_job 2 log
finish
expect_code 66 "$what"
expect_text "$out" "not the record of a script's requeue" "$what"

what="a requeue that fails, in a job of plain sbatch"
fresh
tell restarts 0
tell refuses ''
write_job <<'EOF'
echo begun >>legs
[ "$(wc -l <legs)" = 1 ] || exit 0
until scontrol requeue "$SLURM_JOB_ID"; do
    echo refused
    until [ -L "$open" ]; do sleep 0.2; done
done
echo requeued
sleep 900
EOF
export SLURM_JOB_ID=5
begin_transparent --script -- "$job"
await_text "$out" refused
stop_and_resume
rm "$slurm/refuses"
ln -s open "$open"
await_text "$out" requeued
kill_job
run_transparent --script -- "$job"
expect_code 0 "$what"
expect_lines "$work/legs" "$what" begun begun
unset SLURM_JOB_ID

# await_stage CONTROLLER BOOKED STATUS: the script is stopped, and then killed, while it waits.
await_stage() {
    fresh
    tell calls ''
    tell controller 'JobId=9 JobState=RUNNING Reason=None ExitCode=0:0'
    write_job <<<'sbatch --wait --wrap true; echo "status $?"'
    begin_transparent --script --interval off -- "$job"
    await "the job's id" test -e "$(step_dir 1)/batch/awaited"
    stop_and_resume
    await_text "$slurm/calls" 'show job 9'
    kill_job
    tell controller "$1"
    tell booked "$2"
    run_transparent --script --interval off -- "$job"
    expect_lines "$out" "$what" "Submitted batch job 9" "status $3"
    [ "$(grep -c '^sbatch .*--wait' "$slurm/calls")" = 1 ] || fail "$what: it was submitted again"
}

what="an array whose failed task only the accounting remembers"
await_stage 'JobId=9 ArrayJobId=9 JobState=COMPLETED ExitCode=0:0' $'FAILED|5:0\nCOMPLETED|0:0' 5

what="a job that a signal has ended"
await_stage 'JobId=9 JobState=CANCELLED ExitCode=0:15' '' 1

what="a job that Slurm has forgotten"
tell accounting accounting_storage/none
await_stage 'slurm_load_jobs error: Invalid job id specified' '' 1
expect_text "$err" 'Slurm has forgotten its exit status' "$what"

what="a requeue from within a step"
write_job <<<'mpirun -n 1 scontrol requeue 5'
run "${as_user[@]}" "$cairn" sbatch --test-only "$job"
expect_text "$err" 'warning: line 2 .*a requeue from within a step' "$what"
run_transparent --script --start-over -- "$job"
expect_text "$err" 'warning: .*a step has called `scontrol requeue`' "$what"
report
