#!/usr/bin/env bash
# timeout: 60
# A number in the environment is used as it was validated, or is refused.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"

# count_images VALUE: write a little to the store and to a table with this CAIRN_IMAGE_AFTER.
count_images() {
    local dir=$room/dir-$1 key
    CAIRN_IMAGE_AFTER=$1 begin "$cairn" run --quiet -n 1 --dir "$dir" --interval off -- "$jobs/coord" --quiet
    until_true 30 "$cairn" kv --dir "$dir" table create t --eager --primary >/dev/null 2>&1 ||
        give_up "the job does not answer"
    for key in a b c d; do
        "$cairn" kv --dir "$dir" put "$key" 1 >/dev/null || fail "put: $?"
        "$cairn" kv --dir "$dir" --table t put "$key" 1 >/dev/null || fail "put into a table: $?"
    done
    "$cairn" stop "$dir" >/dev/null 2>&1
    finish
    images=$(find "$dir" -name 'image*' | wc -l)
}
count_images 1e0
[ "$images" -gt 0 ] || fail "CAIRN_IMAGE_AFTER=1e0: no image"
count_images 1e9
[ "$images" -eq 0 ] || fail "CAIRN_IMAGE_AFTER=1e9: $images images"

for setting in CAIRN_LEASES=0.5 CAIRN_LOG_SEGMENT=many; do
    run env "$setting" "$cairn" run --quiet -n 1 --dir "$room/$setting" -- "$jobs/heat" --size 8 --steps 1
    expect_code 1 "$setting"
    expect_text "$err" "${setting%=*}: not .*: ${setting#*=}\$" "$setting"
done
report
