#!/usr/bin/env bash
# wide
# covers: docs/guide/pictures src/command
# The README's recording is drawn from its transcript, and a real terminal shows that transcript.
# shellcheck source=tests/basic/common.sh
. "$(dirname "$0")/../../basic/common.sh"

command -v script >/dev/null || skip "there is no command 'script', which makes a terminal"
[ "$(hwloc-calc --number-of core all 2>/dev/null || nproc)" -ge 2 ] || skip "mpirun -n 2 needs two cores"
pictures=$top/docs/guide/pictures
transcript=$pictures/terminal.txt
"$pictures/draw.py" <"$transcript" | cmp - "$pictures/terminal.svg" ||
    fail "terminal.svg is not drawn from terminal.txt"

# essence FILE: the program's lines, and then the first clause of each of Cairn's, without paths and
# numbers. The two kinds are apart, since the program may print more before Ctrl-C arrives. That a
# run is protected is said only if it lasts beyond its first periodic snapshot.
essence() {
    grep -aoE 'step +[0-9]+ +energy [-.0-9]+' "$1"
    grep -aoP 'cairn: (?!this run is protected)[a-z][^\r]*' "$1" |
        sed -E 's/[.;] .*//; s|/[^ ,]+|DIR|g; s/[0-9][0-9.]*/N/g; s/N (ms|min N s)/N s/'
}

mpicc -O2 "$top/jobs/examples/nbody.c" -o "$work/nbody" -lm || give_up "nbody does not compile"
mapfile -t typed < <(sed -n 's/^\$ //p' "$transcript")
type_line "${typed[0]}"
await_text "$out" "$(grep -B 1 '^\^C' "$transcript" | head -n 1)"
interrupt_line
[ "${typed[1]}" = "${typed[0]}" ] || fail "terminal.txt does not repeat its line"
type_again
finish
expect_code 0 "the same line"
diff <(essence "$transcript") <(essence "$out") || fail "the terminal differs from terminal.txt"
report
