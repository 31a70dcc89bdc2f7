# shellcheck shell=bash disable=SC2034 # the tests use the variables
# Read by the tests of this directory: an installation that was moved, and the runs that they share.
in_memory=yes
. "$(dirname "${BASH_SOURCE[0]}")/../common.sh"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
here=$top/tests/mpi/languages
prefix=$room/prefix
cd "$room" || exit 1
run cmake --install "$build" --prefix "$room/first" --component development
[ "$code" -eq 0 ] || give_up "cmake --install"
mv "$room/first" "$prefix"
mapfile -t shared < <(find "$build/src" -maxdepth 1 -name 'libcairn*.so.*') # of the other component
PKG_CONFIG_PATH=$(find "$prefix" -name cairnmpi.pc -printf '%h')
export PKG_CONFIG_PATH
cp -P "${shared[@]}" "$PKG_CONFIG_PATH/.."

# compile MODULE COMPILER ARGUMENT...: with the flags of that pkg-config module
compile() {
    local flags
    read -ra flags <<<"$(pkg-config --cflags --libs "$1")"
    run "${@:2}" "${flags[@]}"
}

# undisturbed PROGRAM...: its output is the expected one. The programs request their own snapshots.
undisturbed() {
    run mpirun --oversubscribe "${raw[@]}" -n 2 "$@"
    expect_code 0 "$*: undisturbed"
    expect_text "$out" '^result +-?[0-9]+$' "$*: undisturbed"
    cp "$out" expected
}

# killed MESSAGE ARGUMENT...: `cairn run` with a kill prints the message, and the expected output.
killed() {
    rm -rf dir
    CAIRN_KILL_WAITS=1 run "$cairn" run --quiet -n 2 --dir dir --kill 1@70% "${@:2}"
    expect_code 0 "${*:2}"
    expect_deaths 1 "${*:2}"
    expect_text "$err" "$1" "${*:2}"
    expect_no_text "$err" 'cannot be loaded|seems to have' "${*:2}"
    cmp -s "$out" expected || fail "${*:2}: $(cat "$out") instead of $(cat expected)"
}
