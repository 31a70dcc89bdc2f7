# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# What standard output costs.

# `print LINES` prints lines of 100 bytes.
build_printer() {
    cc -O2 -x c -o "$work/print" - <<'TEXT'
#include <stdio.h>
#include <stdlib.h>
int main(int argc, char **argv)
{
    const long lines = atol(argv[1]);
    for (long i = 0; i < lines; i++) {
        printf("step %10ld energy %20ld %55s\n", i, i * 7919, "ok");
    }
}
TEXT
}

# output_round cairn|plain|synced: runs the words of $printer, followed by $sink.
output_round() {
    local command=("${printer[@]}") line="\"\$@\" $sink" begun
    [ "$1" != cairn ] || command=("$cairn" --dir "$dir" "${command[@]}")
    [ "$1" != synced ] || line+=' && sync /dev/stdout'
    rm -f "$work/out" && sync -f "$work"
    begun=$EPOCHREALTIME
    cpu_timed bash -o pipefail -c "$line" - "${command[@]}"
    sample time "$EPOCHREALTIME - $begun"
    sample left "$(du -sB1 "$dir" | cut -f 1)"
}

bench_output() {
    local printer=("$work/print" 4000000) sink=''
    section 'Standard output' 'A program prints lines of 100 bytes with printf, and does nothing else. The baseline
        is the same command without Cairn, which does not sync its file. Under mpirun each line passes through a
        terminal, which is ten times as slow, so that row has less output.'
    if [ ! -e "$build/libexec/cairn/cairn-companion" ]; then
        not_measured all 'Cairn was built without --transparent'
        return
    fi
    build_printer
    measure output_round cairn plain synced
    row '400 MB to a file' s '<=1.15' cairn:time plain:time
    row '400 MB to a file, if the baseline syncs it too' s none cairn:time synced:time
    row '400 MB to a file, processor time' s none cairn:cpu plain:cpu
    row '400 MB to a file, what stays in DIR' B '<=2000000' cairn:left
    sink='| cat'
    measure output_round cairn plain
    row '400 MB through cat' s '<=1.5' cairn:time plain:time
    printer=("${launch[@]}" -n 2 "$work/print" 300000) sink=''
    measure output_round cairn plain
    row '60 MB from mpirun -n 2 to a file' s '<=1.5' cairn:time plain:time
}
