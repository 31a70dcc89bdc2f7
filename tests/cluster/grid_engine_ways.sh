#!/usr/bin/env bash
# shellcheck disable=SC2034,SC2154 # the variables are shared with the files that it reads
# timeout: 400
# covers: src/command/cli/sbatch src/command/scheduler/grid_engine.c tests/mpi/run/ways
# The rows of mpi/run/ways.sh for `cairn qsub`, on a real Grid Engine. Each kind of program has a rank
# killed, is rerun, is stopped, and is continued by the same line. Its file and its output are then
# those of plain qsub.
plain_environment=yes
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../mpi/common.sh"
# shellcheck source=tests/cluster/hosts.sh
. "$(dirname "$0")/hosts.sh"
# shellcheck source=tests/cluster/grid_engine/cluster.sh
. "$(dirname "$0")/grid_engine/cluster.sh"
# shellcheck source=tests/mpi/run/ways/programs.bash
. "$top/tests/mpi/run/ways/programs.bash"
require_grid_engine
clean_up_more() {
    end_hosts
}
grid_engine stone moss

folder=$room/series
mkdir "$folder"
compile_series "$room/installed" "$folder" >"$room/compiling" 2>&1 || show=$room/compiling give_up "compiling"
chmod -R a+rX "$room/installed" "$folder"

typed() {
    as_cluster_user "$work" timeout "$patience" "$@"
}

describe_hang() {
    tail "$work/log" "$work"/.cairn/*/log/slurm.log "$SGE_ROOT/spool/qmaster/messages"
    on head qstat -u '*'
}

await_steps() {
    await_within 90 "progress ($what)" \
        has_lines "$work/series.txt" '^step' $(($(grep -c . "$work/series.txt" 2>/dev/null) + 3))
}

# signal_newest SIGNAL PATTERN
signal_newest() {
    local host process
    for host in stone moss; do
        process=$(on "$host" pgrep -n -f "$2") || continue
        on "$host" kill "-$1" "$process"
        return
    done
    return 1
}

# qsub_row PROGRAM [LAUNCHER]
qsub_row() {
    what="cairn qsub with ${2:+$2 }$1" work=$room/case-$1
    echo "- $what"
    user_directory "$work"
    printf '%s\n' '#$ -cwd -j y -o log -pe mpi 2' 'echo before' "${2-} $folder/$1 $work.gate >printed" \
        'echo after' >"$work/job.sh"
    : >"$work.gate"
    typed qsub -sync y job.sh >/dev/null || show=$work/log give_up "$what: plain qsub"
    mkdir "$work.plain" && mv "$work"/{log,printed,series.txt} "$work.plain" && rm "$work.gate"

    id=$(typed cairn qsub -terse job.sh) || give_up "$what: it is not submitted"
    await_steps
    typed cairn snapshot "$id" >/dev/null || fail "$what: cairn snapshot"
    await_steps
    signal_newest KILL "^[^ ]*/(serial|unchanged|named|fortran) $work.gate\$" || fail "$what: no rank is found"
    await_steps
    # This is the notice of s_rt. After `qmod -rj`, Grid Engine may lose even a plain job of two hosts.
    signal_newest USR1 "^[^ ]*/cairn slurm-job run .*/$id\$" || fail "$what: the job is not found"
    await_within 90 "the rerun ($what)" grep -q ": start 1 on" "$work/.cairn/$id/log/slurm.log"
    await_steps
    typed cairn stop "$id" >/dev/null 2>&1 || fail "$what: cairn stop"
    await_within 60 "the end of the stopped job" grid_is_over "$id"
    : >"$work.gate"
    id=$(typed cairn qsub -terse job.sh 2>"$work.said") || show=$work.said give_up "$what: the same line"
    expect_text "$work.said" 'resum' "$what"
    await_within 90 "the job's end" grid_is_over "$id"
    # Open MPI warns whenever its qrsh has started before mpirun has set that child's group.
    sed -i '/cairn: /d; /plm:rsh: Warning: setpgid/d' "$work/log" "$work.plain/log"
    for file in log printed series.txt; do
        diff "$work.plain/$file" "$work/$file" >"$work.said" || show=$work.said fail "$what: $file differs"
    done
}

qsub_row serial
for program in "${parallel_series[@]}"; do
    qsub_row "${program#./}" mpirun
done
report
