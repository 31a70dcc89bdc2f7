#!/bin/bash
# A Python environment is made on the node's disk, and a pool of processes runs in it.
#SBATCH --job-name=venv
#SBATCH --cpus-per-task=2
#SBATCH --mem=1G
#SBATCH --time=02:00:00

/usr/bin/python3 -m venv --without-pip "$TMPDIR/env"
# shellcheck source=/dev/null
source "$TMPDIR/env/bin/activate"
cat >"$(python -c 'import site; print(site.getsitepackages()[0])')/model.py" <<'PYTHON'
import subprocess

def evaluate(seed):
    command = ["solver", f"model-{seed}.dat", str(seed), "0", "4"]
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout.split()[-1]
PYTHON
cat >sweep.py <<'PYTHON'
import json, multiprocessing, os, model

print("sweeping")
with multiprocessing.Pool(int(os.environ["SLURM_CPUS_PER_TASK"])) as pool:
    results = pool.map(model.evaluate, [91, 92], chunksize=1)
with open("results.json", "w") as file:
    json.dump(results, file)
PYTHON
python -u sweep.py
python -m json.tool results.json
deactivate
