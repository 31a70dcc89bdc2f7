# shellcheck shell=bash disable=SC2034,SC2154
# Two jobs with the same DIR, by mistake or one behind the other.

same_dir() {
    local first second shared what="two jobs with the same DIR"
    echo "- $what: the second waits for the first, and does not compute its answer again"
    snapshot_of bank -- "${slow[@]}"
    first=$id shared=$dir
    CAIRN_DIR=$shared submit bank -- "${slow[@]}"
    second=$id
    await_slurm 60 "$what" says "is in use by slurm job $first of cairns .*: waiting up to"
    # With other arguments it could not go on there anyway.
    CAIRN_DIR=$shared submit bank -- "${slow[@]}" --seed 7
    await_slurm 60 "other arguments" is_over
    [ "$(state_of "$id")" = FAILED ] || fail "other arguments: it ended as $(state_of "$id")"
    expect_text "$log" 'is in use by a run with different arguments' "other arguments"
    use bank "$first"
    ends_well "$what"
    expect_no_text "$log" 'run: stopping' "$what"
    use bank "$second"
    await_slurm 60 "$what" is_over
    [ "$(state_of "$id")" = COMPLETED ] || fail "$what: the second ended as $(state_of "$id")"
    expect_text "$log" "was finished at .* by .*, slurm job $first of cairns, .*: not started again" "$what"
    cmp -s "$shared.out" "$room/bank" || fail "$what: the answer is there $(grep -c '^checksum' "$shared.out") times"
    took "$what"
}

# A job that does not end makes no room for another one.
no_room() {
    local first what="a job in the DIR of one that goes on"
    echo "- $what"
    snapshot_of bank -- "${slow[@]}"
    first=$id
    CAIRN_DIR=$dir CAIRN_RUN_OPTIONS="--interval 0.5 --take-over 2" submit bank -- "${slow[@]}"
    await_slurm 60 "$what" is_over
    [ "$(state_of "$id")" = FAILED ] || fail "$what: it ended as $(state_of "$id")"
    expect_text "$log" "is in use by another .cairn run. \(.*, slurm job $first of cairns\)" "$what"
    use bank "$first"
    ends_well "$what"
    expect_no_text "$log" 'start 1 on|run: stopping' "$what"
}

beside same_dir
beside no_room
