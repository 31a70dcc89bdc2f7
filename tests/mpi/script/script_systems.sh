#!/usr/bin/env bash
# timeout: 240
# wide
# covers: src/foundation/scheduler src/command/scheduler src/command/supervisor/launcher/job_files.c
# covers: src/command/supervisor/steps/command.c src/transparent/image/agent/launchers.c
# Job scripts in jobs of PBS and LSF, which are imitated by their variables, files and signals.
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

# The imitations must be executables of these names.
mkdir "$room/site"
cc -xc -o "$room/site/qsub" - <<'EOF' || skip "no C compiler"
#include <stdlib.h>
#include <unistd.h>
int main(int argc, char **argv)
{
    setenv("name", argv[0], 1);
    setenv("last", argc > 1 ? argv[argc - 1] : "", 1);
    return execl("/bin/sh", "sh", "-c", getenv("mock"), NULL);
}
EOF
for name in qdel qstat bsub bkill bjobs pbsdsh qsh blaunch jsrun flux; do
    cp "$room/site/qsub" "$room/site/$name"
done
ln -s qsh "$room/site/qrsh"
export PATH=$room/site:$PATH calls=$room/calls open=$room/open
install -m 666 /dev/null "$calls"
# PBS submits an empty script too, and LSF does not.
# shellcheck disable=SC2016,SC2089,SC2090 # for the imitation's shell
export mock='
    case $name in
    qstat) exec printf "Job Id: 1\n    job_state = R\n" ;;
    bjobs) [ -n "$time_left" ] && exec echo "$time_left"; exit 255 ;;
    qsub | bsub) case $last in *.sh) ;; *) last=$(cat) ;; esac ;;
    esac
    [ "$name$last" != bsub ] || { echo "No command is specified. Job not submitted." >&2; exit 255; }
    echo "$name $last" >>"$calls"'

# enter_job pbs|lsf NUMBER HOST...: the earlier job's node file and TMPDIR are gone.
enter_job() {
    rm -rf "$room/spool" "$room"/tmp/job-*
    unset "${!PBS_@}" "${!LSB_@}"
    mkdir "$room/spool" "$room/tmp/job-$2"
    nodes=$room/spool/$2
    printf '%s\n' "${@:3}" | tee "$room/tmp/job-$2/machines" >"$nodes"
    give "$room/tmp/job-$2"
    export TMPDIR=$room/tmp/job-$2
    case $1 in
    pbs) export PBS_JOBID=$2.server PBS_NODEFILE=$nodes ;;
    lsf) export LSB_JOBID=$2 LSB_JOBINDEX=0 LSB_DJOB_HOSTFILE=$nodes ;;
    esac
}

# signal_all SIGNAL: as at the end of a job.
signal_all() {
    local all
    mapfile -t all < <(job_processes)
    kill "-$1" "${all[@]}" 2>/dev/null
    finish
}

host=$(hostname)
export time_left=-
write_job <<'EOF'
own=${PBS_NODEFILE:-$LSB_DJOB_HOSTFILE}
cp "$own" copy
exec 7<"$own"
read -r line <&7
echo kept >"$TMPDIR/scratch"
mpirun -hostfile "$own" sh -c "$gated" first
mpirun -hostfile "$own" echo variable
mpirun -hostfile "$1" echo argument
mpirun -hostfile copy echo copy
mpirun -hostfile "$TMPDIR/machines" echo machines
echo "now $(wc -l <"$own") of $(uniq "$own"), still open $(cat <&7), $(cat "$TMPDIR/scratch")"
EOF
for case in 'pbs TERM' 'lsf USR2'; do
    read -r system signal <<<"$case"
    what="$system: SIG$signal to all processes, and another job"
    fresh
    rm -f "$open"
    enter_job "$system" 1 localhost localhost
    begin_transparent --script --interval off -- "$job" "$nodes"
    await_text "$out" "first begins" 2
    signal_all "$signal"
    expect_code 85 "$what"
    in_step 1 has_snapshot_above 0 || fail "$what: the step has no last snapshot"
    open_ranks
    enter_job "$system" 2 "$host" "$host" "$host"
    run_transparent --script --interval off -- "$job" "$nodes"
    expect_code 0 "$what"
    expect_no_text "$err" 'warning|error' "$what"
    expect_lines "$out" "$what" "first "{begins,ends}{,} {variable,argument,machines}{,,} copy copy \
        "now 3 of $host, still open localhost, kept"
done

what="the slots are the default number of ranks"
fresh
enter_job pbs 3 "$host" "$host" "$host" "$host" "$host"
run_transparent -- "$(reachable "$tools/plain_ring")" 1
expect_text "$out" ' 5 processes: ' "$what"

what="a run stops before the limit, without a signal"
fresh
rm "$open"
enter_job lsf 4 "$host"
write_job <<<"sh -c \"\$gated\" script"
time_left='0:0 L' run_transparent --script --interval off -- "$job"
expect_code 85 "$what"
expect_text "$dir/log/events.jsonl" 'the time limit was near' "$what"

what="an unknown limit, and commands across a rollback"
fresh
write_job <<'EOF'
printf 'a\nb\n' | while read -r name; do qsub -V -l walltime=60 "$name.sh"; done
qsub -h c.sh
echo piped | qsub -V -N name
bsub <<<redirected
qdel 7
bkill 8
flux version
sh -c "$gated" script
EOF
time_left='' begin_transparent --script --interval off -- "$job"
await_text "$out" "script begins"
await_text "$err" "warning: LSF does not tell when this job ends"
kill_script
open_ranks
finish
expect_code 0 "$what"
sed -i '/^flux version$/d' "$calls"
expect_lines "$calls" "$what" "qsub "{a.sh,b.sh,c.sh,piped} "bsub redirected" "qdel 7" "bkill 8"

for launcher in pbsdsh 'qrsh -V' blaunch jsrun 'flux run'; do
    fresh
    write_job <<<"$launcher -n 1 true; touch continued"
    run_transparent --no-native --script -- "$job"
    expect_code 2 "$launcher"
    expect_text "$err" "${launcher% *} is a launcher that Cairn does not support" "$launcher"
    [ ! -e "$work/continued" ] || fail "$launcher: the script has continued"
done

what="SIGTERM also reaches the ssh of mpirun"
if [ "$(id -u)" -eq 0 ] && unshare --uts --mount true; then
    use_named_hosts
    unset OMPI_MCA_plm_rsh_agent PRTE_MCA_plm_ssh_agent
    printf '#!/bin/sh\n%s "$@"\nexit\n' "$room/agent" >"$room/site/ssh"
    chmod +x "$room/site/ssh"
    rm "$open"
    enter_job pbs 5 "$host" stone
    dir=$room/of-root
    begin "$cairn" run -n 2 --interval off --dir "$dir" -- sh -c "$gated" rank
    await_text "$out" "rank begins" 2
    signal_all TERM
    expect_code 85 "$what"
    has_snapshot_above 0 || fail "$what: there is no last snapshot"
else
    left_out "$what: only root can make hosts"
fi
report
