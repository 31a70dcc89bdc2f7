#!/usr/bin/env bash
# timeout: 600
# wide
# covers: src/transparent/image/bare src/transparent/image/keeper src/foundation/arch/x86_64/bare
# covers: tests/mpi/transparent/images/static
# Static programs in C, Fortran and Go, and wandb with its Go helper, through kills and stops at
# random moments. The arguments choose among them, and KILLS=N disturbs each N times.
in_memory=yes
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source-path=SCRIPTDIR source=../kills.bash
. "$(dirname "$0")/../kills.bash"
# shellcheck source=tests/mpi/mpis/common.sh
. "$top/tests/mpi/mpis/common.sh"
needs_bare_agent
sources=$top/tests/mpi/transparent/images
ways=(relaunched:0 stopped:0 in_snapshot:0 whole_job:0)

# This replaces that of kills.bash: the kills must find wandb's helper running.
start_for() {
    start_transparent
    [ "$name" != wandb ] || poll test -s "$work/log"
}

# `collect` takes the status of a run that has ended first.
kill_stopped() {
    "${as_user[@]}" "$cairn" stop "$dir" >"$room/stop" 2>&1
    poll false
    ! grep -q '"finished": true' "$dir/run.json" || return 1
    finish
    expect_code 85 "$name, a stop"
    has_snapshot_after "$newest" || fail "$name: a stop has taken no snapshot"
    note_messages
    start_for $((done + 1))
    expect_resume restarted
}

is_always_saved() {
    under_mpirun
    survives "${KILLS:-4}"
    expect_unsaid 'cannot be saved' "$name"
}

case_c() {
    must_run cc -O2 -static -pthread -o "$room/threads" "$sources/static/threads.c"
    program c 1 "$room/threads"
    is_always_saved
}

case_traced() {
    must_run cc -O2 -static-pie -pthread -o "$room/threads" "$sources/static/threads.c"
    program traced 1 sh -c "$room/threads traced && echo end"
    is_always_saved
}

case_no_listener() {
    local as_user=("${as_user[@]}" "$(reachable "$tools/plain_no_listener")" env)
    case_c
}

case_fortran() {
    command -v gfortran >/dev/null || { left_out "there is no gfortran" && return; }
    # libgfortran has only weak references to these, so the linker would leave them out.
    must_run gfortran -O2 -static -fopenmp -o "$room/heat" "$sources/static/heat.f90" \
        -Wl,-u,pthread_{mutex_{init,destroy,trylock},cond_{init,destroy,wait,broadcast}}
    program fortran 1 "$room/heat"
    is_always_saved
}

case_go() {
    local mode
    command -v go >/dev/null || { left_out "there is no go" && return; }
    for mode in default pie; do
        must_run env GOCACHE="${GOCACHE:-$room/go}" CGO_ENABLED=0 go build -buildmode="$mode" -o "$room/service" \
            "$sources/plain_service.go"
        program "go_$mode" 1 "$room/service"
        is_always_saved
    done
}

# Its files have times and random names. The program prints what they hold.
mask_wandb() {
    rm -r wandb && [ "$(wc -l <stdout)" -eq 100 ]
}

case_wandb() {
    conda_install wandb || { left_out "wandb: $mpi_missing" && return; }
    "${ordinary[@]}" test -r "$mpi_prefix/lib" || { left_out "wandb: only root can read it" && return; }
    program wandb 1 env WANDB_MODE=offline WANDB_ERROR_REPORTING=false "$mpi_prefix/bin/python" -B train.py
    cp "$sources/static/train.py" "$room/inputs/wandb/"
    is_always_saved
}

[ $# -gt 0 ] || set -- c traced no_listener fortran go wandb
for case; do
    "case_$case"
done
report_kills
