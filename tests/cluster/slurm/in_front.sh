# shellcheck shell=bash disable=SC2034,SC2154
# `cairn srun` and `cairn mpirun` in a batch job: the same line resumes on other hosts.

# submit_line HOSTS LINE
submit_line() {
    id=$(as_cluster_user "$work" sbatch --parsable --output=log --open-mode=append --nodelist="$1" --nodes=2 \
        --ntasks-per-node=1 --wrap "$2") || fail "$what: sbatch"
}

have_begun() {
    [ "$(cat "$work"/{log,out-*} 2>/dev/null | grep -c '^begins')" = 2 ]
}

# line_on_other_hosts LAUNCHER OPTION...
line_on_other_hosts() {
    local what="cairn $* on other hosts" line="cairn --dir run --interval off --grace $patience $* sh rank.sh"
    work=$room/in-front-$1 dir=$room/in-front-$1/run log=$room/in-front-$1/log
    show=$log
    mkdir -p "$work"
    cat >"$work/rank.sh" <<'RANK'
file=$(mktemp) && echo kept >"$file" && echo begins
until [ -e open ]; do sleep 0.2; done
echo "$(cat "$file") on $(uname -n)"
RANK
    user_directory "$work"
    submit_line stone,cairn "$line"
    await_slurm 60 "$what" have_begun
    as_cluster_user "$work" cairn stop run >/dev/null || fail "$what: cairn stop"
    await_slurm 60 "$what" is_over
    touch "$work/open"
    submit_line cairn,moss "$line"
    await_slurm 90 "$what" is_over
    [ "$(state_of "$id")" = COMPLETED ] || fail "$what: it ended as $(state_of "$id")"
    [ "$(cat "$work"/{log,out-*} 2>/dev/null | grep -E '^(begins|kept)' | sort | xargs)" = \
        'begins begins kept on cairn kept on moss' ] || fail "$what: its output"
    expect_no_text <(cat "$log" "$dir/log/mpirun.log") 'warning|placement relaxed' "$what"
    took "$what"
}

# named_line LAUNCHER OPTION...
named_line() {
    local what="cairn $* with named state"
    local line="cairn --dir run --interval 0.2 --kill 1@50% $* heat ${plate[*]} >answer"
    work=$room/named-$1 dir=$room/named-$1/run log=$room/named-$1/log
    show=$log
    mkdir -p "$work"
    user_directory "$work"
    submit_line stone,cairn "$line"
    await_slurm 90 "$what" is_over
    [ "$(state_of "$id")" = COMPLETED ] || fail "$what: it ended as $(state_of "$id")"
    expect_text "$log" 'restart 1 of' "$what"
    cmp -s "$work/answer" "$room/heat" || fail "$what: its answer"
    took "$what"
}

beside named_line srun -n2 --cpu-bind none
beside named_line mpirun --map-by node -n 2
beside line_on_other_hosts srun -o out-%t
beside line_on_other_hosts mpirun --host stone,cairn
together
