#!/usr/bin/env bash
# timeout: 300
# wide
# covers: src/command/supervisor/translation/native.c src/transparent/companion/native.c
# A program that spawns, mpi4py's MPIPoolExecutor, OpenSHMEM and a static MPI run between two saved
# steps. Each step is interrupted, and the job ends as an undisturbed one.
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/../script/common.sh"

source=$top/tests/mpi/transparent/plain_native.c
/usr/bin/python3 -c 'import mpi4py' 2>/dev/null || skip "there is no mpi4py"
command -v oshcc mpicc.mpich >/dev/null || skip "there is no OpenSHMEM or no MPICH"
read -ra static < <(pkg-config --static --cflags --libs mpich | sed 's/-lmpich\b/-l:libmpich.a/')
{
    mpicc "$source" -o "$room/saved" && mpicc -DSPAWNS "$source" -o "$room/spawn" &&
        oshcc -DSHMEM "$source" -o "$room/shmem" && cc "$source" -o "$room/static" "${static[@]}" -lm
} || give_up "the programs cannot be compiled"
cat >"$room/pool.py" <<'EOF'
import os, sys, time
from mpi4py.futures import MPIPoolExecutor
if __name__ == "__main__":
    with open("results", "a") as results:
        results.write(sys.stdin.read())
    print("pool 0 begins\npool 1 begins", flush=True)
    with MPIPoolExecutor(1) as pool:
        for task, answer in enumerate(pool.map(abs, [-42, 42])):
            print("pool", task, "has", answer, flush=True)
        while not os.path.islink("pool.open"):
            time.sleep(0.05)
EOF
chmod a+r "$room/pool.py"

# Without its variables, Open MPI 4.1's OpenSHMEM crashes at its exit, also without Cairn.
write_job <<EOF
set -e
echo first | mpirun -n 2 $room/saved first
echo spawn | mpirun -n 2 $room/spawn spawn
echo pool | mpiexec -n 1 /usr/bin/python3 $room/pool.py
echo shmem | UCX_TLS=sm,self OMPI_MCA_memory=^patcher oshrun -n 2 $room/shmem shmem
echo static | mpiexec.mpich -n 2 $room/static static
echo last | mpirun -n 2 $room/saved last
EOF
names=(first spawn pool shmem static last) lines=() step=0
# A file in a cache rolls back unasked, also if a step has finished it while it could not be saved.
mkdir "$work/.cache" && ln -s .cache/results "$work/results" && give "$work"
begin_transparent --interval off -- "$job"
for name in "${names[@]}"; do
    echo "- $name"
    step=$((step + 1))
    lines+=("$name "{0,1}" "{begins,"has 42"})
    await_text "$out" "^$name . has" 2
    life=$(in_step $step next_life)
    case $name in
    first | last)
        "${as_user[@]}" "$cairn" snapshot "$dir" >/dev/null || fail "$name is not saved"
        in_step $step kill_program 1
        ;;
    pool) in_step $step kill_program 0 python3 ;;
    *) in_step $step kill_program 0 "$name" ;;
    esac
    await_step $step "$life"
    [ "$name" != spawn ] || kill_script
    [[ $name != pool && $name != static ]] || stop_and_resume 2>/dev/null
    ln -s open "$work/$name.open"
done
finish
expect_code 0 "the job"
expect_lines "$out" "the log" "${lines[@]}"
[ "$(xargs <"$work/results")" = "${names[*]}" ] || show=$work/results fail "the results differ"
expect_count "$err" 'is not saved' 4
expect_count "$err" 'warning: step [23] is not saved: .*MPI_Comm_spawn' 2
expect_count "$err" 'warning: step 4 is not saved: .*OpenSHMEM' 1
expect_count "$err" 'warning: step 5 is not saved: .*linked statically' 1
expect_no_text "$err" 'differently' "the job"
expect_none_left "the job"
report
