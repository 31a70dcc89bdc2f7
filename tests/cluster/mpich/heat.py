"""PETSc: implicit steps of the heat equation with four solvers in turn, written by MPI-IO. The
argument is the number of steps."""
import sys

from petsc4py import PETSc

side = 110
matrix = PETSc.Mat().createAIJ([side * side, side * side], nnz=(5, 5))
for row in range(*matrix.getOwnershipRange()):
    i, j = divmod(row, side)
    matrix[row, row] = 4.01
    for a, b in ((i - 1, j), (i + 1, j), (i, j - 1), (i, j + 1)):
        if 0 <= a < side and 0 <= b < side:
            matrix[row, a * side + b] = -1
matrix.assemble()
solution, source = matrix.createVecs()
source.set(1)

output = PETSc.Viewer().createMPIIO("steps.bin", "w")
for step in range(int(sys.argv[1])):
    kind = ("hypre", "bjacobi", "asm", "sor")[step % 4]  # gamg adds in the order of arrival
    solver = PETSc.KSP().create()
    solver.setOperators(matrix)
    solver.getPC().setType(kind)
    solver.solve(source, solution)
    PETSc.Sys.Print(step, kind, solver.getIterationNumber(), repr(solution.norm()))
    solution.view(output)
    source.axpy(0.001, solution)
    solver.destroy()
output.destroy()
