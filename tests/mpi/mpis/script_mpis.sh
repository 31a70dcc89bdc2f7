#!/bin/bash
# Job scripts with the launchers and programs of conda-forge's MPIs.
# wide
# timeout: 900
# covers: src/command/supervisor/steps src/transparent/task src/command/supervisor/translation
# shellcheck disable=SC2016 # the scripts are for inner shells
in_memory=yes
# shellcheck source=tests/mpi/mpis/hydra.bash
. "$(dirname "$0")/hydra.bash"

for mpi in mpich3 mpich5 mvapich; do
    conda_mpi $mpi
    same_as_plain "$mpi: the options of Hydra" lines "$mpi_prefix/bin/mpirun" :
done

# Its mpirun is a shell script, and its ranks are pinned by default.
conda_mpi impi
write intel <<'SCRIPT'
#!/bin/bash
export PATH=$1/bin:$PATH LD_LIBRARY_PATH=$1/lib I_MPI_ROOT=$1 FI_PROVIDER=psm3
lines mpirun
I_MPI_PERHOST=3 I_MPI_PIN_PROCESSOR_LIST=0 try "variables" mpirun -gwdir "$PWD/other" -ordered-output view
try "input for all" mpirun -perhost 2 -genv I_MPI_PIN off -s all sh -c 'view "$(head -n 1)"' <<<line
SCRIPT
same_as_plain "Intel MPI's options" intel "$mpi_prefix"
expect_text "$room/reference.out" '^rank 2 of 3, .*/other, Cpus_allowed_list:.0, ' "$what, without Cairn"

# Open MPI 4 has no such component, so the companions must not get the parameter.
conda_mpi ompi5
mpi_compile ompi5 "$room/bin/where" -D_GNU_SOURCE "$CAIRN_SOURCE/tests/mpi/transparent/plain_whereabouts.c"
write five <<'SCRIPT'
#!/bin/bash
export PATH=$1/bin:$PATH LD_LIBRARY_PATH=$1/lib OPAL_PREFIX=$1
try "programs" mpirun --mca btl self,sm -n 1 -x OWN=first where OWN : -n 2 where OMPI_MCA_btl
SCRIPT
same_as_plain "Open MPI 5's options" five "$mpi_prefix"
expect_text "$room/reference.out" '^rank 2 of 3 program 1 ' "$what, without Cairn"

for mpi in impi mvapich ompi5; do
    survives_mixed $mpi
done

afresh "a launcher's line is a job script"
conda_mpi mpich5
open_gates
run_transparent -- "$mpi_prefix/bin/mpiexec" -l -n 2 "$room/bin/steps_impi" "$gates" 1
expect_code 0 "$what"
expect_count "$out" '^\[0\] phase 1:' 1

for mpi in impi ompi5; do
    what="cairn mpirun of $mpi is one run"
    fresh
    conda_mpi $mpi
    run "${as_user[@]}" "$cairn" --dir "$dir" "PATH=$mpi_prefix/bin:$PATH" "I_MPI_ROOT=$mpi_prefix" mpirun -n 2 echo ran
    expect_code 0 "$what"
    expect_count "$out" '^ran$' 2
    expect_text "$dir/run.json" '"transparent": ?2' "$what"
done
report
