"""For transparent_changes.sh: reads files in many ways, writes some, and waits for the file `go`."""

import ctypes
import os
import subprocess
import sys
import time

import helper

RATE = 1
rank = os.environ.get("OMPI_COMM_WORLD_RANK") or os.environ.get("PMI_RANK") or "0"
libc = ctypes.CDLL(None)
libc.fopen.restype = ctypes.c_void_p


def read(path, mode="r"):
    with open(path, mode) as file:
        return file.read()


def write(path, text):
    with open(path, "w") as file:
        file.write(text)


read(f"of-rank-{rank}")
if rank == "0":
    read("odd name #%41")
    read(os.path.abspath("absolute"))
    read("link-out")
    deck = open("read-write", "r+")  # as Fortran does
    read("/".join(["long" * 30] * 3))
    libc.freopen(b"reopened", b"r", ctypes.c_void_p(libc.fopen(b"stdio", b"r")))
    os.close(os.open("at", os.O_RDONLY, dir_fd=os.open("sub", os.O_RDONLY)))
    subprocess.run(["./tool"], cwd="sub", check=True)
    read("after-child")
    os.chdir("sub")
    read("moved")
    read("../parent")
    os.chdir("..")
    ctypes.CDLL("libplugin.so")
    read("../outside")
    read("log")
    read("run/log/events.jsonl")
    large = open("large", "rb")

    read("state")
    read("consumed")
    read("link-state")
    updated = open("updated", "r+")
    os.mkdir("made")
    write("made/new", "1")
    read("made/new")
os.write(2, b"ready\n")  # print() may write the newline after the word of another rank.

while not os.path.exists("go"):
    if rank == "0" and os.path.exists("../write") and os.path.exists("consumed"):
        write("state", "2")
        write("link-state", "2")
        write("made/new", "2")
        print("2", file=updated, flush=True)
        os.remove("consumed")
        print("written", file=sys.stderr, flush=True)
    time.sleep(0.02)
if rank == "0":
    print("rate", RATE, helper.FACTOR)
sys.exit(os.path.getsize("go"))
