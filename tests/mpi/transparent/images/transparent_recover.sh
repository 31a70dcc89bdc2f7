#!/bin/bash
# A plain MPI program survives deaths under --transparent, with the output and files of an
# undisturbed run. The ranks other than 0 are in the middle of a collective at every snapshot.
plain_environment=yes
readme_form=yes
# shellcheck source=tests/mpi/transparent/steps.bash
. "$(dirname "$0")/../steps.bash"
make_reference 3

afresh "in place: a program, a keeper, a companion"
begin_transparent -n 3 --spares 3 --interval off -- "${steps[@]}"
reach 1 && take_snapshot
reach 2 && kill_program 1 && await_recoveries 1
reach 3 && take_snapshot
reach 4 && must_kill "$(keeper_of 2)" && await_recoveries 2
reach 5 && must_kill "$(companion_of 0)" && await_recoveries 3
expect_completion
expect_count "$notes" 'recovered in place' 3
expect_count "$notes" 'rank 1: the program was killed \(signal 9' 1
expect_count "$notes" '; restart ' 0

afresh "relaunched before and after the first snapshot, killed as a whole, stopped"
command=(-n 3 --interval off -- "${steps[@]}")
begin_transparent "${command[@]}"
reach 2 && kill_program 2 && await_recoveries 1
expect_text "$notes" 'rank 2 was killed \(signal 9\); restart 1 .*starting from the beginning' "$what"
reach 3 && take_snapshot
reach 4 && kill_program 0 && await_text "$notes" 'restarted from snapshot'
reach 5 && kill_job && collect_output
begin_transparent "${command[@]}"
reach 6
"${as_user[@]}" "$cairn" stop "$dir" >/dev/null 2>&1 || fail "$what: cairn stop has failed"
finish && collect_output
expect_code 85 "$what"
expect_text "$notes" "stopped at snapshot [2-9]" "$what"
expect_none_left "$what"
begin_transparent "${command[@]}"
expect_completion
expect_text "$notes" "restarted from snapshot [2-9]" "$what"

what="the same command after a finished run"
: >"$room/shown" && rm "$work"/*
begin_transparent "${command[@]}"
expect_completion
expect_unsaid "restarted from" "$what"

afresh "rank 0 works on when the others have ended"
begin_transparent -n 3 --spares 2 --interval off -- "${steps[@]}" 0@0:epilogue
open_gates
await_text "$out" '^epilogue'
has_ended() { ! program_of "$1"; }
await "the end of rank 1's program" has_ended 1
await "the end of rank 2's program" has_ended 2
take_snapshot
must_kill "$(companion_of 1)" && await_recoveries 1
take_snapshot
kill_program 0 && await_recoveries 2
: >"$gates/epilogue"
echo epilogue >>"$room/reference.out"
echo "epilogue $(cat "$room/reference/sum.0")" >>"$room/reference/log.0"
expect_completion
expect_count "$notes" 'recovered in place' 2

# The test prolongs the moment between a companion's death and its program's. All that would end
# that moment, or roll rank 0 back, is stopped or killed first.
afresh "a program whose companion has died tells no other rank of its failing calls"
begin_transparent -n 2 --spares 1 --interval off -- "${steps[@]}" 1@1:tell 0@1:listen
open_gates
await "rank 1's file" test -e "$work/opened"
is_halted() { is_dead "$1" || grep -q '^State:.T' "/proc/$1/status"; }
teller=$(program_of 1) listener=$(program_of 0) keeper=$(keeper_of 1) companion=$(companion_of 1)
mapfile -t frozen < <(job_processes | grep -vxE "$teller|$listener|$(keeper_of 0)")
kill -STOP "${frozen[@]}"
must_kill "$keeper" && must_kill "$companion"
await "rank 1's message" is_halted "$teller"
: >"$gates/listen"
await "rank 0's look for it" is_halted "$listener"
! is_dead "$listener" || fail "$what: rank 0 was told"
kill -KILL "$teller" 2>/dev/null
kill_job
report
