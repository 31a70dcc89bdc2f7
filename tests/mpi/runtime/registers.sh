#!/usr/bin/env bash
# timeout: 120
# No call of Cairn returns with the upper halves of vector registers in use, whatever library it has
# called: the job would compute several times slower from then on. Asked of the processor, after
# each function of the headers.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"

"$tools/program_registers" probe || skip "this processor does not say which registers are in use"

echo "- every function of the headers is asked about"
# But for mpi.h, which is of libcairnmpi.
find "$top/include/cairn" -name '*.h' ! -name mpi.h -exec sed -nE 's/^[a-zA-Z].*[ *](cairn_[a-z_0-9]+)\(.*/\1/p' {} + | sort -u >"$room/offered"
# These are inline.
sed -nE 's/^static inline .*[ *](cairn_[a-z_0-9]+)\(.*/\1/p' "$top"/include/cairn/*.h | sort -u >"$room/inline"
grep -oE 'ASK\(.*' "$top/tests/mpi/programs/registers.c" | grep -oE 'cairn_[a-z_0-9]+\(' | tr -d '(' | sort -u \
    >"$room/asked"
[ "$(wc -l <"$room/offered")" -gt 60 ] || fail "the headers were not understood"
comm -23 "$room/offered" "$room/inline" | comm -23 - "$room/asked" >"$room/left_out"
[ ! -s "$room/left_out" ] || show=$room/left_out fail "functions that are not asked about"

for library in "" "$tools/preload_upper.so"; do
    what=${library:+, with libraries that leave registers in use}
    echo "- calls, and snapshots$what"
    rm -rf "$room/dir"
    run "$cairn" run --quiet -n 2 --dir "$room/dir" --interval 0 -- env ${library:+CAIRN_SHARED_MEMORY=0} LD_PRELOAD="$library" "$tools/program_registers" calls
    expect_code 0 "calls$what"
    [ "$(grep -c '^registers: 0 failures$' "$out")" -eq 2 ] || fail "calls$what: not two processes without failures"
    echo "- a recovery in place$what"
    rm -rf "$room/dir"
    run "$cairn" run --quiet -n 2 --spares 1 --kill 1@50% --dir "$room/dir" --interval 0 -- \
        env ${library:+CAIRN_SHARED_MEMORY=0} LD_PRELOAD="$library" "$tools/program_registers" recover
    expect_code 0 "recovery$what"
    expect_text "$err" 'recovered in place' "recovery$what"
    expect_no_text "$err" '--kill did nothing' "recovery$what"
    [ "$(grep -c '^registers: 0 failures$' "$out")" -eq 2 ] || fail "recovery$what: not two processes without failures"
done
echo "- a stop"
rm -rf "$room/dir"
run "$cairn" run --quiet -n 2 --dir "$room/dir" -- \
    env LD_PRELOAD="$tools/preload_upper.so" "$tools/program_registers" stop
expect_code 85 "a stop"
expect_text "$err" '^registers: 0 failures$' "a stop" # what a stopped program prints goes there
report
