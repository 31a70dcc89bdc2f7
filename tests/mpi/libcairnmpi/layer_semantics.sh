#!/usr/bin/env bash
# timeout: 120
# Over each back, attributes, error handlers, completion calls and resources behave as the standard
# says, and a fatal error ends the run once.
in_memory=yes
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/backs.bash
. "$(dirname "$0")/../backs.bash"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
program=$tools/layer_semantics

mkdir "$room/data"
printf '%b\0\0\0' '\012' '\013' '\014' '\015' '\016' '\017' >"$room/data/input"
chmod 555 "$room/data"
clean_up_more() { chmod 755 "$room/data"; }
# Without this capability root cannot write into the directory either.
restricted=()
[ "$(id -u)" -ne 0 ] || restricted=(setpriv --bounding-set=-dac_override)
if "${restricted[@]}" touch "$room/data/probe" 2>/dev/null || ! "${restricted[@]}" true; then
    left_out "a read-only directory: this user can write everywhere"
    restricted=()
fi

# check_all [VARIABLE=VALUE]
check_all() {
    local what="$back: all checks${1:+ with $1}" before_cairn=("${restricted[@]}" env "$@")
    echo "- $what"
    run_on_back 3 -- "$program" "$room/data"
    expect_code 0 "$what"
    expect_text "$out" '^all checks hold$' "$what"
    [ -z "$(find "$room" -name '*.shared-*')" ] || fail "$what: the file of a shared pointer is left"
}

# fatal WHAT TEXT [OPTION...]
fatal() {
    local what="$back: a fatal error: $1"
    echo "- $what"
    run_on_back 2 --restarts 1 "${@:3}" -- "$program" fatal "$1"
    [ "$code" -ne 0 ] || fail "$what: exit status 0"
    expect_text "$err" "^cairn: rank [01]: $2" "$what"
    expect_no_text "$err" vanished "$what"
    expect_one_launch "$what"
}

for back in "${backs[@]}"; do
    check_all
    check_all SEMANTICS_THREADS=1
    fatal open 'MPI_File_open: MPI_ERR_NO_SUCH_FILE'
    fatal seek 'MPI_File_seek: MPI_ERR_ARG'
    fatal pack 'MPI_Pack: MPI_ERR_TRUNCATE'
    fatal self 'MPI_Send: MPI_ERR_RANK' --spares 1
done

# These cases have safe points.
for how in waitany iprobe; do
    what="$how for a message that a snapshot holds back"
    echo "- $what"
    run "$cairn" run --dir "$room/$how" --interval 0.05 -n 3 -- "$tools/layer_held" "$how"
    expect_code 0 "$what"
done
report
