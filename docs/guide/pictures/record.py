#!/usr/bin/env python3
"""Types a session into a real shell on a pseudo-terminal, and prints it as an animated SVG.

Run it in a directory that has the example program `nbody`, with `cairn` in PATH.
"""
import html
import os
import pty
import re
import select
import sys
import time

RUN = "cairn mpirun -n 2 ./nbody orbit.txt"
# What the screen must end with, and what is typed then.
SESSION = [(r"\$ $", RUN + "\n"), (r"step +300 .*\n", "\x03"), (r"\n\$ $", RUN + "\n"), (r"\n\$ $", "")]
COLUMNS, LINE, CHARACTER, MARGIN, LAST_FRAME_SECONDS = 96, 19, 7.83, 16, 8


def record():
    """Returns the lines of the screen, each with the time at which it was complete."""
    pid, terminal = pty.fork()
    if pid == 0:
        os.execvpe("bash", ["bash", "--norc", "--noediting"], dict(os.environ, PS1="$ ", HISTFILE=""))
    began, lines, rest = time.monotonic(), [], ""
    for awaited, keys in SESSION:
        seen = ""
        while not re.search(awaited, seen):
            if not select.select([terminal], [], [], 120)[0]:
                sys.exit(f"record.py: waited in vain for {awaited!r} after {seen!r}")
            text = os.read(terminal, 4096).decode().replace("\r\n", "\n")
            seen += text
            *complete, rest = (rest + text).split("\n")
            lines += [(time.monotonic() - began, line) for line in complete]
        time.sleep(1 if keys.endswith("\n") else 0)  # for the viewer's eyes
        os.write(terminal, keys.encode())
    os.close(terminal)
    os.waitpid(pid, 0)
    return lines + [(time.monotonic() - began, rest)]


def rows_of(lines):
    """Drops what was erased, such as a progress bar, and wraps as a terminal does."""
    for when, line in lines:
        line = re.sub(r"\x1b\[[0-9;?]*[A-Za-z]", "", line.split("\r")[-1])
        kind = "typed" if line.startswith("$") else "cairn" if "cairn:" in line else "program"
        for start in range(0, max(len(line), 1), COLUMNS):
            yield when, kind, line[start:start + COLUMNS]


def main():
    rows = list(rows_of(record()))
    seconds = rows[-1][0] + LAST_FRAME_SECONDS
    width, height = round(COLUMNS * CHARACTER + 2 * MARGIN), len(rows) * LINE + 2 * MARGIN
    print(f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}">')
    print("<style>text { font: 13px 'DejaVu Sans Mono', Menlo, Consolas, monospace; white-space: pre }")
    print(".typed { fill: #fff; font-weight: bold } .cairn { fill: #7ee2a8 } .program { fill: #c3ccd6 }")
    print("@media (prefers-reduced-motion: no-preference) {")
    for i, (when, _, _) in enumerate(rows):
        # The loop begins with the last frame, so that a still picture shows the whole session.
        print(f"#r{i} {{ animation: r{i} {seconds:.1f}s step-end -{seconds - 3:.1f}s infinite }}",
              f"@keyframes r{i} {{ 0% {{ opacity: 0 }} {100 * when / seconds:.1f}% {{ opacity: 1 }} }}")
    print("}</style>")
    print(f'<rect x="1" y="1" width="{width - 2}" height="{height - 2}" rx="8" fill="#161b22" stroke="#6e7681"/>')
    for i, (_, kind, text) in enumerate(rows):
        print(f'<text id="r{i}" class="{kind}" x="{MARGIN}" y="{MARGIN + 14 + i * LINE}" xml:space="preserve">'
              f"{html.escape(text)}</text>")
    print("</svg>")


main()
