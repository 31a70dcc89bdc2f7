"""Runs count.sh in a function that submitit submits, and writes what that returns."""
import pathlib
import subprocess

import submitit

executor = submitit.AutoExecutor(folder="submitted", cluster="slurm")
executor.update_parameters(timeout_min=1)
job = executor.submit(subprocess.check_output, ["./count.sh"])
pathlib.Path("result").write_bytes(job.result())
