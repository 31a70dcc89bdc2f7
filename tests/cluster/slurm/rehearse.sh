# shellcheck shell=bash disable=SC2034,SC2154
# `cairn rehearse srun` on two hosts, with files that srun itself writes.

is_resumed_twice() {
    [ "$(grep -cs '"event":"computing"' "$dir/log/events.jsonl")" = 3 ] || is_over
}

rehearse_srun() {
    local what='cairn rehearse srun'
    work=$room/rehearse dir=$room/rehearse/.cairn.rehearsal/run log=$room/rehearse/log
    show=$log
    mkdir -p "$work"
    echo mine | tee "$work"/{out-1,errors-1} >"$work/result-1"
    cat >"$work/rank.sh" <<'RANK'
echo begins | tee "result-$SLURM_PROCID"
while [ -d .cairn.rehearsal/killed ] && [ ! -e open ]; do sleep 0.2; done
echo ends | tee -a "result-$SLURM_PROCID"
RANK
    user_directory "$work"
    id=$(as_cluster_user "$work" sbatch --parsable --output=log --nodes=2 --ntasks-per-node=1 \
        --wrap 'cairn rehearse srun -o out-%t -e errors-%n sh rank.sh') || fail "$what: sbatch"
    await_slurm 120 "$what" is_resumed_twice
    touch "$work/open"
    await_slurm 90 "$what" is_over
    [ "$(state_of "$id")" = COMPLETED ] || fail "$what: it ended as $(state_of "$id")"
    expect_text "$log" 'killed and resumed twice' "$what"
    expect_text "$log" 'equal: .*out-0, out-1, result-0, result-1$' "$what"
    [ "$(cat "$work"/*-[01] | xargs)" = 'mine mine mine' ] || fail "$what: the user's files have changed"
    took "$what"
}

beside rehearse_srun
together
