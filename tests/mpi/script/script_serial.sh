#!/bin/bash
# The commands of a job script that have no launcher, its environment, its file and its end.
# shellcheck disable=SC2016 # the scripts are for inner shells
in_memory=yes
# shellcheck source=tests/mpi/script/phases.bash
. "$(dirname "$0")/phases.bash"

expect_launches() {
    grep -q "\"launches\": $1," "$dir/run.json" || fail "$what: not $1 launches"
}

what="the environment, the cores and the streams are the user's, in an allocation with other hosts"
allocation=(SLURM_JOB_ID=7 SLURM_JOBID=7 'SLURM_JOB_NODELIST=far[1-2]' 'SLURM_NODELIST=far[1-2]' SLURM_NTASKS=8
    'SLURM_TASKS_PER_NODE=4(x2)' SLURM_PROCID=0 CAIRN_TEST_ODD=$'a\nb' OMPI_MCA_hwloc_base_binding_policy=core)
write view <<'SCRIPT'
#!/bin/bash
env -0 | grep -zv -e '^LD_PRELOAD=' -e '^UCX_VFS_ENABLE=' | sort -z >environment
grep -E '^(Cpus_allowed|SigBlk|Umask):' /proc/self/status
[ ! -t 1 ] || echo terminal
SCRIPT
for command in squeue sinfo scontrol srun; do
    printf '#!/bin/sh\nexit 1\n' | write "$command"
done
as_user+=("${allocation[@]}" OMPI_MCA_pml=ob1)
run_plainly view
begin_transparent --script --spares 1 -- view
expect_reference
as_user=("${as_user[@]:0:${#as_user[@]}-${#allocation[@]}-1}")
rm "$room/bin/"{squeue,sinfo,scontrol,srun}

what="a serial command starts no mpirun, finds no files of MPI in TMPDIR, and does not ignore SIGPIPE"
printf '#!/bin/sh\nexit 1\n' | write mpirun
"${as_user[@]}" mkdir "$work/empty"
run "${as_user[@]}" "TMPDIR=$work/empty" "$cairn" --dir "$dir-alone" bash -c \
    'ls -A "$TMPDIR"; yes | true; echo "${PIPESTATUS[0]}"; ps -o comm= $(ps -o ppid= $(ps -o ppid= $PPID))'
expect_code 0 "$what"
[ "$(xargs <"$out")" = "141 cairn" ] || show=$out fail "$what"
rm -r "$room/bin/mpirun" "$work/empty"

write serial <<SCRIPT
#!/bin/bash
ulimit -c 0
mkdir one two
(cd one && exec "${steps[0]}" "$gates" 4 >output) &
(cd two && exec "${steps[0]}" "$gates" 4 >output) &
for action in abort=3 exit=0 finalize=5 raise=11; do
    { solver "0@1:\$action"; } 2>/dev/null
    echo " \$action: \$((\$? != 0))"
done
for phase in 1 2 3 4; do
    until [ "\$(cat one/output two/output | grep -c "^phase \$phase")" -eq 2 ]; do sleep 0.05; done
    gate \$phase || echo "the script has seen the kill of its command"
done
wait
"$(reachable "$tools/plain_alone")"
SCRIPT
survives "MPI programs without a launcher, which fail or run at once" 0 serial
expect_launches 4

afresh "a script that ends by its own signal is not restarted"
# The script awaits its child, since a child of bash can lose a signal that comes before its exec.
run_transparent --script -- bash -c 'trap "kill 0" EXIT; read -r < <(sh -c "echo; exec sleep 1000")'
expect_code 143 "$what"
expect_launches 1

afresh "a log names a crash of the command, but not an exit with the same status"
run "${as_user[@]}" "$cairn" --dir "$dir" bash -c 'ulimit -c 0; exec solver 0@1:raise=11'
expect_code 139 "$what"
expect_text "$err" 'crashed .*Segmentation fault' "$what"
run "${as_user[@]}" "$cairn" --dir "$dir-exit" sh -c 'exit 139'
expect_code 139 "$what"
expect_no_text "$err" cairn: "$what"

afresh "a kept snapshot outlasts the success of a later run"
begin "${as_user[@]}" "$cairn" --dir "$dir" gate 1
reach 1
{ "${as_user[@]}" "$cairn" snapshot "$dir" && "${as_user[@]}" "$cairn" keep "$dir" 1; } >/dev/null || fail "$what"
open_gates && finish
run "${as_user[@]}" "$cairn" --dir "$dir" gate 1
expect_code 2 "$what"
run "${as_user[@]}" "$cairn" --dir "$dir" --start-over gate 1
expect_code 0 "$what"
[ -e "$dir/snapshots/000001/snapshot.h5" ] || fail "$what: it is gone"

afresh "a kill from outside is not taken for the signal that a script has sent to another group"
begin_script bash -c 'timeout -s KILL 0.01 sleep 1000; gate 1; exit'
reach 1 && kill_program 0
open_gates && finish
expect_code 0 "$what"
expect_launches 2

afresh "in a service, what a script leaves in the background ends, and its filters finish"
as_service run_transparent --script -- \
    bash -c 'exec > >(tac | tee log); sleep 1000 & setsid tail -f /dev/null & seq 3; exit 4'
expect_code 4 "$what"
[ "$(cat "$out" "$work/log" | xargs)" = "3 2 1 3 2 1" ] || show=$out fail "$what: the output is incomplete"
expect_text "$err" 'warning: .*tail was still running' "$what"
expect_no_text "$err" 'sleep was' "$what"
expect_none_left "$what"

afresh "a static command without a namespace runs, and is reported once"
echo '#include <unistd.h>
int main(int argc, char **argv) { while (access(argv[argc - 1], F_OK) != 0) usleep(10000); return 0; }' |
    cc -static -x c -o "$room/bin/static" - || give_up "cannot link statically"
CAIRN_PID_NAMESPACE=0 begin_script bash -c 'echo "phase 1:"; static "$1/1"; gate 2' bash "$gates"
reach 1 && await "the command" program_of 0 static && kill -USR1 "$pid" && await_text "$err" 'statically linked'
reach 2 && take_snapshot
open_gates && finish
expect_code 0 "$what"
expect_count "$err" 'statically linked' 1
report
