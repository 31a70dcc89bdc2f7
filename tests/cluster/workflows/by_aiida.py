"""Runs count.sh as a calculation of AiiDA, and writes the file that AiiDA has retrieved."""
import os
import pathlib

from aiida import engine, load_profile, orm, plugins
from aiida.manage.configuration import get_config
from aiida.storage.sqlite_temp import SqliteTempBackend

get_config(create=True)
load_profile(SqliteTempBackend.create_profile("test"))
computer = orm.Computer(
    "cluster", "localhost", transport_type="core.local", scheduler_type="core.slurm", workdir=os.path.abspath("jobs")
).store()
computer.set_minimum_job_poll_interval(2)
computer.configure(safe_interval=0, use_login_shell=False)  # a login shell would reset PATH
outputs, node = engine.run_get_node(
    plugins.CalculationFactory("core.templatereplacer"),
    code=orm.InstalledCode(computer, os.path.abspath("count.sh")).store(),
    template=orm.Dict({"output_file_name": "counted"}),
    metadata={
        "options": {
            "resources": {"num_machines": 1, "num_mpiprocs_per_machine": 1},
            "max_wallclock_seconds": 60,
            "withmpi": False,
        }
    },
)
assert node.is_finished_ok, node.exit_message
pathlib.Path("result").write_text(outputs["retrieved"].get_object_content("counted"))
