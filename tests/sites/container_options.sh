#!/usr/bin/env bash
# Apptainer's options as workflow tools write them, above all Nextflow's --pid. Each script must do
# what it does without Cairn. Apptainer is conda-forge's, and the user is an ordinary one.
# long
# timeout: 600
# covers: src/transparent/container src/foundation/os/rank/container_call.c
# covers: src/transparent/image/agent/ids/confined.c src/transparent/journal/intercept/mounts.c
# shellcheck disable=SC2016 # the scripts are for inner shells
runtime=apptainer
# shellcheck source=tests/sites/container_common.sh
. "$(dirname "$0")/container_common.sh"

make_image ps pgrep grep setsid rm mkdir
: >"$image/etc/tool.conf"
cc -x c -o "$image/usr/bin/lister" - <<'C' || give_up "cannot compile"
#include <dirent.h>
#include <stdlib.h>
#include <unistd.h>
int main(void)
{
    DIR *proc = opendir("/proc");
    struct dirent *entry = readdir(proc);

    system("phases listing");
    while (entry != NULL && atoi(entry->d_name) != getpid()) {
        entry = readdir(proc);
    }
    return entry == NULL;
}
C
prepare_apptainer
sif="--no-home -B $room,results:/data $room/image.sif"
afresh "the runtime"
"${as_user[@]}" sh -c "apptainer -s exec --pid $sif sleep 0" || skip "an ordinary user cannot start apptainer"

# As in Nextflow's .command.run, the wrapper calls itself in the container, where it watches the
# task. The pipe ends only if the process that the task leaves behind is killed.
check_task() {
    write_job <<JOB
set -eu -o pipefail
watch() {
    until read -rt 0.2 || [ \$? = 1 ]; do
        ps -e -o pid= -o ppid= >/dev/null
        grep -s VmRSS /proc/\$1/status >/dev/null || true
    done
}
if [ "\${1-}" = trace ]; then
    (setsid sleep infinity &)
    until pgrep -x sleep >/dev/null; do :; done
    phases task &
    task=\$!
    exec 10> >(watch \$task)
    watcher=\$!
    wait \$task || status=\$?
    exec 10>&- && wait \$watcher
    grep -c rchar /proc/\$\$/io >.command.trace
    ps -e -o comm= | grep -E 'sleep|tee|cairn' >>.command.trace
    exit \$status
fi
launch() {
    set +u; env - PATH="\$PATH" APPTAINERENV_TASK="\$PWD" apptainer -s exec --pid $sif \\
        /bin/bash -c "cd \$PWD; /bin/bash $job trace"
}
trap 'echo \$status >.exitcode' EXIT
( (launch | tee .command.out) 3>&1 1>&2 2>&3 | tee .command.err) 3>&1 1>&2 2>&3 &
wait \$! || status=\$?
JOB
    survives "a task of Nextflow" 0 '^task'
    expect_text "$work/.exitcode" '^7$' "$what"
}

# Two containers get their signals after a resume. SIGURG would do no harm outside a container.
check_signals() {
    write_job <<JOB
mkfifo results/{first,second,third,pipe}
apptainer -s exec -ep $sif sh -c 'trap "exit 3" TERM; sleep infinity & echo >/data/first; wait' &
trapping=\$!
read -r <results/first
cat results/pipe &
apptainer -s exec --pid $sif sh -c 'sleep infinity & echo >/data/second; wait' >results/pipe &
killed=\$!
read -r <results/second
apptainer -s exec --pid $sif phases signals
apptainer -s exec --pid $sif bash -c 'pgrep -c sleep; kill -0 -1 2>/dev/null && exit
    (trap "exit 4" URG; sleep infinity & echo >/data/third; wait) &
    read -r </data/third; kill -URG -1; wait \$!; echo "all \$?"'
kill \$trapping; wait \$trapping; echo "trapped \$?"
kill -KILL \$killed; wait \$killed; echo "killed \$?"
apptainer -s exec --pid $sif sh -c 'kill \$\$'; echo "itself \$?"
(exec apptainer -s exec --pid $sif sh -c 'echo substituted' > >(sort)) | cat
wait
rm results/{first,second,third,pipe}
JOB
    survives "signals with --pid" 0 '^signals'
    expect_text "$out" '^all 4$' "$what"
}

check_listing() {
    write_job <<<"apptainer -s exec --pid $sif lister"
    survives "a listing of /proc that a resume interrupts" 0 '^listing'
}

check_ranks() {
    write_job <<<"mpirun -n 2 apptainer -s exec --pid $sif sh -c 'phases rank\$OMPI_COMM_WORLD_RANK || true'"
    survives "--pid under mpirun" 1 '^rank1'
}

check_options() {
    write_job <<JOB
echo ORIGIN=file >results/variables && mkdir results/tmp
apptainer -s exec --no-pid --no-privs --ignore-subuid --ignore-fakeroot-command \\
    --tmpdir results/tmp --env-file results/variables $sif sh -c 'rm -r /data/variables /data/tmp; phases options'
echo \$?
JOB
    survives "harmless options, and an --env-file that is removed" 0 '^options'
}

check_overlay() {
    write_job <<JOB
: >conf
apptainer -s exec --writable-tmpfs -B conf:/etc/tool.conf $sif sh -c 'echo set >>/etc/tool.conf; phases bound'
echo \$?
JOB
    survives "--writable-tmpfs with a bound file" 0 '^bound'
}

check_changed_overlay() {
    local option
    for option in --writable-tmpfs --compat; do
        write_job <<JOB
apptainer -s exec $option --no-mount tmp $sif sh -c '
    mkdir /new && echo one >>/new/file && echo two >>/etc/tool.conf &&
    rm /usr/bin/env && phases changed; cat /new/file /etc/tool.conf' >log
JOB
        run_plainly "$option begins again after a change of the image"
        begin_transparent --script --interval off -- "$job"
        await_text "$work/log" '^changed 1:'
        kill -USR1 "$pid"
        await_text "$err" 'files of its own in its writable overlay|the option --compat'
        kill_job
        open_gates
        run_transparent --script --interval off -- "$job"
        expect_reference
    done
}

check_runscripts() {
    write_job <<<"apptainer -s run ${sif%.sif} -c 'echo \$0'"
    printf '#!/bin/sh\necho "$0" "$@"\n' >"$image/apptainer" && chmod a+rx "$image/apptainer"
    local script
    for script in .singularity.d/runscript apptainer; do
        rm "$image/$script"
        run_plainly "run without /$script"
        run_transparent --script --interval off -- "$job"
        expect_reference
        expect_unsaid 'without snapshots' "$what"
    done
}

[ $# -gt 0 ] || set -- task signals listing ranks options overlay changed_overlay runscripts
for topic; do
    "check_$topic"
done
report
