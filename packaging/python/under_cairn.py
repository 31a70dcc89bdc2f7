"""Lets a Python program take part in the Cairn job that it runs in.

Without Cairn, every function does nothing. The file needs only the standard library, so copy it
next to your program. The manual's page is reference/taking-part.md.
"""

import contextlib
import ctypes
import json
import os
import subprocess
import threading

__all__ = ["Error", "active", "hold", "resumes", "snapshot", "status", "stop"]

_this_thread = threading.local()


class Error(RuntimeError):
    """Cairn could not do what was asked."""


def _tools():
    """Returns the directory of Cairn's libraries, which a resume may change, or None."""
    try:
        function = ctypes.CDLL(None).cairn_agent_tools
    except (AttributeError, OSError, TypeError):
        return None
    function.restype = ctypes.c_char_p
    path = function()
    return path and os.fsdecode(path)


def _command():
    """Returns the `cairn` that belongs to this job, which need not be in PATH."""
    for prefix in ("../..", "../../.."):
        path = os.path.normpath(os.path.join(_tools(), prefix, "bin", "cairn"))
        if os.access(path, os.X_OK):
            return path
    return "cairn"


def _start(*arguments):
    pipe = subprocess.PIPE
    return subprocess.Popen((_command(),) + arguments, stdin=pipe, stdout=pipe, stderr=pipe)


def _finish(process, given=None):
    output, errors = process.communicate(given)
    if process.returncode != 0:
        raise Error(os.fsdecode(errors).strip() or "cairn has ended with status %d" % process.returncode)
    return output.decode()


def _is_held():
    """Returns whether this thread has an open hold, or was forked within one that is still open."""
    for holder in getattr(_this_thread, "holders", ()):
        with contextlib.suppress(OSError):
            os.kill(holder.pid, 0)
            return True
    return False


def _request(name, wait):
    if wait and _is_held():
        raise Error("%s() would wait for the hold() around it; give wait=False" % name)
    return _finish(_start(name) if wait else _start(name, "--timeout", "0"))


def active():
    """Returns whether this process runs in a job of Cairn."""
    return _tools() is not None


def resumes():
    """Returns how often the job has been resumed on its way to this point."""
    return int(_finish(_start("status", "--resumes"))) if active() else 0


def status():
    """Returns what `cairn status --json` prints, as a dictionary, or None without Cairn."""
    return json.loads(_finish(_start("status", "--json"))) if active() else None


def snapshot(wait=True):
    """Takes a snapshot. Returns its number, or None without Cairn or without `wait`."""
    output = _request("snapshot", wait) if active() else ""
    return int(output) if output else None


def stop(wait=True):
    """Stops the job after a last snapshot. With `wait`, it returns when the job is resumed."""
    if active():
        _request("stop", wait)


@contextlib.contextmanager
def hold():
    """Keeps snapshots away from the body of a `with` statement."""
    if not active():
        yield
        return
    nested = ["--nested"] if _is_held() else []
    # A line ends the hold, because forked children may keep the pipe open.
    holder = _start("hold", *nested, "/bin/sh", "-c", "echo; read -r line")
    if not holder.stdout.readline():
        _finish(holder)
    holders = vars(_this_thread).setdefault("holders", [])
    holders.append(holder)
    try:
        yield
    finally:
        holders.remove(holder)
        _finish(holder, b"\n")
