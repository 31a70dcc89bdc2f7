# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the variables are shared with common.sh
# Under salloc, Cairn runs on the login node, gets no signal from Slurm, and outlives the
# allocation. However that ends, the run stops with status 85 and blames no host.

# allocate WHAT MINUTES COMMAND...: returns when both ranks run.
allocate() {
    begin_case "$1"
    echo 'echo begins >>rank-$SLURM_PROCID; until [ -L gate ]; do sleep 0.5; done; echo ends' >"$work/rank.sh"
    printf '%s\n' '#!/bin/bash' 'srun sh rank.sh' >"$work/job.sh"
    chmod 755 "$work/job.sh"
    dir=$work/run log=$work/errors show=$work/errors
    line=(cairn --dir "$dir" --interval off "${@:3}")
    (
        user salloc -N2 --ntasks-per-node=1 --time="$2" "${line[@]}" </dev/null >"$work/output" 2>"$log"
        echo $? >"$work/status"
    ) &
    await_slurm 60 "$what" test -s "$work/rank-0" -a -s "$work/rank-1" || return
    id=$(sed -n 's/^salloc: Granted job allocation //p' "$log")
}

# expect_stop MESSAGE PART: that part of the run has stopped with a snapshot, and resumes from it.
expect_stop() {
    await_slurm 90 "$what" test -s "$work/status" || return
    [ "$(<"$work/status")" = 85 ] || fail "$what: status $(<"$work/status")"
    expect_text <(cat "$log" "$dir/log/mpirun.log") "$1" "$what"
    expect_no_text <(cat "$log" "$2/log/mpirun.log") 'was lost|not in the allocation|restart [0-9]' "$what"
    has_committed "$2" || fail "$what: there is no last snapshot"
    ln -s open "$work/gate"
    user salloc --quiet -N2 --ntasks-per-node=1 "${line[@]}" </dev/null >"$work/output" 2>"$log" ||
        fail "$what: the resume"
    expect_count "$work/output" '^ends$' 2
    took "$what"
}

salloc_reaches_limit() {
    allocate "salloc reaches its time limit" 1 srun sh rank.sh || return
    expect_stop 'the allocation ends in' "$dir"
}

salloc_is_cancelled() {
    allocate "salloc is cancelled, with $1" 600 "${@:2}" || return
    local part=$dir
    [ "$1" != "a script" ] || part=$dir/steps/000001
    await_slurm 60 "$what" ranks_show "$part" 2 'phase running' || return
    on head scancel "$id"
    expect_stop 'the allocation has ended' "$part"
}

# The supervisor learns of the end only from the failure of its ranks.
salloc_is_killed() {
    allocate "the ranks of salloc are killed with their allocation" 600 srun sh rank.sh || return
    await_slurm 60 "$what" ranks_show "$dir" 2 'phase running' || return
    user cairn snapshot run >/dev/null || fail "$what: cairn snapshot"
    local supervisor
    supervisor=$(on head pgrep -f "^cairn --dir $dir ")
    on head kill -STOP "$supervisor"
    on head scancel "$id"
    await_slurm 90 "$what" is_over
    on head kill -CONT "$supervisor"
    expect_stop 'the allocation has ended' "$dir"
}

# The script needs no allocation until its next step.
salloc_ends_between_steps() {
    begin_case "salloc is cancelled between two steps"
    printf '%s\n' '#!/bin/bash' 'echo $SLURM_JOB_ID >id' 'until [ -L gate ]; do sleep 0.5; done' 'echo goes on' \
        'srun echo ends' >"$work/job.sh"
    chmod 755 "$work/job.sh"
    dir=$work/run log=$work/errors show=$work/errors
    user salloc -N2 --ntasks-per-node=1 cairn --dir run ./job.sh </dev/null >"$work/output" 2>"$log" &
    local salloc=$!
    await_slurm 60 "$what" test -s "$work/id" || return
    id=$(<"$work/id")
    on head scancel "$id"
    await_slurm 60 "$what" is_over
    ln -s open "$work/gate"
    wait "$salloc"
    [ $? = 85 ] || fail "$what: its status is not 85"
    expect_text "$work/output" '^goes on$' "$what"
    expect_text "$log" 'the allocation has ended' "$what"
    took "$what"
}

beside salloc_reaches_limit
beside salloc_is_cancelled "a launcher" srun sh rank.sh
beside salloc_is_cancelled "a script" ./job.sh
beside salloc_is_killed
beside salloc_ends_between_steps
