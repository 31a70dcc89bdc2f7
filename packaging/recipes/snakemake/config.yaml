# A profile for Snakemake 7, with the directory of `cairn sbatch --print-path` first in PATH.
# A rule's runtime, in minutes, is the limit of one start, and not of the whole task.
cluster: sbatch --parsable --cpus-per-task={threads} --time={resources.runtime}
cluster-cancel: scancel
default-resources: runtime=240
jobs: 100
