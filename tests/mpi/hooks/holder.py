"""A program that holds something which no snapshot can save, and the tools of its hooks.

  holder device PATH [fork]   holds a TUN device that is attached to no interface
  holder postgres             holds a session with a temporary table
  holder ask VERB PID         prints the reply of that process's service thread; status 1 if it has none
  cuda-checkpoint OPTION...   stands in for NVIDIA's tool

The program uses its resource before each of three gates, and logs the result. A file of
$room/faults with the name of a verb makes that verb fail: it contains "error", "hang" or "crash".
With "slow", the verb succeeds after five seconds.
"""
import ctypes
import fcntl
import glob
import os
import signal
import socket
import sys
import threading
import time

ROOM = os.environ["room"]
PR_SET_NAME = 15
TUNGETFEATURES = 0x800454CF
# The states and actions of cuda-checkpoint.
MOVES = {
    "lock": ("running", "locked"),
    "checkpoint": ("locked", "checkpointed"),
    "restore": ("checkpointed", "locked"),
    "unlock": ("locked", "running"),
}


class Device:
    def __init__(self, path):
        self.path, self.total = path, 0
        self.regain()

    def regain(self):
        self.fd = os.open(self.path, os.O_RDWR)

    def release(self):
        os.close(self.fd)

    def add(self, number):
        assert any(fcntl.ioctl(self.fd, TUNGETFEATURES, bytes(4)))
        self.total += number
        return self.total


class Session:
    def __init__(self):
        self.rows = []
        self.regain()

    def regain(self):
        import psycopg2

        self.link = psycopg2.connect("")
        self.cursor = self.link.cursor()
        self.cursor.execute("create temporary table numbers (n int)")
        self.cursor.executemany("insert into numbers values (%s)", self.rows)

    def release(self):
        self.cursor.execute("select n from numbers")
        self.rows = self.cursor.fetchall()
        self.link.close()

    def add(self, number):
        self.cursor.execute("insert into numbers values (%s); select sum(n) from numbers", [number])
        return self.cursor.fetchone()[0]


def serve(listener, resource, turn):
    steps = {"lock": turn.acquire, "checkpoint": resource.release, "restore": resource.regain, "unlock": turn.release}
    state = "running"
    while True:
        with listener.accept()[0] as link:
            verb = link.recv(20).decode()
            if verb in MOVES and MOVES[verb][0] == state:
                steps[verb]()
                state = MOVES[verb][1]
            link.send(state.encode())


def set_name(name):
    ctypes.CDLL(None).prctl(PR_SET_NAME, name.encode())


def hold(kind, path=None, forks=None):
    rank = os.environ.get("OMPI_COMM_WORLD_RANK", os.environ.get("number", "0"))
    log = "log" if rank == "0" else f"log{rank}"

    def pass_gate(number):
        print(f"gate {number}", file=open(log, "a"))
        while not os.path.islink(f"{ROOM}/gate-{number}"):
            time.sleep(0.05)

    print(time.time_ns(), file=open(f"stamp{rank}", "w"))
    pass_gate(0)
    set_name("opening")
    resource = Session() if kind == "postgres" else Device(path)
    if forks and os.fork() == 0:
        set_name("child")
        signal.pause()
    turn = threading.Lock()
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(f"\0{ROOM}/held-{os.getpid()}")
    listener.listen()
    threading.Thread(target=serve, args=(listener, resource, turn), daemon=True).start()
    set_name(f"held-{os.getpid()}")  # a restore keeps it
    for gate in 1, 2, 3:
        with turn:
            print(resource.add(10 * gate), file=open(log, "a"))
        pass_gate(gate)
    with turn:
        print("end", file=open(log, "a"))


def read_name(pid):
    try:
        return open(f"/proc/{pid}/comm").read().strip()
    except OSError:
        return ""


def has_gpu(pid):
    return any("nvidia" in os.path.realpath(path) for path in glob.glob(f"/proc/{pid}/fd/*"))


def ask(verb, pid):
    while read_name(pid) == "opening" and has_gpu(pid):  # its service thread is about to start
        time.sleep(0.01)
    name = read_name(pid)
    if not name.startswith("held-"):
        sys.exit("initialization error")
    if verb in MOVES:
        print(verb, file=open(f"{ROOM}/calls", "a"))
    if os.path.exists(f"{ROOM}/faults/{verb}"):
        fault = open(f"{ROOM}/faults/{verb}").read().strip()
        if fault == "slow":
            time.sleep(5)
        if fault == "hang":
            signal.pause()
        if fault == "crash":
            os.kill(int(pid), signal.SIGSEGV)
        if fault != "slow":
            sys.exit(f"no {verb} today")
    link = socket.socket(socket.AF_UNIX)
    link.connect(f"\0{ROOM}/{name}")
    link.send(verb.encode())
    state = link.makefile().read()  # to the end, so that the program has closed its side
    print(state)
    sys.exit(verb in MOVES and state != MOVES[verb][1])


if sys.argv[0].endswith("cuda-checkpoint"):
    words = sys.argv[1:]
    action = "state" if "--get-state" in words else words[words.index("--action") + 1]
    assert (action == "lock") == ("--timeout" in words)
    ask(action, words[words.index("--pid") + 1])
elif sys.argv[1] == "ask":
    ask(*sys.argv[2:])
else:
    hold(*sys.argv[1:])
