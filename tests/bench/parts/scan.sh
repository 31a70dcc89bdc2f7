# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# The job scan, on text and on imported data sets.

scan=$build/jobs/scan
by_station=(--group-by station --agg 'min(temperature),mean(temperature),max(temperature),count')
text_bytes=$((256 << 20))

# scan_samples RANKS ARGUMENT...: the times that scan reports: "time" without the launch, and "busy",
# the time that its busiest rank spent reading.
scan_samples() {
    quietly "${launch[@]}" -n "$1" "$scan" "${@:2}"
    awk '/^scan: [0-9]+ rows/ { match($0, /, [0-9.]+ s/); print "SAMPLE\ttime\t" substr($0, RSTART + 2) + 0 }
        { while (match($0, /busy [0-9.]+/)) {
              busy = substr($0, RSTART + 5, RLENGTH - 5) + 0; if (busy > most) most = busy
              $0 = substr($0, RSTART + RLENGTH)
        } }
        END { print "SAMPLE\tbusy\t" most }' "$work/err"
}

# as_rate BYTES: turns the samples of seconds on standard input into bytes a second.
as_rate() {
    awk -F'\t' -v OFS='\t' -v bytes="$1" '{ $3 = bytes / $3; print }'
}

read_files() {
    timed bash -c 'for file; do dd if="$file" of=/dev/null bs=256K status=none; done' - "$@"
}

# With cold=yes the page cache does not have the file.
text_round() {
    local file
    for file in "$work"/text/*; do
        [ -z "${cold-}" ] || dd if="$file" iflag=nocache count=0 status=none
    done
    case $1 in
    read) read_files "$work"/text/* ;;
    loop) quietly "$build/bin/bench_rows" "$work"/text/* && sample time "$(cut -d' ' -f1 "$work/out")" ;;
    ahead) scan_samples 1 --in-flight 8 "${by_station[@]}" "$work/text" ;;
    threads) scan_samples 1 --in-flight 8 --read-by threads "${by_station[@]}" "$work/text" ;;
    *) scan_samples "$1" "${by_station[@]}" "$work/text" ;;
    esac | as_rate $text_bytes
}

# Rank 1 of the job in $dir gets a tenth of the time.
slow_down() {
    local victim=
    until [ -n "$victim" ]; do
        victim=$("$top/tests/heartbeats" "$dir" 1 | sed -n 's/.* pid \([0-9]*\) .*/\1/p' || true)
        sleep 0.01
    done
    while kill -STOP "$victim" 2>/dev/null; do
        sleep 0.09
        kill -CONT "$victim" 2>/dev/null || break
        sleep 0.01
    done
}

large_round() {
    local run=("$cairn" run --quiet --dir "$dir" --interval 0.5 -n 4) query=("${by_station[@]}" "$work/large")
    local undisturbed relaunch
    case $1 in
    undisturbed)
        undisturbed=$(timed "${run[@]}" -- "$scan" "${query[@]}" | cut -f3)
        rm -r "$dir"
        relaunch=$(timed "${run[@]}" -- "$scan" --explain "$work/text" | cut -f3)
        sample time "$undisturbed"
        sample allowed "1.3 * $undisturbed + $relaunch"
        ;;
    killed) timed "${run[@]}" --kill 1@50% -- "$scan" "${query[@]}" ;;
    slowed)
        slow_down &
        timed "${run[@]}" -- "$scan" "${query[@]}"
        wait $! || true
        ;;
    *) scan_samples "$1" "${query[@]}" | as_rate $((4 * text_bytes)) ;;
    esac
}

text_rows() {
    quietly "$build/jobs/stations" --bytes $((4 * text_bytes)) --files 4 "$work/large"
    sync
    measure large_round 1 2 undisturbed killed slowed
    rm -r "$work/large"
    row '1 GiB of text, 2 ranks vs. 1' B/s '>=1.9' 2:time 1:time
    row '4 ranks, one killed halfway, vs. 1.3 x run time + launch time' s '<=1' killed:time undisturbed:allowed
    row '4 ranks, one slowed tenfold, vs. none slowed' s '<=1.25' slowed:time undisturbed:time
    measure text_round 1 loop read
    row '256 MiB of text, 1 rank' B/s '>=1e9' 1:time
    row 'the same, vs. a special-purpose C loop without validation' B/s '>=1' 1:time loop:time
    row 'the same, vs. only reading the file' B/s none 1:time read:time
    cold=yes measure text_round read 1 ahead threads 2
    row 'cold, 1 rank, vs. only reading the file' B/s none 1:time read:time
    row 'cold, 2 ranks, vs. only reading the file' B/s none 2:time read:time
    row 'cold, 8 blocks of read-ahead vs. none' B/s none ahead:time 1:time
    row 'cold, read-ahead by io_uring vs. threads' B/s none ahead:time threads:time
}

import_round() {
    timed "$cairn" data import --jobs "$1" "$dir/imported" "$work/text" | as_rate $text_bytes
}

column_round() {
    scan_samples 1 --agg 'sum(temperature),min(temperature),max(temperature)' "$work/imported" | as_rate "$bytes"
}

# The query in ${query[@]}, on a directory of $work.
cpu_round() {
    cpu_timed "$scan" "${query[@]}" "$work/$1"
}

# imported_row WHAT TEXT QUERY...
imported_row() {
    local query=("${@:3}")
    measure cpu_round imported "$2"
    row "CPU time, data set vs. text: $1" s '<=0.667' imported:cpu "$2:cpu"
}

import_rows() {
    local bytes
    measure import_round 1 2
    row 'import of text, 2 threads vs. 1' B/s none 2:time 1:time
    quietly "$cairn" data import "$work/imported" "$work/text"
    bytes=$(($(sed -nE 's/.*: ([0-9]+) rows in .*/\1/p' "$work/out") * 8))
    measure column_round
    row 'sum, min and max of an imported f64 column' B/s '>=1e10' busy
    imported_row 'group by a string' text "${by_station[@]}"
    rm -r "$work/imported"
    quietly "$cairn" data import "$work/imported" "$work/flights"
    imported_row 'filter, group by two strings' flights --where 'delay > 60' --group-by origin,destination \
        --agg 'count,mean(delay)'
    imported_row 'group by an integer' flights --group-by distance --agg 'count,mean(delay)'
    rm -r "$work/imported"
}

# Both sides count the query alone, without their start.
duckdb_round() {
    local where="delay > 30 and origin <> 'ATL'"
    local columns="{date: 'VARCHAR', delay: 'DOUBLE', distance: 'DOUBLE', origin: 'VARCHAR', destination: 'VARCHAR'}"
    if [ "$1" = scan ]; then
        scan_samples 1 --where "$where" --group-by origin,destination --agg 'count,mean(delay),max(distance)' "$input"
    else
        quietly env -C "$build/duckdb" node "$here/duckdb.mjs" "select origin, destination, count(*), avg(delay),
            max(distance) from read_csv('$input/all.csv', header=true, columns=$columns) where $where group by all"
        sample time "$(cut -d' ' -f1 "$work/out")"
    fi
}

duckdb_rows() {
    local input
    [ -d "$build/duckdb/node_modules/@duckdb/node-api" ] ||
        { not_measured 'vs. DuckDB' 'run tests/mpi/scan/duckdb.sh first' && return; }
    mkdir "$work/quoted"
    sed -E '2,$ s/^([^,]*),([^,]*,[^,]*),([^,]*),(.*)/"\1",\2,"\3","\4"/' "$work/flights/all.csv" \
        >"$work/quoted/all.csv"
    for input in "$work/flights" "$work/quoted"; do
        measure duckdb_round scan duckdb
        row "${input##*/}.csv on one core, vs. DuckDB" s '<=0.25' scan:time duckdb:time
    done
}

groups_round() {
    timed "${launch[@]}" -n 2 bash -c '"$0" "$@" &
        while peak=$(grep VmHWM /proc/$!/status 2>/dev/null); do last=$peak; sleep 0.05; done
        wait $! && echo "$last" >&2' "$scan" --memory 200M --group-by user --agg 'count,sum(amount)' --format csv \
        --output "$dir/result" "$work/groups.csv"
    sample peak "$(awk '/^VmHWM/ && $2 > peak { peak = $2 } END { print peak }' "$work/err") * 1024"
}

bench_scan() {
    local copy
    section 'Queries with scan' 'Files are in the page cache, except in the "cold" rows. A row names its baseline
        after "vs.".'
    quietly "$build/jobs/stations" --bytes $text_bytes "$work/text"
    mkdir "$work/flights"
    {
        head -n 1 "$top/data/flights/2001-01-01.csv"
        for ((copy = 0; copy < 100; copy++)); do tail -q -n +2 "$top"/data/flights/*.csv; done
    } >"$work/flights/all.csv"
    text_rows
    import_rows
    duckdb_rows
    awk 'BEGIN { print "user,amount"; for (i = 0; i < 2.4e6; i++) printf "u%d,%d\n", i * 7368787 % 2e6, i % 1000 }' \
        >"$work/groups.csv"
    measure groups_round
    row '2 million groups with `--memory 200M`, peak memory per rank' B '<=200e6' peak
    row '2 million groups with `--memory 200M`, time on 2 ranks' s none time
    rm -rf "$work"/{text,flights,quoted,groups.csv}
}
