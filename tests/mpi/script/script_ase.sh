#!/bin/bash
# ASE drives LAMMPS on two ranks, through the launcher's streams and files, and through i-PI's socket.
# wide
# covers: src/transparent/standin/joined src/transparent/journal/contacts.c
# shellcheck source=tests/mpi/script/connected.bash
. "$(dirname "$0")/connected.bash"
command -v lmp >/dev/null || skip "there is no LAMMPS"
/usr/bin/python3 -c 'import ase' 2>/dev/null || skip "there is no ASE"

cat >"$driver" <<'END'
#!/usr/bin/python3
import os, subprocess, sys, time
from ase import units
from ase.build import bulk
from ase.calculators.lammpsrun import LAMMPS
from ase.calculators.socketio import SocketIOCalculator
from ase.md.verlet import VelocityVerlet

atoms = bulk("Ar", cubic=True) * 3
atoms.rattle(0.1, seed=1)
if sys.argv[1] == "files":
    atoms.calc = LAMMPS(command="mpirun -n 2 lmp", keep_alive=True, pair_style="lj/cut 6",
                        pair_coeff=["* * 0.0104 3.4"])
else:
    name = f"cairn-test-{os.getpid()}"
    atoms.write("atoms", format="lammps-data")
    atoms.calc = SocketIOCalculator(unixsocket=name)
    atoms.calc.server = atoms.calc.server or atoms.calc.launch_server()
    engine = subprocess.Popen("mpirun -n 2 lmp -log none >/dev/null 2>&1", shell=True, stdin=subprocess.PIPE, text=True)
    engine.stdin.write("units metal\natom_modify map yes\nread_data atoms\nmass 1 40\npair_style lj/cut 6\n"
                       f"pair_coeff * * 0.0104 3.4\nfix 1 all ipi {name} 2000 unix\nrun 1000\n")
    engine.stdin.close()
dynamics = VelocityVerlet(atoms, 5 * units.fs)
for number in range(1, 6):
    while number > 1 and not os.path.exists(f"{os.environ['gates']}/{number}"):
        time.sleep(0.05)
    dynamics.run(3)
    print("total", repr(atoms.get_total_energy()), file=open("log", "a"))
if sys.argv[1] == "files":
    atoms.calc.clean(force=True)
else:
    atoms.calc.close()
    engine.wait()  # also without Cairn it fails, by SIGPIPE or by its next read
END

for way in files socket; do
    begins "ASE with $way" <<<"$driver $way" && continues_after_kill_and_stop lmp
done
report
