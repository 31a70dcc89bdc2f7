#!/usr/bin/env bash
# Statically linked programs under the command. transparent_static_kills.sh has real languages.
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/common.sh"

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
report
