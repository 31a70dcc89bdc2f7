#!/usr/bin/env bash
# From 32 ranks on a host Open MPI would fork from threads, and could miss a rank that exits at
# once. The preloaded library makes that certain.
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/../script/common.sh"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
as_user=(env -C "$work" "TEST_OWNER=$room" "LD_PRELOAD=$tools/preload_slow_fork.so")

# launch_both WHERE OPTION...
launch_both() {
    for ranks in 31 32; do
        fresh
        run "${as_user[@]}" "$cairn" run --named-state --dir "$dir" "${@:2}" -n "$ranks" true
        expect_code 0 "$ranks ranks $1"
    done
    fresh
    run "${as_user[@]}" "$cairn" mpirun "${@:2}" -n 32 printenv
    expect_code 0 "a step $1"
    what="a step $1" expect_count "$out" '^OMPI_COMM_WORLD_RANK=' 32
    expect_no_text "$out" odls_base_max_threads "the environment of a step $1"
    expect_no_text "$err" 'has not exited' "the survey $1"
}

launch_both "on this host"

fresh
run "${as_user[@]}" OMPI_MCA_odls_base_max_threads=0 "$cairn" mpirun -n 1 printenv
expect_text "$out" '^OMPI_MCA_odls_base_max_threads=0$' "the user's own setting"

[ "$failures" -eq 0 ] || report
use_named_hosts
echo 'stone slots=32' >"$room/hosts"
launch_both "on another host" --hostfile "$room/hosts"
report
