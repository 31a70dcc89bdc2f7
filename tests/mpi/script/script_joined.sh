#!/bin/bash
# A step that talks to its script on one host joins it, and the script's snapshots have both.
# covers: src/transparent/standin src/transparent/journal/contacts.c src/command/supervisor/steps/join.c
# shellcheck source=tests/mpi/script/connected.bash
. "$(dirname "$0")/connected.bash"

begins "a FIFO" <<'END' && continues_after_kill_and_stop plain_engine
mkfifo channel
"$driver" fifo &
echo "result: $(mpirun -n 3 "$engine" fifo channel)"
rm channel
END

begins "a port that the kernel has chosen" <<'END' && continues_after_kill_and_stop plain_engine
"$driver" port mpirun -n 2 "$engine"
END

begins "the launcher's input and output" <<'END' && continues_after_kill_and_stop plain_engine
"$driver" stdio sh -c 'mpirun -n 2 "$engine" stdio -; exit'
END

begins "a server that is a step, with CAIRN_JOIN" <<'END' && continues_after_kill_and_stop plain_engine
CAIRN_JOIN=1 mpirun -n 1 "$driver" socket | { read -r && mpirun -n 2 "$engine" socket channel; }
END

if begins "a rank starts a command after two restores" <<'END'; then
mkfifo channel
"$driver" fifo &
mpirun -n 1 sh -c '"$engine" fifo channel; /bin/echo last'
rm channel
END
    continues_after_kill_and_stop plain_engine
fi

# Only this test uses that address, so the port is free.
export address=127.78.$(($$ / 256 % 256)).$(($$ % 256))
begins "datagrams to the script" <<'END' && continues_after_kill_and_stop plain_engine
/usr/bin/python3 -uc 'import os, socket
door = socket.socket(type=socket.SOCK_DGRAM)
door.bind((os.environ["address"], 27878))
print()
for _ in range(5): print(int(door.recv(9)))' | {
    read -r
    mpirun -n 1 bash -c 'for number in 1 2 3 4 5; do
        until [ $number = 1 ] || [ -e "$gates/$number" ]; do sleep 0.05; done
        echo $number >"/dev/udp/$address/27878"; done' </dev/null &
    "$engine" stdio -
    wait
}
END

if begins "steps stay apart if no channel waits for them" <<'END'; then
mkfifo channel
CAIRN_JOIN=0 mpirun -n 1 true
rm channel
/usr/bin/python3 -c 'import os, socket
door = socket.create_server(("127.0.0.1", 0))
link = socket.create_connection(door.getsockname()), door.accept()
os.system("seq 2 | mpirun -n 1 cat | cat")'
END
    ends_as_without_cairn
    [ "$(step_events 1 launch)$(step_events 2 launch)" = 11 ] || fail "$what: a step has joined"
fi

begins "exit statuses and signals" <<'END' && ends_as_without_cairn
export CAIRN_JOIN=1
for number in -1 -2 -3; do
    echo "$number" | mpirun -n 2 "$engine" stdio - >/dev/null 2>&1
    echo "$number gives $?"
done
for signal in TERM KILL; do
    mpirun -n 1 bash -c 'while echo runs; do sleep 0.2; done' >"$signal" &
    until [ -s "$signal" ]; do sleep 0.1; done
    kill -"$signal" $!
    wait $!
    echo "$signal gives $?"
    rm "$signal"
done
END
[ "$(step_events 0 launch)" -eq 1 ] || [ -n "$section" ] || fail "$what: the script has rolled back"

report
