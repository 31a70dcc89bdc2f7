#!/usr/bin/env bash
# timeout: 120
# Host files of format 3 and their commit record of format 2 stay readable, and snapshots of earlier
# releases resume into them. The sample in format-3/ is `program_blocks` on 3 ranks with --files host
# --incremental, killed after its second snapshot, which links the file of the first.
# shellcheck source-path=SCRIPTDIR source=../mpi/common.sh
in_memory=yes
. "$(dirname "$0")/../mpi/common.sh"

samples=$top/tests/released
cd "$room" || exit 1
export PATH=$jobs:$tools:$PATH

unpack() {
    zstd -dqc "$samples/$1.tar.zst" | tar -x --no-same-owner || give_up "$1 cannot be unpacked"
}

for ranks in 3 2; do
    echo "- the sample, on $ranks ranks"
    rm -rf hosts && unpack format-3/hosts
    run "$cairn" verify hosts
    expect_text "$out" '^000002  whole: 3 files, .* of which earlier snapshots wrote' "verify"
    run "$cairn" run -n "$ranks" --dir hosts --interval off -- program_blocks 30 256 10 4
    expect_code 0 "on $ranks ranks"
    expect_text "$err" 'restarted from snapshot 2 ' "on $ranks ranks"
    cmp -s "$out" "$samples/format-3/hosts.want" || fail "on $ranks ranks: another answer"
done

echo "- format 1 in DIR resumes into host files"
unpack heat.cairn
heat=("$cairn" run -n 2 --dir heat.cairn --files host --incremental --interval 0.05 -- heat --size 48 --steps 4000
    --work 4000)
has_host_files() {
    [ "$(compgen -G 'heat.cairn/snapshots/*/host-000000.h5' | wc -l)" -ge 2 ]
}
begin "${heat[@]}"
until_true 30 has_host_files || fail "no snapshots in host files"
kill -TERM "$pid"
finish
expect_code 85 "format 1"
expect_text "$err" 'restarted from snapshot 3 ' "format 1"
run "$cairn" verify heat.cairn
expect_code 0 "format 1: verify"

echo "- and so do local snapshots of a81aea3"
unpack a81aea3/local
run "$cairn" run -n 2 --dir local --local "$room/disk" --interval local=0.1,flush=0.2 --files host --incremental -- \
    heat --size 16 --steps 600 --work 5000
expect_text "$err" 'from snapshot [34] .*node-local' "local snapshots"
cmp -s "$out" "$samples/a81aea3/local.want" || fail "local snapshots: another answer"
[ -f "local/snapshots/$(committed local)/host-000000.h5" ] || fail "local snapshots: no host file was flushed"
[ -z "$(ls disk)" ] || fail "local files are left"
report
