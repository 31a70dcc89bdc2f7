# shellcheck shell=bash disable=SC2034,SC2154
# A node is set down, as its administrator may do, and is back at once, since slurmd lives. Slurm
# lets the jobs go on without it, and never gives it back to them.

set_down() {
    local what="a node is set down and comes back" jobs=() victim
    echo "- $what: for a job that is launched anew, and one with spares"
    snapshot_of bank --partition=rough -- "${slow[@]}"
    jobs+=("$id")
    CAIRN_RUN_OPTIONS="--interval 0.5 --spares 1" snapshot_of bank --partition=rough -- "${slow[@]}"
    jobs+=("$id")
    victim=$(other_host)
    on head scontrol update NodeName="$victim" State=DOWN Reason=test
    await_slurm 60 "$what" node_is "$victim" idle
    use bank "${jobs[0]}"
    await_slurm 90 "$what" says 'restart 1 of'
    # The spare suffices if it is elsewhere, and Slurm has ended only that node's tasks by then.
    use bank "${jobs[1]}"
    await_slurm 90 "$what" says 'restart 1 of|recovered in place'
    for id in "${jobs[@]}"; do
        use bank "$id"
        ends_well "$what"
        if says 'restart 1 of'; then
            expect_text "$log" "host $victim (was lost|is not in the allocation)" "$what"
        fi
        # Nobody else is blamed, and one restart is enough.
        expect_no_text "$log" "restart 2 of" "$what"
        [ ! -e "$dir/log/hosts-left" ] || [ "$(grep -c slots "$dir/log/hosts-left")" -eq 2 ] || fail "$what: $(cat "$dir/log/hosts-left")"
    done
}

beside set_down
