#!/bin/bash
# Until something fails, a command without a launcher finds its output as it does without Cairn.
# shellcheck disable=SC2016 # the lines are for inner shells
in_memory=yes
# shellcheck source=tests/mpi/script/direct.bash
. "$(dirname "$0")/direct.bash"

alike() {
    compare "$@" && ends_alike
}

alike "a file is patched between two other commands" '{ echo a; $c writer patches; echo b; } >f 2>&1'
alike "a file is mapped, and keeps its position" 'seq 50000 >f; { $c writer maps; echo b; } 1<>f'
alike "it is the very file" '$c sh -c "echo a; wc -c <f; readlink /proc/self/fd/1; cat f || :" >f 2>/dev/null'
alike "it is emptied through another name" '$c sh -c "seq 9; echo x >/dev/stdout; echo y" >f'
# Under Cairn it patches its first bytes only when the copy has them.
write crasher <<END
#!/usr/bin/python3 -S
import ctypes, glob, os, sys, time
os.write(1, bytes(9))
while sys.argv[1] and not any(map(os.path.getsize, glob.glob("$dir/transparent/*/output/rank-*"))):
    time.sleep(0.02)
os.pwrite(1, b"A", 0)
ctypes.string_at(0)
END
alike "a program that always crashes" 'ulimit -c 0; $c crasher "$c" >f 2>/dev/null; [ $? = 139 ]'
alike "devices" '$c sh -c "echo a; echo \$? \$(readlink /proc/\$\$/fd/2) >f" >/dev/full 2>/dev/null'
alike "a closed descriptor" '$c sh -c "echo a; echo \$? >f" >&- 2>/dev/null'
alike "a failed attempt does not bind the next" \
    'try() { $c sh -c "test -f /dev/stdout && echo a && echo b >&2"; }; try 2>&1 | cat; try >f'
alike "a socket" '/usr/bin/python3 -c "import socket, subprocess, sys
ours, theirs = socket.socketpair()
subprocess.run(sys.argv[1:], stdout=theirs, check=True)
print(ours.recv(99))" $c env stat -Lc %F /dev/stdout >f'
alike "a reader leaves" '{ $c yes | head -n 1; echo "${PIPESTATUS[0]}"; } >f 2>&1'
alike "the program outlives it" '{ $c sh -c "yes; exit 7" | head -n 1; echo "${PIPESTATUS[0]}"; } >f 2>&1'
alike "it leaves after the program's end" '{ $c sh -c "touch begun; exec seq 100000" | {
    until [ -z "$c" ] || { [ -e begun ] && grep -qs ^100000 '"$dir"'/transparent/*/output/rank-*; }; do sleep 0.05; done
    }; echo "${PIPESTATUS[0]}"; } >f'
expect_none_left "the end"
report
