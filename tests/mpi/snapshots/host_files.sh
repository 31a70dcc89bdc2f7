#!/usr/bin/env bash
# timeout: 120
# --files host: a snapshot has one file for each host, HDF5's tools read it, and it resumes on another
# placement, on another number of ranks, and with the other kind of files.
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=blocks.bash
. "$(dirname "$0")/blocks.bash"

use_named_hosts
printf 'one slots=3\ntwo slots=2\nthree slots=2\n' >"$room/hosts"
hosts=(--hostfile "$room/hosts" --files host)
blocks=(240 512 30 8)
slabs_only=yes
make_reference

# opened_by RANK: the files of snapshots that it has opened.
opened_by() {
    sed -n "s|^$1 .*/snapshots/||p" "$struck/opened" | sort -u | xargs
}

echo "- the files"
until_step 2 6 "${hosts[@]}"
expect_files 2 host-00000{0,3,5}
expect_array "$(snapshot 2)" 2
for path in process-000004 host-000003/process-000004; do
    run h5dump -d "/$path/state/step" "$(snapshot 2)/snapshot.h5"
    expect_text "$out" '\(0\): 2$' "a rank's state through /$path"
done
run "$cairn" verify "$dir" 2
expect_code 0 "verify"
expect_text "$out" 'whole: 4 files' "verify"
run "$cairn" show "$dir"
expect_text "$out" 'stored: .* in host-000003.h5' "show"
run "$cairn" list --json "$dir"
[ "$(field restart) $(field processes) $(field messages)" = 'true 6 0' ] || fail "list: $(cat "$out")"

echo "- another placement"
until_step 4 6 "${hosts[@]}" --mpirun-args '--map-by node'
expect_text "$err" 'restarted from snapshot 2 ' "another placement"
expect_files 4 host-00000{0,1,2}
expect_array "$(snapshot 4)" 4
[ "$(opened_by 4)" = 000002/host-000003.h5 ] || fail "rank 4 has opened $(opened_by 4)"
cp -a "$dir" "$room/saved"

echo "- another number of ranks, and a file for each"
until_step 6 3 --files rank
expect_text "$err" 'restarted from snapshot 4 .* of 6 ranks on 3' "another number of ranks"
expect_files 6 process-00000{0,1,2}
# Rank 0 had the replicated state, and ranks 2 and 3 the slabs of the middle third.
[ "$(opened_by 1)" = '000004/host-000000.h5 000004/host-000002.h5' ] || fail "rank 1 has opened $(opened_by 1)"
on 2 --files host
expect_answer "from a file for each rank" 6
expect_files 8 host-000000

echo "- a lost commit record, and a damaged file"
rm -rf "$dir" && mv "$room/saved" "$dir"
rm "$(snapshot 3)/snapshot.h5"
flip "$(snapshot 4)/host-000001.h5"
run "$cairn" verify "$dir" 4
expect_code 65 "verify"
expect_text "$out" 'damaged: .*host-000001.h5' "verify"
on 2
expect_answer "damage" 3
expect_text "$err" 'snapshot 3: its commit record was missing, and is rebuilt' "a lost record"
expect_text "$err" 'snapshot 4 not used: .*host-000001.h5' "damage"

run "$cairn" run --files node -- true
expect_code 2 "--files node"
report
