#!/usr/bin/env bash
# timeout: 120
# libcairnmpi: attributes, error handlers, completion calls and resources behave as the standard says,
# and a fatal error ends the run once.
in_memory=yes
. "$(dirname "$0")/../common.sh"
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

for threads in "" SEMANTICS_THREADS=1; do
    what="all checks${threads:+ with threads}"
    echo "- $what"
    run "${restricted[@]}" env ${threads:+"$threads"} "$cairn" run --quiet --dir "$room/dir$threads" -n 3 -- \
        "$program" "$room/data"
    expect_code 0 "$what"
    expect_text "$out" '^all checks hold$' "$what"
    [ -z "$(find "$room" -name '*.shared-*')" ] || fail "$what: the file of a shared pointer is left"
done

# fatal WHAT TEXT [OPTION...]
fatal() {
    local what="a fatal error: $1"
    echo "- $what"
    run "$cairn" run --dir "$room/fatal-$1" --restarts 1 -n 2 "${@:3}" -- "$program" fatal "$1"
    [ "$code" -ne 0 ] || fail "$what: exit status 0"
    expect_text "$err" "^cairn: rank [01]: $2" "$what"
    expect_no_text "$err" 'restart 1 of|vanished' "$what"
}
fatal open 'MPI_File_open: MPI_ERR_NO_SUCH_FILE'
fatal seek 'MPI_File_seek: MPI_ERR_ARG'
fatal pack 'MPI_Pack: MPI_ERR_TRUNCATE'
fatal self 'MPI_Send: MPI_ERR_RANK' --spares 1

for how in waitany iprobe; do
    what="$how for a message that a snapshot holds back"
    echo "- $what"
    run "$cairn" run --dir "$room/$how" --interval 0.05 -n 3 -- "$tools/layer_held" "$how"
    expect_code 0 "$what"
done
report
