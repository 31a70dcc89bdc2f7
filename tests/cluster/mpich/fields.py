"""mpi4py with parallel h5py: one file is opened again and again, and grows by collective and
independent writes. The argument is the number of parts."""
import sys

import h5py
import numpy
from mpi4py import MPI

world = MPI.COMM_WORLD
width, rows = 4000, 10
mine = slice(world.rank * width, (world.rank + 1) * width)
random = numpy.random.default_rng(world.rank)

for part in range(int(sys.argv[1])):
    with h5py.File("fields.h5", "a" if part else "w", driver="mpio", comm=world) as file:
        shape = (rows, world.size * width)
        growing = file.create_dataset(f"growing{part}", (0, shape[1]), "f8", maxshape=shape, chunks=(1, width))
        packed = file.create_dataset(f"packed{part}", shape, "i4", chunks=(5, width), compression="gzip")
        total = file.require_dataset("total", shape[1:], "f8")
        for step in range(rows):
            row = numpy.sort(random.random(100 * width))[::100]
            row = world.sendrecv(row, (world.rank + 1) % world.size)
            growing.resize(step + 1, 0)
            with growing.collective:
                growing[step, mine] = row
            with packed.collective:
                packed[step, mine] = (row * 100).astype("i4")
            total[mine] = total[mine] + row if part or step else row
            file.attrs["step"] = step
            file.flush()
        largest = world.allreduce(total[mine].max(), MPI.MAX)
        if world.rank == 0:
            print(part, repr(largest), flush=True)
