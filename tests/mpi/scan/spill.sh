#!/usr/bin/env bash
# timeout: 600
# wide
# covers: src/extras/scan/aggregate src/extras/scan/answer jobs/scan
# scan --memory: groups that do not fit go to disk. The same answer in every form and order, on any number of processes, through kills in
# every mode, with a bound on memory that holds; nothing is left behind; a run that was damaged, or a full disk, is said by its name.
in_memory=yes
. "$(dirname "$0")/../common.sh"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
mkdir "$room/data"
clean_up_more() { umount "$room/small" 2>/dev/null; }
spilled='the groups did not fit in --memory 16.0 MB: [0-9.]+ MB were written to disk, in [0-9]+ runs?'

# Many keys, in no order, most of them in more than one file; some longer than 16 bytes.
for file in 0 1 2; do
    awk -v file=$file 'BEGIN {
        print "user,country,amount"
        for (i = 0; i < 60000; i++) {
            k = (i * 7919 + file * 40009) % 100003
            printf "%s%d,%s,%s\n", k % 5 ? "u" : "somebody-with-a-long-name-", k, substr("abcdefgh", 1 + k % 8, 1), i % 11 ? (i * 37 % 1000) / 4 : ""
        }
    }' >"$room/data/$file.csv"
done

scan_on() {
    local count=$1
    shift
    run mpirun --oversubscribe "${raw[@]}" -n "$count" "$jobs/scan" "$@" "$room/data"
}
nothing_left() {
    local left
    left=$(find "$room/tmp" -name 'cairn-spill*')
    [ -z "$left" ] || fail "$1: left behind: $left"
    [ ! -e "$room/dir/spill" ] || fail "$1: left behind: $(ls "$room/dir/spill")"
}

query=(--group-by user --agg 'count,sum(amount),min(amount),approx_distinct(amount)')
asked() { # what one query prints, with and without a limit
    local name=$1
    shift
    scan_on 2 "$@"
    expect_code 0 "$name"
    expect_no_text "$err" 'did not fit' "$name, without --memory"
    cp "$out" "$room/expected-$name"
    for n in 1 3; do
        scan_on $n --memory 16M "$@"
        expect_code 0 "$name on $n with --memory"
        expect_text "$err" "$spilled" "$name on $n with --memory"
        cmp -s "$out" "$room/expected-$name" || fail "$name on $n with --memory: another answer"
        nothing_left "$name on $n"
    done
}
asked csv --format csv "${query[@]}"
asked ordered --format json --group-by country,user --agg 'count,mean(amount)' --order-by 'mean(amount) desc,count'
asked first --format table --group-by user --agg 'count,max(amount)' --order-by 'max(amount),user desc' --limit 700
asked texts --format csv --group-by user --agg 'min(country),max(country)' --order-by 'max(country) desc'
asked rows --format csv --select '*' --where 'amount > 3'
texts=(--group-by user --agg 'count,sum(amount)' --order-by 'count,user')
awk 'BEGIN { printf "user,country,amount\n"; for (i = 0; i < 9000; i++) printf "%01000dx,a,1\n", i }' >"$room/wide.csv"
run mpirun "${raw[@]}" -n 1 "$jobs/scan" --memory 16M --format hdf5 --output "$room/answer.h5" "${texts[@]}" "$room/wide.csv"
expect_code 3 "hdf5 of long texts of one length"
expect_text "$err" '8192 rows of the result take [0-9]+ MB as columns, which --memory does not allow' \
    "hdf5 of long texts of one length"
[ ! -e "$room/answer.h5" ] || fail "hdf5 of long texts of one length: something is there"
awk 'BEGIN { printf "user,country,amount\n"; for (i = 0; i < 20000; i++) printf "x"; print ",a,1" }' >"$room/long.csv"
scan_on 2 --format csv "${texts[@]}" "$room/long.csv"
cp "$out" "$room/expected-long"
for memory in none 16M; do
    scan_on 2 --memory $memory --format hdf5 --output "$room/answer.h5" "${texts[@]}" "$room/long.csv"
    expect_code 0 "hdf5 of a long text, --memory $memory"
    [ "$(stat -c %s "$room/answer.h5")" -lt $((2 * $(stat -c %s "$room/expected-long"))) ] || fail "hdf5 of a long text: padded"
    run "$cairn" data check "$room/answer.h5"
    expect_code 0 "hdf5 of a long text, every byte"
    run mpirun "${raw[@]}" -n 2 "$jobs/scan" --format csv --select '*' "$room/answer.h5"
    cmp -s "$out" "$room/expected-long" || fail "hdf5 of a long text, --memory $memory: another answer"
done
scan_on 2 --memory 16M --format hdf5 --output "$room/answer.h5" --group-by user --agg 'count,sum(amount)'
expect_code 0 "hdf5"
expect_text "$err" 'did not fit' "hdf5"
run "$cairn" data check "$room/answer.h5"
expect_code 0 "hdf5, every byte"
run mpirun "${raw[@]}" -n 1 "$jobs/scan" --format csv --agg 'count,sum(count),sum("sum(amount)")' "$room/answer.h5"
cp "$out" "$room/of-answer"
scan_on 1 --format hdf5 --output "$room/answer.h5" --group-by user --agg 'count,sum(amount)'
run mpirun "${raw[@]}" -n 1 "$jobs/scan" --format csv --agg 'count,sum(count),sum("sum(amount)")' "$room/answer.h5"
cmp -s "$out" "$room/of-answer" || fail "hdf5: another answer"
scan_on 3 --memory 1G --format csv "${query[@]}"
expect_no_text "$err" 'did not fit' "--memory that is enough"
cmp -s "$out" "$room/expected-csv" || fail "--memory that is enough: another answer"
scan_on 2 --memory 2M "${query[@]}"
expect_code 3 "too little memory to begin"
expect_text "$err" '--memory 2M: must be at least 16000000' "too little memory to begin"
run "$jobs/scan" --memory 99999999999G "$room/answer.h5"
expect_code 3 "more than a number holds"

echo "- the limit that nobody said"
scan_on 2 --explain
expect_text "$out" '^memory: [0-9.]+ [MG]B a process, its share of the hosts. free memory; groups that do not fit go to disk$' "the default"
scan_on 2 --memory none --explain
expect_text "$out" '^memory: no limit' "--memory none"

echo "- the bound holds"
limited() { # a limit of the kernel's on what it may write to, in kilobytes; what MPI takes of that is found first
    run mpirun "${raw[@]}" -n 1 bash -c 'ulimit -d $1 && shift && exec "$@"' - "$@" "$room/data"
}
base=100000
until limited $base "$jobs/scan" --format csv --agg count && [ "$code" -eq 0 ] || [ $base -gt 1000000 ]; do base=$((base + 20000)); done
limited $((base + 20000)) "$jobs/scan" --memory 20M --format csv "${query[@]}"
expect_code 0 "--memory 20M within 20 MB more than scan takes to count"
expect_text "$err" 'did not fit' "--memory 20M"
cmp -s "$out" "$room/expected-csv" || fail "--memory 20M: another answer"
limited $((base + 20000)) "$jobs/scan" --format csv "${query[@]}"
[ "$code" -ne 0 ] || fail "without --memory it took no more than 20 MB: this test proves nothing"
rm -f "$room"/tmp/cairn-spill*

echo "- through kills"
job=("$jobs/scan" --memory 16M --read-rate 1M --block-size 100K --format csv "${query[@]}" "$room/data")
for kills in '2@95%' '0@30%,1@80%'; do
    options=()
    for kill in ${kills//,/ }; do options+=(--kill "$kill"); done
    CAIRN_KILL_WAITS=1 run "$cairn" run -n 3 --interval 0.1 "${options[@]}" --dir "$room/dir" -- "${job[@]}"
    expect_code 0 "killed $kills"
    expect_text "$err" 'restarted from snapshot' "killed $kills"
    expect_deaths $((${#options[@]} / 2)) "killed $kills"
    expect_text "$err" 'did not fit' "killed $kills"
    cmp -s "$out" "$room/expected-csv" || fail "killed $kills: another answer"
    nothing_left "killed $kills"
    rm -rf "$room/dir"
done
CAIRN_KILL_WAITS=1 run "$cairn" run -n 3 --spares 1 --interval 0.1 --kill 1@50% --dir "$room/dir" -- "${job[@]}"
expect_code 0 "recovered in place"
expect_text "$err" 'recovered in place' "recovered in place"
cmp -s "$out" "$room/expected-csv" || fail "recovered in place: another answer"
nothing_left "recovered in place"
rm -rf "$room/dir"
run "$cairn" run -n 4 --survive --kill 0@60% --dir "$room/dir" -- "${job[@]}"
expect_code 0 "survived"
expect_text "$err" 'was lost, and the others took over' "survived"
expect_text "$err" 'did not fit' "survived"
cmp -s "$out" "$room/expected-csv" || fail "survived: another answer"
nothing_left "survived"
rm -rf "$room/dir"

echo "- while all merge"
awk 'BEGIN { print "user,amount"; for (i = 0; i < 350000; i++) printf "%s%d,%d\n", i == 777 ? "u" : "", i * 7919 % 350003, i % 1000 }' >"$room/many.csv"
merge=("$jobs/scan" --read-rate 2M --memory 16M --format csv --group-by user --agg 'count,sum(amount)' "$room/many.csv")
run mpirun "${raw[@]}" -n 1 "${merge[@]}" --memory none
cp "$out" "$room/expected-many"
is_merging() { compgen -G "$room/dir/spill/*-$1-merged-*.run"; }
kill_merging() { # process, and the options of cairn run
    local who=$1
    shift
    rm -rf "$room/dir"
    begin_gated "*/spill/*-$who-merged-*.run" "$cairn" run --interval 0.1 --dir "$room/dir" "$@" -- "${merge[@]}"
    until_true 60 has_committed "$room/dir" || fail "process $who killed while it merges: no snapshot before"
    until_true 60 is_merging "$who" || fail "process $who killed while it merges: it does not"
    must_kill "$(rank_pid "$room/dir" "$who")"
    [ ! -s "$out" ] || fail "process $who killed while it merges: the answer was there"
    open_gate
    finish
}
for who in 0 1 2; do
    kill_merging $who -n 3
    expect_code 0 "process $who killed while it merges"
    expect_text "$err" 'restarted from snapshot' "process $who killed while it merges"
    cmp -s "$out" "$room/expected-many" || fail "process $who killed while it merges: another answer"
    nothing_left "process $who killed while it merges"
done
kill_merging 1 -n 3 --spares 1
expect_code 0 "replaced while it merges"
expect_text "$err" 'recovered in place' "replaced while it merges"
cmp -s "$out" "$room/expected-many" || fail "replaced while it merges: another answer"
nothing_left "replaced while it merges"
kill_merging 1 -n 3 --restarts 0
[ "$code" -ne 0 ] || fail "killed while it merges: the kill came too late"
run "$cairn" run --dir "$room/dir" -n 2 -- "${merge[@]}"
expect_code 0 "3 merge, then 2"
cmp -s "$out" "$room/expected-many" || fail "3 merge, then 2: another answer"
nothing_left "3 merge, then 2"
rm -rf "$room/dir"

echo "- on another number of processes, and in another place"
stop_at() {
    rm -rf "$room/dir"
    CAIRN_KILL_WAITS=1 run "$cairn" run --quiet --dir "$room/dir" --interval 0 --restarts 0 --kill "$1" -n "$2" -- \
        "${job[@]}"
    [ "$code" -ne 0 ] || fail "$1: the kill came too late"
    [ -n "$(ls "$room/dir/spill" 2>/dev/null)" ] || fail "$1: nothing was spilled"
}
stop_at 1@80% 3
run "$cairn" run --dir "$room/dir" -n 2 -- "${job[@]}"
expect_code 0 "3, then 2"
cmp -s "$out" "$room/expected-csv" || fail "3, then 2: another answer"
nothing_left "3, then 2"
stop_at 1@80% 2
mv "$room/dir" "$room/moved"
run "$cairn" run --dir "$room/moved" -n 4 -- "${job[@]}"
expect_code 0 "2, then 4, elsewhere"
cmp -s "$out" "$room/expected-csv" || fail "2, then 4, elsewhere: another answer"
[ ! -e "$room/moved/spill" ] || fail "elsewhere: left behind: $(ls "$room/moved/spill")"

echo "- a run that is damaged, or gone"
has_runs() { [ "$(compgen -G "$room/dir/spill/*.run" | wc -l)" -ge 4 ]; }
stop_with_runs() { # its last snapshot names some
    rm -rf "$room/dir"
    begin_lasting_scan "$cairn" run --quiet --dir "$room/dir" --interval off -n 2 -- "${job[@]}"
    until_true 60 has_runs || fail "nothing was spilled"
    kill -TERM "$pid"
    finish
    expect_code 85 "stopped with runs"
}
stop_with_runs
for file in "$room"/dir/spill/*.run; do printf '!' | dd of="$file" bs=1 seek=2000 conv=notrunc status=none; done
run "$cairn" run --dir "$room/dir" --restarts 0 -n 2 -- "${job[@]}"
[ "$code" -ne 0 ] || fail "damaged: an answer all the same"
expect_text "$err" "$room/dir/spill/[0-9-]*.run: its groups are damaged at byte [0-9]+" "damaged"
[ ! -s "$out" ] || fail "damaged: something was printed"
stop_with_runs
rm "$room"/dir/spill/*.run
run "$cairn" run --dir "$room/dir" --restarts 0 -n 2 -- "${job[@]}"
[ "$code" -ne 0 ] || fail "gone: an answer all the same"
expect_text "$err" "$room/dir/spill/[0-9-]*.run, which holds groups: No such file" "gone"

echo "- a full disk, a folder that is not there"
if small_disk 2m; then
    run mpirun --oversubscribe "${raw[@]}" -n 2 env TMPDIR="$room/small" "$jobs/scan" --memory 16M "${query[@]}" "$room/data"
    expect_code 73 "a full disk"
    expect_text "$err" "^scan: $room/small/cairn-spill-.*No space left on device" "a full disk"
    [ ! -s "$out" ] || fail "a full disk: something was printed"
    [ -z "$(find "$room/small" -name 'cairn-spill*')" ] || fail "a full disk: left behind: $(ls "$room/small")"
fi
report
