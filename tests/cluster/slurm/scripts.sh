# shellcheck shell=bash disable=SC2034,SC2154
# The scripts of slurm/, undisturbed but for their time limit.

undisturbed() {
    local by=$1 script=$2 what="$2${1:+, by srun}" expected=$room/$2
    shift 2
    echo "- $what, undisturbed"
    $by submit "$script" -- "$@"
    ends_well "$what" "$expected"
    expect_text "$log" '^[-0-9]*T[:0-9]*Z cairn: job [0-9]*: done; the answer is in' "$what"
    [ -z "$by" ] || expect_text "$dir/log/mpirun.log" '^== launch 0.*: srun ' "$what"
}

# Slurm sends the signal up to a minute early: not as soon as the script begins, which could not
# take it.
limited() {
    echo "- the time limit"
    submit bank --time=3 --signal=B:TERM@60 -- "${slow[@]}"
    await_slurm 200 "time limit" says 'requeueing, restart 1 of at most 100'
    await_slurm 60 "time limit" on head scontrol update JobId="$id" TimeLimit=60
    await_slurm 100 "time limit" says 'start 1 on'
    ends_well "time limit"
    expect_text "$log" 'asked to stop: taking a last snapshot' "time limit"
    expect_text "$log" 'stopped after a last snapshot; requeueing, restart 1 of at most 100' "time limit"
    expect_text "$log" 'restarted from snapshot' "time limit"
}

beside limited
beside undisturbed "" scan "${flights[@]}"
beside undisturbed by_srun heat "${plate[@]}"
