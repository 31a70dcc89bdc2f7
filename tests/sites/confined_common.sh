# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with the tests
# Leads site_confined through a snapshot, a kill and a restore, as an ordinary user.
in_memory=yes
# shellcheck source=tests/mpi/transparent/steps.bash
. "$(dirname "${BASH_SOURCE[0]}")/../mpi/transparent/steps.bash"

phases=3
ranks=2
plain=$(reachable "$tools/site_confined")
named=$(reachable "$tools/site_confined_named")
if [ "$named" != "$tools/site_confined_named" ]; then
    cp "$build"/src/libcairnmpi.so.? "$room/programs/"
    named_prefix=(env "LD_LIBRARY_PATH=$room/programs")
fi
outer=() # precedes `cairn`
inner=() # precedes a program with named state

# begin_confined named|undo-files|transparent|mpirun 'WRITER...' [OPTION...]
begin_confined() {
    local command=("${inner[@]}" "${named_prefix[@]}" "$named") mode=("--$1")
    [ "$1" != transparent ] || command=("$plain")
    [ "$1" != named ] || mode=(--no-undo-files)
    read -ra writers <<<"$2"
    if [ "$1" = mpirun ]; then
        begin "${as_user[@]}" "${outer[@]}" "$cairn" --dir "$dir" --interval off --grace "$patience" "${@:3}" \
            "${typed_launcher[@]}" -n "$ranks" "$plain" "$gates" "$phases" "${writers[@]}"
        return
    fi
    begin "${as_user[@]}" "${outer[@]}" "$cairn" run "${mode[@]}" -n "$ranks" --dir "$dir" --interval off \
        --grace "$patience" "${@:3}" -- "${command[@]}" "$gates" "$phases" "${writers[@]}"
}

snapshot_confined() {
    "${as_user[@]}" "$cairn" snapshot "$dir" >"$room/snapshot" 2>&1 ||
        give_up "$what: no snapshot: $(<"$room/snapshot")"
}

# Each writer's file has each line once.
expect_writers_files() {
    local writer rank
    for writer in "${writers[@]}"; do
        for ((rank = 0; rank < ranks; rank++)); do
            [ "$(uniq -c "$work/$writer.$rank" | xargs)" = "200 1 200 2 200 3" ] ||
                fail "$what: $writer.$rank has $(uniq -c "$work/$writer.$rank" | xargs)"
        done
    done
}

# survives WHAT MODE 'WRITER...' [OPTION...]: the last rank is killed a step after the snapshot.
survives() {
    afresh "$1"
    begin_confined "${@:2}"
    local notes=$err
    [ "$2" != mpirun ] || notes=$dir/log/mpirun.log
    reach 1 && snapshot_confined
    reach 2 && must_kill "$(rank_pid "$dir" $((ranks - 1)))"
    open_gates && finish
    expect_code 0 "$what"
    expect_text "$notes" 'restarted from snapshot|recovered in place' "$what"
    expect_unsaid 'cannot be (saved|recorded)' "$what"
    expect_writers_files
    expect_none_left "$what"
}
