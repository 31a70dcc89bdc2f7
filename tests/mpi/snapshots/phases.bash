# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with ../common.sh and the tests
# For the tests that run program_phases. Its answer has a digit, the TERM, for each phase.
in_memory=yes
# shellcheck source=tests/mpi/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../common.sh"
ulimit -c 0
phases=$tools/program_phases
dir=$room/dir
journal=() # a test in which a run returns to a newer snapshot sets this to --no-undo-files

next() {
    echo "- $1"
    what=$1
}

# phases_in DIR OPTION... -- ARGUMENT...
phases_in() {
    local options=()
    while [ "$2" != -- ]; do
        options+=("$2")
        set -- "$1" "${@:3}"
    done
    run "$cairn" run "${journal[@]}" -n 1 --interval off --dir "$1" "${options[@]}" -- "$phases" "${@:3}"
}

# expect_answer ANSWER [SNAPSHOT]: the job was done, last from this snapshot.
expect_answer() {
    expect_code 0 "$what"
    [ "$(cat "$out")" = "$1" ] || fail "$what: the answer is '$(cat "$out")' instead of $1"
    [ $# -lt 2 ] || grep 'restarted from' "$err" | tail -n 1 | grep -q "from snapshot $2 " ||
        fail "$what: not restarted from snapshot $2"
}

# expect_snapshots DIR LIST: as `cairn list --json` has them, newest first; "a": set aside, "k": kept.
expect_snapshots() {
    local found
    found=$("$cairn" list --json "$1" | awk '/"number"/ { printf " %d", $2 } /"kept": true/ { printf "k" }
        /"set_aside": true/ { printf "a" }')
    [ "${found# }" = "$2" ] || fail "$what: the snapshots are '${found# }' instead of '$2'"
}
