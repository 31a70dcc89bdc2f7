#!/usr/bin/env bash
# A start, a stop and a resume do no needless work. The work is counted, and not timed.
# shellcheck disable=SC2016 # the user's shell expands the lines
# shellcheck source=tests/mpi/run/runs.bash
. "$(dirname "$0")/runs.bash"

section "the start does not search the environment for each variable"
cc -shared -fPIC -x c - -o "$room/count.so" <<'END' || give_up "compiling"
#define _GNU_SOURCE
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
char *getenv(const char *name)
{
    static int calls;
    if (++calls == 3000)
        write(2, "too many searches\n", 18);
    for (char **at = environ; at != NULL && *at != NULL; at++)
        if (strncmp(*at, name, strlen(name)) == 0 && (*at)[strlen(name)] == '=')
            return *at + strlen(name) + 1;
    return NULL;
}
END
chmod a+r "$room/count.so"
mapfile -t variables < <(seq -f 'SERVICE_%g_PORT=/80' 3000)
typed "LD_PRELOAD=$room/count.so cairn true" "${variables[@]}" ASAN_OPTIONS=verify_asan_link_order=0:detect_leaks=0
expect_code 0 "$what"
expect_no_text "$err" 'too many' "$what"

section "a stop reads the journal once, however many open files are removed"
cat >"$work/spill" <<'END'
#!/bin/bash
for ((i = 0; i < $1; i++)); do exec {fd}>"run-$i"; echo data >&$fd; done
rm run-*
exec ./sim "$1"
END
chmod 755 "$work/spill"
for files in 1 600; do
    stopped $files "cairn --dir cairn-$files ./spill $files; echo \$? >status; grep rchar /proc/\$\$/io >read-$files"
    expect_text "$work/status" '^85$' "$what"
    typed "rm -r cairn-$files"
done
read -r _ few <"$work/read-1" && read -r _ many <"$work/read-600"
[ $((many - few)) -lt 50000000 ] || fail "$what: $((many - few)) more bytes are read"

section "the only rank starts no MPI"
echo 'read -r _ _ _ companion _ </proc/$PPID/stat; cat /proc/$companion/maps' >"$work/maps.sh"
for line in 'cairn sh maps.sh' 'cairn mpirun -n 1 sh maps.sh'; do
    typed "$line"
    expect_text "$out" 'cairn-companion' "$what: $line"
    expect_no_text "$out" '/mca_' "$what: $line"
done

# MADV_COLLAPSE is of Linux 6.1.
if grep -qs '\[madvise\]' /sys/kernel/mm/transparent_hugepage/enabled && [ "$(getconf PAGESIZE)" -eq 4096 ] &&
    printf '6.1\n%s\n' "$(uname -r)" | sort -CV; then
    section "a restore fills huge pages, but leaves no mark and makes no hole resident"
    cat >"$work/fill.py" <<'END'
import mmap, os, re
memory = mmap.mmap(-1, 256 << 20, flags=mmap.MAP_PRIVATE)
memory[: 64 << 20] = b"x" * (64 << 20)
memory[200 << 20] = 1
os.system("./sim 1 >/dev/null")
maps = open("/proc/self/smaps").read()
total = lambda name: sum(map(int, re.findall(rf"^{name}: *(\d+)", maps, re.M))) >> 10
print(memory[: 64 << 20].count(b"x") >> 20, total("AnonHugePages") >= 32, total("Anonymous") < 96, " hg" in maps)
END
    stopped 1 'cairn python3 fill.py'
    typed 'cairn python3 fill.py'
    expect_text "$out" '^64 True True False$' "$what"
fi
report
