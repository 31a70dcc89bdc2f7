#!/bin/tcsh
# shellcheck disable=SC1071 # it is not a Bourne shell
# The C shell, as weather and climate models use it.
#SBATCH -J cshell
#SBATCH -n 2
#SBATCH -N 1
#SBATCH -t 02:00:00
#SBATCH -o cshell.o%j

source /usr/share/modules/init/tcsh
module use $HOME/modulefiles
module load solver
limit coredumpsize 0
setenv CASE storm

@ day = 1
foreach steps ("0 1" "2 2" "3 4")
    mpirun -np $SLURM_NTASKS solver-mpi $CASE.dat 17 $steps >& day$day.log
    if ($status != 0) goto failed
    echo "day $day has `wc -l < day$day.log` steps"
    @ day++
end
exit 0

failed:
echo "day $day has failed"
exit 1
