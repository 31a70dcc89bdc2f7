#!/bin/bash
# One job step runs different commands, which a file for --multi-prog lists.
#SBATCH --job-name=multiprog
#SBATCH --nodes=2
#SBATCH --ntasks=3
#SBATCH --time=02:00:00

{
    echo "# task command"
    echo "0   solver ocean.dat 80 0 4"
    echo "1-2 solver ice-%o.dat 8%t 1 3"
} >coupled.conf
srun --label --multi-prog coupled.conf >coupled.unsorted
sort coupled.unsorted && rm coupled.unsorted
