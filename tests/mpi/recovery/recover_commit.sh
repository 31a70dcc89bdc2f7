#!/usr/bin/env bash
# The process that commits snapshots dies in the middle of a commit, and a spare takes its place.
# All go back to the newest snapshot that was chosen, also if nobody who lives had heard of it.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
dir=$room/dir said=$room/said
heat=("$jobs/heat" --size 64 --steps 200 --work 1000)

run "$cairn" run --quiet --dir "$dir" -n 1 --interval off -- "${heat[@]}"
expect_code 0 "undisturbed"
mv "$out" "$room/expected"

# dies PROCESSES POINT: process 0 dies there, at its second commit.
dies() {
    local what="$2 on $1" died from
    echo "- $what"
    rm -rf "$dir" "$said"*
    run "$cairn" run --quiet --dir "$dir" -n "$1" --spares 1 --interval 0 --keep 1000 -- \
        env "LD_PRELOAD=$tools/preload_die.so" "DIE_PLAN=$2:2" "DIE_SAID=$said" DIE_SLOW=1 LINGER=1000 \
        "${heat[@]}"
    expect_code 0 "$what"
    cmp -s "$out" "$room/expected" || fail "$what: another answer"
    expect_no_text "$err" 'not committed|; restart ' "$what"
    died=$(awk '$2 == "died" { sub("/[^/]*$", "", $3); sub(".*/0*", "", $3); print $3 }' "$said")
    from=$(sed -n 's/.*recovered in place on a spare from snapshot \([0-9]*\).*/\1/p' "$err")
    [ -n "$died" ] && [ "$from" = "$died" ] || fail "$what: snapshot '$died' was chosen, and all went back to '$from'"
    run "$cairn" verify "$dir"
    show=$out expect_code 0 "$what: cairn verify"
}

# DIE_SLOW: the new leader looks for a view before it has applied the last commit.
dies 1 after-confirmed
dies 2 before-confirmed
dies 3 before-confirmed
report
