# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# Job scripts: what Cairn adds to their start, to each step, and to their serial commands.

# script_round cairn|plain: runs $text, and samples the time that it reports of itself.
script_round() {
    local command=(bash -c "begun=\$EPOCHREALTIME; $text; echo \"\$EPOCHREALTIME - \$begun\" >'$work/took'")
    [ "$1" = plain ] || command=("$cairn" run --script --dir "$dir" -- "${command[@]}")
    timed "${command[@]}"
    sample inside "($(cat "$work/took")) / $count"
}

bench_step() {
    local count=10
    local text="for ((i = 0; i < $count; i++)); do mpirun -n 2 true; done"
    section 'An empty step' "The figure is the mean of the $count steps of a job script. The baseline is the same script
        under plain bash."
    if [ ! -e "$build/libexec/cairn/cairn-companion" ]; then
        not_measured all 'Cairn was built without --transparent'
        return
    fi
    measure script_round cairn plain
    row 'an empty step: mpirun -n 2 true' s '<=2.5' cairn:inside plain:inside
    row 'the same, absolute' s '<=0.2' cairn:inside
}

bench_scripts() {
    local text count=1 step="${launch[*]} -n 2"
    section 'Job scripts' 'The baseline is the same script under plain bash. Steps have 2 ranks, and all options of
        Cairn have their defaults.'
    if [ ! -e "$build/libexec/cairn/cairn-companion" ] || ! command -v lmp >/dev/null; then
        not_measured all 'no lmp, or Cairn was built without --transparent'
        return
    fi
    text=:
    measure script_round cairn plain
    row 'an empty script' s none cairn:time
    write_melt 0
    text="$step lmp -log none -in '$work/melt.in'"
    measure script_round cairn plain
    row 'a step of LAMMPS that computes nothing' s none cairn:inside plain:inside
    write_melt 400
    measure script_round cairn plain
    row 'a step of LAMMPS, 32,000 atoms, with its launch' s none cairn:inside plain:inside
    count=300
    text="for ((i = 0; i < $count; i++)); do sed s/x/y/ '$work/melt.in' >'$work/edited'; done"
    measure script_round cairn plain
    row 'a short serial command that rewrites a file' s none cairn:inside plain:inside
}
