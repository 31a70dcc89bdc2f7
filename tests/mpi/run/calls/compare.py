"""usage: compare.py CAIRN WITNESS PAGE SECONDS FIRST_SEED COUNT

Compares the facts of each call with and without Cairn. A difference must belong to a row of the
page's table, and each row must be seen, unless there are only a few seeds.
"""
import multiprocessing
import os
import re
import shutil
import sys
from pathlib import Path

from ways import Caller, Way

cairn, witness, page = sys.argv[1:4]
seconds, first, count = map(int, sys.argv[4:])


def row_of(way, name, plain, got):
    """Returns the first cell of the row that allows this fact to differ."""
    if name in ("pid", "parent", "group", "session"):
        return "process ids"
    if name in ("variable LD_PRELOAD", "variable UCX_VFS_ENABLE"):
        return "variables"
    if name == "no new privileges":
        return "privileges"
    if name.startswith("file cairn-"):
        return "files"
    if way.event.status is not None:
        return way.event.row if ends_as_its_row_says(way, got) else None
    if way.event.row == "signals" and " caught " in name and got[name] == "0":
        return "signals"
    if name == "status of the same line" and got[name] == 2:
        return "the same line twice"
    if name == "standard error ends early":
        return "messages"
    if name == "died of a signal" and plain[name]:
        return "death by a signal"
    if name in ("screen", "typed text") and way.reads_terminal_of_output():
        return "typing into the output"
    if name == "screen" or (way.has_warning and name.endswith(("contents", "nohup.out"))):
        if without_messages(got[name]) == without_messages(plain[name]):
            return "messages"
    if (fd := re.match(r"fd (\d+) ", name)) and is_appended_output(way, int(fd[1]), plain):
        moves = any(verb in ("patch", "shorten", "rewind") and is_appended_output(way, other, plain)
                    for verb, other in way.actions)
        if re.search("kind|flags|tell|measure", name) or moves:
            return "a file opened with `>>`"
    if name == "nohup.out" and any(verb in ("patch", "shorten") for verb, _ in way.actions):
        return "a file opened with `>>`" if ["nohup"] in way.outer else None
    if re.match("fd 0 (kind|flags)", name) and way.kind(0) == "socket":
        return "a socket as input"
    return None


def ends_as_its_row_says(way, got):
    names_limit = "ulimit" not in way.event.row or b"ulimit -f" in got["fd 2 contents"]
    return got["status"] == way.event.status and names_limit


def is_appended_output(way, fd, plain):
    is_output = fd in (1, 2) or way.kinds.get(fd) == "as 1"
    return is_output and int(plain.get(f"fd {fd} flags", "0"), 8) & os.O_APPEND


def without_messages(text):
    """Cairn also ends an incomplete line before it speaks."""
    return re.sub(rb"cairn: .*\n|\r\x1b\[K", b"", text).rstrip(b"\r\n")


def call(way, prefix):
    environment = {name: os.environ[name] for name in ("TMPDIR", "XDG_STATE_HOME")}
    environment["PATH"] = os.environ["PATH"] = os.path.dirname(witness) + ":" + os.environ["PATH"]
    shutil.rmtree("work", ignore_errors=True)
    os.mkdir("work")
    os.chdir("work")
    return Caller(way).call(way.command(prefix, witness), environment, seconds, prefix is not None)


def facts_of(way, prefix):
    with multiprocessing.get_context("fork").Pool(1) as pool:
        return pool.apply(call, (way, prefix))


def main():
    seen, failures = set(), 0
    for seed in range(first, first + count):
        way = Way(seed)
        plain, got = facts_of(way, None), facts_of(way, cairn)
        assert not plain["hangs"], f"seed {seed} hangs without Cairn"
        rows = {name: row_of(way, name, plain, got)
                for name in {**plain, **got} if plain.get(name) != got.get(name)}
        seen.update(rows.values())
        wrong = [name for name, row in rows.items() if row is None]
        if wrong:
            failures += 1
            print(f"FAILED: seed {seed}: {vars(way)}", flush=True)
        for name in wrong[:12]:
            print(f"    {name}: {plain.get(name)!r}, but under Cairn {got.get(name)!r}")
    section = Path(page).read_text().partition("## What differs")[2].split("\n## ")[0]
    listed = set(re.findall(r"^\| ([^|]*) \|", section, re.MULTILINE)[1:])
    for row in seen - listed - {None} | (listed - seen if count >= 100 else set()):
        failures += 1
        print(f"FAILED: the row '{row}' is {'not seen' if row in listed else 'not in the guide'}")
    print(f"{count} calls, {failures} failures")
    return failures > 0


sys.exit(main())
