# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# The wake-ups of a rank whose program makes no call of MPI.

# wake_ups_round 'WHERE, WAY[, with a window]'
wake_ups_round() {
    local pid status=0 hosts=() options=() program=("$build/bin/mpi_idle" rest)
    if [[ $1 == 'two hosts'* ]]; then
        hosts=("$here/hosts" --slots 2 "$work/hostfile")
        options=(--hostfile "$work/hostfile")
    fi
    if [[ $1 == *--transparent* ]]; then
        options+=(--transparent)
    else
        program=(env "LD_PRELOAD=$build/src/libcairnmpi.so" "${program[@]}")
    fi
    [[ $1 != *window ]] || program+=(window)
    : >"$work/out"
    timeout 600 "${hosts[@]}" "$cairn" run --named-state -n 4 --dir "$dir" --interval off "${options[@]}" \
        -- "${program[@]}" \
        >"$work/out" 2>"$work/err" </dev/null &
    pid=$!
    while kill -0 "$pid" 2>/dev/null && [ "$(grep -c rests "$work/out")" -lt 4 ]; do
        sleep 0.2
    done
    sleep 8 # the pauses grow for 4 s
    "$top/tests/wake_ups" "$dir" 6 >"$work/counts" || true
    "$cairn" stop --timeout 0 "$dir" >/dev/null 2>&1 || true # the job's status tells
    wait "$pid" || status=$?
    [ "$status" -eq 85 ] || { echo "bench: $1: $(tail -n 3 "$work/err")" >&2 && exit 1; }
    sample rate "$(awk '$2 == "rank" { sum += $1; ranks++ } END { print sum "/" ranks }' "$work/counts")"
}

bench_wake_ups() {
    # shellcheck disable=SC2034 # measure uses rounds
    local rounds=1 places=('one host') ways=(libcairnmpi) variants=() where way variant # counts hardly vary
    section 'Wake-ups of a rank that computes' 'Four ranks exchange messages, and then make no call of MPI. Counted over
        six seconds, 8 s later, are the voluntary context switches of all threads and processes of a rank, with those of
        Open MPI. The figure is the mean of the ranks, for one second.'
    [ "$(id -u)" -ne 0 ] || places+=('two hosts')
    [ ! -e "$build/libexec/cairn/cairn-companion" ] || ways=(--transparent libcairnmpi)
    for where in "${places[@]}"; do
        for way in "${ways[@]}"; do
            variants+=("$where, $way" "$where, $way, with a window")
        done
    done
    measure wake_ups_round "${variants[@]}"
    for variant in "${variants[@]}"; do
        row "$variant" '' '<=10' "$variant:rate"
    done
    [ "$(id -u)" -eq 0 ] || not_measured 'two hosts' 'network namespaces need root'
}
