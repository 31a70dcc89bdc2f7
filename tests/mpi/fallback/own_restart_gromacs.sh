#!/usr/bin/env bash
# timeout: 300
# wide
# covers: src/command/supervisor/restart/own_restart.c
# GROMACS holds a device, and continues from its own checkpoints. It is stopped three times, as at a
# time limit. The first repeated line is refused, the second adds --own-restart, and the later ones
# have no option. The results are those of a plain run.
# shellcheck disable=SC2016 # for the job
readme_form=yes
# shellcheck source=tests/mpi/fallback/common.sh
. "$(dirname "$0")/common.sh"

command -v gmx_mpi >/dev/null || skip "gmx_mpi is not installed"
export OMP_NUM_THREADS=1
cp -r "$top/tests/mpi/transparent/inputs/gmx" "$room/water"
sed -i '/^nsteps/s/=.*/= 8000/' "$room/water/water.mdp" # mdrun -nsteps counts from the checkpoint
run env -C "$room/water" gmx_mpi solvate -cs spc216 -box 2.6 -o start.gro -p water.top
expect_code 0 "gmx solvate"
run env -C "$room/water" gmx_mpi grompp -f water.mdp -c start.gro -p water.top -o water.tpr
expect_code 0 "gmx grompp"
mdrun=(sh -c 'exec "$@" 9<"$device"' sh gmx_mpi mdrun -deffnm water -reprod -pin off -cpt 0.005 -cpi)

fresh
cp -r "$room/water" "$room/plain" && give "$room/plain"
"${as_user[@]}" env -C "$room/plain" mpirun --bind-to none -n 1 "${mdrun[@]}" >"$room/plain.log" 2>&1 </dev/null &
plain=$!
started+=("$plain")

count_checkpoints() {
    grep -c '^Writing checkpoint' "$work/water.log" 2>/dev/null
}

has_checkpoints() {
    [ "$(count_checkpoints)" -ge "$1" ] 2>/dev/null
}

# allocation NUMBER OPTION...: runs until GROMACS has completed a further checkpoint.
allocation() {
    local before
    what="allocation $1"
    echo "- $what"
    before=$(count_checkpoints)
    begin_transparent "${@:2}" -n 1 -- "${mdrun[@]}"
    await "a checkpoint" has_checkpoints $((before + 2))
    kill -TERM "$pid" && finish
    expect_code 85 "$what"
}

cp -r "$room/water/." "$work" && give "$work"
allocation 1
what="the repeated line"
ls -l --inode --full-time "$work" >"$room/before"
run_transparent -n 1 -- "${mdrun[@]}"
expect_code 66 "$what"
diff "$room/before" <(ls -l --inode --full-time "$work") || fail "$what: the files were touched"
allocation 2 --own-restart
allocation 3

what="the last allocation"
run_transparent -n 1 -- "${mdrun[@]}"
expect_code 0 "$what"
expect_count "$work/water.log" '^Restarting from checkpoint' 3
wait "$plain" || show=$room/plain.log fail "the plain run has failed"
for file in water.gro water.xtc water.trr; do
    cmp "$room/plain/$file" "$work/$file" || fail "$what: $file differs from that of a plain run"
done
report
