#!/usr/bin/env bash
# Repeated work never reads other bytes than it read the first time, unless it is forced.
# shellcheck disable=SC2016 # the jobs are scripts
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/../../script/common.sh"

# A rank reads `early`, and after the first gate `late`.
write_job <<'END'
gate() { : >"../state/at-$1"; until [ -e "../state/gate-$1" ]; do sleep 0.05; done; }
[ "${OMPI_COMM_WORLD_RANK:-${PMI_RANK:-0}}" = "${1:-0}" ] || exit 0
early=$(cat early)
gate 1
late=$(cat "${2:-late}")
echo 1 >own && cat own ../state/site-packages/module >/dev/null
gate 2
echo "result $early $late"
END

begin_case() {
    start_anew "$1"
    mkdir -p "$room/state"/{site-packages,.cache}
    echo old | tee "$work"/{early,late} "$room/state"/{site-packages/module,.cache/late} >/dev/null
    give "$work" "$room/state"
}

open_gate() {
    touch "$room/state/gate-$1"
}

await_gate() {
    await "gate $1" test -e "$room/state/at-$1"
}

has_rows() {
    [ "$(cat "$dir"/transparent/*/input-notes/host-* | grep -c "^2 [rt] .*[ /]$1 #")" -ge "$2" ]
}

# await_read FILE [COUNT]
await_read() {
    await "the row of $1" has_rows "$1" "${2:-1}"
}

# expect_refusal FILE: the command in the background ends so.
expect_refusal() {
    finish
    expect_code 66 "$what"
    expect_text "$err" "input file [^ ]*$1 has changed.* --force" "$what"
    expect_no_text "$out" result "$what"
}

# expect_result TEXT [OPTION]: of `cairn resume`.
expect_result() {
    open_gate 1 && open_gate 2
    run_cairn resume "$dir" "${@:2}"
    expect_code 0 "$what"
    expect_text "$out" "^result $1\$" "$what"
}

# Leaves the job at its second gate, with a snapshot between its two reads.
pass_snapshot() {
    await_gate 1
    take_snapshot
    open_gate 1
    await_gate 2
    await_read late
}

begin_case "without a snapshot: a relaunch, a resume and a requeue are refused, and nothing is lost"
command=(--script --interval off -- "$job")
begin_transparent "${command[@]}"
await_read early
echo new >"$work/early"
kill_program 0
expect_refusal early
run_cairn resume "$dir"
expect_code 66 "$what"
SLURM_JOB_ID=1 SLURM_RESTART_COUNT=1 begin_transparent "${command[@]}"
expect_refusal early
echo old >"$work/early"
expect_result 'old old'

begin_case "what was read before the snapshot may change, and so may packages and the job's own files"
begin_transparent -n 2 --interval off -- "$job" 1
pass_snapshot
echo new | tee "$work/early" "$room/state/site-packages/module" >/dev/null
kill_program 1
await_read late 2
open_gate 2
finish
expect_code 0 "$what"
expect_text "$out" '^result old old$' "$what"

begin_case "what any rank has read since may not, even in a cache; --force holds for later relaunches"
begin_transparent -n 2 --interval off -- "$job" 1 ../state/.cache/late
pass_snapshot
echo new >"$room/state/.cache/late"
kill_program 1
expect_refusal late
begin_transparent --force -n 2 --interval off -- "$job" 1 ../state/.cache/late
await_read late 2
kill_program 1
await_read late 3
open_gate 2
finish
expect_code 0 "$what"
expect_text "$out" '^result old new$' "$what"

begin_case "a file that is read before and after the snapshot"
begin_transparent -n 1 --interval off -- bash -c 'gate() { : >"../state/at-$1"; until [ -e "../state/gate-$1" ]; do sleep 0.05; done; }
    for i in 1 2; do read -r line <early; gate "$i"; done'
await_gate 1
take_snapshot
open_gate 1 && await_gate 2
await_read early 2
echo new >"$work/early"
kill_program 0
expect_refusal early

begin_case "an edit after the rollback ends the run when the file is read, also after a further snapshot"
begin_transparent --script --interval off -- "$job"
pass_snapshot
rm "$room/state/gate-1"
kill_program 0
await_text "$notes" 'restarted from snapshot'
stop_by TERM
echo new >"$work/late"
run_cairn resume "$dir"
expect_code 66 "$what"
echo old >"$work/late"
begin_transparent --script --interval off -- "$job"
await_text "$notes" 'restarted from snapshot'
echo new >"$work/late"
open_gate 1
expect_refusal late
echo old >"$work/late"
expect_result 'old old'

begin_case "a step of a script, whose program is replaced"
cp "$job" "$work/solver"
begin_transparent --script --interval off -- sh -c 'mpirun -n 1 ./solver </dev/null; true'
await_read early
echo '# rebuilt' >>"$work/solver"
in_step 1 kill_program 0
finish
expect_code 66 "$what"
expect_text "$err" 'input file solver has grown' "$what"
expect_result 'old old' --force

begin_case "a static program under a launcher, which opens its input for writing too"
if cc -static -x c -o "$work/static" - 2>/dev/null <<'END'; then
#include <fcntl.h>
#include <unistd.h>
int main(void) { close(open("early", O_RDONLY)); close(open("late", O_RDWR)); pause(); }
END
    begin_transparent -n 1 --interval off -- ./static
    await_read early
    await_read late
    echo new >"$work/late"
    kill_program 0
    expect_refusal late
else
    left_out "a static program: none can be linked"
fi

begin_case "a deck that is open for writing too keeps its bytes if it is replaced, and is refused if it is overwritten"
printf 'old\nold\n' >"$work/early"
begin_transparent -n 1 --interval off -- bash -c 'exec 3<>early; read -r first <&3
    until [ -e ../state/gate-1 ]; do sleep 0.05; done; read -r second <&3; echo "result $first $second"'
await_read early
stop_by TERM
printf 'new\nnew\n' >"$work/early"
run_cairn resume "$dir"
expect_code 66 "$what"
expect_text "$err" 'early has changed since the snapshot' "$what"
sed -i s/new/next/ "$work/early"
expect_result 'old old'
expect_lines "$work/early" "$what" next next

report
