#!/usr/bin/env bash
# Statically linked programs under the command. transparent_static_kills.sh has real languages.
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../common.sh"

cc -static -x c -o "$room/static" - <<'END' || skip "there is no static C library"
#include <signal.h>
#include <stdio.h>
#include <unistd.h>
static volatile sig_atomic_t is_told;
static void note(int number) { is_told = number; }
int main(void) {
    FILE *log = fopen("log", "a");
    sigaction(SIGTERM, &(struct sigaction){.sa_handler = note}, NULL);
    for (char gate[] = "1"; gate[0] < '3'; gate[0]++) {
        fprintf(log, "%s ", gate);
        fflush(log);
        while (access(gate, F_OK) != 0)
            if (usleep(10000) != 0 && !is_told) return 1;
    }
    return fputs(is_told ? "early\n" : "end\n", log) < 0;
}
END

# begin_case WHAT OPTION...
begin_case() {
    what=$1
    echo "- $what"
    fresh
    begin_transparent --interval off "${@:2}" -- "$room/static"
    await_text "$work/log" 1
}

end_case() {
    touch "$work"/{1,2} && finish
    expect_code 0 "$what"
    expect_text "$work/log" '^1 2 end$' "$what"
}

CAIRN_PID_NAMESPACE=0 begin_case "a program that cannot be saved is named, and begins again with its files"
kill -USR1 "$pid"
await_text "$err" 'cannot be saved: static .* is statically linked'
kill_program 0
end_case

what="a program in Go that gets an emulated id makes the run inexact"
fresh
cc -x c -o "$room/waiter" "-DFINDINGS=\"$dir/inexact\"" - <<'END' || give_up "$what"
#include <stdio.h>
#include <unistd.h>
const char symbol[] = "runtime.goexit";
int main(void) { return puts(access(FINDINGS, F_OK) == 0 ? "recorded" : "exact so far") < 0; }
END
cp "$room/waiter" "$room/other"
# shellcheck disable=SC2016 # for the inner shell
script=(sh -c 'echo 1 >log; until [ -e 1 ]; do sleep 0.05; done
    "$0/other" 1 case$$; env true $$; "$0/waiter" --pid=$$' "$room")
CAIRN_PID_NAMESPACE=0 begin_transparent --interval off -- "${script[@]}"
await_text "$work/log" 1 && take_snapshot && kill_program 0 && await_recoveries 1
touch "$work/1" && finish
expect_code 88 "$what"
expect_text "$err" 'NOT EXACT: waiter was given a process id from before a resume' "$what"
expect_count "$err" 'given a process id' 1
expect_text "$out" '^recorded$' "$what, before that program runs"

what="a raw kill with signal 0 finds a process by its emulated id, until that has ended"
fresh
cc -static -x c -o "$room/exists" - <<'END' || give_up "$what"
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
int main(int argc, char **argv) { return puts(kill(atoi(argv[1]), argc - 2) == 0 ? "alive" : "gone") < 0; }
END
# shellcheck disable=SC2016 # for the inner shell
script=(sh -c 'sleep 1000 & echo 1 >log; until [ -e 1 ]; do sleep 0.05; done
    "$0/exists" $! >before; kill $!; wait; "$0/exists" $! >after' "$room")
CAIRN_PID_NAMESPACE=0 begin_transparent --interval off -- "${script[@]}"
await_text "$work/log" 1 && take_snapshot && kill_program 0 && await_recoveries 1
touch "$work/1" && finish
expect_code 0 "$what"
expect_count "$work/before" alive 1
expect_count "$work/after" gone 1

what="any other signal misses that process, so the run is not exact"
fresh
script[2]=${script[2]/ >before/ hangup}
CAIRN_PID_NAMESPACE=0 begin_transparent --interval off -- "${script[@]}"
await_text "$work/log" 1 && take_snapshot && kill_program 0 && await_recoveries 1
touch "$work/1" && finish
expect_code 88 "$what"
expect_text "$err" 'NOT EXACT: a program has sent signal 1 without the C library' "$what"

what="a static program's SIGTERM passes the filter of its child"
fresh
cc -static -x c -o "$room/parent" - <<'END' || give_up "$what"
#include <signal.h>
#include <stdio.h>
int main(void) {
    FILE *child = popen("echo $$; exec sleep 1000", "r");
    int pid;
    return fscanf(child, "%d", &pid) != 1 || kill(pid, SIGTERM) != 0 || pclose(child) != SIGTERM;
}
END
CAIRN_TERM=$patience run_transparent -- "$room/parent"
expect_code 0 "$what"

needs_bare_agent

begin_case "a kill, a stop, and a host without a namespace"
take_snapshot
touch "$work/1" && await_text "$work/log" 2
kill_program 0
await_text "$notes" 'restarted.* from snapshot'
await_text "$work/log" 2
stop_run "$dir"
rm "$work/1" # it would never end if it began again
CAIRN_PID_NAMESPACE=0 run "${as_user[@]}" "$cairn" resume "$dir"
expect_code 66 "$what"
expect_text "$err" 'static is statically linked, and cannot get its process ids' "$what"
touch "$work/2"
run_transparent --interval off -- "$room/static"
expect_code 0 "$what"
expect_text "$work/log" '^1 2 end$' "$what"
expect_no_text "$err" 'warning' "$what"

# CAIRN_TERM is what `cairn run` sets under Slurm.
export CAIRN_TERM=$patience
begin_case "no snapshot keeps a batch system's SIGTERM" -n 1
take_snapshot
kill -TERM "$(keeper_of 0)" "$(program_of 0)"
stop_run --force "$dir"
expect_text "$err" "may have obeyed the batch system's signal" "$what"
begin_transparent --interval off -n 1 -- "$room/static"
end_case
report
