# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with common.sh
# The rows of mpi/run/ways.sh for `cairn sbatch`. Each kind of program has a rank killed, is requeued,
# is stopped, and is continued by the same line. Its file and its output are then those of plain sbatch.
# shellcheck source=tests/mpi/run/ways/programs.bash
. "$top/tests/mpi/run/ways/programs.bash"
series_folder=$room/series

has_steps() {
    [ "$(grep -c '^step' "$work/series.txt")" -ge "$1" ]
}

await_steps() {
    await_slurm 90 "$what" has_steps $(($(grep -c . "$work/series.txt" 2>/dev/null) + 3))
}

kill_rank_on() {
    local rank
    rank=$(on "$1" pgrep -n -f "^[^ ]*/(serial|unchanged|named|fortran) $work.gate\$") &&
        on "$1" kill -KILL "$rank"
}

# sbatch_row PROGRAM [LAUNCHER]
sbatch_row() {
    begin_case "cairn sbatch with ${2:+$2 }$1"
    printf '%s\n' '#!/bin/sh' '#SBATCH --nodes=2 --ntasks-per-node=1 --output=log' 'echo before' \
        "${2-} $series_folder/$1 $work.gate >printed" 'echo after' >"$work/job.sh"
    : >"$work.gate"
    user sbatch --quiet --wait job.sh || fail "$what: plain sbatch"
    has_steps 3000 || { show=$work/log fail "$what: the plain job has not finished"; return; }
    mkdir "$work.plain" && mv "$work"/{log,printed,series.txt} "$work.plain" && rm "$work.gate"

    submit_script job.sh
    log=$work/log
    await_steps || return
    user cairn snapshot "$id" >/dev/null || fail "$what: cairn snapshot"
    await_steps || return
    kill_rank_on "$(batch_host)" || fail "$what: no rank is found"
    await_steps || return
    near_time_limit
    await_start 1 && await_steps || return
    user cairn stop "$id" >/dev/null 2>&1 || fail "$what: cairn stop"
    await_slurm 60 "$what" is_over
    : >"$work.gate"
    id=$(user cairn sbatch --parsable job.sh 2>"$work.said") || fail "$what: the same line"
    expect_text "$work.said" 'resum' "$what"
    expect_end COMPLETED
    sed -i '/cairn: /d' "$log"
    for file in log printed series.txt; do
        diff "$work.plain/$file" "$work/$file" >"$work.said" || show=$work.said fail "$what: $file differs"
    done
    expect_no_text <(cat "$dir"/log/*.log) 'is not saved|cannot be saved' "$what"
    took "$what"
}

mkdir -p "$series_folder"
if compile_series "$room/installed" "$series_folder" >"$room/compiling" 2>&1; then
    chmod -R a+rX "$room/installed" "$series_folder"
    beside sbatch_row serial
    beside sbatch_row named 'srun --mpi=pmix'
    for program in "${parallel_series[@]}"; do
        beside sbatch_row "${program#./}" mpirun
    done
else
    show=$room/compiling fail "compiling the programs of the table"
fi
