#!/bin/bash -p
#SBATCH --requeue --job-name job.sh
#SBATCH -N2
exec /usr/bin/cairn slurm-job run "$0"
#cairn format=1
#cairn name=job.sh
#cairn cwd=/home/ada
#cairn header=#SBATCH -N2
#cairn script=#!/bin/sh
#cairn script=#SBATCH -N2
#cairn script=mpirun ./solver "$1"
#cairn argument=a\nb
#cairn option=grace=90
#cairn own-log=1
#cairn path=/usr/bin:/bin
#cairn parent=/home/ada/.cairn
#cairn index=/home/ada/.local/state/cairn/jobs
#cairn cairn=/usr/bin/cairn
#cairn token=0123456789abcdef
#cairn time=1798526000000000000
