"""What happens during some calls. An event adapts a drawn way, and then plays the caller's part."""
import os
import signal
from pathlib import Path

LAST_SIGNAL = signal.SIGRTMIN + 1  # It follows the one that is tested.


class Event:
    """`row` is that of the guide's table for a call that ends otherwise, with `status`."""
    row = status = None

    def __repr__(self):
        return f"{type(self).__name__}({vars(self)})"

    def adapt(self, way):
        pass

    def prepare(self, caller):
        pass

    def accompany(self, caller):
        """Returns further facts."""
        return {}


class Close(Event):
    """The program closes a descriptor, and goes on only when the caller has noticed that."""

    def __init__(self, fd, kind):
        self.fd, self.kind = fd, kind

    def adapt(self, way):
        way.kinds = {fd: "pipe" if kind == "as 1" else kind for fd, kind in way.kinds.items()}
        way.kinds[self.fd] = self.kind
        way.actions = [action for action in way.actions if action[1] != self.fd or action[0] in ("print", "prompt")]
        way.actions += [("close", self.fd), ("meet", 0)]
        way.handed_over = [self.fd]

    def accompany(self, caller):
        caller.wait_until(lambda: caller.is_let_go(self.fd))
        Path("answer").touch()
        return {}


class CloseErrors(Close):
    """Standard error is closed before the descriptor that the caller waits for."""

    def adapt(self, way):
        way.kinds[2] = "pipe"
        way.actions.append(("close", 2))
        super().adapt(way)
        way.handed_over.append(2)

    def accompany(self, caller):
        caller.wait_until(lambda: caller.is_let_go(self.fd))
        facts = {"standard error ends early": caller.is_let_go(2)}
        return {**facts, **super().accompany(caller)}


class Signal(Event):
    def __init__(self, name, is_caught=True, to_group=False, status=None):
        self.number, self.is_caught, self.to_group = signal.Signals["SIG" + name], is_caught, to_group
        if name in ("INT", "TERM", "USR1"):
            self.row, self.status = "signals", status

    def adapt(self, way):
        way.leads_group |= self.to_group
        way.actions += [("catch", int(self.number))] * self.is_caught
        way.actions += [("catch", LAST_SIGNAL), ("meet", LAST_SIGNAL), ("caught", int(self.number))]

    def accompany(self, caller):
        caller.wait_until(Path("ready").exists)
        for _ in range(3 if self.number == signal.SIGRTMIN else 1):  # Such signals are queued.
            (os.killpg if self.to_group else os.kill)(caller.pid, self.number)
        if self.status is None or not caller.has_cairn:
            os.kill(caller.pid, LAST_SIGNAL)
        return {}


class Twin(Event):
    def adapt(self, way):
        way.leads_group, way.has_warning = False, True
        way.actions = [("meet", 0)]

    def accompany(self, caller):
        caller.wait_until(Path("ready").exists)
        status = os.waitstatus_to_exitcode(os.waitpid(caller.start(), 0)[1])
        Path("answer").touch()
        return {"status of the same line": status}


class Spin(Event):
    """A repeat would show, since a further socket cannot roll back."""

    def __init__(self, hard):
        self.hard = hard

    def adapt(self, way):
        way.limits = [("CPU", 1, self.hard)]
        way.kinds[3] = "socket"
        way.actions = [action for action in way.actions if action[1] != 3] + [("read", 3), ("spin", 0)]


class Flood(Event):
    """More goes through a pipe than a file may hold."""

    def __init__(self, limit, is_hard):
        self.limit, self.is_hard = limit, is_hard
        if is_hard:
            self.row, self.status = "a hard `ulimit -f`", 74

    def adapt(self, way):
        way.limits = [("FSIZE", self.limit, *[self.limit] * self.is_hard)]
        way.kinds = {0: way.kinds[0], 1: "pipe", 2: "pipe"}
        way.actions = [("flood", (self.limit >> 20) + 2)]
        way.handed_over = [1]

    def accompany(self, caller):
        count = 0
        while data := os.read(caller.other_ends[1], 1 << 20):
            count += len(data)
        return {"bytes of output": count}


class Start(Event):
    """The plain command is started by `env`, which treats its program as a shell does."""

    def __init__(self, how, row=None, status=None):
        self.how, self.row, self.status = how, row, status

    def adapt(self, way):
        way.outer = way.inner = way.options = []
        way.plain_prefix = ["env"]
        way.program = "witness" if self.how == "read-only" else "./" + self.how

    def prepare(self, caller):
        if self.how == "script":
            Path("script").write_text('exec witness "$@"\n')
            os.chmod("script", 0o755)
        elif self.how == "read-only":
            Path("facts").touch()
            os.chmod(".", 0o555)


EVENTS = [Close(0, "pipe"), Close(0, "socket"), Close(1, "pipe"), Close(1, "socket"), Close(3, "FIFO"),
          Close(4, "pipe"), Close(4, "socket"), Close(9, "locked file"), CloseErrors(4, "pipe"),
          Signal("ALRM"), Signal("QUIT"), Signal("XCPU"), Signal("WINCH"), Signal("PIPE"), Signal("RTMIN"),
          Signal("ALRM", to_group=True), Signal("RTMIN", to_group=True),
          Signal("QUIT", is_caught=False), Signal("ABRT", is_caught=False), Signal("WINCH", is_caught=False),
          Signal("INT", status=85), Signal("TERM", status=85), Signal("USR1"),
          Twin(), Spin(1), Spin(100), Flood(64 << 10, False), Flood(64 << 20, True),
          Start("script"), Start("missing", "a missing program", 2), Start("read-only", "a read-only directory", 73)]
