# shellcheck shell=bash disable=SC2034,SC2154
# `cairn srun` crashes in one job. In another, `cairn debug` puts gdb on the rank of the second
# host. The same holds for a step of `cairn sbatch`.
# shellcheck source=tests/mpi/transparent/debugged.bash
. "$top/tests/mpi/transparent/debugged.bash"

debug_srun() {
    local allocation=(--nodes=2 --ntasks-per-node=1)
    begin_case 'cairn debug'
    dir=$work/cairn-solver log=$work.log show=$work.log
    build_solver -O0
    install -m 666 /dev/null "$log"
    id=$(user sbatch --parsable --output="$log" "${allocation[@]}" --wrap 'cairn srun -o out-%t ./solver') ||
        fail "$what: sbatch"
    await_slurm 90 "$what" grep -q waits "$work/out-0" && await_slurm 60 "$what" grep -q waits "$work/out-1" || return
    user cairn snapshot "$dir" >/dev/null || fail "$what: the snapshot"
    touch "$work/gate"
    await_slurm 90 "$what" is_over || return
    expect_text "$log" 'cairn debug --rank 1 ' "$what"
    fingerprint "$work" >"$work.before"

    user cairn debug --rank 1 >"$log" 2>&1
    expect_text "$log" 'debug it in an allocation' "$what"
    id=$(user sbatch --parsable --output="$log" "${allocation[@]}" \
        --wrap 'cairn debug --rank 1 -- -batch -ex continue -ex backtrace') || fail "$what: sbatch"
    expect_end COMPLETED
    expect_text "$log" "rank 1 is process [0-9]+ on " "$what"
    expect_no_text "$log" "rank 1 is process [0-9]+ on $(batch_host)\." "$what"
    expect_crash_shown "$log"
    expect_unchanged "$work"

    what='cairn debug under salloc, with a terminal'
    user salloc "${allocation[@]}" script -qec 'cairn debug --rank 1 -- -ex "set pagination off" \
        -iex "set style enabled off" -ex continue -ex backtrace -ex kill -iex "set confirm off" -ex quit' /dev/null \
        >"$log" 2>&1 <&"$never" || fail "$what: it has failed"
    expect_crash_shown "$log"
    expect_unchanged "$work"

    what="cairn debug, and srun's output outside the working directory"
    rm -r "$work/gate" "$dir" && mkdir "$work.out" && user_directory "$work.out"
    id=$(user sbatch --parsable --output="$log" "${allocation[@]}" --wrap "cairn srun -o $work.out/%t ./solver") ||
        fail "$what: sbatch"
    await_slurm 90 "$what" grep -q waits "$work.out/1" || return
    user cairn stop "$dir" >/dev/null 2>&1
    await_slurm 90 "$what" is_over || return
    fingerprint "$work" "$work.out" >"$work.before"
    user salloc "${allocation[@]}" cairn debug -- -batch >"$log" 2>&1 </dev/null && fail "$what: it has succeeded"
    expect_text "$log" '[.]out/0 is outside the working directory' "$what"
    expect_unchanged "$work" "$work.out"
    took "$what"
}

debug_script() {
    begin_case 'cairn debug after cairn sbatch'
    build_solver -O0
    cat >"$work/job.sh" <<'TEXT'
#!/bin/bash
#SBATCH --nodes=2 --ntasks-per-node=1
set -e
echo prepared >input
srun ./solver >solver.log
echo done
TEXT
    submit_script job.sh
    await_slurm 90 "$what" grep -q 'rank 0 waits' "$work/solver.log" || return
    await_slurm 60 "$what" grep -q 'rank 1 waits' "$work/solver.log" || return
    user cairn snapshot "$dir" >/dev/null || fail "$what: the snapshot"
    touch "$work/gate"
    await_slurm 90 "$what" is_over || return
    expect_text "$log" 'cairn debug --step 1 --rank 1 ' "$what"
    fingerprint "$work" >"$work.before"

    log=$work.log show=$work.log
    user salloc --nodes=2 --ntasks-per-node=1 cairn debug "$id" -- -batch -ex continue -ex backtrace \
        >"$log" 2>&1 </dev/null || fail "$what: it has failed"
    expect_crash_shown "$log"
    expect_unchanged "$work"
    took "$what"
}

beside debug_srun
beside debug_script
together
