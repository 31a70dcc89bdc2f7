#!/usr/bin/env bash
# A script runs a 32-bit command that changes files. Those changes roll back, and the script is saved
# again once the command has ended.
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../common.sh"

# Each call fails, or leaves other contents, if it is repeated without a rollback.
cat >"$room/old.c" <<'END'
#include "numbers.h"
static long call(long number, long a, long b, long c, long d, long e)
{
    __asm__ volatile("int $0x80" : "+a"(number) : "b"(a), "c"(b), "d"(c), "S"(d), "D"(e) : "memory");
    if (number < 0) __asm__ volatile("int $0x80" : : "a"(__NR_exit), "b"(1));
    return number;
}
#define CALL(name, a, b, c, d) call(__NR_##name, (long)(a), (long)(b), (long)(c), (long)(d), 0)
void _start(void)
{
    const long log = CALL(open, "log", 02001, 0, 0), counter = CALL(openat, -100, "counter", 2, 0);
    const long vector[] = {(long)"vector\n", 7};
    char digit = 0;

    CALL(write, log, "plain\n", 6, 0), CALL(writev, log, vector, 1, 0);
    CALL(pread64, counter, &digit, 1, 1), digit++, CALL(pwrite64, counter, &digit, 1, 1);
    CALL(pread64, counter, &digit, 1, 3), CALL(write, log, &digit, 1, 0), CALL(ftruncate64, counter, 2, 0, 0);
    CALL(mkdir, "made", 0755, 0, 0), CALL(rename, "moved", "made/moved", 0, 0), CALL(unlink, "removed", 0, 0, 0);
    CALL(symlink, "log", "link", 0, 0), CALL(exit, 0, 0, 0, 0);
}
END
cat >"$room/job.sh" <<END
echo started
until [ -e "$room/1" ]; do sleep 0.05; done
"$room/old" || exit 1
echo changed >>log
until [ -e "$room/2" ]; do sleep 0.05; done
END

make_files() {
    : >log && printf 0123 >counter && echo m >moved && echo r >removed
}

# The compiler may have no headers for 32-bit programs.
echo '#include <asm/unistd_32.h>' | gcc -E -dM - 2>/dev/null | grep __NR_ >"$room/numbers.h"
mkdir "$room/plain"
if ! gcc -m32 -O1 -fno-pie -fno-stack-protector -nostdlib -static "$room/old.c" -o "$room/old" 2>/dev/null ||
    ! (cd "$room/plain" && make_files && "$room/old" && echo changed >>log) 2>/dev/null; then
    left_out "32-bit programs: none can be built and run here" && report
fi
(cd "$work" && make_files && give log counter moved removed)

begin_transparent -n 1 --interval 1h -- sh "$room/job.sh"
await_text "$out" '^started$'
take_snapshot
touch "$room/1"
await_text "$work/log" 'changed$'
kill_job

begin_transparent -n 1 --interval 1h -- sh "$room/job.sh"
await_text "$notes" 'from snapshot'
await_text "$work/log" 'changed$'
take_snapshot
touch "$room/2" && finish
expect_code 0 "a 32-bit command"
for name in log counter made link; do
    diff -r "$room/plain/$name" "$work/$name" || fail "$name differs from that of a plain run"
done
report
