#!/usr/bin/env bash
# wide
# covers: src/transparent/image/agent src/foundation/arch/x86_64 tests/mpi/transparent/images/libc
# The agent has considered all that the glibc of Debian's newest suite offers: each function with an
# id, each old version of a function that it wraps, and each function of the vDSO. What it leaves
# alone is in libc/considered.txt, with the reason.
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../../common.sh"
here=$(cd "$(dirname "$0")" && pwd)/libc
# shellcheck source=tests/mpi/transparent/images/libc/newest.bash
. "$here/newest.bash"

agent=$build/libexec/cairn/libcairn-agent.so
[ -f "$agent" ] || skip "this build has no --transparent"
[ "$(uname -m)" = x86_64 ] || skip "its list of glibc's functions and versions is only for x86-64"
unpack_newest_debian
export LC_ALL=C
cd "$room" || exit 1
platform=$(gcc -print-multiarch)
libraries=$newest/usr/lib/$platform
compile=(gcc -D_GNU_SOURCE -isystem "$newest/usr/include" -isystem "$newest/usr/include/$platform")

# The others are included by these, or only say that they are obsolete.
sed -E "s,^./usr/include/($platform/)?,," "$newest/headers" |
    grep -Ev '^(bits/|finclude/|gnu/(stubs|lib-names)|regexp|sys/(elf|vm86))' | sed 's/.*/#include <&>/' >all.c
"${compile[@]}" -E -P -o all.i all.c && "${compile[@]}" -fsyntax-only -aux-info prototypes all.c ||
    give_up "the headers cannot be compiled"
awk -f "$here/ids.awk" all.i prototypes | sort -u >declared

# functions FILE: the address and the name of each, with its version.
functions() {
    nm --dynamic --defined-only --with-symbol-versions "$1" | awk '$2 ~ /[TWi]/ && !/PRIVATE/ { print $1, $3 }'
}
functions "$libraries/libc.so.6" >library
sed -n 's/.* \(.*\)@@.*/\1/p' library | sort -u >exported
functions "$agent" | sed 's/.* //; s/@.*//' | sort -u >wrapped

awk '$2 == "id" { print $1 }' declared | comm -12 - exported >with-ids
for name in kill wait4 sigwaitinfo shmctl pthread_kill posix_spawn timer_create sched_getattr pidfd_getpid; do
    grep -qx "$name" with-ids || fail "the search does not find $name"
done
! grep -Ex 'strlen|fopen|read|sin' with-ids || fail "the search finds functions without an id"

{
    comm -23 with-ids wrapped
    # A function without a prototype may take anything.
    cut -d' ' -f1 declared | sort -u | comm -13 - exported | grep -v '^_' | comm -23 - wrapped
    # A wrapper hides all versions of its name, and calls only the newest one.
    awk 'FILENAME == "wrapped" { wrapped[$1]; next } { name = $2; sub(/@.*/, "", name) }
        pass == 1 && /@@/ { newest[name] = $1 }
        pass == 2 && name in wrapped && name in newest && $1 != newest[name] { print $2 }' \
        wrapped pass=1 library pass=2 library
    # A restore under another kernel redirects only the functions that it knows.
    strings "$libraries"/ld-linux* | grep '^__vdso_' | sort -u >vdso
    strings "$agent" | grep '^__vdso_' | sort -u | comm -23 vdso -
} | sort -u >open
[ -s vdso ] || fail "the search finds no function of the vDSO"

grep -v '^#' "$here/considered.txt" | tr -s ' ' '\n' | grep . | sort >considered
for name in $(comm -23 open considered); do
    fail "glibc $release has $name: wrap it in the agent, or say in libc/considered.txt why that is not needed"
done
for name in $(comm -13 open considered); do
    fail "libc/considered.txt need not list $name"
done

# The agent declares the newer functions itself.
"${compile[@]}" -fsyntax-only -Wall -Werror -I "$top/src" -include all.c \
    -x c "$top/src/transparent/image/agent/library.h" 2>errors || show=errors fail "the declarations are not glibc's"
echo "$(wc -l <with-ids) functions have an id, and the agent wraps $(comm -12 with-ids wrapped | wc -l) of them"
report
