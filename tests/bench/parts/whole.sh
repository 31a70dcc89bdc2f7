# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# Whole jobs with no option: `cairn mpirun ...` against the same command alone.
#
# A program prints "lap N" about once a second, and then reads the number of its last lap from
# $work/last. That is set once Cairn has committed three snapshots. So both do the same work, no
# longer than necessary, and end soon after a snapshot, which is the worst moment for Cairn.

whole_seconds=${CAIRN_BENCH_SECONDS:-400} # after which a job ends with fewer snapshots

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
    if ! timeout $((whole_seconds * 2 + 60)) taskset -c "$core" "${joined[@]}" "${@:3}" >out 2>err </dev/null; then
        echo "bench: failed: ${*:3}" >&2
        tail -n 20 err >&2
        exit 1
    fi
    sample "$name" "$EPOCHREALTIME - $begun"
)

# The program is the only step of its run. The snapshots of the launcher's line do not count.
whole_snapshots() {
    cat "$dir"/cairn/*/log/events.jsonl 2>/dev/null |
        awk '/"event":"snapshot"/ && sub(/.*"count":/, "") { sum += $0 } END { print sum + 0 }' || true
}

# whole_lap FILE...: the highest that they have.
whole_lap() {
    awk '$1 == "lap" && $2 + 0 > most { most = $2 + 0 } END { print most + 0 }' "$@"
}

# The line is a command of LAMMPS.
whole_set_last() {
    echo "variable last equal $1" >"$work/last.new" && mv "$work/last.new" "$work/last"
}

# The two run at the same time, on a core each, and swap cores in every round.
whole_round() {
    local cores plain ours snapshots=0 last until=$((SECONDS + whole_seconds))
    mapfile -t cores < <(awk -F '[\t,]' '/^Cpus_allowed_list/ {
        for (i = 2; i <= NF; i++) { n = split($i, ends, "-"); for (core = ends[1]; core <= ends[n]; core++) print core }
    }' /proc/self/status)
    whole_set_last 1000000
    whole_member plain "${cores[round % 2]}" "${launch[@]}" -n 1 "${program[@]}" >"$work/plain" &
    plain=$!
    whole_member cairn "${cores[1 - round % 2]}" "$cairn" "${launch[@]}" -n 1 "${program[@]}" >"$work/cairn" &
    ours=$!
    while sleep 2 && kill -0 "$ours" 2>/dev/null && ((snapshots < 3 && SECONDS < until)); do
        snapshots=$(whole_snapshots)
    done
    # Cairn's standard output is some seconds behind the rank's own file.
    last=$(($(whole_lap "$dir"/plain/out "$dir"/cairn/*/transparent/*/output/rank-*) + 3))
    whole_set_last "$last"
    wait "$plain" && wait "$ours" || exit
    if [ "$(whole_lap "$dir/plain/out") $(whole_lap "$dir/cairn/out")" != "$last $last" ]; then
        echo "bench: $part: the two have not done the same work" >&2
        exit 1
    fi
    sample snapshots "$snapshots" | cat "$work/plain" "$work/cairn" - | tee "$work/round"
    echo "bench: $part, round $((round + 1)): $(cut -f 2- "$work/round" | tr '\t\n' '  ')" >&2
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

# whole_section TITLE TEXT: returns whether the rows can be measured.
whole_section() {
    section "$1" "$2 Cairn has no option, so it chooses the interval. The time is that of the whole command. The
        two commands run side by side, each with one rank on one core, and swap cores in every round. Cairn's own
        processes share the job's core. Both end at the same step, soon after the third snapshot."
    [ ! -e "$build/libexec/cairn/cairn-companion" ] || [ "$(nproc)" -lt 2 ] || return 0
    not_measured all 'needs --transparent and 2 cores'
    return 1
}

bench_whole_lammps() {
    local limit_mib='' program=(lmp -log none -in "$work/melt.in")
    whole_section 'A whole job: LAMMPS' 'The baseline is the same mpirun line without cairn.' || return 0
    command -v lmp >/dev/null || { not_measured all 'no lmp' && return; }
    write_melt 0
    cat >>"$work/melt.in" <<TEXT
variable lap loop 1000000
label again
run 60 pre no post no
print "lap \${lap}"
include $work/last
if "\${lap} >= \${last}" then "jump SELF done"
next lap
jump SELF again
label done
TEXT
    whole_rows 'LAMMPS, 32,000 atoms'
}

bench_whole_full() {
    local mib=${CAIRN_BENCH_MIB:-128} limit_mib group program
    limit_mib=$((mib * 105 / 100 + 64))
    whole_section 'A whole job: a full node' "A program changes all of its $mib MiB of noisy doubles in each lap.
        Each command has a control group of $limit_mib MiB, in which no whole copy of them fits." || return 0
    group=$(new_memory_group 64 2>/dev/null) || { not_measured all 'cannot make a control group' && return; }
    rmdir "$group"
    program=("$build/bin/mpi_memory" sweep "$mib" "$work/last")
    whole_rows 'a job that fills its memory limit'
}
