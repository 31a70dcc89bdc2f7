# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# What the journal of a transparent run costs a program that works with files.

# in_case cairn|plain RANKS COMMAND...: runs it in $work/case. The caller may set the array $mode
# to further options of `cairn run`.
in_case() {
    if [ "$1" = cairn ]; then
        env -C "$work/case" "$cairn" run --quiet --transparent --dir "$dir" --interval off -n "$2" "${mode[@]}" \
            -- "${@:3}"
    else
        env -C "$work/case" "${launch[@]}" -n "$2" "${@:3}"
    fi </dev/null >"$work/out" 2>"$work/err" && return
    echo "bench: failed: $*" >&2
    tail -n 20 "$work/err" >&2
    exit 1
}

# ext4 passes over inodes that were freed in the last seconds, which makes a creation several times
# slower. So the files of earlier rounds are only moved away.
new_case() {
    [ ! -e "$work/case" ] || mv "$work/case" "$(mktemp -d "$work/done-XXXXXX")"
    mkdir "$work/case"
}

small_operations_round() {
    new_case
    mkdir "$work/case/old"
    touch "$work/case/old/kept-"{0..499}
    sync --file-system "$work"
    in_case "$1" 1 "$build/bin/mpi_files" nothing create-old create-new rename-old rename-new rename-kept \
        system pipe null append blocks
    grep '^SAMPLE' "$work/out"
    rm "$work/case/old/"{log,blocks}
}

# reading_round cairn|script|plain: the files are in the kernel's caches, where an open costs least.
reading_round() {
    local mode=()
    [ "$1" != script ] || mode=(--script)
    in_case "${1/script/cairn}" 1 "$build/bin/mpi_files" -n 2000 read-kept read-again read-system
    grep '^SAMPLE' "$work/out"
}

# The first 512 reads after a cut wait until they are noted and copied, so their rows have no goal.
reading_rows() {
    new_case
    mkdir "$work/case/old"
    touch "$work/case/old/kept-"{0..1999}
    measure reading_round cairn script plain
    row 'open an input file for reading, for the first time' s none cairn:read-kept plain:read-kept
    row 'open it again' s '<=1.25' cairn:read-again plain:read-again
    row 'open a file of the system' s '<=1.25' cairn:read-system plain:read-system
    row 'open an input file in a job script' s none script:read-kept plain:read-kept
}

# unpacking_round cairn|plain|syncs: the last only syncs as often as the journal does, for the names of
# 1000 files and 11 directories. The caller sets $place to where the files go.
unpacking_round() {
    local mode=(--script)
    new_case
    sync --file-system "$work"
    if [ "$1" = syncs ]; then
        timed dd if=/dev/zero of="$dir/records" bs=1408 count=1011 oflag=dsync
        return
    fi
    # shellcheck disable=SC2016 # for that shell
    in_case "$1" 1 bash -c 'cd "$1" && begun=$EPOCHREALTIME && tar -xf "$0" && rm -r tree &&
        echo "$EPOCHREALTIME - $begun"' "$work/tree.tar" "$place"
    sample time "$(cat "$work/out")"
}

unpacking_rows() {
    local place=. file
    new_case
    mkdir -p "$work/case/tree/"{0..9}
    for file in "$work/case/tree/"{0..9}/{0..99}.txt; do printf '%79s\n' '' >"$file"; done
    tar -C "$work/case" -cf "$work/tree.tar" tree
    measure unpacking_round cairn plain syncs
    row 'a job script unpacks 1000 small files with tar, and removes them' s '<=4.5' cairn:time plain:time
    row 'as many syncs alone, against the same baseline' s none syncs:time plain:time
    place=$(mktemp -d /dev/shm/bench-XXXXXX)
    measure unpacking_round cairn plain
    rmdir "$place"
    row 'the same files in /dev/shm, where a name needs no sync' s none cairn:time plain:time
}

# A driven cavity on 2 ranks. Each of its steps writes a directory of fields, and removes an older
# one.
write_cavity() {
    cp -r "$top/tests/sites/job_scripts/cavity" "$work/cavity"
    sed -i 's/writeInterval 2; purgeWrite 4/writeInterval 1; purgeWrite 10/' "$work/cavity/system/controlDict"
    quietly blockMesh -case "$work/cavity"
    quietly decomposePar -case "$work/cavity"
}

# run_cavity cairn|plain END_TIME: sets $seconds to an expression.
run_cavity() {
    local begun
    new_case
    cp -r "$work/cavity/." "$work/case"
    sed -i "s/endTime 0.01/endTime $2/" "$work/case/system/controlDict"
    sync --file-system "$work"
    begun=$EPOCHREALTIME
    in_case "$1" 2 icoFoam -parallel
    seconds="($EPOCHREALTIME - $begun)"
}

cavity_round() {
    local seconds one_step
    run_cavity "$1" 0.0005
    one_step=$seconds
    run_cavity "$1" 0.04
    sample whole "$seconds"
    sample steps "$seconds - $one_step"
}

server_rows() {
    local what='requests to a GlusterFS server for a small file' status=0
    CAIRN_BUILD=$build CAIRN_SOURCE=$top bash "$top/tests/sites/requests.sh" >"$work/out" 2>&1 || status=$?
    if ! sed -n 's/^SAMPLE\t//p' "$work/out" | grep . >"$work/samples"; then
        not_measured "$what" "$([ $status -eq 77 ] && echo 'needs root and GlusterFS' || echo 'the test has failed')"
        return
    fi
    row "$what in an old directory" '' '<=8' cairn:old:running
    row "$what in a new directory" '' '<=8' cairn:new:running
    row 'syncs among them, in an old directory' '' '<=1.1' cairn:old:running:syncs
    row 'more requests for each at the next snapshot' '' none cairn:old:syncing
    row "$what under mpirun" '' none plain:old:running
}

bench_files() {
    local -x WM_PROJECT_DIR=/usr/share/openfoam FOAM_ETC=/usr/share/openfoam/etc
    section 'Files in a transparent run' 'No snapshot is taken, and the baseline is the same binary under mpirun. A
        small file has 80 bytes. What is old was there before the run.'
    if [ ! -e "$build/libexec/cairn/cairn-companion" ]; then
        not_measured all 'Cairn was built without them'
        return
    fi
    measure small_operations_round cairn plain
    row 'append 80 B' s '<=1.5' cairn:append plain:append
    row 'write 4 KiB' s '<=1.5' cairn:blocks plain:blocks
    row 'write 80 B to a pipe, and read them' s '<=1.5' cairn:pipe plain:pipe
    row 'write to /dev/null' s '<=1.5' cairn:null plain:null
    row 'create a small file in an old directory' s '<=4' cairn:create-old plain:create-old
    row 'create a small file in a new directory' s '<=4' cairn:create-new plain:create-new
    row 'rename a new file in an old directory' s '<=4' cairn:rename-old plain:rename-old
    row 'rename a new file in a new directory' s '<=4' cairn:rename-new plain:rename-new
    row 'rename an old file' s '<=4' cairn:rename-kept plain:rename-kept
    # shellcheck disable=SC2016 # Markdown
    row '`system("true")`' s '<=2' cairn:system plain:system
    row 'a call that the journal only lets pass' s none cairn:nothing plain:nothing
    reading_rows
    unpacking_rows
    if command -v icoFoam >/dev/null; then
        write_cavity
        measure cavity_round cairn plain
        row 'OpenFOAM, 2 ranks, 79 steps that each write and purge 6 files a rank' s '<=1.05' cairn:steps plain:steps
        row 'the same with the launch and the first step' s none cairn:whole plain:whole
    else
        not_measured OpenFOAM 'the package openfoam is not installed'
    fi
    server_rows
}
