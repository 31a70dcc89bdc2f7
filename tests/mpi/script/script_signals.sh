#!/bin/bash
# A job script at a stop, and the signals of a batch system.
# shellcheck disable=SC2016 # the scripts are for inner shells
in_memory=yes
# shellcheck source=tests/mpi/script/phases.bash
. "$(dirname "$0")/phases.bash"

afresh "nothing happens after the last snapshot of a stop"
command=(bash -c 'exec 3>>count; for ((i = 1; ; i++)); do
    echo "$i" >&3; [ "$i" -ne 1 ] || echo "phase 1:"; [ ! -e "$1/1" ] || break; done' bash "$gates")
begin_script "${command[@]}"
reach 1 && stop_script
lines=$(wc -l <"$work/count")
open_gates
begin_script "${command[@]}" && finish
expect_code 0 "$what"
# A rollback would have removed lines. The resumed script adds one at most.
[ "$(wc -l <"$work/count")" -ge "$lines" ] || fail "$what: $lines lines at the stop, $(wc -l <"$work/count") at the end"

# CAIRN_TERM is what `cairn run` sets under Slurm.
export CAIRN_TERM=$patience

# This library holds a new program before its agent has started, where a signal used to kill it.
afresh "SIGTERM to commands that are just starting"
echo '#include <stdlib.h>
#include <unistd.h>
__attribute__((constructor)) static void wait(void) { while (access(getenv("GATE"), F_OK) != 0) usleep(10000); }' |
    cc -shared -fPIC -x c -o "$room/libslow.so" - || give_up "cannot build a library"
echo 'int main(void) { return 0; }' | cc -x c -o "$room/bin/slow" - -x none -Wl,--no-as-needed "$room/libslow.so"
write starts <<'SCRIPT'
#!/bin/bash
{ slow; echo "execve $?"; } &
{ env slow; echo "execvp $?"; } &
{ make -sf <(printf 'all:\n\tslow\n'); echo "posix_spawn $?"; } &
{ awk 'BEGIN { exit system("exec slow") }'; echo "system $?"; } &
wait
timeout 0.01 sleep 1000
echo "timeout $?"
SCRIPT
slow_commands() {
    local id
    for id in $(processes_of 0); do
        ! inspect grep -q libslow "/proc/$id/maps" || echo "$id"
    done 2>/dev/null
}
have_all_started() { [ "$(slow_commands | wc -l)" -eq 4 ]; }
GATE=$gates/1 begin_script starts
await "four commands" have_all_started
processes_of 0 | xargs kill -TERM
open_gates && finish
expect_code 0 "$what"
expect_count "$out" ' 0$' 4
expect_count "$out" '^timeout 124$' 1
grep -q '"launches": 1,' "$dir/run.json" || fail "$what: the script was restarted"

afresh "the script does not see that SIGTERM has killed a static command"
echo '#include <unistd.h>
int main(int argc, char **argv) { while (access(argv[argc - 1], F_OK) != 0) usleep(10000); return 0; }' |
    cc -static -x c -o "$room/bin/static" - || give_up "cannot link statically"
begin_script bash -c 'gate 1; echo "phase 2:"; static "$1/2" || echo failed; timeout 0.01 static none; echo "$?"' \
    bash "$gates"
reach 1 && take_snapshot
reach 2 && await "the command" program_of 0 static
victim=$(program_of 0 static) script=$(program_of 0) keeper=$(keeper_of 0)
kill -STOP "$keeper" "$(companion_of 0)" # so that the script has time to act
kill -TERM "$victim"
is_parked() { [ ! -d "/proc/$victim" ] && grep -q '^SigBlk:.fffffff' "/proc/$script/status"; }
await "the script's wait" is_parked
kill -CONT "$keeper" "$(companion_of 0)"
open_gates && finish
expect_code 0 "$what"
expect_no_text "$out" failed "$what"
expect_no_text "$err" Terminated "$what"
expect_count "$out" '^124$' 1

echo '#include <signal.h>
#include <unistd.h>
static void leave(int number) { _exit(0); }
int main(int argc, char **argv) { signal(SIGTERM, leave); signal(SIGUSR2, leave);
    while (access(argv[argc - 1], F_OK) != 0) usleep(10000);
    return write(1, "whole", 5) != 5; }' |
    cc -static -x c -o "$room/bin/obedient" - || give_up "cannot link statically"
command=(bash -c 'gate 1; obedient "$1/2" >result; gate 3' bash "$gates")
export CAIRN_PID_NAMESPACE=0 # the warning then shows that the command was seen
for signal in TERM USR2; do
    afresh "no snapshot has what a static command has left undone at SIG$signal"
    begin_script "${command[@]}"
    reach 1 && take_snapshot && : >"$gates/1" && await_text "$err" 'statically linked'
    mapfile -t all < <(companion_of 0 && processes_of 0)
    kill -"$signal" "${all[@]}" "$pid" && finish
    expect_code 85 "$what"
    open_gates
    begin_script "${command[@]}" && finish
    expect_code 0 "$what"
    expect_text "$work/result" '^whole$' "$what"
done
unset CAIRN_PID_NAMESPACE

afresh "nor has it what a static command has left undone right after its start, or its restore"
has_handler() { grep -qs '^SigCgt:.*4800$' "/proc/$(program_of 0 obedient)/status"; }
terminate_all() {
    await "the command's handler" has_handler
    mapfile -t all < <(companion_of 0 && processes_of 0)
    kill -TERM "${all[@]}" "$pid" && finish
    expect_code 85 "$what"
}
begin_script "${command[@]}"
reach 1 && take_snapshot && : >"$gates/1" && terminate_all
begin_script "${command[@]}"
await "the command's handler" has_handler && stop_script
begin_script "${command[@]}"
terminate_all
open_gates
begin_script "${command[@]}" && finish
expect_code 0 "$what"
expect_text "$work/result" '^whole$' "$what"

afresh "a signal from a static command is the script's own"
echo '#include <signal.h>
#include <stdlib.h>
int main(int argc, char **argv) { return kill(atoi(argv[2]), atoi(argv[1])) != 0; }' |
    cc -static -x c -o "$room/bin/static-kill" - || give_up "cannot link statically"
begin_script bash -c 'set -m; for signal in 9 15; do for sign in "" -; do
    tail -f /dev/null & static-kill "$signal" "$sign$!"; wait "$!"; echo "$?"; done; done'
finish
expect_code 0 "$what"
expect_count "$out" '^137$' 2
expect_count "$out" '^143$' 2
grep -q '"launches": 1,' "$dir/run.json" || fail "$what: the script was restarted"

afresh "a kill of one group does not excuse a death in another"
begin_script bash -c 'perl -e "select undef, undef, undef, 0.05 until -e qq($1/1)" & solver=$!
    timeout -s KILL 0.01 tail -f /dev/null; gate 1; wait "$solver"; echo "solver $?"' bash "$gates"
reach 1 && kill_program 0 perl
open_gates && finish
expect_code 0 "$what"
expect_text "$out" '^solver 0$' "$what"

afresh "the user's own signal reaches the script's trap, also after a restore"
command=(bash -c 'trap "echo trapped" USR1; gate 1; gate 2 & wait; wait; trap - USR1; gate 3 & wait')
begin_script "${command[@]}"
reach 1 && stop_script
begin_script "${command[@]}"
reach 2 && kill -USR1 "$(program_of 0)" && : >"$dir/status/signal-$(kill -l USR1)" && await_text "$out" '^trapped'
reach 3 && : >"$dir/status/signal-$(kill -l USR1)"
finish
expect_code $((128 + $(kill -l USR1))) "$what"
expect_count "$out" '^trapped' 1
report
