#!/usr/bin/env bash
# The same line is refused for a new input in a directory that the job has listed, and for nothing else.
# shellcheck disable=SC2016 # the user's shell expands the lines
# shellcheck source=tests/mpi/run/runs.bash
. "$(dirname "$0")/runs.bash"

create() {
    typed "for file in $*; do mkdir -p \$(dirname \$file) && echo data >\$file; done"
}

# row SCRIPT PRESENT HARMLESS NEW: the last three name files.
row() {
    local line="cairn sh -c '$1'"
    section "$1"
    create "$2"
    stopped 1 "$line"
    create "$3" "$4"
    typed "$line"
    expect_code 2 "$what"
    expect_text "$err" "has the new input file ${4#in/}\$" "$what"
    rm "$work/$4"
    typed "$line"
    expect_code 0 "$what: $3"
    expect_case 1 "$out" 1
}

row 'cat in/* >/dev/null; ./sim 1' 'in/case1 in/case2' 'in/notes.txt in/.hidden README' in/case3
row 'cat in/*/x.dat >/dev/null; ./sim 1' 'in/a/x.dat in/b/x.dat' 'in/a/plot.png in/plots/x.png' in/c/x.dat
row 'cat */x.dat >/dev/null; ./sim 1' 'a/x.dat' 'plots/x.png README' b/x.dat
row 'set -- in/*.dat; ./sim 1; cat "$@" >/dev/null' 'in/1.dat in/2.dat' 'in/0.png' in/3.dat
row 'set -- in/*.dat; ./sim 1; cat "$@" >/dev/null' 'in/1.dat' 'in/0.png' in/2.dat

# python_row NAMES STATUS NEW [ARGUMENTS]: the script reads those files, and NEW is saved beside it.
python_row() {
    section "Python: $1"
    create a.txt b.txt a/x.dat b/x.dat
    printf '%s\n' 'import glob, os, sys' "[open(name).read() for name in $1]" 'os.system("./sim 1")' >"$work/job.py"
    stopped 1 "cairn /usr/bin/python3 job.py ${4-}"
    create "$3"
    typed "cairn /usr/bin/python3 job.py ${4-}"
    expect_code "$2" "$what"
}

[ -x /usr/bin/python3 ] || { left_out "Python: it is not installed" && report; }
python_row "('a.txt', \"b.txt\")" 0 notes.txt
python_row "glob.glob('*.txt')" 2 notes.txt
python_row "set(glob.glob('*.txt')) & {'a.txt'}" 2 c.txt
python_row 'sys.argv[1:]' 0 notes.txt 'a.txt b.txt'
python_row "('a/x.dat', os.path.join('b', 'x.dat'))" 0 backup/x.dat
python_row "glob.glob('*/x.dat')" 0 plots/x.png
python_row "glob.glob('*/x.dat')" 2 c/x.dat
report
