# shellcheck shell=bash disable=SC2154 # the variables are those of the tests
# What the tests of `cairn debug` share, on one host and under Slurm.

# build_solver FLAG...: $work/solver, with its source beside it.
build_solver() {
    cp "$top/tests/mpi/transparent/plain_debugged.c" "$work/solver.c" &&
        env -C "$work" mpicc -g "$@" -o solver solver.c || give_up "mpicc"
}

# fingerprint DIRECTORY...: the names, inodes, modes, times and contents of all files there.
fingerprint() {
    find "$@" \( -type d -printf '%p %i %m\n' \) -o -printf '%p %i %m %n %T@ %C@ %l\n' | sort
    find "$@" -type f -exec cksum {} + | sort
}

# expect_unchanged DIRECTORY...: since their fingerprint went to $work.before.
expect_unchanged() {
    fingerprint "$@" | diff "$work.before" - >"$work.diff" || show=$work.diff fail "$what: files have changed"
}

# expect_crash_shown FILE: gdb has shown the line, and the sum of both of rank 0's messages.
expect_crash_shown() {
    show=$1 expect_text "$1" 'received signal SIGSEGV' "$what"
    show=$1 expect_text "$1" 'count_in \(index=42\) at solver.c:[0-9]+' "$what"
    show=$1 expect_text "$1" '^[0-9]+[[:space:]]+\*cell \+= 1;' "$what"
}
