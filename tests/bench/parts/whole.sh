# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# Whole jobs with no option: `cairn mpirun ...` against the same command alone.
#
# A part sets `command`, to which the number of laps is added. The program prints "lap N" after each.
# With is_profiled=yes, perf samples both commands.

whole_seconds=${CAIRN_BENCH_SECONDS:-100} # for which a job should run

# whole_job plain|cairn [WRAPPER...]: runs in a directory of that name, under a limit of $limit_mib
# if that is set.
whole_job() (
    local name=$1 words=("${@:2}") group begun
    mkdir "$dir/$name" && cd "$dir/$name" || exit
    if [ -n "$limit_mib" ]; then
        group=$(new_memory_group "$limit_mib" "-$name")
        trap 'await_job rmdir "$group" 2>/dev/null' EXIT
        # shellcheck disable=SC2016 # for the inner shell
        words+=(sh -c 'echo $$ >"$0/cgroup.procs" && exec "$@"' "$group")
    fi
    [ -z "${is_profiled-}" ] || words+=(perf record --quiet --event cpu-clock --freq 499 --output "$work/profile" --)
    [ "$name" = plain ] || words+=("$cairn")
    words+=("${command[@]}" "$laps")
    begun=$EPOCHREALTIME
    timeout $((whole_seconds * 3 + 60)) "${words[@]}" >out 2>err </dev/null || whole_fail "${words[@]}"
    sample "$name" "$EPOCHREALTIME - $begun"
    grep -qx "lap $laps" out || whole_fail "${words[@]}"
    [ -z "${is_profiled-}" ] || sample_shares "$name"
    [ "$name" = plain ] || sample snapshots "$(awk '
        /"event":"snapshot"/ && sub(/.*"count":/, "") { sum += $0 } END { print sum + 0 }' ./*/log/events.jsonl)"
)

# sample_shares plain|cairn: the percentages of the job's processor time in the processes and
# threads of Cairn, and in the libraries of Cairn and of Open MPI within the program.
sample_shares() {
    perf script --input "$work/profile" --fields comm,ip,dso 2>/dev/null | awk -v name="$1" '
        $1 ~ /^cairn/ { own++; next }
        $1 != "mpirun" && /\/(libcairn|libmpi\.|libopen-|mca_)/ { libraries++ }
        END {
            printf "SAMPLE\t%s:own\t%g\n", name, 100 * own / NR
            printf "SAMPLE\t%s:libraries\t%g\n", name, 100 * libraries / NR
        }'
}

whole_fail() {
    echo "bench: failed: $*" >&2
    tail -n 20 err >&2
    exit 1
}

# A round of jobs that need all cores.
whole_in_turn() {
    local names=(plain cairn)
    whole_job "${names[round % 2]}"
    whole_job "${names[1 - round % 2]}"
}

# A round of jobs with one rank. They run at the same time, so that a change of the machine's speed
# affects both.
whole_side_by_side() {
    local cores plain
    mapfile -t cores < <(awk -F '[\t,]' '/^Cpus_allowed_list/ {
        for (i = 2; i <= NF; i++) { n = split($i, ends, "-"); for (core = ends[1]; core <= ends[n]; core++) print core }
    }' /proc/self/status)
    whole_job plain taskset -c "${cores[round % 2]}" >"$work/plain" &
    plain=$!
    whole_job cairn taskset -c "${cores[1 - round % 2]}"
    wait "$plain"
    cat "$work/plain"
    cmp "$dir/plain/out" "$dir/cairn/out" >&2
}

# Prints the number of laps that take $whole_seconds.
whole_laps() {
    { timed "${command[@]}" 1 && timed "${command[@]}" 6; } |
        awk -v seconds="$whole_seconds" '{ more = $3 - more } END { printf "%d", 5 * seconds / more + 1 }'
}

# whole_rows WHAT ROUND
whole_rows() {
    local laps
    if [ ! -e "$build/libexec/cairn/cairn-companion" ] || [ "$(nproc)" -lt 2 ]; then
        not_measured all 'needs --transparent and 2 cores'
        return
    fi
    laps=$(cd "$work" && whole_laps)
    measure "$2"
    row "$1" s '<=1.01' cairn plain
    row 'its snapshots' '' '>=1' snapshots
}

# profiled_rows WHAT: a job with a rank on each core. Its time varies by more than Cairn costs, but
# the shares of its processor time do not.
profiled_rows() {
    local is_profiled=yes
    perf record --quiet --event cpu-clock --output "$work/profile" true 2>/dev/null || is_profiled=''
    whole_rows "$1" whole_in_turn
    [ -n "$is_profiled" ] || { not_measured 'processor time' 'perf cannot sample here' && return; }
    row "processor time of Cairn's processes and threads" % '<=1' cairn:own
    row 'processor time in the libraries of MPI and Cairn' % '<=1' cairn:libraries plain:libraries
}

whole_text='The baseline is the same mpirun line without cairn, and the time is that of the whole command. Cairn
    has no option, so it chooses the interval.'
whole_sides="The two commands run side by side, each with one rank on one core, and swap cores in every round.
    Cairn's own processes share the job's core."

bench_whole_lammps() {
    local limit_mib='' command=(mpirun --use-hwthread-cpus -n "$(nproc)" lmp -log none -in "$work/melt.in" -var laps)
    section 'A whole job: LAMMPS' "$whole_text The job has a rank on each core."
    command -v lmp >/dev/null || { not_measured all 'no lmp' && return; }
    write_melt 0
    cat >>"$work/melt.in" <<'TEXT'
variable lap loop ${laps}
label again
run 200 pre no post no
print "lap ${lap}"
next lap
jump SELF again
TEXT
    profiled_rows 'LAMMPS, 32,000 atoms'
}

bench_whole_gromacs() {
    local limit_mib='' command=(mpirun --use-hwthread-cpus -n "$(nproc)" "$work/gromacs")
    section 'A whole job: GROMACS' "$whole_text The job has a rank on each core."
    command -v gmx_mpi >/dev/null || { not_measured all 'no gmx_mpi' && return; }
    write_water 3
    cat >"$work/gromacs" <<TEXT
#!/bin/sh
gmx_mpi mdrun -s '$work/water.tpr' -deffnm md -ntomp 1 -nobackup -nsteps "\${1}00" && echo "lap \$1"
TEXT
    chmod +x "$work/gromacs"
    profiled_rows 'GROMACS, 17,496 atoms'
}

bench_whole_full() {
    local mib=${CAIRN_BENCH_MIB:-128} limit_mib group command
    limit_mib=$((mib * 105 / 100 + 64))
    section 'A whole job: a full node' "$whole_text $whole_sides The program changes all of its $mib MiB of noisy
        doubles in each lap. Each command has a control group of $limit_mib MiB, in which no whole copy of them fits."
    group=$(new_memory_group 64 2>/dev/null) || { not_measured all 'cannot make a control group' && return; }
    rmdir "$group"
    command=(mpirun --bind-to none -n 1 "$build/bin/mpi_laps" "$mib" 1)
    whole_rows 'a job that fills its memory limit' whole_side_by_side
}

bench_whole_output() {
    local limit_mib='' command=(mpirun --bind-to none -n 1 "$build/bin/mpi_laps" 32 2048)
    section 'A whole job: much output' "$whole_text $whole_sides The program prints about 10,000 lines of 100 bytes
        a second, with a write for each. The output goes to a file."
    whole_rows 'a job that prints much' whole_side_by_side
}
