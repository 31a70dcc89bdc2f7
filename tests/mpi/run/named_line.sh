#!/usr/bin/env bash
# A program with named state keeps the descriptors, variables and options of its line, as others do.
# shellcheck disable=SC2016 # the user's shell expands the lines
# shellcheck source=tests/mpi/run/runs.bash
. "$(dirname "$0")/runs.bash"

# It behaves like ./sim, and also prints its steps to descriptor 3. Its setup reads in/*.dat, and begins
# the file table in the mode $MODE.
mpicc -x c - -o "$room/named" -I "$top/include" -L "$build/src" -lcairnmpi "-Wl,-rpath,$build/src" <<'C' ||
#include <cairn/mpi.h>
#include <glob.h>
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
int main(int argc, char **argv)
{
    const char *seed = getenv("SEED") != NULL ? getenv("SEED") : "0";
    static uint64_t step;
    char name[32];

    MPI_Init(&argc, &argv);
    glob_t inputs = {0};
    glob("in/*.dat", 0, NULL, &inputs);
    for (size_t i = 0; i < inputs.gl_pathc; i++) {
        fclose(fopen(inputs.gl_pathv[i], "r"));
    }
    if (getenv("MODE") != NULL) {
        FILE *table = fopen("table", getenv("MODE"));
        fprintf(table, "case %s\n", seed);
        fclose(table);
    }
    cairn_process *process = cairn_mpi_process();
    cairn_mpi_check(cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL));
    cairn_mpi_check(cairn_mpi_restore(process, NULL));
    do {
        cairn_mpi_check(cairn_safepoint(process, step));
        if (step++ == 0) {
            sprintf(name, "starts-%s", seed);
            FILE *starts = fopen(name, "a");
            fprintf(starts, "%s\n", seed);
            fclose(starts);
            dprintf(argc > 1 ? 3 : -1, "first\n");
        }
        usleep(20000);
        sprintf(name, "hold-%s", seed);
    } while (lstat(name, &(struct stat){0}) == 0);
    dprintf(argc > 1 ? 3 : -1, "last\n");
    printf("result %s\n", seed);
    return MPI_Finalize();
}
C
    give_up "compiling"
named=$(reachable "$room/named")
"${as_user[@]}" "$named" >/dev/null </dev/null || skip "the user cannot load the library"

section "3>file"
line="SEED=1 cairn $named 3 3>third"
stopped 1 "$line"
typed "$line"
expect_code 0 "$what"
expect_case 1 "$out" 1
[ "$(xargs <"$work/third")" = 'first last' ] || show=$work/third fail "$what: the file differs"

section "cairn resume needs the variables of the line"
stopped 1 "SEED=1 cairn mpirun -n 1 $named"
for setting in '' SEED=2; do
    typed "$setting cairn resume"
    expect_code 2 "$what: $setting"
    expect_text "$err" 'without the value that you gave it in .SEED' "$what: $setting"
done
typed 'OTHER=1 SEED=1 cairn resume'
expect_case 1 "$out" 1
rm "$work/starts-1"
stopped 1 "SEED=1 cairn mpirun -n 1 $named"
typed 'SEED=2 cairn resume --force'
expect_text "$out" '^result 2$' "$what: --force"

section "with --dir, another variable is refused, and the same line keeps its options"
stopped 1 "SEED=1 cairn --dir cairn-named --interval 7h mpirun -n 1 $named"
typed "SEED=2 cairn --dir cairn-named mpirun -n 1 $named"
expect_code 2 "$what"
expect_text "$err" 'differs from this command in .SEED' "$what"
typed "SEED=1 cairn --dir cairn-named mpirun -n 1 $named"
expect_case 1 "$out" 1
expect_text "$work/cairn-named/invocation.json" 'interval=7h' "$what"

section "so it is with the word run"
line="cairn run --dir cairn-named -n 1 $named"
stopped 1 "SEED=1 ${line/ -n / --interval 7h -n }"
for other in "SEED=2 $line" "$line" 'cairn resume'; do
    typed "$other"
    expect_code 2 "$what: $other"
    expect_text "$err" ' in .SEED' "$what: $other"
done
typed "SEED=1 $line"
expect_case 1 "$out" 1
expect_text "$work/cairn-named/invocation.json" 'interval=7h' "$what"

section "a new input in a directory that the setup lists"
line="SEED=1 cairn mpirun -n 1 $named"
typed 'mkdir in && echo 1 >in/a.dat'
stopped 1 "$line"
typed "echo 2 >in/b.dat && echo note >in/notes.txt && $line"
expect_code 66 "$what"
expect_text "$err" 'the input file in/b.dat is new' "$what"
typed "rm in/b.dat && $line"
expect_case 1 "$out" 1

for way in 'cairn mpirun' 'cairn run --no-undo-files'; do
    section "another case may only append to the file of a stopped one: $way"
    line="$way -n 1 $named"
    stopped 1 "MODE=w SEED=1 $line"
    typed "MODE=w SEED=2 $line"
    expect_code 73 "$what"
    expect_text "$err" 'table belongs to the stopped run in cairn-named' "$what"
    [ "$(<"$work/table")" = 'case 1' ] || show=$work/table fail "$what: the file differs"
    typed "MODE=a SEED=3 $line"
    expect_code 0 "$what: appending"
    typed "MODE=w SEED=2 cairn run --force -n 1 $named"
    expect_code 0 "$what: --force"
done

has_pid() {
    [ -n "$(pid_of 0)" ]
}

section "the other case takes its own appends back"
line="cairn mpirun -n 1 $named"
stopped 1 "MODE=a SEED=1 $line"
running 2 "MODE=a SEED=2 $line"
dir=$(echo "$work"/cairn-named-*)
ask_for_snapshot "$dir" # as root, if the test is
await "the process of rank 0" has_pid
kill -KILL "$(pid_of 0)"
await_text "$err" 'restarted from snapshot|belongs to'
rm "$work/hold-2"
finish
expect_code 0 "$what"
expect_case 2 "$out" 1
[ "$(xargs <"$work/table")" = 'case 1 case 2' ] || show=$work/table fail "$what: the file differs"

section "behind a wrapper"
printf '%s\n' '#!/bin/sh' 'echo wrapper >>table' 'exec "$@"' >"$work/wrap" && chmod 755 "$work/wrap"
line="MODE=a SEED=1 cairn mpirun -n 1 ./wrap $named"
stopped 1 "$line"
typed "$line"
expect_case 1 "$out" 1
[ "$(xargs <"$work/table")" = 'wrapper case 1' ] || show=$work/table fail "$what: the file differs"

section "cairn stop names the way to stop a plain mpirun"
running 1 "CAIRN_DIR=saved SEED=1 exec mpirun -n 1 $named"
"${as_user[@]}" cairn stop "$work/saved" 2>"$room/said" && fail "$what: status 0"
expect_text "$room/said" 'plain mpirun: send that process SIGUSR2' "$what"
kill -USR2 "$pid"
finish
has_committed "$work/saved" || fail "$what: there is no snapshot"

for before in 'SEED=1 cairn timeout 1h' 'cairn SEED=1'; do
    section "$before before the launcher"
    line="$before mpirun -n 1 $named"
    stopped 1 "$line"
    typed "$line"
    expect_code 0 "$what"
    expect_case 1 "$out" 1
done

section "a rehearsal takes the launcher's line"
typed "cairn rehearse --until 6 mpirun --oversubscribe -n 2 $(reachable "$jobs/heat") --size 16 --steps 10"
expect_code 0 "$what"
expect_text "$out" 'the restart is exact' "$what"
report
