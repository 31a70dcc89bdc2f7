# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# Whole jobs with no option: `cairn mpirun ...` against the same command alone.

# A job must last for several default intervals. CAIRN_BENCH_SECONDS changes how long it is.
whole_seconds=${CAIRN_BENCH_SECONDS:-140}

# whole_member NAME CORE COMMAND...: runs it in $dir/NAME, under a limit of $limit_mib if that is set.
whole_member() (
    local name=$1 core=$2 group='' joined=() begun
    mkdir "$dir/$name" && cd "$dir/$name" || exit
    if [ -n "$limit_mib" ]; then
        group=$(new_memory_group "$limit_mib" "-$name")
        trap 'await_job rmdir "$group" 2>/dev/null' EXIT
        # shellcheck disable=SC2016 # for the inner shell
        joined=(sh -c 'echo $$ >"$0/cgroup.procs" && exec "$@"' "$group")
    fi
    begun=$EPOCHREALTIME
    if ! timeout $((whole_seconds * 5 + 60)) taskset -c "$core" "${joined[@]}" "${@:3}" >out 2>err </dev/null; then
        echo "bench: failed: ${*:3}" >&2
        tail -n 20 err >&2
        exit 1
    fi
    sample "$name" "$EPOCHREALTIME - $begun"
)

# The sum of `count` over the events of snapshots, in the run's DIR and in its steps.
whole_snapshots() {
    find "$dir/cairn" -name events.jsonl -exec cat {} + |
        awk '/"event":"snapshot"/ && sub(/.*"count":/, "") { sum += $0 } END { print sum + 0 }'
}

# The two run at the same time, on a core each, and swap cores in every round.
whole_round() {
    local cores plain
    mapfile -t cores < <(awk -F '[\t,]' '/^Cpus_allowed_list/ {
        for (i = 2; i <= NF; i++) { n = split($i, ends, "-"); for (core = ends[1]; core <= ends[n]; core++) print core }
    }' /proc/self/status)
    whole_member plain "${cores[round % 2]}" "${launch[@]}" -n 1 "${program[@]}" >"$work/plain" &
    plain=$!
    whole_member cairn "${cores[1 - round % 2]}" "$cairn" "${launch[@]}" -n 1 "${program[@]}" >"$work/cairn"
    wait "$plain"
    sample snapshots "$(whole_snapshots)" | cat "$work/plain" "$work/cairn" - >"$work/round"
    cat "$work/round"
    echo "bench: $part, round $((round + 1)): $(cut -f 2- "$work/round" | tr '\t\n' '  ')" >&2
    if grep -q '"event":"failure"' "$dir"/cairn/*/log/events.jsonl; then
        echo "bench: the job has failed and was restarted" >&2
        exit 1
    fi
}

# whole_rows WHAT: the time counts only if every run has committed three snapshots.
whole_rows() {
    local fewest
    measure whole_round
    fewest=$(awk '$1 == "snapshots" { print $2 }' "$work/samples" | sort -n | sed -n 1p)
    printf 'fewest\t%d\n' "$fewest" >>"$work/samples"
    row "$1" s '<=1.02' cairn plain | if [ "$fewest" -ge 3 ]; then cat; else sed 's/| met |$/| **missed** |/'; fi
    row 'snapshots in the run that had the fewest' '' '>=3' fewest
}

# whole_scaled COUNT SECONDS: how many steps last $whole_seconds, if COUNT of them took SECONDS.
whole_scaled() {
    awk "BEGIN { printf \"%d\", $1 * $whole_seconds / $2 }"
}

# whole_section TITLE TEXT: returns whether the rows can be measured.
whole_section() {
    section "$1" "$2 Cairn has no option, so it chooses the interval. The time is that of the whole command. The
        two commands run side by side, each with one rank on one core, and swap cores in every round. The writing
        of a snapshot takes the job's own core."
    [ ! -e "$build/libexec/cairn/cairn-companion" ] || [ "$(nproc)" -lt 2 ] || return 0
    not_measured all 'needs --transparent and 2 cores'
    return 1
}

bench_whole_lammps() {
    local limit_mib='' program=(lmp -log none -in "$work/melt.in")
    whole_section 'A whole job: LAMMPS' 'The baseline is `mpirun lmp`, and Cairn is `cairn mpirun lmp`.' || return 0
    command -v lmp >/dev/null || { not_measured all 'no lmp' && return; }
    write_melt 200
    quietly "${launch[@]}" -n 1 "${program[@]}"
    write_melt "$(whole_scaled 200 "$(awk '/^Loop time/ { print $4 }' "$work/out")")"
    whole_rows 'LAMMPS, 32,000 atoms'
}

bench_whole_full() {
    local mib=${CAIRN_BENCH_MIB:-128} limit_mib group program
    limit_mib=$((mib * 105 / 100 + 64))
    whole_section 'A whole job: a full node' "A program changes all of its $mib MiB of noisy doubles in every sweep.
        Each command has a control group of $limit_mib MiB, in which no copy of them fits." || return 0
    group=$(new_memory_group 64 2>/dev/null) || { not_measured all 'needs the right to make a control group' && return; }
    rmdir "$group"
    quietly "${launch[@]}" -n 1 "$build/bin/mpi_memory" sweep "$mib" 10
    program=("$build/bin/mpi_memory" sweep "$mib" "$(whole_scaled 10 "$(cut -f 3 "$work/out")")")
    whole_rows 'a job that fills its memory limit'
}
