"""mpi4py with numpy's threaded BLAS, a writer thread, h5py, and files that come and go."""
import os
import queue
import sys
import threading

import h5py
import numpy as np
from mpi4py import MPI

comm = MPI.COMM_WORLD
steps = int(sys.argv[1])
matrix = np.random.default_rng(comm.rank).random((160, 160))
lines = queue.Queue()


def write_lines():
    with open(f"sums.{comm.rank}", "w", buffering=1) as sums:
        for line in iter(lines.get, None):
            print(line, file=sums)


writer = threading.Thread(target=write_lines)
writer.start()
with h5py.File(f"rows.{comm.rank}.h5", "w") as output:
    rows = output.create_dataset("rows", (0, 160), "f8", maxshape=(None, 160), chunks=(4, 160))
    for step in range(steps):
        matrix = np.sin(matrix @ matrix)
        comm.Allreduce(MPI.IN_PLACE, matrix[0])
        seen = comm.allgather((step, float(matrix.sum())))
        lines.put(repr(seen))
        if step % 10 != 0:
            continue
        rows.resize(len(rows) + 1, axis=0)
        rows[-1] = matrix[1]
        output.flush()
        if comm.rank == 0:
            np.save("new.npy", matrix)
            os.replace("new.npy", f"matrix.{step}.npy")
            if step >= 20:
                os.remove(f"matrix.{step - 20}.npy")
            print(seen, flush=True)
lines.put(None)
writer.join()
