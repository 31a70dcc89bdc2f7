# shellcheck shell=bash disable=SC2034,SC2154
# What Cairn does with Open MPI 5, whose mpirun is on PATH. Read after tests/mpi/common.sh.

# What no user should have to read.
noise='prterun|mpirun:|PMIX|PRTE|MPI_ABORT|errno|^-----|^\[|reachable pairing|^ *$'

quiet_run() {
    run "$cairn" run --named-state "$@"
    expect_no_text "$err" "$noise" "cairn run --named-state $*"
}

heat_killed() {
    local heat=("$jobs/heat" --size 240 --steps 700 --work 2000) kill
    echo "- heat: killed, crashed, another number of processes"
    quiet_run -n 4 --dir "$room/heat" -- "${heat[@]}"
    expect_code 0 "heat, undisturbed"
    cp "$out" "$room/heat.txt"
    rm -rf "$room/heat"
    for kill in 2@50% 0@60%,3@60%; do
        CAIRN_KILL_WAITS=1 quiet_run -n 4 --interval 0.1 --kill $kill --dir "$room/heat" -- "${heat[@]}"
        expect_code 0 "heat, killed $kill"
        cmp -s "$out" "$room/heat.txt" || fail "heat, killed $kill: another answer"
        expect_text "$err" 'rank [023] was killed \(signal 9\); restart 1 of' "heat, killed $kill"
        expect_text "$err" 'restarted from snapshot' "heat, killed $kill"
        expect_text "$room/heat/log/mpirun.log" 'prterun noticed' "heat, killed $kill: the log"
        rm -rf "$room/heat"
    done
}

stopped() {
    local heat=("$jobs/heat" --size 240 --steps 700 --work 2000)
    echo "- heat: stopped by SIGTERM, and on with 3 processes"
    begin_slowly 2000 "$cairn" run --named-state -n 4 --interval off --dir "$room/heat" -- "${heat[@]}"
    until_true 20 rank_shows "$room/heat" 3 'phase running.* done [1-9]' || fail "stop: heat never ran"
    kill -TERM "$pid"
    finish
    expect_code 85 "stop"
    expect_no_text "$err" "$noise" "stop"
    quiet_run -n 3 --dir "$room/heat" -- "${heat[@]}"
    expect_code 0 "stop, and on"
    cmp -s "$out" "$room/heat.txt" || fail "stop, and on: another answer"
    expect_text "$err" 'restarted from snapshot' "stop, and on"
}

own_failures() {
    echo "- the job's own failure is passed on"
    quiet_run -n 2 --dir "$room/own" -- "$jobs/heat" --size nonsense
    expect_code 3 "wrong arguments"
    quiet_run -n 2 --dir "$room/own" -- /bin/false
    expect_code 1 "a program that joins no job"
    # shellcheck disable=SC2016
    quiet_run -n 2 --survive --dir "$room/own" -- sh -c '"$0" --size 50 --steps 50 || exit; exit 3' "$jobs/heat"
    expect_code 3 "a script that fails behind a job that has succeeded"
}

survived() {
    local query=(--format csv --group-by station --agg 'count,mean(temperature),max(temperature)') kills
    echo "- scan --survive: one is killed, the others finish"
    mkdir "$room/stations"
    "$jobs/stations" --rows 300000 --files 3 --seed 1 "$room/stations" || fail "stations"
    quiet_run -n 2 --dir "$room/plain" -- "$jobs/scan" "${query[@]}" "$room/stations"
    expect_code 0 "undisturbed"
    cp "$out" "$room/expected.csv"
    for kills in 2@50% 0@40%; do
        quiet_run --survive -n 4 --kill $kills --dir "$room/survive" -- \
            "$jobs/scan" "${query[@]}" --read-rate 800K --block-size 50K "$room/stations"
        expect_code 0 "survive, killed $kills"
        cmp -s "$out" "$room/expected.csv" || fail "survive, killed $kills: another answer, or not once"
        expect_text "$err" 'is lost; the others continue' "survive, killed $kills"
        expect_text "$err" 'done in .* 0 restarts' "survive, killed $kills"
        rm -rf "$room/survive"
    done
}

in_place() {
    echo "- heat --spares: one is killed, a spare takes its place"
    quiet_run -n 3 --dir "$room/plain-heat" -- "$jobs/heat" --size 240 --steps 700 --work 2000
    expect_code 0 "undisturbed heat"
    cp "$out" "$room/expected.heat"
    CAIRN_KILL_WAITS=1 quiet_run -n 3 --spares 1 --interval 0.1 --kill 2@60% --dir "$room/in-place" -- "$jobs/heat" --size 240 --steps 700 --work 2000
    expect_code 0 "in place"
    cmp -s "$out" "$room/expected.heat" || fail "in place: another answer"
    expect_text "$err" 'rank 2 recovered in place on a spare from snapshot' "in place"
    expect_text "$err" 'done in .* 0 restarts' "in place"
}

# layer COMMAND...: a program over libcairnmpi.
layer() {
    quiet_run -n 3 --dir "$room/layer" --start-over --interval 0.05 "$@"
    expect_code 0 "libcairnmpi: $*"
}

over_the_layer() {
    local programs=$top/tests/mpi/libcairnmpi
    echo "- libcairnmpi: before a program that nobody changed; one that names its state is killed, then in place"
    if ! OMPI_CC=gcc mpicc -O1 "$programs/plain_ring.c" -o "$room/ring" ||
        ! OMPI_CC=gcc mpicc -O1 -I "$top/include" "$programs/layer_recover.c" -o "$room/recover" -L "$build/src" -lcairnmpi \
            "-Wl,-rpath,$build/src"; then
        fail "libcairnmpi: its programs cannot be compiled"
        return
    fi
    layer --trace -- "${on_libcairnmpi[@]}" "$room/ring" 20
    expect_text "$out" ' 3 processes: 630$' "a program that nobody changed"
    run "$cairn" trace check "$room/layer"
    expect_code 0 "a program that nobody changed: its trace"
    layer -- "$room/recover" 20 500 2:0:alltoall:5
    expect_text "$out" '^3 processes: the right answer$' "libcairnmpi: killed"
    expect_deaths 1 "libcairnmpi: killed"
    layer --spares 1 -- "$room/recover" 20 500 1:0:wait:5
    expect_text "$out" '^3 processes: the right answer$' "libcairnmpi: in place"
    expect_text "$err" 'rank 1 recovered in place on a spare' "libcairnmpi: in place"
}

# The lone Open MPI in each program is this one too, and so is saved and restored.
transparent() {
    local name
    echo "- --transparent: all calls, files and shared windows, killed in all five ways"
    has_ordinary_user "$(command -v mpirun)" || return
    for name in calls windows; do
        limit=300 KILLS=5 FORM=run run bash "$top/tests/mpi/transparent/messages/transparent_$name.sh"
        [ "$code" -eq 0 ] || [ "$code" -eq 77 ] || show=$out fail "--transparent: $name"
        grep -E '^(SKIPPED|SEED|  [0-9]+ kills)' "$out"
    done
}

steps() {
    echo "- a job script's mpirun"
    limit=300 run bash "$top/tests/mpi/script/script_mpirun.sh"
    [ "$code" -eq 0 ] || [ "$code" -eq 77 ] || show=$out fail "a job script's mpirun"
}

parts=(heat_killed stopped own_failures survived in_place over_the_layer transparent steps)

run_parts() {
    local part began
    mpirun --version >"$room/version"
    expect_text "$room/version" '\(Open MPI\) 5\.' "the Open MPI"
    for part in "$@"; do
        began=$SECONDS
        $part
        echo "  $((SECONDS - began)) s"
    done
    report
}
