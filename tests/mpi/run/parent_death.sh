#!/usr/bin/env bash
# A process that has asked for SIGKILL at its parent's death may also get it from outside. Only that
# rolls the job back.
# shellcheck source=tests/basic/common.sh
. "$(dirname "$0")/../../basic/common.sh"
command -v python3 >/dev/null || skip "there is no python3"

cat >"$work/tied.py" <<'END'
import ctypes, os, signal, sys, threading, time

PR_SET_PDEATHSIG = 1
way, gate = sys.argv[1:]
reader, writer = os.pipe()


def tie():
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


def note(text):
    with open("results.txt", "a") as results:
        print(text, file=results)


def work():
    tie()
    note("first")
    os.write(writer, b"x")
    while not os.path.exists(gate):
        time.sleep(0.02)
    note("second")


def fork(action):
    pid = os.fork()
    if pid == 0:
        action()
        os._exit(0)
    return pid


def start_worker_and_leave():
    fork(work)
    os.read(reader, 1)


def await_workers_end():
    os.close(writer)
    while os.read(reader, 1):
        pass


if way == "main":
    work()
elif way == "waits":
    os.waitpid(fork(work), 0)
elif way == "reads":
    fork(work)
    await_workers_end()
elif way == "thread-ends":
    threading.Thread(target=start_worker_and_leave).start()
    while threading.active_count() > 1:
        time.sleep(0.02)
    note("signal %d" % os.WTERMSIG(os.wait()[1]))
elif way == "parent-ends":
    os.waitpid(fork(start_worker_and_leave), 0)
    await_workers_end()
    note("gone")
END

# begin_way WAY
begin_way() {
    rm -f "$results" "$room/open"
    : >"$room/err"
    line=(cairn --interval off --dir "$1" python3 tied.py "$1" "$room/open")
    start "${line[@]}"
}

# end_way LINE...
end_way() {
    finish
    expect_code 0 "$what"
    expect_lines "$results" "$what" "$@"
}

# The worker is the one process of the program that has no child.
kill_worker() {
    local process
    for process in $(pgrep -f "^[^ ]*python3 tied.py .* $room/open"); do
        pgrep -P "$process" >/dev/null || worker=$process
    done
    kill -KILL "$worker"
    : >"$room/open"
}

for way in waits reads main; do
    what="a kill from outside ($way)"
    begin_way $way
    await_text "$results" first
    kill_worker
    end_way first second
done

what="a kill from outside, after a resume"
begin_way waits
await_text "$results" first
stop_run "$work/waits"
start "${line[@]}"
await "a snapshot of the resumed run" "${as_user[@]}" cairn snapshot waits
kill_worker
end_way first second

what="the thread that has forked the worker ends"
begin_way thread-ends
end_way first 'signal 9'
expect_no_text "$err" . "$what"

what="the worker's parent ends"
begin_way parent-ends
end_way first gone
expect_no_text "$err" . "$what"
report
