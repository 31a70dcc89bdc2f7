#!/usr/bin/env bash
# What `cairn run` tells the launcher, and what it refuses or warns of before: cores for ranks,
# srun's options, a folder that systemd empties. Stand-ins for mpirun, srun, loginctl and busctl say
# what they were called with.
. "$(dirname "$0")/../common.sh"
unset "${!SLURM_@}" "${!SRUN_@}" OMPI_MCA_hwloc_base_binding_policy PRTE_MCA_hwloc_default_binding_policy
unset OMP_PROC_BIND OMP_PLACES KMP_AFFINITY
own=$(grep Cpus_allowed_list /proc/self/status)
if [[ $own =~ [,-] ]]; then
    echo "- ranks get the cores that mpirun gives them"
    cores=(sh -c 'echo "$OMPI_COMM_WORLD_RANK $(grep Cpus_allowed_list /proc/self/status)"')
    run mpirun --allow-run-as-root --oversubscribe -n 2 "${cores[@]}"
    sort "$out" >"$room/plain"
    run "$cairn" run --named-state --dir "$room/dir" -n 2 -- "${cores[@]}"
    sort "$out" | cmp -s - "$room/plain" || show=$out fail "cores: mpirun gives $(cat "$room/plain")"
else
    echo "SKIPPED: one core tells nothing of binding"
fi

mkdir "$room/fake"
chmod 755 "$room" "$room/fake"
cat >"$room/fake/mpirun" <<'MPIRUN'
#!/bin/sh
[ "$1" != --version ] || { echo "mpirun (Open MPI) 4.1.4"; exit; }
[ -z "$WORDS" ] || { printf '<%s>\n' "$@"; exit; }
echo "$@"
MPIRUN
cat >"$room/fake/srun" <<'SRUN'
#!/bin/sh
[ "$1" != --mpi=list ] || { echo pmix; exit; }
echo "cpus per task: ${SRUN_CPUS_PER_TASK-none}; $*"
SRUN
cat >"$room/fake/loginctl" <<'LOGINCTL'
#!/bin/sh
echo "${LINGER_IS-Linger=no}"
LOGINCTL
cat >"$room/fake/busctl" <<'BUSCTL'
#!/bin/sh
echo "b ${REMOVES-true}"
BUSCTL
chmod 755 "$room"/fake/*
export PATH=$room/fake:$PATH

# binds POLICY ARGUMENT...: what mpirun is told last, on three hosts with four slots. "": nothing.
binds() {
    run "$cairn" run --named-state --dir "$room/dir" --start-over --hostfile "$room/hosts" "${@:2}"
    [ -s "$out" ] || fail "${*:2}: no launch"
    [ "$(sed -n 's/.*--bind-to \([a-z]*\).*/\1/p' "$out")" = "$1" ] || show=$out fail "${*:2}: the binding is not '$1'"
}

echo "- which binding"
printf '%s slots=4\n' a b c >"$room/hosts"
binds '' -n 2 -- true
binds '' -n 3 -- true
binds '' -n 1 -- "$tools/plain_ring"
binds none -n 1 -- true
binds none -n 2 -- heat
binds '' -n 12 -- heat
binds core -n 2 --spares 1 -- true
binds '' -n 2 --spares 11 -- true
OMP_PROC_BIND=true binds core -n 2 --spares 11 -- true
binds socket -n 2 --mpirun-args '--bind-to socket' -- heat
binds '' -n 2 --mpirun-args '--map-by slot:PE=2' -- heat
OMPI_MCA_hwloc_base_binding_policy=socket binds '' -n 2 --spares 1 -- true

echo "- a program without MPI is not started on each core in silence"
HWLOC_SYNTHETIC='core:2 pu:1' HWLOC_THISSYSTEM=1 run "$cairn" run --named-state --quiet \
    --dir "$room/serial" -- true
[[ ! $own =~ 0[,-] ]] || expect_text "$err" 'nothing shows that true uses MPI.* started 2 times' "no -n"
run "$cairn" run --named-state --dir "$room/serial" -n 2 -- true
expect_no_text "$err" 'nothing shows' "-n"

echo "- --watch without ranks"
run "$cairn" run --named-state --dir "$room/watch" --watch mpi -n 2 -- sh -c true
expect_text "$err" 'warning: --watch has seen no rank.*leave out --named-state' "a shell script"

echo "- words for mpirun, in quotes or not"
# passes ARGS WORDS...: --mpirun-args ARGS gives mpirun these words.
passes() {
    run env WORDS=1 "$cairn" run --named-state --dir "$room/dir" -n 1 --mpirun-args "$1" -- true
    expect_code 0 "$1"
    printf '<%s>\n' "${@:2}" | cmp -s - <(grep -A $(($# - 2)) -Fx "<$2>" "$out") || show=$out fail "$1: other words"
}
passes "--mine 'A=a b' -x B=\"it's\"" --mine 'A=a b' -x "B=it's"
passes "--mine  A=it's B=c:\\\\d" --mine "A=it's" 'B=c:\\d'

echo "- srun"
run "$cairn" run --named-state --launcher srun --spares 1 --dir "$room/dir" -- true
expect_code 2 "srun and --spares"
expect_text "$err" '--spares needs --launcher mpirun' "srun and --spares"
export SLURM_JOB_ID=7 SLURM_JOB_NODELIST=a SLURM_CPUS_PER_TASK=3
run "$cairn" run --named-state --dir "$room/dir" -n 2 -- true
show=$out expect_text "$out" '--bind-to none' "mpirun with several cores for each task"
run "$cairn" run --named-state --launcher srun --dir "$room/dir" -n 1 -- true
expect_text "$out" '^cpus per task: 3; ' "SLURM_CPUS_PER_TASK"
SRUN_CPUS_PER_TASK=5 run "$cairn" run --named-state --launcher srun --dir "$room/dir" -n 1 -- true
expect_text "$out" '^cpus per task: 5; ' "SRUN_CPUS_PER_TASK"
unset "${!SLURM_@}"

echo "- a folder that is emptied when the user logs out"
user=() user_dir=$room/tmp/dir
if [ "$(id -u)" -lt 1000 ]; then
    user=(setpriv --reuid=12345 --regid=12345 --clear-groups)
    [ "$(id -u)" -eq 0 ] && "${user[@]}" "$cairn" version >/dev/null 2>&1 || {
        echo "SKIPPED: an ordinary user cannot run $cairn here"
        report
    }
fi
# warned FOLDER [COMMAND...]
warned() {
    local folder=$1
    shift
    run "$@" "$cairn" run --named-state --dir "$user_dir" --interval local=5 --local "$folder" -n 1 -- true
    expect_code 0 "--local $folder"
    grep -q 'systemd removes your files there, snapshots included, when you log out' "$err"
}
warned /dev/shm "${user[@]}" || fail "no warning"
expect_text "$err" 'loginctl enable-linger.*RemoveIPC=no' "what to do"
warned /dev/shm/mine "${user[@]}" || fail "no warning for a folder below"
warned /tmp "${user[@]}" && fail "a warning for /tmp"
LINGER_IS=Linger=yes warned /dev/shm "${user[@]}" && fail "a warning for who lingers"
LINGER_IS='' warned /dev/shm "${user[@]}" && fail "a warning for who is not logged in"
REMOVES=false warned /dev/shm "${user[@]}" && fail "a warning where RemoveIPC is off"
if [ "$(id -u)" -eq 0 ]; then
    user_dir=$room/dir
    warned /dev/shm && fail "a warning for root"
fi
report
