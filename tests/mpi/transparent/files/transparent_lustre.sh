#!/usr/bin/env bash
# On a mock of Lustre, large files are striped unless the site has seen to that, and none that Cairn
# writes pins much memory: a part, a copy of the program, the journal, or a restored file.
readme_form=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../common.sh"

reports=$room/reports
install -m 666 /dev/null "$reports"
as_user+=("LD_PRELOAD=$(reachable "$tools/preload_lustre.so")" "LUSTRE_ROOT=$room/" "LUSTRE_REPORTS=$reports")

# expect_layout WHAT [START TARGETS STRIPE [POOL]]...
expect_layout() {
    local directory component
    for directory in "$dir"/snapshots "$dir"/transparent/*; do
        for component in "${@:2}"; do
            echo "layout $directory $component"
        done
    done | sort | diff - <(grep -v '^pinned' "$reports" | sort) || fail "$1: the layouts differ"
    : >"$reports"
}

cc -x c -o "$work/large" - <<'END' || give_up "the program does not compile"
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

const char constants[24 << 20] = {1};
static int state[8 << 20];

static void gate(const char *name)
{
    dprintf(1, "at %s\n", name);
    while (access(name, F_OK) != 0) {
        usleep(20000);
    }
}

int main(void)
{
    for (size_t i = 0; i < sizeof state / sizeof *state; i++) {
        state[i] = rand() * 2U;
    }
    gate("begin");
    if (access("end", F_OK) != 0 && truncate("data", 0) != 0) {
        return 1;
    }
    gate("end");
    return 0;
}
END
head -c 24M /dev/urandom | tee "$room/data" >"$work/data" && give "$work"
begin_transparent --interval off -- ./large
await_text "$out" 'at begin'
"${as_user[@]}" "$cairn" snapshot "$dir" || give_up "no snapshot"
touch "$work/begin"
await_text "$out" 'at end' && kill_job
touch "$work/end"
run_transparent --interval off -- ./large
expect_code 0 "the resume"
cmp "$room/data" "$work/data" || fail "the truncated file is not restored"
show=$reports expect_no_text "$reports" '^pinned' "a run with long files"
expect_layout "one target" '0 1 4' '256 4 4' '4096 16 4'

# with_default LAYOUT
with_default() {
    fresh
    LUSTRE_DEFAULT=$1 run_transparent -- true
    expect_code 0 "the default '$1'"
}

with_default '1 flash'
expect_layout "a pool" '0 1 4 flash' '256 4 4 flash' '4096 16 4 flash'
with_default 8
expect_layout "eight targets"
with_default progressive
expect_layout "a progressive default"
report
