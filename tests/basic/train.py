"""Fits a line by stochastic gradient descent. Its arguments and files are those of solver.c."""

import itertools
import os
import random
import sys

if os.path.exists("../saved"):
    sys.exit("train.py: the saved work is lost")
steps = int(sys.argv[2])
random.seed(1)
slope = 0.0
with open(sys.argv[1], "a", encoding="ascii") as log:
    for step in itertools.count(1):
        for _ in range(10000):
            x = random.random()
            slope -= 0.001 * x * (slope * x - random.gauss(3 * x, 1))
        for file in log, sys.stdout:
            print("step", step, slope, file=file, flush=True)
        if step == steps or (steps == 0 and os.path.exists("../enough")):
            break
