#!/bin/bash -l
#SBATCH --job-name=water
#SBATCH --nodes=2
#SBATCH --ntasks-per-node=1
#SBATCH --cpus-per-task=1
#SBATCH --time=00:01:00
#SBATCH --output=job.log
# Replicas of a box of water: minimisation, equilibration and production.
set -euo pipefail

export OMP_NUM_THREADS=$SLURM_CPUS_PER_TASK GMX_MAXBACKUP=-1 GMX_NO_QUOTES=1
mdrun=(gmx_mpi -quiet mdrun -reprod -pin off -dlb no -notunepme)
trap 'echo "ended with status $? after $replica replicas"' EXIT

cd "$SLURM_SUBMIT_DIR"
replica=0
while [ "$replica" -lt "$1" ] && [ ! -e ../enough ]; do
    replica=$((replica + 1))
    mkdir "replica-$replica"
    pushd "replica-$replica" >/dev/null
    cp ../water/water.top .
    for stage in em nvt md; do
        cat ../water/common.mdp "../water/$stage.mdp" | sed "s/SEED/$replica/" >"$stage.mdp"
    done
    gmx_mpi -quiet solvate -cs spc216 -box 2.6 -o start.gro -p water.top &>prepare.txt
    gmx_mpi -quiet grompp -f em.mdp -c start.gro -p water.top -o em.tpr &>>prepare.txt
    srun --mpi=pmix "${mdrun[@]}" -deffnm em
    gmx_mpi -quiet grompp -f nvt.mdp -c em.gro -p water.top -o nvt.tpr &>>prepare.txt
    mpirun -np "$SLURM_NTASKS" "${mdrun[@]}" -deffnm nvt 2>&1 | tee nvt.txt
    gmx_mpi -quiet grompp -f md.mdp -c nvt.gro -t nvt.cpt -p water.top -o md.tpr &>>prepare.txt
    srun --mpi=pmix "${mdrun[@]}" -deffnm md
    echo Potential | gmx_mpi -quiet energy -f md.edr -xvg none -o potential.xvg 2>/dev/null |
        grep '^Potential' | tee -a ../summary.txt
    rm ./*.cpt mdout.mdp
    popd >/dev/null
    echo "round $replica is done"
done
