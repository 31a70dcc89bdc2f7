#!/usr/bin/env bash
# timeout: 120
# One small table as people, Windows and spreadsheets save it: scan and cairn data import read the
# same rows of every file, and say what they had to choose. What cannot be told is said, and an
# option decides.
in_memory=yes
. "$(dirname "$0")/../common.sh"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1

scan() {
    run_singleton "$jobs/scan" --format csv "$@"
}

answer() { # NAME LINE...
    local name=$1
    shift
    expect_code 0 "$name"
    printf '%s\n' "$@" | cmp -s - "$out" || fail "$name: $(tr '\n' '~' <"$out")"
}

echo "- one table in many forms"
many=$room/many
mkdir "$many"
table=$'city;n;x\nKöln;1;a\n"Ulm; Neu";2;\nBonn;;b\n'
rows=('city,n,x' 'Köln,1,a' 'Ulm; Neu,2,' 'Bonn,,b')
printf %s "$table" >"$many/a-plain.csv"
printf '\xef\xbb\xbf%s' "$table" >"$many/b-mark.csv"
printf '\xff\xfe%s' "" >"$many/c-utf16le.CSV" && printf %s "$table" | iconv -f UTF-8 -t UTF-16LE >>"$many/c-utf16le.CSV"
printf '\xfe\xff%s' "" >"$many/d-utf16be.Txt" && printf %s "$table" | iconv -f UTF-8 -t UTF-16BE >>"$many/d-utf16be.Txt"
printf %s "$table" | sed 's/$/\r/' >"$many/e-windows.csv"
printf %s "$table" | sed 's/$/\r\r/' >"$many/f-twice.csv"
printf %s "$table" | tr '\n' '\r' >"$many/g-mac.csv"
printf 'sep=;\r\n%s' "$table" >"$many/h-excel.csv"
printf '\n\r\n%s' "$table" >"$many/i-blank.csv"
printf 'Cities of 2024;;\n;;\n%s' "$table" >"$many/j-title.csv"
gzip -c "$many/c-utf16le.CSV" >"$many/k-both.csv.GZ"
printf %s "${table%$'\n'}" >"$many/l-no-end.csv"
count=$(find "$many" -type f | wc -l)
for ((i = 0; i < count; i++)); do printf '%s\n' "${rows[@]:1}"; done >"$room/rows"
wanted=("${rows[0]}")
mapfile -t -O 1 wanted <"$room/rows"
scan --select '*' "$many"
answer "many forms" "${wanted[@]}"
expect_text "$err" "warning: $many/j-title.csv: its header is taken to be 'city;n;x'" "a title"
run "$cairn" data import "$room/table" "$many"
expect_code 0 "import of many forms"
scan --select '*' "$room/table"
answer "the table of many forms" "${wanted[@]}"
run_mpirun -n 3 "$jobs/scan" --format csv --agg 'count,sum(n)' "$many"
answer "on three processes" 'count,sum(n)' "$((3 * count)),$((3 * count))"

echo "- letters of a code page, and of several in one file"
printf 'city,n\nK\xf6ln,1\nK\xc3\xb6ln,2\n' >"$room/mixed.csv"
scan --group-by city --agg 'sum(n)' --encoding windows-1252 "$room/mixed.csv"
answer "an encoding" 'city,sum(n)' 'Köln,3'
run_singleton "$jobs/scan" --format json --group-by city --agg 'sum(n)' "$room/mixed.csv"
expect_text "$err" 'warning: .*mixed.csv: line 2 is not UTF-8 .*--encoding' "no encoding"

echo "- quotes"
printf 'n\tword\tkind\n1\tabc\tx\n2\t"efg\ty\n3\thij\tz\n4\t"klm"\tx\n5\toh"\ty\n' >"$room/words.tsv"
scan --select word --where 'n > 1' "$room/words.tsv"
answer "no quoting" word '"""efg"' hij '"""klm"""' '"oh"""'
printf 'a,b\n1,"x"y\n2,"Li, Wu"\n' >"$room/behind.csv"
scan --select b "$room/behind.csv"
answer "text behind quotes" b xy '"Li, Wu"'
expect_text "$err" 'warning: 1 row has quotes .*behind.csv: row 1: "x"y' "text behind quotes"
run "$cairn" data import "$room/behind" "$room/behind.csv"
expect_text "$err" 'warning: 1 field has text after the closing quote; the first: .*behind.csv: row 1;' \
    "import of text behind quotes"

echo "- decimals with commas"
printf '2024-01-01;3,5;7,25\n2024-01-02;4,5;1.008,75\n' >"$room/german.csv"
scan --columns 'day,temp,rain' --decimal comma --agg 'sum(temp),sum(rain)' "$room/german.csv"
answer "decimals" 'sum(temp),sum(rain)' 8,1016
scan --columns 'day,temp,rain' --agg 'sum(rain)' "$room/german.csv"
answer "decimals as text" 'sum(rain)' ''
expect_text "$err" 'values of rain are not numbers .*: 7,25 \(--decimal comma reads it\)' "decimals as text"

echo "- numbers of which some are missing are ordered as numbers"
printf 'k,v\na,10\nb,9\nc,\nd,100\n' >"$room/missing.csv"
scan --select k,v --order-by 'v desc' --limit 2 "$room/missing.csv"
answer "order by" k,v d,100 a,10
scan --group-by v "$room/missing.csv"
answer "groups" v,count ,1 9,1 10,1 100,1
printf 'k,v\na,10\nb,9\nc,few\nd,100\n' >"$room/text.csv"
scan --select v --order-by v "$room/text.csv"
expect_text "$err" 'warning: v holds both numbers and strings: it is ordered as text' "a text among them"

echo "- what a column holds is known when all rows were read"
{
    echo id,late,number,other
    awk 'BEGIN { for (i = 0; i < 12000; i++) print i ",,," }'
    printf '%s\n' 1,pear,9,10 2,apple,10,9 3,7,100,20
} >"$room/late.csv"
run "$cairn" data import "$room/late" "$room/late.csv"
for what in late.csv late; do
    scan --agg 'min(late),max(late),min(number),max(number)' "$room/$what"
    answer "types: $what" 'min(late),max(late),min(number),max(number)' 7,pear,9,100
    expect_no_text "$err" 'are not numbers' "types: $what"
    scan --select id --where 'number > other' "$room/$what"
    answer "two columns: $what" id 2 3
done
run_mpirun -n 3 "$jobs/scan" --format csv --block-size 8K --agg 'max(late),max(number)' "$room/late.csv"
answer "types on three processes" 'max(late),max(number)' pear,100
printf 'a,b\n10,9\n9,10\nfew,10\n' >"$room/na.csv"
scan --select a --where 'a > b' "$room/na.csv"
answer "a text among numbers" a 10
expect_text "$err" 'warning: 1 value of a is not a number, as --where needs; the first: .*: row 3: few' \
    "a text among numbers"
awk 'BEGIN { print "v"; for (i = 0; i < 20000; i++) print 1000 + i % 9; for (i = 0; i < 30000; i++) print "x" }' >"$room/turns.csv"
scan --agg 'max(v)' "$room/turns.csv"
answer "texts behind numbers" 'max(v)' 1008
expect_text "$err" 'warning: most values of v are strings' "texts behind numbers"
expect_text "$err" 'warning: 30000 values of v are not numbers .*turns.csv: row 20001: x' "texts behind numbers"

echo "- a first row of data, and names that rows have and the header has not"
printf '2024-01-01,x\n2024-01-02,y\n' >"$room/dates.csv"
scan "$room/dates.csv"
expect_text "$err" 'warning: a column is named 2024-01-01: if the files have no header row' "dates as names"
run "$cairn" data import "$room/dates" "$room/dates.csv"
expect_text "$err" 'warning: a column is named 2024-01-01: if the files have no header row' "import of dates as names"
printf '"x" "y"\n"a" 5 "b c"\n"d" 6 "e"\n' >"$room/r.txt"
scan --select '*' "$room/r.txt"
answer "write.table of R" row.names,x,y 'a,5,b c' d,6,e
expect_text "$err" 'warning: .*r.txt: its header has one name fewer' "write.table of R"

echo "- a # before the names, as NumPy writes it, and blanks between numbers"
printf '# x y\n1 2.5\n3 4\n' >"$room/numpy.txt"
scan --agg 'sum(x),sum(y)' "$room/numpy.txt"
answer "numbers between blanks" 'sum(x),sum(y)' 4,6.5
printf '# x,y\n1,2.5\n3,4\n' >"$room/numpy.csv"
scan --agg 'sum(x)' "$room/numpy.csv"
answer "a # before the names" 'sum(# x)' 4

echo "- dates that are not in the order of time as texts"
printf 'day,n\n01/05/2024,1\n12/01/2023,2\n' >"$room/days.csv"
warns_of_days() {
    scan "$@" "$room/days.csv"
    expect_text "$err" 'warning: day holds dates or times that are compared as strings' "dates: $*"
}
warns_of_days --agg 'max(day)'
warns_of_days --select day --order-by day
warns_of_days --where "day>'01/01/2024'"
scan --agg 'max(rain)' "$room/german.csv" --columns 'day,temp,rain'
expect_text "$err" 'warning: rain holds numbers with commas' "the largest of 7,25 and 1.008,75"
scan --group-by day "$room/days.csv"
expect_no_text "$err" 'warning' "dates whose order does not matter"

echo "- one column of decimals, texts with commas, blanks before quotes"
printf 'price\n1,5\n2,75\n' >"$room/price.csv"
scan --decimal comma --agg 'sum(price)' "$room/price.csv"
answer "one column" 'sum(price)' 4.25
printf 'version;n\n1,10;1\n1,9;2\n2,1;3\n' >"$room/version.csv"
scan --decimal comma --select n --where "version = '1,10' or starts_with(version, '2,')" "$room/version.csv"
answer "texts with commas" n 1 3
printf 'a,b\n1, "x, y"\n2, "z"\n' >"$room/blanks.csv"
scan --select b "$room/blanks.csv"
answer "blanks before quotes" b '"x, y"' z
expect_text "$err" 'warning: .*blanks.csv: line 2 has quotes that break RFC 4180: the spaces' "blanks before quotes"
scan --quotes rfc4180 --select b "$room/blanks.csv"
expect_text "$err" 'warning: 1 row has more fields than the header' "blanks before quotes, as text"

echo "- scan and import read the same: a delimiter at the end of rows, names that are there twice"
printf 'a;a;b\n1;2;x;\n3;4;y;\n' >"$room/twice.csv"
run "$cairn" data import "$room/twice" "$room/twice.csv"
expect_code 0 "import of names that are there twice"
for what in twice.csv twice; do
    scan --strict --select '*' "$room/$what"
    answer "twice: $what" a,a,b 1,2,x 3,4,y
    scan --agg 'sum(a)' "$room/$what"
    expect_code 3 "twice: $what"
    expect_text "$err" 'the header has two columns named a' "twice: $what"
done

echo "- files of one folder"
mkdir "$room/both"
printf 'a,b\n1,2\n' >"$room/both/1.csv"
printf 'A, B\n3,4\n' >"$room/both/2.csv"
scan --agg 'sum(b)' "$room/both"
answer "names in any case" 'sum(b)' 6
printf 'a;b\n3;4\n' >"$room/both/3.csv"
scan --agg 'sum(b)' "$room/both"
expect_code 3 "two delimiters"
expect_text "$err" "3.csv: its fields are separated by ';', and those of the files before it by ','" "two delimiters"

echo "- what is no text, and what is left out"
mkdir -p "$room/folder/2024/05"
printf 'a\n1\n' | tee "$room/folder/2024/05/a.csv" >"$room/folder/a.csv"
printf 'BZh91AY' >"$room/folder/b.csv.bz2"
scan --agg 'sum(a)' "$room/folder"
answer "a folder" 'sum(a)' 1
expect_text "$err" 'folder: 1 file is left out, such as b.csv.bz2' "a folder"
expect_text "$err" 'folder: subdirectories are not read, such as 2024' "a folder in a folder"
head -c 3000 "$cairn" | tail -c 2000 >"$room/noise.csv"
scan "$room/noise.csv"
expect_code 3 "no text"
expect_text "$err" 'noise.csv: (is not text|looks like UTF-16)' "no text"

echo "- sums of long whole numbers, and zeros below zero in a table"
printf 'v,t\n9007199254740992,-0.0\n1,0.0\n' >"$room/long.csv"
scan --agg 'sum(v)' "$room/long.csv"
answer "a long sum" 'sum(v)' 9007199254740993
run "$cairn" data import "$room/zeros" "$room/long.csv"
scan --group-by t "$room/zeros"
answer "zeros" t,count -0.0,1 0.0,1

report
