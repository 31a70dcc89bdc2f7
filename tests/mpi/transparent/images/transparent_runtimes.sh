#!/usr/bin/env bash
# timeout: 600
# wide
# covers: src/transparent/image src/transparent/journal src/transparent/guard
# Python's process pools, Go, Java, R, Julia and Perl with their default options under
# `cairn mpirun`, through a stop and kills at random moments. KILLS=N interrupts each N times.
in_memory=yes
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source-path=SCRIPTDIR source=../kills.bash
. "$(dirname "$0")/../kills.bash"
# shellcheck source-path=SCRIPTDIR source=../../mpis/common.sh
. "$(dirname "$0")/../../mpis/common.sh"
sources=$top/tests/mpi/transparent/images
without_undo
with_stop

is_always_saved() {
    under_mpirun
    survives "${KILLS:-3}"
    # The first request waits, with its pipes, until Python's fork server has started. Snapshots are
    # put off meanwhile, and Cairn says so if that takes seconds.
    [ "$name" != forkserver ] || sed -i '/may be in a connection that is not yet accepted/d' "$err" "$notes"
    expect_unsaid 'cannot be saved' "$name"
}

if [ -x /usr/bin/python3 ]; then
    for method in fork spawn forkserver; do
        program "$method" 1 /usr/bin/python3 -B plain_pools.py "$method" 60
        cp "$sources/plain_pools.py" "$room/inputs/$method/"
        is_always_saved
    done
else
    left_out "there is no /usr/bin/python3"
fi

# With cgo, which the package net uses, the program is linked dynamically.
if command -v go >/dev/null; then
    must_run env GOCACHE="${GOCACHE:-$room/go}" CGO_ENABLED=1 go build -o "$room/service" "$sources/plain_service.go"
    program go 1 "$room/service"
    is_always_saved
else
    left_out "there is no go"
fi

if command -v javac >/dev/null; then
    program java 1 java PlainService
    must_run javac -d "$room/inputs/java" "$sources/PlainService.java"
    is_always_saved
else
    left_out "there is no javac"
fi

# interpreted NAME FILE COMMAND...
interpreted() {
    program "$1" 1 "${@:3}" "$2"
    cp "$sources/$2" "$room/inputs/$1/"
    is_always_saved
}

interpreted perl plain_walk.pl perl

if command -v Rscript >/dev/null; then
    interpreted R plain_bootstrap.R Rscript
else
    left_out "there is no Rscript"
fi

if conda_install julia && "${ordinary[@]}" test -x "$mpi_prefix/bin/julia"; then
    interpreted julia plain_threads.jl "$mpi_prefix/bin/julia" --threads 2
elif [ -e "$mpi_prefix.installed" ]; then
    left_out "Julia: only root can read $mpi_prefix"
else
    left_out "Julia: $mpi_missing"
fi
report_kills
