#!/usr/bin/env bash
# Ranks recover in rootless containers, and so does `cairn mpirun` inside one. The runtime is
# bubblewrap, or Apptainer from conda-forge with an image that shows this machine's /usr.
# long: apptainer
# timeout: 600
# covers: src/transparent/image src/transparent/journal src/command/supervisor/launcher
# covers: tests/sites/confined.c
# shellcheck source=tests/sites/confined_common.sh
. "$(dirname "$0")/confined_common.sh"

if [ "${1-}" = apptainer ]; then
    prefix=${CAIRN_APPTAINER:-$build/apptainer}
    [ -x "$prefix/bin/apptainer" ] || micromamba create -qy -p "$prefix" -c conda-forge apptainer ||
        skip "Apptainer cannot be installed from conda-forge"
    mkdir -p "$room"/image/{usr,etc,tmp,var/tmp,proc,sys,dev} && ln -s usr/{bin,sbin,lib,lib64} "$room/image"
    container=("$prefix/bin/apptainer" --quiet exec --no-home --bind "/usr,/etc,$room" "$room/image")
    [ "$cairn" != "$build/bin/cairn" ] || container[5]+=,$build
else
    command -v bwrap >/dev/null || skip "bwrap is not installed (.ci/install sites)"
    container=(bwrap --unshare-user --ro-bind / / --dev-bind /dev /dev --bind /proc /proc --bind "$room" "$room")
fi
"${as_user[@]}" "${container[@]}" true || skip "an ordinary user cannot start ${container[0]}"

inner=("${container[@]}")
survives "named state" named ''
survives "--undo-files" undo-files 'rank child'
survives "--transparent" transparent 'rank spawned' --container "${container[*]}"
[ -z "${1-}" ] || survives "--transparent, in place" transparent rank --container "${container[*]}" --spares 1

afresh "cairn resume remembers the container"
begin_confined transparent rank --container "${container[*]} env TEST_CONTAINED=1"
reach 1 && snapshot_confined
reach 2 && kill_job
begin "${as_user[@]}" "$cairn" resume "$dir"
await_text "$err" 'restarted from snapshot'
grep -qz '^TEST_CONTAINED=' "/proc/$(rank_pid "$dir" 0)/environ" || fail "$what: the rank is outside"
open_gates && finish
expect_code 0 "$what"
expect_writers_files

outer=("${container[@]}")
survives "cairn mpirun inside" mpirun rank
outer=()

afresh "a container as part of a transparent program"
run_transparent -n 1 -- "${container[@]}" "$plain" "$gates" 0
expect_code 0 "$what"
mkdir "$room/other" && cp /bin/true "$room/other/podman"
fresh
run_transparent -n 1 -- "$room/other/podman" run image "$plain" "$gates" 0
expect_code 2 "$what"
expect_text "$err" "cannot be saved.*--container '" "$what"
run_transparent -n 1 -- unshare --user "$plain" "$gates" 0
expect_code 1 "$what"
expect_text "$err" 'MPI_Init: .*give a container with --container' "$what"

if [ -z "${1-}" ]; then
    afresh "a container that hides DIR"
    run_transparent -n 1 --container "${container[*]} --tmpfs $room/state" -- "$plain" "$gates" 0
    expect_code 1 "$what"
    expect_text "$err" "container does not see it" "$what"
    expect_text "$err" "container must see Cairn and DIR" "$what"

    ranks=1
    inner+=(--tmpfs "$room/state")
    for mode in named undo-files; do
        afresh "the same, $mode"
        open_gates
        begin_confined "$mode" rank
        finish
        expect_code 1 "$what"
        expect_text "$err" "container does not see it" "$what"
    done
fi
report
