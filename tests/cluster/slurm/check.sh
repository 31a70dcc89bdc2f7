# shellcheck shell=bash disable=SC2034,SC2154
# `cairn check` finds the hosts and the memory limit of an allocation, with both launchers.
# shellcheck source=tests/mpi/run/check.bash
. "$top/tests/mpi/run/check.bash"

# checks LAUNCHER OPTION...
checks() {
    local what="cairn check by $1" dir=$room/check-$1 lines
    echo "- $what"
    mkdir "$dir"
    # The library of hand_in and the agent of --transparent would call each other without end.
    hand_in --nodes=2 --ntasks-per-node=2 --mem=60 --output="$dir.log" \
        --wrap "unset LD_PRELOAD; cairn check --launcher $* --memory 1M --timeout $patience $dir; echo \$? >$dir.status"
    await_slurm 90 "$what" is_over
    code=$(<"$dir.status")
    read_report "$dir.log"
    expect_line ok launcher "$1 has started a probe on 2 hosts"
    expect_line weaker memory "60.0 MiB \(Slurm's limit\)"
    if [ $# -gt 1 ]; then expect_line ok named 'on 2 hosts'; else expect_trials 2; fi
    expect_verdicts 'weaker memory'
    expect_no_scratch "$dir"
    took "$what"
}

beside checks mpirun --mode named
beside checks srun
