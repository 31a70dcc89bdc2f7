"""Draws a way to call the program `witness` from a seed, carries it out, and collects the facts."""
import contextlib
import fcntl
import os
import random
import resource
import select
import shutil
import signal
import socket
import termios
import time
from pathlib import Path

from events import EVENTS, Event

LINES = b"".join(b"line %02d\n" % number for number in range(40))
KINDS = ["file", "file", "updated file", "pipe", "FIFO", "terminal", "socket", "null", "closed"]
INPUT_VERBS = ["read", "read", "read", "drain", "reopen", "map", "rewind", "tell", "measure"]
OUTPUT_VERBS = ["print", "print", "print", "prompt", "patch", "shorten", "rewind", "tell", "measure"]
FUTILE = [("reopen", "FIFO"), ("reopen", "socket"), ("drain", "terminal")]
SIGNALS = [signal.Signals["SIG" + name] for name in
           "HUP INT QUIT TERM PIPE USR1 USR2 ALRM CHLD TSTP TTOU XFSZ WINCH RTMIN".split()]
LIMITS = [("NOFILE", 256), ("STACK", 1 << 20), ("STACK", 1 << 30), ("CPU", 1000), ("AS", 4 << 30),
          ("FSIZE", 1 << 30), ("MEMLOCK", 0), ("DATA", 2 << 30)]
WRAPPERS = [["nohup"], ["nice"], ["env", "-i"], ["time", "-o", "/dev/null"], ["setsid", "-w"],
            ["stdbuf", "-oL"], ["sh", "-c", '"$@"; exit', "sh"],
            ["taskset", "-c", str(min(os.sched_getaffinity(0)))]]
OPTIONS = [[], [], [], [], [], ["--kill", "0@1000"], ["--spares", "1"], ["--container", "env"]]
ENDS = [("exit", status) for status in (0, 0, 0, 0, 0, 0, 1, 3, 66, 70, 75, 130, 137, 255)]
ENDS += [("raise", int(number)) for number in (signal.SIGTERM, signal.SIGSEGV, signal.SIGPIPE)]


def is_input(fd):
    return fd in (0, 3, 63)


class Way:
    def __init__(self, seed):
        dice = random.Random(seed)

        def some(things):
            return dice.sample(things, dice.choice([0, 0, 1, 2]))

        self.kinds = {}
        for fd in [0, 1, 2] + some([3, 4, 9, 63]):
            more = [] if is_input(fd) else ["appended file", "full"] + ["as 1"] * 3 * (fd > 1)
            self.kinds[fd] = dice.choice(KINDS + more)
        self.actions = []
        for fd in dice.choices(list(self.kinds), k=dice.randint(2, 12)):
            verb = dice.choice((INPUT_VERBS if is_input(fd) else OUTPUT_VERBS) * 3 + ["close"])
            if (verb, self.kinds[fd]) not in FUTILE:
                self.actions.append((verb, fd))
        self.actions.append(dice.choice(ENDS))
        self.ignored, self.blocked, self.limits = some(SIGNALS), some(SIGNALS), some(LIMITS)
        self.umask = dice.choice([0o022, 0o022, 0o077, 0o002, 0])
        self.leads_group = dice.random() < 0.5
        self.outer, self.inner = some(WRAPPERS)[:1], some(WRAPPERS)
        if signal.SIGCHLD in self.ignored + self.blocked:  # Some wrappers could not wait then.
            self.outer = self.inner = []
        self.options = dice.choice(OPTIONS)
        if self.actions[-1][0] == "raise":  # What these say of a signal is not Cairn's matter.
            self.outer, self.inner = ([words for words in wrappers if words[0] not in ("setsid", "sh")]
                                      for wrappers in (self.outer, self.inner))
        self.program, self.plain_prefix, self.handed_over = "witness", [], []
        self.has_warning = "--spares" in self.options
        self.event = Event()
        if seed % 3 == 0:
            self.add_event(EVENTS[seed // 3 % len(EVENTS)])
        self.has_warning |= ("raise", signal.SIGSEGV) in self.actions
        if ("raise", signal.SIGSEGV) in self.actions:  # It is repeated, and these cannot roll back.
            self.kinds.update({fd: "pipe" for fd, kind in self.kinds.items()
                               if fd > 2 and kind in ("socket", "terminal")})
        if self.has_warning and "file" in self.kind(2):  # The warning would move all positions.
            self.kinds[2] = "pipe"

    def add_event(self, event):
        """A wrapper that stays would keep the descriptors, and get the signals."""
        self.outer, self.inner = ([words for words in wrappers if words[0] not in ("setsid", "sh", "time")]
                                  for wrappers in (self.outer, self.inner))
        self.event = event
        self.actions.pop()
        event.adapt(self)
        self.actions.append(("exit", 0))

    def kind(self, fd):
        return self.kinds[1] if self.kinds.get(fd) == "as 1" else self.kinds.get(fd)

    def reads_terminal_of_output(self):
        read = [fd for verb, fd in self.actions if verb in ("read", "reopen") and fd > 2]
        return "terminal" in map(self.kind, read) and "terminal" in map(self.kind, (1, 2))

    def command(self, cairn, witness):
        def words(wrappers):
            return [word for name, *rest in wrappers for word in [shutil.which(name), *rest]]

        prefix = [cairn, *self.options] if cairn else self.plain_prefix
        name = self.program if ["env", "-i"] not in self.outer + self.inner else witness
        actions = [str(word) for action in self.actions for word in action]
        return words(self.outer) + prefix + words(self.inner) + [name] + actions


def read_rest(fd):
    data = b""
    while select.select([fd], [], [], 0)[0] and (more := os.read(fd, 65536)):
        data += more
    return data


class Caller:
    """Does what a shell does, in a session of its own."""

    def __init__(self, way):
        self.way = way
        self.given = {}
        self.questions = {}  # the facts that can be had only afterwards
        self.other_ends = {}  # of the descriptors that the caller does not keep
        self.terminal = self.pid = self.command = self.environment = None
        self.has_cairn = False
        os.setsid()
        for fd, kind in way.kinds.items():
            opened = self.open(fd, kind)
            if opened is not None:
                self.given[fd] = fcntl.fcntl(opened, fcntl.F_DUPFD_CLOEXEC, 100)
            if fd in way.handed_over:
                os.close(opened)
        way.event.prepare(self)

    def open(self, fd, kind):
        access = os.O_RDONLY if is_input(fd) else os.O_WRONLY
        if kind == "closed":
            return None
        if kind == "as 1":
            return self.given.get(1)
        if kind in ("null", "full"):
            return os.open("/dev/" + kind, access)
        if kind == "terminal":
            return self.terminal or self.open_terminal()
        if kind == "locked file":
            opened, self.other_ends[fd] = (os.open("lock", access | os.O_CREAT, 0o644) for _ in range(2))
            fcntl.flock(opened, fcntl.LOCK_EX)
            return opened
        if kind.endswith("file"):
            flags = {"file": access, "updated file": os.O_RDWR, "appended file": access | os.O_APPEND}
            return self.open_file(fd, flags[kind])
        return self.open_channel(fd, kind)

    def open_file(self, fd, flags):
        path = Path(f"file-{fd}")
        path.write_bytes(b"" if flags == os.O_WRONLY else LINES)
        opened = os.open(path, flags)
        if self.way.leads_group and is_input(fd):  # An earlier command has used it.
            os.read(opened, 8)
        elif self.way.leads_group:
            os.write(opened, b"earlier\n")
        self.questions[f"fd {fd} position"] = lambda: os.lseek(opened, 0, os.SEEK_CUR)
        self.questions[f"fd {fd} contents"] = path.read_bytes
        return opened

    def open_channel(self, fd, kind):
        if kind == "FIFO":
            os.mkfifo(f"fifo-{fd}")
            reader = os.open(f"fifo-{fd}", os.O_RDONLY | os.O_NONBLOCK)
            writer = os.open(f"fifo-{fd}", os.O_WRONLY)
            os.set_blocking(reader, True)
        elif kind == "socket":
            reader, writer = (end.detach() for end in socket.socketpair())
        else:
            reader, writer = os.pipe()
        if fd in self.way.handed_over:
            self.other_ends[fd] = writer if is_input(fd) else reader
            if is_input(fd):
                return reader
        self.questions[f"fd {fd} contents"] = lambda: read_rest(reader)
        if not is_input(fd):
            return writer
        os.write(writer, LINES)
        os.close(writer)
        return reader

    def open_terminal(self):
        master, self.terminal = os.openpty()
        fcntl.ioctl(self.terminal, termios.TIOCSCTTY, 0)
        os.write(master, LINES)
        echo = b""
        while echo.count(b"\n") < LINES.count(b"\n"):
            echo += os.read(master, 4096)
        self.questions["screen"] = lambda: read_rest(master)
        self.questions["typed text"] = lambda: read_rest(self.terminal)
        self.questions["modes"] = lambda: termios.tcgetattr(self.terminal)
        return self.terminal

    def take_foreground(self):
        signal.signal(signal.SIGTTOU, signal.SIG_IGN)
        if self.terminal:
            os.tcsetpgrp(self.terminal, os.getpgrp())

    def become(self, command, environment):
        way = self.way
        if way.leads_group:
            os.setpgid(0, 0)
            self.take_foreground()
        for number in SIGNALS:
            signal.signal(number, signal.SIG_IGN if number in way.ignored else signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_SETMASK, way.blocked)
        for name, value, *hard in way.limits + [("CORE", 0)]:
            limit = getattr(resource, "RLIMIT_" + name)
            with contextlib.suppress(ValueError):  # The hard limit is lower.
                resource.setrlimit(limit, (value, *(hard or resource.getrlimit(limit)[1:])))
        os.umask(way.umask)
        for fd in map(int, os.listdir("/proc/self/fd")):
            with contextlib.suppress(OSError):  # One was that of the listing.
                os.set_inheritable(fd, False)
        for fd, given in self.given.items():
            os.dup2(given, fd)
        os.execvpe(command[0], command, environment)

    def start(self):
        pid = os.fork()
        if pid == 0:
            try:
                self.become(self.command, self.environment)
            finally:
                os._exit(98)
        return pid

    def wait_until(self, condition):
        while not condition() and not os.waitid(os.P_PID, self.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT):
            time.sleep(0.01)

    def is_let_go(self, fd):
        if self.way.kinds[fd] != "locked file":
            watch = select.poll()
            watch.register(self.other_ends[fd], 0)
            return bool(watch.poll(0))
        with contextlib.suppress(BlockingIOError):
            fcntl.flock(self.other_ends[fd], fcntl.LOCK_EX | fcntl.LOCK_NB)
            return True
        return False

    def call(self, command, environment, seconds, has_cairn):
        self.command, self.environment, self.has_cairn = command, environment, has_cairn
        self.pid = pid = self.start()
        for fd in self.way.handed_over:
            os.close(self.given[fd])
        signal.signal(signal.SIGALRM, lambda *_: os.kill(pid, signal.SIGKILL))
        signal.alarm(seconds)
        seen = self.way.event.accompany(self)
        status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        facts = {"hangs": signal.alarm(0) == 0, "status": status if status >= 0 else 128 - status,
                 "died of a signal": status < 0, **seen}
        self.take_foreground()
        os.chmod(".", 0o755)
        facts.update((name, answer()) for name, answer in self.questions.items())
        for path in Path().iterdir():
            facts[f"file {path}"] = oct(path.stat().st_mode)
        if Path("nohup.out").exists():
            facts["nohup.out"] = Path("nohup.out").read_bytes()
        if Path("facts").exists():
            facts.update(line.split("=", 1) for line in Path("facts").read_text().splitlines())
            known = {str(os.getpid()): "the caller", str(pid): "its child"}
            for name in ("pid", "parent", "group", "session"):
                facts[name] = known.get(facts.get(name), "another")
        return facts
