#!/usr/bin/env bash
# timeout: 120
# Values as simulations, R, pandas and people write them: times in many spellings, Fortran's
# exponents, inf, NA, aligned columns, comments, separators of thousands. Each query is asked of the
# text and of the data set that is imported from it.
in_memory=yes
. "$(dirname "$0")/../common.sh"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
cd "$room" || exit 1

# given TEXT [OPTION...]: the input of the queries that follow
given() {
    printf '%b' "$1" >input.txt
    options=("${@:2}")
    rm -rf imported
    run "$cairn" data import "${options[@]}" imported input.txt
    expect_code 0 "import of $1"
}

# answers 'LINE LINE...' ARGUMENT...: $err is that of the text afterwards
answers() {
    run_singleton "$jobs/scan" --format csv "${@:2}" imported
    [ "$code $(paste -sd' ' "$out")" = "0 $1" ] || fail "${*:2}, imported: $(paste -sd' ' "$out")"
    run_singleton "$jobs/scan" --format csv "${options[@]}" "${@:2}" input.txt
    [ "$code $(paste -sd' ' "$out")" = "0 $1" ] || fail "${*:2}: $(paste -sd' ' "$out")"
}

refuses() { # CONDITION MESSAGE
    for input in input.txt imported; do
        run_singleton "$jobs/scan" --where "$1" "$input"
        expect_code 3 "$1"
        expect_text "$err" "$2" "$1"
    done
}

echo "- times"
given 'at,n\n2024-03-01T00:30+01:00,1\n2024/02/29 23:45,2\nNaT,3\n2024-3-1,4\n1 Feb 2024,5\n'
answers 'n 4' --select n --where "at >= '2024-03-01'"
answers 'n 1 4' --select n --where "at in ('2024-02-29T23:30Z', '01.03.2024')"
answers 'n,at 5,1 Feb 2024 1,2024-03-01T00:30+01:00 2,2024/02/29 23:45 4,2024-3-1 3,' --select n,at --order-by at
answers 'min(at),max(at),count(at) 1 Feb 2024,2024-3-1,4' --agg 'min(at),max(at),count(at)'
expect_no_text "$err" warning "times"
refuses "at < '01/02/2024'" "at holds times, and '01/02/2024' is not a time"
refuses "n > '2024-03-01'" "n holds numbers, and '2024-03-01' is not a number"
refuses "n > 2024-03-01" "a date is put in .single quotes."
refuses "at > n" "at holds times, and n holds numbers"
given 'at\n2024-03-02_run\nWeek 1\n'
answers 'at 2024-03-02_run' --select at --where "at > '2024-03-01'"
expect_text "$err" 'warning: 1 value of at is not a time.*Week 1' "a text that is no time"
given 'at\n2024-01\n2024-02\n'
answers 'at 2024-02' --select at --where "at >= '2024/02/01'"
given 'at\n2024-01-31 10:00:00 EST\n'
answers 'count 0' --agg count --where "at > '03/15/2024'"
expect_text "$err" 'warning: 1 value of at is not a time' "a zone that is not read"
for values in 'Jan 2024\nFeb 2024' 'Mon Jan 29 10:00:00 CET 2024\nFri Feb  2 10:00:00 CET 2024'; do
    given "at\n$values\n"
    run_singleton "$jobs/scan" --agg 'max(at)' input.txt
    expect_text "$err" 'warning: at holds dates or times that are compared as strings' "$values"
done
given 'day,due\n12/31/2023,2024-01-01\n1/2/2024,2024-01-01\n'
answers 'day 1/2/2024' --select day --where "day > due and day < '2024-01-03'"
given 'day\n01/02/24\n02/01/24\n'
refuses "day = '2024-01-02'" 'cannot be compared with them: --dates'
given 'day\n01/02/24\n02/01/24\n' --dates day-first
answers 'max(day) 01/02/24' --agg 'max(day)'

echo "- Fortran's exponents, inf, NA and nan"
given 'k,v,w\nNA,1.0D+02,2\nb,0.5-101,inf\nc,NA,-inf\nNA,9,NaN\nc,nan,Inf\n'
answers 'k,v NA,1.0D+02 NA,9' --select k,v --order-by 'v desc' --limit 2
answers 'k,count(v),max(v),sum(w),median(w) NA,2,100,2,2 b,1,5e-102,inf,inf c,0,,,-inf' --strict \
    --group-by k --agg 'count(v),max(v),sum(w),median(w)'
answers 'v,count ,2 0.5-101,1 9,1 1.0D+02,1' --group-by v
answers 'k b c' --select k --where "w > 1e300 and w = inf or v > '200'"
refuses "v = 'NA'" "'is null' finds those"
given 'v\n1.5\nNA\n-inf\n'
expect_text "$out" '^v: f64, 1 missing' "NA and inf are imported as numbers"
given 'NA,k\n-999.0,x\n4,?\n' --missing '-999,?,NA'
answers 'NA,k ,x 4,' --select '*'

echo "- spaces"
given ' Run 7, T = 300\n#  step  atom\t   e\n     1  Fe   -1.5  \r\n\n    20  O   2.5E+01\n'
answers 'atom,sum(e) Fe,-1.5 O,25' --group-by atom --agg 'sum(e)'
given 'a b c\n1  3\n4 5 6\n' --delimiter ' '
answers 'sum(b),sum(c) 5,9' --agg 'sum(b),sum(c)'
given 'a  b\nx  y\n' --delimiter spaces
answers 'b y' --select b
given 'site, kind, v\nLyon, cpu, 1\nOslo , gpu, \n'
answers 'site,kind,v Oslo,gpu,' --select '*' --where "kind = 'gpu' and v is null"
given 'site,kind\nLyon,gpu\nOslo, gpu\n'
answers 'count 1' --where "kind = 'gpu'"
expect_text "$err" 'warning: kind holds strings with spaces around them.*--spaces trim' "some spaces"

echo "- totals and spellings"
# warns PATTERN OPTION...: a query of table.csv prints one warning, or none if PATTERN is empty
warns() {
    run_singleton "$jobs/scan" "${@:2}" table.csv
    expect_code 0 "scan ${*:2}"
    [ "$(grep -c warning "$err")" = $((${#1} > 0)) ] || fail "scan ${*:2}: $(cat "$err")"
    expect_text "$err" "$1" "scan ${*:2}"
}
printf 'day,v\r\na,1\r\nb,2\r\nc,3\r\nGrand Total:,6\r\n,\r\n' >table.csv
warns "its end looks like totals.*day != 'Grand Total:'" --agg 'sum(v)'
expect_text "$out" 12 "the row still counts"
warns '' --agg 'sum(v)' --where "day != 'Grand Total:'"
expect_text "$out" 6 "the filter leaves it out"
printf '%s\n' "It's \$1,v" a,1 ,2 'Total (all),3' 'Mean,' >table.csv
warns 'looks like totals' --agg 'sum(v)'
eval "warns '' --agg 'sum(v)' $(grep -o -- '--where ".*"' "$err")"
expect_text "$out" '\<3$' "the advice works as it is typed, and keeps a row without a key"
{ echo day,v && seq 30000 | sed 's/.*/d&,1/' && echo ,30000; } >table.csv
warns 'its end has only numbers.*day is not null' --agg 'sum(v)'
printf 'k,v\nTotal,1\n,2\n,3\nb,4\nc,5\n,6\n' >table.csv
warns '' --agg 'sum(v)'
printf 'k,v\nÉcole,1\nLAX,2\nécole,3\n' >table.csv
warns "k holds 'École' and 'école'.*letter case" --group-by k
printf 'k,v\nZürich,1\nZu\xcc\x88rich,2\n' >table.csv
warns "k holds 'Z.*Unicode form" --group-by k
printf 'k,v\ncôté,1\ncôtè,2\ncote,3\nsør,4\nsa\xcc\x8ar,5\n' >table.csv
warns '' --group-by k

echo "- comments and thousands"
given '# by "sim, 2\n# step,v\n1,10\n#2,"99\n3,30\n' --comment '#'
answers 'sum(step),sum(v) 4,40' --agg 'sum(step),sum(v)'
given "step,v\n$(seq 30000 | sed 's/$/,1/; 25000s/^/#/')\n"
expect_text "$err" "warning: 1 row begins with # .*--comment" "import of a late comment"
answers 'sum(v) 30000' --agg 'sum(v)'
expect_text "$err" "warning: 1 row begins with # .*--comment.*row 25000" "a late comment"
given 'n;r\n2.500;0,25\n7;1,5\n'
answers 'sum(n) 9.5' --agg 'sum(n)'
expect_text "$err" 'warning: n holds numbers like 1.500.*--decimal comma' "points between thousands"
given 'n\tk\n1,234,567.5\t1,2\n-2,000\t3\n'
run_singleton "$jobs/scan" --agg 'sum(n)' input.txt
expect_text "$err" '\(--thousands comma reads it\)' "commas between thousands"
given 'n\tk\n1,234,567.5\t1,2\n-2,000\t3\n' --thousands comma
answers 'n,k 1234567.5,"1,2" -2000,3' --select '*'
given 'n;k\n1 234,5;a\n2\xc2\xa0000;b\n' --thousands space --decimal comma
answers 'sum(n) 3234.5' --agg 'sum(n)'

echo "- texts that look like formulas"
given 'k,=n\n=A1,-5\n"@x,y",+7\n-,-2-3\na;=1,1\n'
answers "k,'=n '=A1,-5 \"'@x,y\",+7 -,'-2-3 \"a;=1\",1" --select '*' --format spreadsheet
expect_no_text "$err" warning "spreadsheet"
answers 'k =A1 "@x,y" - a;=1' --select k
[ "$(grep -c 'warning: .*--format spreadsheet' "$err")" = 1 ] || fail "plain CSV warns once"

echo "- the same on several ranks, through a kill"
awk 'BEGIN {
    print "at, k, v"
    for (i = 0; i < 20000; i++) printf "2024/1/%d 9:30, %s, %s\n", 1 + i % 28, i % 2 ? "a" : "b", i % 4 ? "1.0D+00" : "NA"
}' >long.csv
CAIRN_KILL_WAITS=1 run "$cairn" run -n 2 --dir dir --interval 0.1 --kill 1@50% -- "$jobs/scan" --format csv \
    --read-rate 200K --block-size 16K --where "at > '2024-01-02'" --group-by k --agg 'min(at),max(at),sum(v)' long.csv
expect_code 0 "killed"
expect_text "$err" 'restarted from snapshot' "killed"
[ "$(paste -sd' ' "$out")" = 'k,min(at),max(at),sum(v) a,2024/1/2 9:30,2024/1/28 9:30,10000 b,2024/1/3 9:30,2024/1/27 9:30,5000' ] ||
    fail "killed: $(paste -sd' ' "$out")"
report
