#!/usr/bin/env bash
# Transparent runs that release 2dc302b8 has stopped finish under this build. An image depends on
# its machine, so the release is built from the history, once, and kept in ~/.cache/cairn.
# wide
# timeout: 1200
# covers: src/transparent src/foundation/rundir src/mpi/front/coll
in_memory=yes
# shellcheck source=tests/mpi/transparent/steps.bash
. "$(dirname "$0")/../mpi/transparent/steps.bash"

release=2dc302b8
cached=${XDG_CACHE_HOME:-$HOME/.cache}/cairn/release-$release
current=$cairn

build_release() {
    mkdir -p "$room/source" "$cached.new" && git -C "$top" archive "$release" | tar -x -C "$room/source" &&
        cmake -S "$room/source" -B "$room/source/build" -G Ninja -DCMAKE_BUILD_TYPE=None -DBUILD_TESTING=OFF \
            -DCAIRN_JOBS=OFF -DCAIRN_INSTALL=OFF &&
        cmake --build "$room/source/build" --parallel 2 --target transparent &&
        cp -R "$room/source/build/"{bin,libexec} "$cached.new" && mv "$cached.new" "$cached"
}

[ "$(uname -m)" = x86_64 ] || skip "that release has --transparent only for x86-64"
[ -d "$cached" ] || git -C "$top" cat-file -e "$release^{commit}" 2>/dev/null || skip "this tree has no history"
if [ ! -d "$cached" ] && ! build_release >"$room/build.log" 2>&1; then
    show=$room/build.log give_up "the release cannot be built"
fi

# The shell waits at a gate before the MPI program and behind it.
# shellcheck disable=SC2016 # for that shell
script=(bash -c 'gate() { echo "at $1" >&2; until [ -e "$2/$1" ]; do sleep 0.05; done; }
                 gate before "$2"; "$@" && gate behind "$2"' script "${steps[@]}")

begin_release() {
    cp -R "$cached" "$room/release" && chmod -R a+rX "$room/release"
    cairn=$room/release/bin/cairn
    begin_transparent -n "${ranks:-2}" --interval off -- "${script[@]}"
}

# Nothing of the release is left afterwards.
upgrade() {
    cores=$(grep Cpus_allowed_list "/proc/$(program_of 0)/status")
    "${as_user[@]}" "$cairn" stop "$dir" >/dev/null || fail "$what: it does not stop"
    finish
    expect_code 85 "$what"
    collect_output
    rm -r "$room/release"
    cairn=$current
    begin_transparent -n "${ranks:-2}" --interval off -- "${script[@]}"
}

# The snapshots here have agents of both releases.
kill_and_complete() {
    : >"$gates/before"
    reach 4
    take_snapshot
    kill_program 1 plain_steps
    await_recoveries 1
    open_gates
    await_text "$err" '^at behind' 2
    take_snapshot
    kill_program 0
    await_recoveries 2
    : >"$gates/behind"
    expect_completion
    expect_no_text "$err" 'cannot be saved|warning' "$what"
}

make_reference 2

afresh "an old MPI program"
: >"$gates/before"
begin_release
reach 2
upgrade
reach 3
grep -qxF "$cores" "/proc/$(program_of 0)/status" || fail "$what: it has lost cores"
kill_and_complete

afresh "an old script starts a new MPI program"
begin_release
await_text "$err" '^at before' 2
upgrade
kill_and_complete

has_port() {
    grep -qs 'memfd:cairn' "/proc/$(program_of "$1" "${2:-plain_messages}")/maps"
}

# shellcheck disable=SC2016 # for that shell
script=(bash -c 'until [ "$OMPI_COMM_WORLD_RANK" = 0 ] || [ -e "$0/before" ]; do sleep 0.05; done; "$@"; exit'
    "$gates" "$(reachable "$build/tests/plain_messages")" cycle any away test)
afresh "an old rank and a new one exchange more than any window"
begin_release
await "rank 0's MPI_Init" has_port 0
upgrade
: >"$gates/before"
finish
expect_code 0 "$what"
expect_text "$out" '^test: ok$' "$what"
expect_text "$err" 'ranks have the code of different releases' "$what"

# mixed_sums RANKS OLD: only the rank OLD has started the program before the upgrade.
mixed_sums() {
    local ranks=$1
    # shellcheck disable=SC2016 # for that shell
    script=(bash -c 'until [ "$OMPI_COMM_WORLD_RANK" = "$1" ] || [ -e "$0/before" ]; do sleep 0.2; done; "$2"; exit'
        "$gates" "$2" "$sums")
    afresh "collective calls of $ranks ranks, of which rank $2 is old"
    begin_release
    await "rank $2's MPI_Init" has_port "$2" plain_sums
    upgrade
    : >"$gates/before"
    finish
    expect_code 0 "$what"
    grep "^$ranks ranks" "$top/tests/released/sums.want" | cmp -s - "$out" || show=$out fail "$what: other bits"
}

sums=$(reachable "$build/tests/plain_sums")
mixed_sums 7 0
mixed_sums 7 6 # a leaf in MPI_Init
mixed_sums 21 0
report
