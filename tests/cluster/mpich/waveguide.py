"""Meep: a wave in a bent waveguide. Its field is appended to one parallel HDF5 file. The argument
is the simulated time."""
import sys

import meep

meep.verbosity(0)
glass = meep.Medium(epsilon=12)
simulation = meep.Simulation(
    cell_size=meep.Vector3(16, 16),
    boundary_layers=[meep.PML(1)],
    geometry=[
        meep.Block(meep.Vector3(12, 1, meep.inf), center=meep.Vector3(-2.5, -3.5), material=glass),
        meep.Block(meep.Vector3(1, 12, meep.inf), center=meep.Vector3(3.5, 2), material=glass),
    ],
    sources=[meep.Source(meep.ContinuousSource(wavelength=6.6, width=20), meep.Ez, meep.Vector3(-7, -3.5))],
    resolution=10,
)


def print_field(state):
    print(round(state.meep_time()), repr(state.get_field_point(meep.Ez, meep.Vector3(3.5, 0)).real), flush=True)


simulation.run(
    meep.at_beginning(meep.output_epsilon),
    meep.to_appended("ez", meep.at_every(10, meep.output_efield_z)),
    meep.at_every(10, print_field),
    until=float(sys.argv[1]),
)
