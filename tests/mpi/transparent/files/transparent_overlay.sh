#!/usr/bin/env bash
# Mapped files are saved and roll back although /proc/PID/maps has other inodes than stat does.
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../common.sh"

cc -x c -o "$work/count" - <<'END' || give_up "the program does not compile"
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

static void gate(const char *name)
{
    dprintf(1, "at %s\n", name);
    while (access(name, F_OK) != 0) {
        usleep(20000);
    }
}

int main(void)
{
    const int fd = open("layered-removed", O_RDWR);
    char *named = mmap(NULL, 1, PROT_READ | PROT_WRITE, MAP_SHARED, open("layered-named", O_RDWR), 0);
    char *removed = mmap(NULL, 1, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    char found = 0;

    unlink("layered-removed");
    gate("begin");
    ++*named, ++*removed;
    gate("end");
    return read(fd, &found, 1) != 1 || printf("counted %c %c\n", *named, found) < 0;
}
END
echo 0 | tee "$work"/layered-{named,removed} >/dev/null && give "$work"
as_user+=("LD_PRELOAD=$(reachable "$tools/preload_old_overlay.so")")
begin_transparent -n 1 --interval off -- ./count
await_text "$out" 'at begin'
"${as_user[@]}" "$cairn" snapshot "$dir" || give_up "no snapshot"
touch "$work/begin"
await_text "$out" 'at end' && kill_job
touch "$work/end"
run_transparent -n 1 --interval off -- ./count
expect_code 0 "the resume"
expect_text "$out" '^counted 1 1$' "the resume"
report
