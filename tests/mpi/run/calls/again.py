"""usage: again.py SECONDS FIRST_SEED COUNT

Each seed draws a command line and its caller, interrupts it, and repeats it or a near miss. That must
leave the files of an undisturbed run without Cairn, or fail and say why.
"""
import contextlib
import os
import random
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

# The program waits between its two halves while the link ../hold exists, which is not its input.
PROGRAM = """#!/bin/sh
exec 3>"$1"
half() {
    read -r word
    echo "output $1 $word"
    echo "row $1" >>table
    echo "result $1" >&3
    echo "state $1" >state.new && mv state.new state
}
half 1
if [ -L ../hold ]; then echo >../ready; fi
while [ -L ../hold ]; do sleep 0.05; done
half 2
"""
SCRIPT = '#!/bin/sh\necho before >>table\nmpirun -n 1 ./sim "$1" && echo after\n'

JOBS = [("", "sim"), ("sh ", "sim"), ("", "steps"), ("mpirun -n 1 ", "sim")]
INPUTS = ["{} </dev/null", "{} <input", "cat input | {}"]
OUTPUTS = ["{} >log", "{} >>log", "{} | tee log", "{} | tee -a log", "{} | gzip -n >log", "{} | sort -r >log",
           'all=$({}) && echo "$all" >log']
CALLERS = ["shell", "shell", "make", "subprocess.run"]
INTERRUPTIONS = ["Ctrl-C", "SIGTERM", "SIGKILL", "SIGKILL after a snapshot"]
REPEATS = ["the same", "the same", "the same", "another spelling", "an activated environment", "another PATH"]


class Case:
    def __init__(self, seed):
        dice = random.Random(seed)
        self.job, self.input, self.output = dice.choice(JOBS), dice.choice(INPUTS), dice.choice(OUTPUTS)
        self.caller, self.interruption = dice.choice(CALLERS), dice.choice(INTERRUPTIONS)
        self.repeat = dice.choice(REPEATS)

    def line(self, prefix, directory):
        before, program = self.job
        command = f"{prefix}{before}{directory}/{program} result"
        return self.output.format(self.input.format(command))

    def start(self, prefix, directory=".", **variables):
        """The caller leads a process group, as a job of an interactive shell does."""
        line = self.line(prefix, directory)
        command = ["bash", "-o", "pipefail", "-c", line]
        if self.caller == "make":
            recipe = line.replace("$", "$$")
            Path("../Makefile").write_text(f"SHELL=bash\n.SHELLFLAGS=-o pipefail -c\nresult: FORCE\n\t{recipe}\nFORCE:\n")
            command = ["make", "-s", "-f", "../Makefile"]
        elif self.caller == "subprocess.run":
            call = "import subprocess, sys; sys.exit(subprocess.run(sys.argv[1:]).returncode)"
            command = [sys.executable, "-c", call, *command]
        with open("../errors", "ab") as errors:
            return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=errors,
                                    process_group=0, env={**os.environ, **variables})


def prepare():
    os.chdir(top)
    shutil.rmtree("work", ignore_errors=True)
    for name in ("ready", "errors"):
        Path(name).unlink(missing_ok=True)
    os.mkdir("work")
    os.chdir("work")
    for name, text in (("sim", PROGRAM), ("steps", SCRIPT), ("input", "one\ntwo\n")):
        Path(name).write_text(text)
        os.chmod(name, 0o755)


def files():
    return {path.name: path.read_bytes() for path in Path().iterdir() if path.is_file()}


def wait_until(condition):
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, Path("../errors").read_text()
        time.sleep(0.02)


def has_ended(caller):
    """A caller may end before the commands that it has started."""
    caller.poll()
    for path in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):  # That process has ended.
            state, _, group = path.read_text().rpartition(")")[2].split()[:3]
            if int(group) == caller.pid and state != "Z":
                return False
    return True


def interrupt(case):
    os.symlink("held", "../hold")
    caller = case.start("cairn ")
    try:
        wait_until(Path("../ready").exists)
        if case.interruption.endswith("snapshot"):
            subprocess.run(["cairn", "snapshot"], stdout=subprocess.DEVNULL, check=True)
        name = "SIGINT" if case.interruption == "Ctrl-C" else case.interruption.split()[0]
        os.killpg(caller.pid, signal.Signals[name])
        wait_until(lambda: has_ended(caller))
    finally:
        os.unlink("../hold")


def repeat(case):
    Path("../errors").unlink()
    if case.repeat == "another spelling":
        return case.start("cairn ", directory=os.getcwd())
    if case.repeat == "an activated environment":
        return case.start("cairn ", VIRTUAL_ENV="/opt/plot", PLOT_HOME="/opt/plot")
    if case.repeat == "another PATH":
        return case.start("cairn ", PATH=os.environ["PATH"] + ":/opt/plot")
    return case.start("cairn ")


def judge(case):
    """Returns what is wrong, or None."""
    prepare()
    assert case.start("").wait(seconds) == 0, Path("../errors").read_text()
    expected = files()
    prepare()
    interrupt(case)
    status = repeat(case).wait(seconds)
    if status != 0 and case.repeat in ("an activated environment", "another PATH"):
        if "differs from this command in" not in Path("../errors").read_text():
            return f"status {status} without the cause"
        status = case.start("cairn ").wait(seconds)  # The refusal has spoiled nothing.
    if status != 0:
        # make deletes its target when it gets the signal, which may be just after the last snapshot.
        is_named = case.caller == "make" and "/result, which the program had open" in Path("../errors").read_text()
        return None if is_named else f"status {status}"
    got = files()
    wrong = [f"{name} has {got.get(name)!r}, and not {expected.get(name)!r}"
             for name in sorted({*expected, *got}) if expected.get(name) != got.get(name)]
    return "; ".join(wrong) or None


def main():
    failures = 0
    for seed in range(first, first + count):
        case = Case(seed)
        if wrong := judge(case):
            failures += 1
            print(f"FAILED: seed {seed}: {vars(case)}: {wrong}\n{Path('../errors').read_text()}", flush=True)
    print(f"{count} interrupted lines, {failures} failures")
    return failures > 0


seconds, first, count = map(int, sys.argv[1:])
top = os.getcwd()
sys.exit(main())
