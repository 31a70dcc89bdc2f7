#!/usr/bin/env bash
# timeout: 240
# wide
# covers: src/extras/scan/cli src/extras/scan/import src/extras/scan/table
# cairn data: text becomes tables of shards which scan answers from as from the text, on any number of processes and after a kill; what
# is damaged, missing or cut off is told by check and by scan, or read from a replica; what cannot become a table is refused, and
# nothing of it is left. Texts may have any length. A table is the same on any number of threads, and what a killed import leaves is taken for none.
in_memory=yes
. "$(dirname "$0")/../common.sh"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1

scan_on() {
    local count=$1
    shift
    run mpirun --oversubscribe "${raw[@]}" -n "$count" "$jobs/scan" --format csv "$@"
}

# same WHAT TEXT TABLE QUERY...: both give the same answer
same() {
    local what=$1 text=$2 table=$3
    shift 3
    scan_on 1 "$@" "$text"
    expect_code 0 "$what, text"
    cp "$out" "$room/expected"
    [ "$(wc -l <"$out")" -gt 1 ] || fail "$what: no answer"
    for n in 1 3; do
        scan_on $n "$@" "$table"
        expect_code 0 "$what, shards on $n"
        cmp -s "$out" "$room/expected" || fail "$what, shards on $n: another answer than from text"
    done
}

echo "- flights: types, answers, a kill"
run "$cairn" data import --rows 20000 "$room/flights" "$top/data/flights"
expect_code 0 "import"
expect_text "$out" '^delay: f64|^delay: i64' "a column of numbers"
expect_text "$out" "^origin: text of up to [0-9]+ bytes: not representable as a double: '" "a column of text"
expect_text "$out" "^$room/flights: 113493 rows in 6 shards, " "what was made"
run "$cairn" data check "$room/flights"
expect_code 0 "check"
expect_text "$out" '^whole: 113493 rows$' "check"
same "groups" "$top/data/flights" "$room/flights" --group-by origin,destination --agg 'count,sum(delay),mean(delay),max(delay),stddev(delay)'
same "one row" "$top/data/flights" "$room/flights" --agg 'count,sum(delay),min(delay),max(delay),mean(delay)'
same "a condition" "$top/data/flights" "$room/flights" --group-by origin --where "delay > 30 and origin != 'SFO'" --agg 'count,median(delay),approx_distinct(destination)'
query=(--group-by origin --agg 'count,sum(delay)')
scan_on 1 "${query[@]}" "$top/data/flights"
cp "$out" "$room/expected"
CAIRN_KILL_WAITS=1 run "$cairn" run -n 3 --interval 0.1 --kill 1@50% --dir "$room/killed" -- "$jobs/scan" --format csv --read-rate 200K "${query[@]}" "$room/flights"
expect_code 0 "killed"
expect_text "$err" 'restarted from snapshot' "killed"
cmp -s "$out" "$room/expected" || fail "killed: another answer"

echo "- damage, missing shards, replicas"
cp -r "$room/flights" "$room/other"
shard=$room/flights/shard-000002.h5
cp "$shard" "$room/good.h5"
at=$(grep -abo 'SFO' "$shard" | sed -n '100s/:.*//p')
printf 'sFO' | dd of="$shard" bs=1 seek="$at" conv=notrunc status=none
run "$cairn" data check "$room/flights"
expect_code 65 "check of a damaged one"
expect_text "$out" "^$shard: .*checksum" "check of a damaged one"
expect_text "$out" '^.*shard-000003.h5: whole, 20000 rows$' "check of the others"
[ "$(grep -c ': whole, ' "$out")" -eq 5 ] || fail "check: not all others are whole"
scan_on 2 "${query[@]}" "$room/flights"
expect_code 3 "scan of a damaged one"
expect_text "$err" "^scan: $shard: column (origin|destination), rows [0-9]+ to [0-9]+: not as they were written \(checksum\)" "scan of a damaged one"
[ ! -s "$out" ] || fail "a damaged shard: an answer all the same"
for n in 1 3; do
    scan_on $n "${query[@]}" --replica "$room/other" "$room/flights"
    expect_code 0 "damaged, with a replica, on $n"
    expect_text "$err" "shard-000002.h5: column .*; reading $room/other/shard-000002.h5" "it is said on $n"
    cmp -s "$out" "$room/expected" || fail "damaged, with a replica, on $n: another answer"
done
rm "$shard"
scan_on 2 "${query[@]}" "$room/flights"
expect_code 3 "a missing shard"
expect_text "$err" "^scan: $shard: No such file" "a missing shard"
run "$cairn" data check --quiet "$room/flights"
expect_code 65 "check of a missing one"
expect_text "$out" "^$shard: " "check of a missing one"
scan_on 2 "${query[@]}" --replica "$room/other" "$room/flights"
expect_code 0 "missing, with a replica"
cmp -s "$out" "$room/expected" || fail "missing, with a replica: another answer"
head -c 100000 "$room/good.h5" >"$shard"
scan_on 2 "${query[@]}" "$room/flights"
expect_code 3 "a shard that was cut off"
expect_text "$err" "^scan: $shard: has 100000 bytes, but the catalogue says [0-9]+" "a shard that was cut off"
cp "$room/good.h5" "$shard"
cp "$room/good.h5" "$room/flights/shard-000001.h5"
run "$cairn" data check "$room/flights"
expect_code 65 "a shard in another's place"
cp "$room/other/shard-000001.h5" "$room/flights/"
run "$cairn" data check "$room/flights"
expect_code 0 "all is well again"
sed 's/"rows": 113493/"rows": 113492/' "$room/other/catalogue.json" >"$room/flights/catalogue.json"
scan_on 2 "${query[@]}" "$room/flights"
expect_code 3 "a catalogue that was changed"
expect_text "$err" 'catalogue.json: not a catalogue' "a catalogue that was changed"
sed -z 's/"columns": \[\s*{[^}]*},\s*/"columns": [/' "$room/other/catalogue.json" >"$room/flights/catalogue.json"
! cmp -s "$room/other/catalogue.json" "$room/flights/catalogue.json" || fail "no column was taken out of the catalogue"
run "$jobs/scan" --agg count "$room/flights"
expect_code 3 "a catalogue without a column"
expect_text "$err" 'has 5 columns, but the catalogue says 4' "a catalogue without a column"
run "$cairn" data check "$room/other/shard-000001.h5" "$0"
expect_code 65 "a file that is none"
expect_text "$out" 'shard-000001.h5: whole, 20000 rows' "a single shard"

echo "- rows of every kind: quotes, line breaks, empty fields, CRLF, no line feed at the end, compressed"
awk 'BEGIN {
    srand(5); n = split("plain|\"q,uoted\"|\"a \"\"b\"\"\"|\"two\nlines\"||0|-1.5|\"\"|1e3|\303\244\303\266|x\"y", words, "|")
    print "a,b,c,n"
    for (i = 0; i < 120000; i++)
        printf "%s,%s,%s,%s\n", words[int(rand() * n) + 1], words[int(rand() * n) + 1], words[int(rand() * n) + 1], int(rand() * 100) / 4
    printf "end,,,3"
}' >"$room/odd.csv"
sed 's/$/\r/' "$room/odd.csv" >"$room/crlf.csv"
gzip -k "$room/odd.csv"
for kind in odd.csv crlf.csv odd.csv.gz; do
    run "$cairn" data import --rows 7777 "$room/table-$kind" "$room/$kind"
    expect_code 0 "import of $kind"
    for n in 1 2 5; do
        run "$cairn" data import --jobs $n --rows 7777 "$room/again" "$room/$kind"
        expect_code 0 "import of $kind on $n threads"
        diff -r "$room/table-$kind" "$room/again" >"$out.diff" || fail "$kind on $n threads: another table: $(head -n 3 "$out.diff")"
        rm -r "$room/again"
    done
    same "$kind" "$room/$kind" "$room/table-$kind" --group-by a,b,c --agg 'count,sum(n),min(n)'
done
printf 'k,v,m,z,w\n1,1.50,,007,12345678901234567890\n2,-0.1,3,1,1\n3,1e3,,2,2\n' >"$room/types.csv"
run "$cairn" data import "$room/types" "$room/types.csv"
expect_code 0 "types"
expect_text "$out" '^k: i64$' "whole numbers"
expect_text "$out" '^v: f64$' "numbers"
expect_text "$out" '^m: f64, 2 missing$' "missing ones"
expect_text "$out" "^z: text of up to 3 bytes: would change if printed as a number: '007' in row 1 of .*types.csv" \
    "zeros in front"
expect_text "$out" "^w: text of up to 20 bytes: not representable as a double: '12345678901234567890'" "too many digits"
same "types" "$room/types.csv" "$room/types" --agg 'count,sum(k),sum(v),max(v),sum(m),sum(z),sum(w)'
printf 'a,stra\337e\n1,2\n' >"$room/latin.csv"
run "$cairn" data import "$room/latin" "$room/latin.csv"
expect_code 0 "a header that is no UTF-8"
same "a header that is no UTF-8" "$room/latin.csv" "$room/latin" --select '*'
printf ',km/h,/a//,note\n0,1.5,x,%100d\n1,2,,\n1,2,,\n' 1 >"$room/names.csv"
run "$cairn" data import --rows 2 "$room/names" "$room/names.csv"
expect_code 0 "slashes in names, and none at all"
same "slashes in names, and none at all" "$room/names.csv" "$room/names" --select '*'
{ printf 'a,Is this %0200d an answer?\n1,2\n1,' 1 && printf '%0300d\n' 1; } >"$room/question.csv"
run "$cairn" data import "$room/question" "$room/question.csv"
expect_code 0 "a long name"
same "a long name" "$room/question.csv" "$room/question" --select '*'
same "slashes in names" "$room/names.csv" "$room/names" --agg 'sum("km/h"),count("/a//")'

echo "- texts of very different lengths"
awk 'BEGIN {
    srand(7); n = split("plain|\"q,uoted\"|\"a \"\"b\"\"\"|\"two\nlines\"||\303\244\303\266|x\"y", words, "|")
    print "row,note,city,url"
    for (i = 0; i < 40000; i++) {
        long = ""
        if (rand() < 0.002)
            for (k = int(rand() * 4000); k > 0; k--) long = long "word, "
        printf "%d,%s,%s,http://%s\n", i, long == "" ? words[int(rand() * n) + 1] : "\"" long "\"", substr("UlmOslo", 1 + 3 * int(rand() * 2), 3), rand() < 0.05 ? sprintf("%200d", i) : i % 50
    }
}' >"$room/long.csv"
run "$cairn" data import --rows 15000 "$room/long" "$room/long.csv"
expect_code 0 "long texts"
expect_text "$out" '^note: long text of up to [0-9]+ bytes, [0-9]+ missing: not representable' "long texts"
expect_text "$out" '^city: text of up to 3 bytes: ' "short texts"
[ "$(du -sk "$room/long" | cut -f 1)" -lt $((2 * $(du -sk "$room/long.csv" | cut -f 1))) ] || fail "long texts: a table of $(du -sh "$room/long")"
for n in 1 2 5; do
    run "$cairn" data import --jobs $n --rows 15000 "$room/again" "$room/long.csv"
    expect_code 0 "long texts on $n threads"
    diff -r "$room/long" "$room/again" >"$out.diff" || fail "long texts on $n threads: another table: $(head -n 3 "$out.diff")"
    rm -r "$room/again"
done
same "groups of long texts" "$room/long.csv" "$room/long" --group-by note --agg 'count,sum(row),min(row)'
same "long texts that are counted" "$room/long.csv" "$room/long" --group-by city --agg 'count,count(note),approx_distinct(note),approx_distinct(url),max(row)'
same "a condition on long texts" "$room/long.csv" "$room/long" --group-by city,url --where "note != 'plain' and url != 'http://7'" --agg 'count,sum(row)'
same "rows with long texts" "$room/long.csv" "$room/long" --select '*' --where "row > 14990 and row < 15010 or note > 'word'"
same "no long texts" "$room/long.csv" "$room/long" --group-by city --agg 'count,sum(row)'
cp -r "$room/long" "$room/long2"
shard=$room/long/shard-000001.h5
at=$(grep -abo 'word, word' "$shard" | tail -n 1 | cut -d : -f 1)
printf 'W' | dd of="$shard" bs=1 seek="$at" conv=notrunc status=none
run "$cairn" data check "$room/long"
expect_code 65 "check of a damaged long text"
expect_text "$out" "^$shard: .*checksum" "check of a damaged long text"
query=(--group-by city --agg 'count,approx_distinct(note)')
scan_on 2 "${query[@]}" "$room/long"
expect_code 3 "scan of a damaged long text"
expect_text "$err" "^scan: $shard: column note, rows [0-9]+ to [0-9]+: not as they were written \(checksum" "scan of a damaged long text"
[ ! -s "$out" ] || fail "a damaged long text: an answer all the same"
scan_on 2 --group-by city --agg 'count,sum(row),count(url)' "$room/long"
expect_code 0 "nobody asks for the damaged column"
scan_on 1 "${query[@]}" "$room/long.csv"
cp "$out" "$room/expected"
for n in 1 3; do
    scan_on $n "${query[@]}" --replica "$room/long2" "$room/long"
    expect_code 0 "a damaged long text, with a replica, on $n"
    expect_text "$err" "shard-000001.h5: column note.*; reading $room/long2/shard-000001.h5" "it is said on $n"
    cmp -s "$out" "$room/expected" || fail "a damaged long text, with a replica, on $n: another answer"
done
cp "$room/long/catalogue.json" "$room/catalogue"
head -c 200 "$room/catalogue" >"$room/long/catalogue.json"
scan_on 2 "${query[@]}" "$room/long"
expect_code 3 "a catalogue that was cut off"
expect_text "$err" "^scan: $room/long/catalogue.json: not a valid catalogue: line" "a catalogue that was cut off"
scan_on 2 "${query[@]}" --replica "$room/long2" "$room/long"
expect_code 0 "a catalogue that was cut off, with a replica"
cmp -s "$out" "$room/expected" || fail "a catalogue that was cut off, with a replica: another answer"
cp "$room/catalogue" "$room/long/catalogue.json"
run "$cairn" data place "$room/long" "$room/long2"
expect_code 0 "a replica in the catalogue"
rm "$shard"
scan_on 2 "${query[@]}" "$room/long"
expect_code 0 "a shard that is in a replica of the catalogue"
cmp -s "$out" "$room/expected" || fail "a shard that is in a replica of the catalogue: another answer"
query=(--select row,city,url --where 'row > 14990 and row < 15010')
scan_on 1 "${query[@]}" "$room/long.csv"
cp "$out" "$room/expected"
cp "$room/long2/"* "$room/long"
at=$(grep -abo 'OHDR' "$shard" | sed -n '2s/:.*//p') # of what HDF5 says about the first column
printf 'X' | dd of="$shard" bs=1 seek="$((at + 20))" conv=notrunc status=none
scan_on 2 "${query[@]}" "$room/long"
expect_code 3 "a column that HDF5 cannot open"
expect_text "$err" "^scan: $shard: row: " "a column that HDF5 cannot open"
for n in 1 3; do
    scan_on $n "${query[@]}" --replica "$room/long2" "$room/long"
    expect_code 0 "a column that HDF5 cannot open, with a replica, on $n"
    cmp -s "$out" "$room/expected" || fail "a column that HDF5 cannot open, with a replica, on $n: another answer"
done
cp "$room/long2/shard-000000.h5" "$room/long"
cp "$room/long2/shard-000001.h5" "$room/long"
shard=$room/long/shard-000000.h5
dd if=/dev/zero of="$shard" bs=512 seek=1 count=7 conv=notrunc status=none
scan_on 2 "${query[@]}" "$room/long"
expect_code 3 "a lost sector"
expect_text "$err" "^scan: $shard: its beginning is damaged" "a lost sector"
scan_on 2 "${query[@]}" --replica "$room/long2" "$room/long"
expect_code 0 "a lost sector, with a replica"
cmp -s "$out" "$room/expected" || fail "a lost sector, with a replica: another answer"

echo "- files without a header row"
mkdir "$room/bare"
: >"$room/bare/0.csv"
printf 'Ulm;12.0\n"Bad; Ems";-3.5\n' >"$room/bare/1.csv"
printf '\357\273\277Ulm;4\r\nOslo;5' >"$room/bare/2.csv"
printf 'Ulm;1\n' | gzip >"$room/bare/3.csv.gz"
query=(--group-by station --agg 'count,sum(degrees)')
scan_on 2 --columns station,degrees "${query[@]}" "$room/bare"
expect_code 0 "no header row"
printf 'station,count,sum(degrees)\nBad; Ems,1,-3.5\nOslo,1,5\nUlm,3,17\n' | cmp -s - "$out" || fail "no header row: another answer"
cp "$out" "$room/expected"
run "$cairn" data import --columns station,degrees "$room/named" "$room/bare"
expect_code 0 "import without a header row"
scan_on 2 "${query[@]}" "$room/named"
cmp -s "$out" "$room/expected" || fail "import without a header row: another answer"
scan_on 2 --columns station --agg count "$room/bare"
expect_code 3 "too few names"
expect_text "$err" 'bare/1.csv: its first row has 2 fields, but 1 column is named' "too few names"
scan_on 2 --agg count "$room/bare/1.csv"
expect_text "$err" '^scan: warning: a column is named 12.0: if the files have no header row' "a first row that is taken for names"
for names in 1990,1991 0,5,10; do
    printf '%s\n' "country,$names" "Chad,$names" "Peru,$names" >"$room/years.csv"
    scan_on 1 --agg count "$room/years.csv"
    expect_no_text "$err" 'a column is named' "years as names: $names"
done
for names in 4,6 1990,1991,1993 1.5,2.5; do
    printf '%s\n' "Chad,$names" "Peru,$names" >"$room/years.csv"
    scan_on 1 --agg count "$room/years.csv"
    expect_text "$err" '^scan: warning: a column is named [0-9.]+: if the files have no header row' "numbers that are taken for names: $names"
done
scan_on 2 --columns a,b --agg 'count,sum(a)' "$room/bare/0.csv"
expect_code 0 "an empty file without a header row"

echo "- empty files among others"
mkdir "$room/some"
: >"$room/some/0.csv"
printf 'a;b\n1;2\n' >"$room/some/1.csv"
: | gzip >"$room/some/2.csv.gz"
printf 'a;b\n3;4' >"$room/some/3.csv"
scan_on 2 --agg 'count,sum(b)' "$room/some"
expect_code 0 "empty files"
printf 'count,sum(b)\n2,6\n' | cmp -s - "$out" || fail "empty files: another answer"
expect_text "$err" "^scan: warning: 2 files are empty, without a header row; the first: $room/some/0.csv$" "empty files"
scan_on 2 --strict --agg 'count,sum(b)' "$room/some"
expect_code 3 "empty files, --strict"
run "$cairn" data import "$room/few" "$room/some"
expect_code 0 "import of empty files"
expect_text "$out" "^2 files were empty, without a header row; the first: $room/some/0.csv$" "import of empty files"
scan_on 2 --agg count "$room/some/0.csv"
expect_code 3 "an empty file alone"

echo "- tables without rows, and answers that become tables"
echo 'a,b' >"$room/header.csv"
run "$cairn" data import "$room/nothing" "$room/header.csv"
expect_code 0 "a header alone"
run "$cairn" data check "$room/nothing"
expect_text "$out" '^whole: 0 rows$' "a header alone"
same "no rows" "$room/header.csv" "$room/nothing" --agg 'count,sum(b),count(a)'
write() { # OPTIONS...: the answer as a table, and as text
    run mpirun "${raw[@]}" -n 2 "$jobs/scan" --format hdf5 --output "$room/answer.h5" "$@" "$top/data/flights"
    expect_code 0 "an answer as a table: $*"
    run "$cairn" data check "$room/answer.h5"
    expect_code 0 "an answer as a table: $*"
    scan_on 2 "$@" "$top/data/flights"
    cp "$out" "$room/expected"
    scan_on 2 --select '*' "$room/answer.h5"
    expect_code 0 "an answer as a table, read again: $*"
    cmp -s "$out" "$room/expected" || fail "an answer as a table: another one than as text: $*"
}
write --group-by origin,distance --agg 'count,mean(delay),sum(delay),stddev(delay),approx_distinct(destination)' --order-by 'sum(delay) desc' --limit 2000
write --select date,delay,origin --where "delay > 500"
write --agg 'count,min(delay)'
write --group-by origin --where "delay > 1e9"
scan_on 2 --format hdf5 "$top/data/flights"
expect_code 3 "hdf5 without --output"

echo "- what is refused, and leaves nothing"
refused() {
    local code=$1 pattern=$2
    shift 2
    run "$cairn" data import "$@"
    expect_code "$code" "$pattern"
    expect_text "$err" "$pattern" "$pattern"
    [ ! -e "$room/none" ] || fail "$pattern: something is left: $(ls "$room/none")"
}
printf 'a,b\n1,2\n3,4,5\n' >"$room/many.csv"
refused 3 "^cairn: data import: $room/many.csv: row 2 has 3 fields, but the header has 2$" "$room/none" "$room/many.csv"
printf 'a,b\n1,"2\n3,4\n' >"$room/open.csv"
refused 3 "open.csv: row 1: its quotes never end$" "$room/none" "$room/open.csv"
printf '.,c\n1,2\n' >"$room/dot.csv"
refused 3 "column 1: '.' is not a valid column name in HDF5$" "$room/none" "$room/dot.csv"
printf 'a,b\n1,x\0y\n' >"$room/zero.csv"
refused 3 'zero.csv: row 1, column b: a string of 3 bytes that contains a NUL byte$' "$room/none" "$room/zero.csv"
{ printf 'a,b\n1,2\n3,' && head -c 270M /dev/zero | tr '\0' x; } >"$room/endless.csv"
refused 3 'endless.csv: row 2, column b: this row does not end within 256 MiB, the most that one can have$' "$room/none" "$room/endless.csv"
rm "$room/endless.csv"
refused 3 "shard-000001.h5: is HDF5 already$" "$room/none" "$room/other/shard-000001.h5"
refused 1 'gone.csv: No such file' "$room/none" "$room/gone.csv"
refused 2 'import needs DATASET' "$room/none"
run "$cairn" data import "$room/types" "$room/types.csv"
expect_code 3 "a table that is there"
expect_text "$err" "types: already contains a data set$" "a table that is there"
run "$cairn" data check "$room/types"
expect_code 0 "and it is as it was"

echo "- killed, while another one is at work, and of a file that is written to meanwhile"
{ echo a,b,c && yes '12,abc,3.25' | head -n 4000000; } >"$room/large.csv"
run "$cairn" data import "$room/whole" "$room/large.csv"
expect_code 0 "a large file"
begin_import() { # until it is at work
    begin_gated '*/none/shard-*' "$cairn" data import "$room/none" "$room/large.csv"
    until_true 30 [ -e "$room/none/catalogue.json" ] || fail "the import does not begin"
}
killed=0
for pause in 0 0.05 0.1 0.2 0.3 0.5 0.7 1; do
    begin_import
    [ $pause = 0 ] || open_gate
    sleep $pause
    kill -KILL "$pid" 2>/dev/null
    finish 2>/dev/null
    if [ "$code" -ne 0 ] && grep -q unfinished "$room/none/catalogue.json"; then
        killed=$((killed + 1))
        scan_on 1 --agg count "$room/none"
        expect_code 3 "scan of what a killed import left"
        expect_text "$err" 'none/catalogue.json: this data set is not finished' "scan of what a killed import left"
        run "$cairn" data check "$room/none"
        expect_code 3 "check of what a killed import left"
    else # it was through, also if it was killed on its way out
        diff -r "$room/whole" "$room/none" >/dev/null || fail "neither unfinished nor whole, after $pause s"
        rm -r "$room/none"
    fi
done
[ "$killed" -gt 0 ] || fail "no import was killed"
run "$cairn" data import "$room/none" "$room/large.csv"
expect_code 0 "the import after killed ones"
diff -r "$room/whole" "$room/none" >/dev/null || fail "the import after killed ones: another table"
rm -r "$room/none"
begin_import
"$cairn" data import "$room/none" "$room/types.csv" 2>"$room/other.err"
code=$?
expect_code 75 "two imports"
expect_text "$room/other.err" 'none: another import is writing to this directory$' "two imports"
open_gate
finish
expect_code 0 "the first of two imports"
rm -r "$room/none"
begin_import
truncate -s 1000000 "$room/large.csv"
open_gate
finish
expect_code 3 "a file that is cut off meanwhile"
expect_text "$err" 'large.csv: (was changed|became shorter) while it was read$' "a file that is cut off meanwhile"
[ ! -e "$room/none" ] || fail "a file that is cut off meanwhile: something is left"
mkdir "$room/none" && touch "$room/none/shard-000003.h5"
run "$cairn" data import "$room/none" "$room/types.csv"
expect_code 3 "a shard of somebody else"
expect_text "$err" 'none/shard-000003.h5: is in the way' "a shard of somebody else"
[ "$(ls "$room/none")" = shard-000003.h5 ] || fail "a shard of somebody else: $(ls "$room/none")"
rm -r "$room/none"

if small_disk 3m; then
    run "$cairn" data import --rows 20000 "$room/small/table" "$top/data/flights"
    expect_code 73 "a full disk"
    expect_text "$err" 'shard-00000[0-9].h5.*No space left|No space left' "a full disk"
    [ -z "$(ls -A "$room/small")" ] || fail "a full disk: something is left: $(ls -R "$room/small")"
fi
report
