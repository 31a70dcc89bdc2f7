#!/usr/bin/env bash
# timeout: 60
# Processes that were launched together, and whose MPI does not know it: each would give the whole
# answer. They end, and say what to do.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"

export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
# Run a command without what mpirun tells the ranks of each other.
cat >"$room/alone" <<'TEXT'
#!/usr/bin/env bash
for name in "${!PMIX@}" "${!OMPI_MCA_@}" "${!PRTE_MCA_@}"; do unset "$name"; done
exec env OMPI_MCA_plm=isolated OMPI_MCA_btl=self,vader "$@"
TEXT
chmod +x "$room/alone"

echo "- by mpirun"
run mpirun --oversubscribe -n 3 "$room/alone" "$jobs/heat" --size 48 --steps 10
[ "$code" -eq 1 ] || fail "three jobs of one process: exit status $code instead of 1"
expect_text "$err" '3 ranks were launched, but this one.s MPI has only 1' "three jobs of one process"
[ ! -s "$out" ] || show=$out fail "an answer of one of three jobs"

echo "- by srun"
run env SLURM_STEP_ID=0 SLURM_STEP_NUM_TASKS=2 SLURM_PROCID=0 OMPI_MCA_plm=isolated "$jobs/heat" --size 48 --steps 10
expect_code 1 "a task of srun"
expect_text "$err" 'srun --mpi=pmix' "a task of srun"

echo "- one process that nobody has launched, in a batch script"
run env SLURM_JOB_ID=1 SLURM_NTASKS=4 OMPI_MCA_plm=isolated "$jobs/heat" --size 48 --steps 10
expect_code 0 "one process alone"
[ -s "$out" ] || fail "one process alone: no answer"
report
