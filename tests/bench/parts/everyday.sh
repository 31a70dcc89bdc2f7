# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# What `cairn COMMAND` costs ordinary commands that are busy with files (../everyday).

# everyday_round cairn|plain
everyday_round() {
    local prefix=()
    [ "$1" != cairn ] || prefix=("$cairn")
    sampled env -C "$work/everyday" BENCH_STOPS="$build/bin/bench_stops" "$here/everyday" run "${prefix[@]}"
}

everyday_rows() {
    row 'read a tree of files' s '<=1.25' cairn:read plain:read
    row 'SQLite updates' s '<=1.4' cairn:sqlite plain:sqlite
    row 'overwrite a file three times, against the same after one synced copy' s '<=2' \
        cairn:overwrite plain:overwrite_synced
    row 'overwrite a file three times' s none cairn:overwrite plain:overwrite
    row 'unpack and remove with tar' s '<=4.5' cairn:tar plain:tar
    row 'the same without Cairn, but with its stops and one sync for each directory' s none plain:tar_synced plain:tar
    row 'a shell loop of small commands' s '<=1.5' cairn:loop plain:loop
}

can_run_everyday() {
    [ -e "$build/libexec/cairn/cairn-companion" ] && [ -x /usr/bin/python3 ] && return
    not_measured all 'no python3, or Cairn was built without --transparent'
    return 1
}

bench_everyday() {
    section 'Everyday commands' 'The baseline is the same script without Cairn, and the start of the run is left out.
        grep reads /usr/include, SQLite commits 200 times 50 updates to 40 MB, dd overwrites 100 MB in blocks of 8 KiB,
        tar unpacks /usr/include/linux, and the loop runs awk 400 times.'
    can_run_everyday || return 0
    mkdir "$work/everyday"
    quietly env -C "$work/everyday" "$here/everyday" prepare 100
    measure everyday_round cairn plain
    rm -r "$work/everyday"
    everyday_rows
}

bench_everyday_nfs() {
    local status=0
    section 'Everyday commands on NFS' 'The same commands do a tenth of that work, with their files and DIR on NFS 4.2.
        The client and the server are emulated in software, with one core each, so only the ratios have a meaning.
        Here grep reads an unpacked copy of the archive on NFS, whose files Cairn digests as inputs.'
    can_run_everyday || return 0
    CAIRN_BUILD=$build CAIRN_SOURCE=$top "$here/everyday_nfs" "$rounds" >"$work/out" 2>&1 || status=$?
    if [ $status -eq 77 ]; then
        not_measured all 'needs qemu on x86-64'
        return
    fi
    [ $status -eq 0 ] || { tail -n 20 "$work/out" >&2 && exit 1; }
    sed -n 's/^SAMPLE\t//p' "$work/out" >"$work/samples"
    everyday_rows
}
