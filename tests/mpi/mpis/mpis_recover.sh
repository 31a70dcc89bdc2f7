#!/usr/bin/env bash
# A program of MPICH survives deaths under --transparent, on a spare and by a relaunch, with the
# output and files of an undisturbed run under MPICH's own launcher.
plain_environment=yes
readme_form=yes
# shellcheck source=tests/mpi/transparent/steps.bash
. "$(dirname "$0")/../transparent/steps.bash"
# shellcheck source=tests/mpi/mpis/common.sh
. "$top/tests/mpi/mpis/common.sh"

steps[0]=$room/steps
mpi_compile mpich "${steps[0]}" -D_GNU_SOURCE "$top/tests/mpi/transparent/plain_steps.c"
mpi_launcher mpich
typed_launcher=("${mpiexec[@]}")
afresh "under MPICH alone"
open_gates
run "${as_user[@]}" "${mpiexec[@]}" -n 2 "${steps[@]}"
[ "$code" -eq 0 ] || give_up "MPICH alone has failed with status $code"
cp -R "$work" "$room/reference" && cp "$out" "$room/reference.out"

for spares in 1 0; do
    afresh "with $spares spares"
    options=(--spares 1)
    [ "$spares" -eq 1 ] || options=()
    begin_transparent -n 2 "${options[@]}" --interval off -- "${steps[@]}"
    reach 2 && take_snapshot
    reach 4 && kill_program 1 && await_recoveries 1
    expect_completion
    expect_count "$notes" 'recovered in place' "$spares"
    expect_count "$notes" 'restarted from snapshot 1 ' $((1 - spares))
done
report
