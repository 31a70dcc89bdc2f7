#!/usr/bin/env bash
# timeout: 200
# wide
# covers: src/extras/scan/answer src/extras/scan/query jobs/scan
# scan --select: the rows themselves, in the order of the files whoever reads them, from text and from shards, through a kill; the first
# ones of them; in another order; what is refused.
in_memory=yes
. "$(dirname "$0")/../common.sh"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
flights=$top/data/flights

scan_on() {
    local count=$1
    shift
    run mpirun --oversubscribe "${raw[@]}" -n "$count" "$jobs/scan" --format csv "$@"
}

{
    head -n 1 "$flights/2001-01-01.csv"
    for file in "$flights"/*.csv; do tail -n +2 "$file"; done
} >"$room/all"
run "$cairn" data import --rows 20000 "$room/shards" "$flights"
expect_code 0 "import"

for n in 1 3; do
    scan_on $n --select '*' "$flights"
    expect_code 0 "all rows on $n"
    cmp -s "$out" "$room/all" || fail "all rows on $n: not those of the files"
    scan_on $n --select '*' "$room/shards"
    cmp -s "$out" "$room/all" || fail "all rows of shards on $n: not those of the files, or in other columns"
    for first in 1 777 60000 1000000; do
        scan_on $n --select origin,date --limit $first "$flights"
        awk -F , -v n=$first 'NR <= n + 1 { print $4 "," $1 }' "$room/all" >"$room/expected"
        cmp -s "$out" "$room/expected" || fail "the first $first on $n"
        scan_on $n --select origin,date --limit $first "$room/shards"
        cmp -s "$out" "$room/expected" || fail "the first $first of shards on $n"
    done
    scan_on $n --select distance,delay --where "delay > 200 and origin = 'ORD'" "$flights"
    awk -F , 'NR == 1 || ($2 > 200 && $4 == "ORD") { print $3 "," $2 }' "$room/all" >"$room/expected"
    [ "$(wc -l <"$room/expected")" -gt 10 ] || fail "there are no such rows"
    cmp -s "$out" "$room/expected" || fail "a condition on $n"
    scan_on $n --select distance,delay --where "delay > 200 and origin = 'ORD'" "$room/shards"
    cmp -s "$out" "$room/expected" || fail "a condition, shards on $n"
    scan_on $n --select delay,origin --order-by 'delay desc,origin' --limit 50 "$flights"
    { echo delay,origin && awk -F , 'NR > 1 && $2 != "" { print $2 "," $4 }' "$room/all" | LC_ALL=C sort -t , -k 1,1nr -k 2,2 | head -n 50; } >"$room/expected"
    cmp -s "$out" "$room/expected" || fail "in another order on $n"
done

echo "- hundreds of columns"
awk 'BEGIN { for (i = 0; i < 700; i++) for (k = 1; k <= 500; k++) printf "%s%s", i == 0 ? "c" k : i * k, k < 500 ? "," : "\n" }' >"$room/wide.csv"
run "$cairn" data import --rows 300 "$room/wide" "$room/wide.csv"
expect_code 0 "import of many columns"
for what in wide.csv wide; do
    scan_on 3 --select '*' "$room/$what"
    cmp -s "$out" "$room/wide.csv" || fail "all of many columns: $what: not those of the file"
done

echo "- through kills"
CAIRN_KILL_WAITS=1 run "$cairn" run -n 3 --interval 0.1 --kill 1@50% --kill 0@70% --dir "$room/killed" -- "$jobs/scan" --format csv --read-rate 400K --select '*' "$flights"
expect_code 0 "killed"
expect_text "$err" 'restarted from snapshot' "killed"
expect_deaths 2 "killed"
cmp -s "$out" "$room/all" || fail "killed: other rows"
CAIRN_KILL_WAITS=1 run "$cairn" run -n 3 --interval 0.1 --kill 1@50% --dir "$room/limited" -- "$jobs/scan" --format csv --read-rate 400K --select '*' --limit 3000 "$flights"
expect_code 0 "killed, with a limit"
expect_deaths 1 "killed, with a limit"
head -n 3001 "$room/all" | cmp -s "$out" - || fail "killed, with a limit: other rows"

echo "- min and max of texts: the first and the last one, as sort has them; from text, shards and an answer in HDF5, through kills"
by_origin=(--group-by origin --agg 'min(date),max(date),min(destination),max(destination)')
{
    echo 'origin,min(date),max(date),min(destination),max(destination)'
    for column in 1 5; do
        awk -F , -v c=$column 'NR > 1 && $c != "" { print $4 "," $c }' "$room/all" | LC_ALL=C sort -u |
            awk -F , '$1 != last { if (NR > 1) print last "," first "," text; last = $1; first = $2 } { text = $2 } END { print last "," first "," text }' \
            >"$room/range-$column"
    done
    LC_ALL=C join -t , "$room/range-1" "$room/range-5"
} >"$room/expected"
[ "$(wc -l <"$room/expected")" -gt 50 ] || fail "texts: too few groups"
for n in 1 3; do
    for what in "$flights" "$room/shards"; do
        scan_on $n "${by_origin[@]}" "$what"
        expect_code 0 "texts of $what on $n"
        cmp -s "$out" "$room/expected" || fail "texts of $what on $n: another answer"
        expect_no_text "$err" 'warning' "texts of $what on $n"
    done
done
scan_on 2 "${by_origin[@]}" --order-by 'max(destination) desc,min(date),origin' --limit 20 "$flights"
{ head -n 1 "$room/expected" && tail -n +2 "$room/expected" | LC_ALL=C sort -t , -k 5,5r -k 2,2 -k 1,1 | head -n 20; } | cmp -s "$out" - ||
    fail "texts in their own order"
run mpirun "${raw[@]}" -n 1 "$jobs/scan" "${by_origin[@]}" --format hdf5 --output "$room/range.h5" "$flights"
expect_code 0 "texts in HDF5"
scan_on 1 --select '*' "$room/range.h5"
cmp -s "$out" "$room/expected" || fail "texts in HDF5: another answer"
slowly=("$jobs/scan" --format csv --read-rate 400K "${by_origin[@]}" "$flights")
CAIRN_KILL_WAITS=1 run "$cairn" run -n 4 --interval 0.1 --restarts 0 --kill 0@60% --dir "$room/range" -- "${slowly[@]}"
expect_code 69 "texts, killed"
CAIRN_KILL_WAITS=1 run "$cairn" run -n 3 --interval 0.1 --kill 1@80% --dir "$room/range" -- "${slowly[@]}"
expect_code 0 "texts, gone on with"
expect_deaths 1 "texts, gone on with"
expect_text "$err" 'of 4 ranks on 3' "texts, gone on with"
cmp -s "$out" "$room/expected" || fail "texts, gone on with: another answer"
run "$cairn" run --survive -n 3 --kill 1@50% --dir "$room/range-survived" -- "${slowly[@]}"
expect_code 0 "texts, survived"
expect_deaths 1 "texts, survived"
cmp -s "$out" "$room/expected" || fail "texts, survived: another answer"

echo "- what is a text: not what the first rows do not show, nor NA among numbers, nor inf; of numbers among texts a line warns"
awk 'BEGIN { print "k,late,some,mixed"; for (i = 0; i < 20000; i++) printf "a,%s,%s,%s\n", i < 19000 ? "" : i - 19990, i % 9 ? i - 9 : "NA", i % 3 ? "n" i : i }' >"$room/late.csv"
run "$cairn" data import "$room/late" "$room/late.csv"
for what in late.csv late; do
    scan_on 2 --agg 'min(late),max(late),min(some),max(some),min(mixed),max(mixed)' "$room/$what"
    expect_code 0 "$what"
    expect_text "$out" '^-990,9,-8,19990,0,n9998$' "$what"
    expect_no_text "$err" 'values? of some' "$what"
    expect_text "$err" 'warning: mixed holds both numbers and strings' "$what"
    expect_no_text "$err" 'warning: late' "$what"
done
printf 'v\n9\n10\ninf\n' >"$room/infinite.csv"
scan_on 1 --agg 'min(v),max(v)' "$room/infinite.csv"
expect_text "$out" '^9,inf$' "an infinite number"

echo "- ids that no double holds are told from each other"
awk 'BEGIN { print "id,t"; for (i = 0; i < 20000; i++) printf "12345678901234%05d,x%d\n", i * 7919 % 20000 + 50000, i % 7 }' >"$room/ids.csv"
run "$cairn" data import "$room/ids" "$room/ids.csv"
for what in ids.csv ids; do
    scan_on 2 --select id --where "id = 1234567890123455555 or id in (1234567890123455557) or id > 1234567890123469997" --order-by 'id desc' "$room/$what"
    [ "$(paste -sd ' ' "$out")" = "id 1234567890123469999 1234567890123469998 1234567890123455557 1234567890123455555" ] || fail "$what: $(head "$out")"
    scan_on 2 --agg 'approx_distinct(id)' "$room/$what"
    awk 'NR == 2 && $1 > 19600 && $1 < 20400 { found = 1 } END { exit !found }' "$out" || fail "$what: $(cat "$out") ids"
done
printf 'v\n-9223372036854775808\n9223372036854775807\n-1\n9300000000\n' >"$room/sum.csv"
scan_on 1 --agg 'sum(v)' "$room/sum.csv"
expect_text "$out" '^9299999998$' "a sum of whole numbers that no double holds"

echo "- what is refused"
scan_on 2 --select origin --agg count "$flights"
expect_code 3 "with aggregates"
expect_text "$err" '^scan: --select prints rows: it cannot be combined with --group-by or --agg' "with aggregates"
scan_on 2 --select origin,nowhere "$flights"
expect_code 3 "no such column"
expect_text "$err" '^scan: no column named nowhere; the columns are: date, ' "no such column"
scan_on 2 --select origin --order-by delay "$flights"
expect_code 3 "an order by what is not selected"
scan_on 2 --output "$room/nowhere/answer" "$flights"
expect_code 74 "an answer that cannot be written"
expect_text "$err" "^scan: --output $room/nowhere/answer: No such file or directory" "it is said before anything is read"
# mpirun ends with the status of whichever process is the first to leave.
run mpirun --oversubscribe "${raw[@]}" -n 3 sh -c '"$0" "$@"; echo "left with $?"' "$jobs/scan" --output "$room/nowhere/answer" "$flights"
[ "$(grep -c '^left with 74$' "$out")" -eq 3 ] || fail "all leave with the same status: $(cat "$out")"
run mpirun --oversubscribe "${raw[@]}" -n 1 "$jobs/scan" --explain --select origin,delay "$flights"
expect_text "$out" '^select: origin,delay$' "--explain"
expect_text "$out" 'origin: text, selected$' "--explain of a column"
report
