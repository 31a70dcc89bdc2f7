#!/usr/bin/env bash
# wide
# covers: src/transparent/undo_files src/transparent/journal src/rank/snapshot/storage
# --undo-files on two hosts, with snapshots on their own disks and in host files.
# shellcheck source=tests/mpi/files/common.sh
. "$(dirname "$0")/common.sh"
use_named_hosts
printf 'alpha slots=1\nbeta slots=1\n' >"$room/hostfile"
writer=("$tools/layer_writer" 60)
reference plain 2 "${writer[@]}"

enter hosts
undoing --hostfile "$room/hostfile" --files host --local "$room/local" --interval local=0.03,flush=0.1 --kill 1@60% -- \
    "${writer[@]}"
expect_text "$err" "restarted from snapshot" "two hosts"
expect_same plain "two hosts"
report
