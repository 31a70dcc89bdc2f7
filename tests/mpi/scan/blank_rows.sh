#!/usr/bin/env bash
# Rows of only delimiters or spaces are skipped by every reader, and names lose their spaces.
in_memory=yes
. "$(dirname "$0")/../common.sh"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1

# answer WHAT LINES ARGUMENT...: LINES are separated by ~
answer() {
    run_singleton "$jobs/scan" --format csv "${@:3}"
    expect_code 0 "$1"
    [ "$(paste -sd '~' "$out")" = "$2" ] || fail "$1: $(paste -sd '~' "$out" | head -c 200)"
}

# Blank rows are far apart, so that the readers' fast paths meet them, and at the file's ends.
table() {
    awk -v quote="$1" 'BEGIN {
        split(",,| , ,\t|,,\r|   |,|,,,,", blank, "|")
        print "city ,\"n \",x"
        print ",,"
        for (i = 1; i <= 120000; i++) {
            print (i % 2 ? quote "Ulm" quote : "") ",1,a"
            if (i % 20000 == 7) print blank[++k]
        }
        printf ",,"
    }'
}

echo "- plain, quoted and compressed text, and an imported table"
mkdir "$room/in"
table '' >"$room/in/plain.csv"
table '"' >"$room/in/quoted.csv"
table '' | gzip >"$room/in/packed.csv.gz"
query=(--group-by city --agg 'count,sum(n)')
sums='city,count,sum(n)~,180000,180000~Ulm,180000,180000'
answer "text" "$sums" --strict "${query[@]}" "$room/in"
run "$cairn" data import "$room/table" "$room/in"
expect_code 0 "import"
answer "the table" "$sums" "${query[@]}" "$room/table"
CAIRN_KILL_WAITS=1 run "$cairn" run --quiet -n 3 --dir "$room/dir" --interval 0.05 --kill 1@50% -- \
    "$jobs/scan" --format csv --block-size 16K "${query[@]}" "$room/in"
expect_code 0 "three ranks and a kill"
[ "$(paste -sd '~' "$out")" = "$sums" ] || show=$out fail "three ranks and a kill"

echo "- rows that are not blank, although all their values are missing"
printf 'a,b\n1,2\n"",""\n-9,-9\n,-9\n,\n-9,' >"$room/missing.csv"
answer "missing values" 'count,sum(a)~5,1' --missing -9 --agg 'count,sum(a)' "$room/missing.csv"
printf 'a \n1\n\n2\n' >"$room/one.csv"
answer "one column" 'count,sum(a)~3,3' --agg 'count,sum(a)' "$room/one.csv"

echo "- names"
printf 'a,a ,b \n1,2,3\n' >"$room/twins.csv"
answer "names that differ in their spaces" 'a,a ,b~1,2,3' --select '*' "$room/twins.csv"
answer "--spaces keep" 'a,a ,b ~1,2,3' --spaces keep --select '*' "$room/twins.csv"
printf '"a","b"\n"x",1,2\n,,\n"y",3,4\n' >"$room/r.csv"
answer "rows with names" 'row.names,a,b~x,1,2~y,3,4' --select '*' "$room/r.csv"
report
