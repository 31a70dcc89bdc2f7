#!/bin/bash
# A batch system sends SIGTERM to every process of a job, also to those that Cairn is just starting.
in_memory=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

# `cairn run` sets this under Slurm.
export CAIRN_TERM=$patience

# In a copy of Cairn a wrapper takes the place of one tool. It waits while $room/hold exists, and
# then puts the tool back and executes it.
mkdir -p "$room/copy/bin" && cp "$cairn" "$room/copy/bin/" && cp -R "$build/libexec" "$room/copy/"
give "$room/copy"
cairn=$room/copy/bin/cairn
cat >"$room/hold.c" <<EOF
#include <stdio.h>
#include <sys/prctl.h>
#include <unistd.h>
__attribute__((constructor)) static void hold(void)
{
    for (; access("$room/hold", F_OK) == 0; usleep(10000))
        prctl(PR_SET_NAME, "held");
}
int main(int argc, char **argv) { return rename("$room/copy/tool", argv[0]) || execv(argv[0], argv); }
EOF
cc -o "$room/wrapper" "$room/hold.c" && cc -shared -fPIC -o "$room/libhold.so" "$room/hold.c" ||
    give_up "cannot build the wrapper"

is_held() {
    job_processes | xargs ps -o comm= -p | grep -qx held
}

# Under Slurm, mpirun has the signal blocked.
cancel_while_held() {
    await "a held process" is_held
    job_processes | xargs ps -o pid=,comm= -p | awk '$2 !~ /^(mpirun|orterun|prterun|mpiexec)/ { print $1 }' |
        xargs kill -TERM
    rm "$room/hold"
    finish
    expect_code 85 "$what"
    expect_no_text "$err" 'warning|killed' "$what"
}

what="a program that has no agent yet"
echo 'int main(void) { for (;;) pause(); }' |
    cc -include unistd.h -x c -o "$room/idle" - -x none -Wl,--no-as-needed "$room/libhold.so"
: >"$room/hold"
begin_transparent -n 1 --interval off -- "$room/idle"
await_step 0
cancel_while_held
has_committed "$dir" || fail "$what: there is no last snapshot"

fresh
write_job <<'JOB'
mpirun -n 1 sh -c "$gated" step
echo after
JOB
begin_transparent --script --interval off -- "$job"
await_text "$out" begins
kill -TERM "$pid" && finish
for tool in keeper loader; do
    what="the $tool of a restore"
    path=$room/copy/libexec/cairn/cairn-$tool
    mv "$path" "$room/copy/tool" && cp "$room/wrapper" "$path" && : >"$room/hold"
    begin_transparent --script --interval off -- "$job"
    cancel_while_held
    [ ! -e "$room/copy/tool" ] || mv "$room/copy/tool" "$path" # the stop may end the wrapper before it has done so
done
open_ranks
run_transparent --script --interval off -- "$job"
expect_code 0 "the last resume"
expect_lines "$out" "the output of the last resume" "step begins" "step ends" after
report
