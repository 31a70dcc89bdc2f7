#!/usr/bin/env bash
# timeout: 300
# All calls of libcairnmpi under `cairn mpirun`, with kills at random moments: messages,
# collectives, communicators, windows and MPI-IO give what they give undisturbed. KILLS=N kills
# more.
in_memory=yes
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source-path=SCRIPTDIR source=../kills.bash
. "$(dirname "$0")/../kills.bash"
cp "$tools/plain_calls" "$tools/plain_files" "$tools/plain_two_phase" "$room/"

program calls 3 env CALLS_ROUNDS=2 "$room/plain_calls"
# Built with Open MPI 4, it calls extensions that Open MPI 5 lacks.
if ldd -r "$room/plain_calls" 2>&1 | grep -q 'undefined symbol: MPIX_'; then undisturbed; else under_mpirun; fi
# Its files exist for moments only, so there is rarely anything to undo.
all_ways=("${ways[@]}")
without_undo
survives "${KILLS:-2}"
ways=("${all_ways[@]}")

# OMPIO's own atomic mode does not pass this program's checks.
program files 3 "$room/plain_files" 20
undisturbed
survives "${KILLS:-3}"

# This program repeats its rounds until the last kill, so it needs few of its own.
program two_phase 3 "$room/plain_two_phase" add 6
undisturbed
survives "${KILLS:-1}"

# Snapshots meet ranks that wait for locks, or that have read gaps and not yet written them back.
program gaps 3 "$room/plain_two_phase" gaps 3
undisturbed
survives "${KILLS:-1}"
report_kills
