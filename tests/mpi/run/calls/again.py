"""usage: again.py SECONDS FIRST_SEED COUNT

Each seed draws a command line and its caller, interrupts it, and repeats it or a near miss. That must
leave the files of an undisturbed run without Cairn, or fail and say why. The negative seeds are the
fixed cases of BUILDS.
"""
import contextlib
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

# The program waits between its two halves while the link ../hold exists, which is not its input. With
# a second argument it opens its result for each row, and also while it waits.
PROGRAM = """#!/bin/sh
[ "${OMPI_COMM_WORLD_RANK:-${PMI_RANK:-0}}" = 0 ] || exit 0
result=$1 reopens=$2
if [ -z "$reopens" ]; then exec 3>"$result"; fi
half() {
    read -r word
    echo "output $1 $word"
    echo "row $1" >>table
    if [ -z "$reopens" ]; then echo "result $1" >&3; else echo "result $1" >>"$result"; fi
    echo "state $1" >state.new && mv state.new state
}
half 1
if [ -L ../hold ]; then echo >../ready; fi
while [ -L ../hold ]; do
    if [ -z "$reopens" ]; then sleep 0.05; else : >>"$result"; fi
done
half 2
"""
SCRIPT = '#!/bin/sh\necho before >>table\nmpirun -n 1 ./sim "$@" && echo after\n'

JOBS = [("", "sim"), ("sh ", "sim"), ("", "steps"), ("mpirun -n 1 ", "sim"),
        ("mpirun --oversubscribe -n 2 ", "sim")]
INPUTS = ["{} </dev/null", "{} <input", "cat input | {}"]
OUTPUTS = ["{} >log", "{} >>log", "{} | tee log", "{} | tee -a log", "{} | gzip -n >log", "{} | sort -r >log",
           'all=$({}) && echo "$all" >log']
CALLERS = ["shell", "shell", "make", "subprocess.run", "rule of make", "rule of ninja"]
INTERRUPTIONS = ["Ctrl-C", "SIGTERM", "SIGKILL", "SIGKILL after a snapshot"]
REPEATS = ["the same", "the same", "the same", "another spelling", "an activated environment", "another PATH"]
# A rule runs only if its target is missing, so a half-written one is a wrong result. Its tool deletes
# the target after a signal, or after the death of the command by one.
RECIPES = ["{} result", "{} result reopens", "{} other >result"]
OF_RULES = ["Ctrl-C", "SIGTERM", "SIGTERM to cairn", "cairn stop"]
BUILDS = [("rule of make", JOBS[0], RECIPES[0], "SIGTERM to cairn"),
          ("rule of make", JOBS[4], RECIPES[0], "cairn stop"),
          ("rule of make", JOBS[0], RECIPES[2], "cairn stop"),
          ("rule of make", JOBS[0], RECIPES[1], "Ctrl-C"),
          ("rule of make", JOBS[4], RECIPES[1], "Ctrl-C"),
          ("rule of ninja", JOBS[0], RECIPES[0], "Ctrl-C"),
          ("rule of ninja", JOBS[2], RECIPES[0], "Ctrl-C"),
          ("rule of ninja", JOBS[4], RECIPES[0], "Ctrl-C")]


class Case:
    def __init__(self, seed):
        dice = random.Random(seed)
        self.job, self.input, self.output = dice.choice(JOBS), dice.choice(INPUTS), dice.choice(OUTPUTS)
        self.caller, self.interruption = dice.choice(CALLERS), dice.choice(INTERRUPTIONS)
        self.repeat, self.recipe = dice.choice(REPEATS), None
        if seed < 0:
            self.caller, self.job, self.recipe, self.interruption = BUILDS[seed]
        elif self.caller.startswith("rule"):
            self.recipe, self.interruption = dice.choice(RECIPES), dice.choice(OF_RULES)
        if self.recipe:
            self.input = self.output = None
            self.repeat = "the same"

    def line(self, prefix, directory):
        before, program = self.job
        command = f"{prefix}{before}{directory}/{program}"
        if self.recipe:
            return self.recipe.format(command)
        if "$(" in self.output:  # Cairn cannot tell what a shell has kept.
            command = command.replace("cairn ", "cairn --all-lines ", 1)
        return self.output.format(self.input.format(f"{command} result"))

    def start(self, prefix, directory=".", **variables):
        """The caller leads a process group, as a job of an interactive shell does."""
        line = self.line(prefix, directory)
        command = ["bash", "-o", "pipefail", "-c", line]
        if self.caller == "make":
            recipe = line.replace("$", "$$")
            Path("../Makefile").write_text(f"SHELL=bash\n.SHELLFLAGS=-o pipefail -c\nresult: FORCE\n\t{recipe}\nFORCE:\n")
            command = ["make", "-s", "-f", "../Makefile"]
        elif self.caller == "rule of make":
            Path("../Makefile").write_text(f"result:\n\t{line}\n")
            command = ["make", "-s", "-f", "../Makefile"]
        elif self.caller == "rule of ninja":
            Path("../build.ninja").write_text(f"builddir=.ninja\nrule run\n command=exec {line}\n"
                                              "build result: run\n")
            command = ["sh", "-c", "exec ninja -f ../build.ninja >&2"]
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
        if case.interruption == "cairn stop":
            subprocess.run(["cairn", "stop"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=True)
        elif case.interruption == "SIGTERM to cairn":
            os.kill(int(Path(f"/proc/{caller.pid}/task/{caller.pid}/children").read_text()), signal.SIGTERM)
        else:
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


def judge_lost_rows():
    """The tool has deleted a closed file. No resume may succeed without it, and the advice must help."""
    errors = Path("../errors").read_text()
    advice = re.search("`(cairn rm .*)`", errors)
    if not re.search("file result is gone|/result was deleted at the stop", errors) or not advice:
        return "a failure without the cause or the advice"
    if list(Path().glob("result.cairn-aside-*")):
        resume = subprocess.run(["cairn", "resume"], stdin=subprocess.DEVNULL, capture_output=True, text=True)
        if resume.returncode == 0 or "/result was deleted at the stop" not in resume.stderr:
            return f"a resume without the first rows: {resume.stderr}"
    subprocess.run([*advice[1].split(), "--force"], stdout=subprocess.DEVNULL, check=True)
    for path in [Path("table"), *Path().glob("result.cairn-aside-*")]:
        path.unlink()
    return None


def judge_stopped_rule(case):
    """`cairn verify` predicts the resume, and a file that the user has renamed does not come back."""
    if case.recipe == RECIPES[2]:
        os.rename("other", "mine")
        if repeat(case).wait(seconds) == 0 or "/other was removed, moved" not in Path("../errors").read_text():
            return "a renamed file is not named"
        os.rename("mine", "other")
    if case.recipe == RECIPES[0] and case.caller == "rule of ninja":
        verify = subprocess.run(["cairn", "verify"], capture_output=True, text=True)
        if verify.returncode != 0:
            return f"verify: {verify.stdout}{verify.stderr}"
    return None


def judge(case):
    """Returns what is wrong, or None."""
    prepare()
    assert case.start("").wait(seconds) == 0, Path("../errors").read_text()
    expected = files()
    prepare()
    interrupt(case)
    if wrong := judge_stopped_rule(case):
        return wrong
    status = repeat(case).wait(seconds)
    if status != 0 and case.repeat in ("an activated environment", "another PATH"):
        if "differs from this command in" not in Path("../errors").read_text():
            return f"status {status} without the cause"
        status = case.start("cairn ").wait(seconds)  # The refusal has spoiled nothing.
    if status != 0 and case.recipe == RECIPES[1]:
        if wrong := judge_lost_rows():
            return wrong
        status = repeat(case).wait(seconds)
    if status != 0:
        # make deletes its target when it gets the signal, which may be just after the last snapshot.
        is_early = "make" in case.caller and case.interruption in INTERRUPTIONS
        is_named = is_early and "/result, which the program had open" in Path("../errors").read_text()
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
