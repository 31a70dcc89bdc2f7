#!/bin/bash
#SBATCH -J cavity
#SBATCH -N 2
#SBATCH -n 2
#SBATCH -t 1
#SBATCH -o job.log
#SBATCH -e job.err
# A driven cavity at several viscosities, from the mesh to the reconstructed fields.

export WM_PROJECT_DIR=/usr/share/openfoam FOAM_ETC=/usr/share/openfoam/etc

runApplication() {
    echo "Running $1 on ${PWD##*/}"
    "$@" >"log.$1" 2>&1 || exit
}

for ((round = 1; round <= $1; round++)); do
    [ ! -e ../enough ] || break
    cp -r cavity "case-$round"
    cd "case-$round" || exit
    sed -i "s/nu 0.01;/nu 0.01$round;/" constant/transportProperties
    runApplication blockMesh
    runApplication checkMesh
    runApplication decomposePar
    scontrol show hostnames "$SLURM_JOB_NODELIST" >machines
    mpirun --hostfile machines -np "$SLURM_NTASKS" -x FOAM_ETC -x WM_PROJECT_DIR icoFoam -parallel >log.icoFoam || exit
    runApplication reconstructPar
    rm -r processor* machines
    grep 'Courant Number' log.icoFoam | tail -n 1 >&2
    cd ..
    echo "round $round is done"
done
