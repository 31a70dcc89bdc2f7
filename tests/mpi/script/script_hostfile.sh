#!/usr/bin/env bash
# Steps on the hosts of a hostfile: their mapping, a recovery in place, and a host that is lost.
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"
use_named_hosts
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
as_user=(env -C "$work" "TEST_OWNER=$room" "where=$tools/plain_whereabouts") # only root can make hosts

write_job <<'JOB'
printf 'stone slots=2\nmoss slots=2\n' >hosts
mpirun --hostfile hosts --map-by node -n 3 "$where" --until open | sort || exit
JOB
touch "$work/open"
run "${as_user[@]}" "$job"
grep '^rank . of 3' "$out" >"$room/plain"
expect_text "$room/plain" '^rank 1 of 3 .* on moss ' "the script without Cairn"

echo "- a spare takes the place of a rank"
fresh
begin_transparent --spares 1 --interval off -- "$job"
await_step 1
await_text "$(step_dir 1)/stdout" waiting
kill -USR1 "$(supervisor_of 1)"
await "a snapshot" has_committed "$(step_dir 1)"
in_step 1 kill_program 2 plain_whereabou
show=$(step_dir 1)/log/mpirun.log
await_text "$(step_dir 1)/log/mpirun.log" 'recovered in place'
touch "$work/open"
finish
expect_code 0 "a recovery in place"
grep '^rank . of 3' "$out" | grep -v '^rank 2' | diff - <(grep -v '^rank 2' "$room/plain") || fail "another placement"
has_lines "$out" '^rank 2 of 3' 1 || fail "rank 2 is missing"

echo "- a host is lost"
fresh
cat >>"$job" <<'JOB'
mpirun --host stone,moss "$where" | sort
JOB
begin_transparent -- "$job"
await_step 1
companion=$(in_step 1 companion_of 1)
must_kill "$(ps -o ppid= -p "$companion" | tr -d ' ')" "$companion"
await_text "$(step_dir 1)/log/mpirun.log" 'placement relaxed: 1 rank runs unbound'
touch "$work/open"
finish
expect_code 0 "a lost host"
[ "$(grep -c '^rank .* on stone ' "$out")" = 5 ] || show=$out fail "not all ranks are on the host that is left"
expect_text "$err" 'warning: host moss was lost' "a lost host"

if command -v mpiexec.mpich >/dev/null; then
    echo "- Hydra has the hosts of the run, and loses one"
    fresh
    write_job <<'JOB'
export HYDRA_LAUNCHER=rsh HYDRA_LAUNCHER_EXEC=$OMPI_MCA_plm_rsh_agent
mpiexec.mpich -ppn 1 -outfile-pattern out.%h "$where"
mpiexec.mpich "$where" --until open
mpiexec.mpich -hosts moss,stone -n 2 "$where"
JOB
    printf 'stone slots=2\nmoss slots=1\n' >"$room/hosts"
    begin_transparent --hostfile "$room/hosts" -- "$job"
    await_step 2
    companion=$(in_step 2 companion_of 2)
    must_kill "$(ps -o ppid= -p "$companion" | tr -d ' ')" "$companion"
    await_text "$(step_dir 2)/log/mpirun.log" 'placement relaxed: 1 rank runs unbound'
    touch "$work/open"
    finish
    expect_code 0 "Hydra"
    expect_text "$work/out.moss" '^rank 1 of 2 .* on moss ' "Hydra"
    [ "$(grep -c '^rank .* on stone ' "$out")" = 5 ] ||
        show=$out fail "Hydra: not all ranks are on the host that is left"
fi

echo "- a host with temporary files is lost"
fresh
write_job <<'JOB'
mkdir tmp
mpirun --host stone,moss sh -c 'touch "$PWD/tmp/$OMPI_COMM_WORLD_RANK"' || exit
mpirun --host stone,moss "$where" --until open
JOB
begin_transparent -- "$job"
await_step 2
companion=$(in_step 2 companion_of 1)
must_kill "$(ps -o ppid= -p "$companion" | tr -d ' ')" "$companion"
finish
expect_code 85 "a lost host with files"
expect_text "$err" 'host moss was lost, and steps have temporary files' "a lost host with files"
touch "$work/open"
run_transparent -- "$job"
expect_code 0 "the resume on both hosts"
expect_text "$out" '^rank 1 of 2 .* on moss ' "the resume on both hosts"
expect_none_left "steps on several hosts"
report
