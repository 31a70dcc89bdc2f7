#!/usr/bin/env bash
# What `cairn run` tells the launcher, and what it refuses or warns of before: cores for threads,
# srun's options, a folder that systemd empties. Stand-ins for mpirun, srun, loginctl and busctl say
# what they were called with.
. "$(dirname "$0")/../common.sh"
unset "${!SLURM_@}" "${!SRUN_@}" OMPI_MCA_hwloc_base_binding_policy PRTE_MCA_hwloc_default_binding_policy
own=$(grep Cpus_allowed_list /proc/self/status)
if [[ $own =~ [,-] ]]; then
    echo "- real processes of a hostfile may use all cores"
    echo "localhost slots=2" >"$room/hosts"
    run "$cairn" run --dir "$room/dir" --hostfile "$room/hosts" -n 2 -- grep Cpus_allowed_list /proc/self/status
    expect_code 0 "cores"
    [ "$(grep -Fxc "$own" "$out")" -eq 2 ] || show=$out fail "cores: each has $own"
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

# bound WHAT HOSTS ARGUMENTS: whether mpirun is told to bind to nothing
told() {
    local hosts=$1
    shift
    printf '%s\n' "$hosts" >"$room/hosts"
    run "$cairn" run --dir "$room/dir" --hostfile "$room/hosts" "$@" -- true
    expect_code 0 "$*"
    grep -q -e '--bind-to none' "$out"
}

echo "- which binding"
three=$'a slots=4\nb slots=4\nc slots=4'
told "$three" -n 2 || fail "two processes are bound to one core each"
told "$three" -n 3 || fail "one process a host is bound to a part of it"
told "$three" -n 12 && fail "four processes a host are not left to mpirun"
told "$three" -n 2 --mpirun-args '--bind-to core' && fail "what the user chose is overridden"
told "$three" -n 2 --mpirun-args '--map-by slot:PE=2' && fail "PE= and no binding contradict each other"

echo "- words for mpirun, in quotes or not"
# passes ARGS WORDS...: --mpirun-args ARGS gives mpirun these words.
passes() {
    run env WORDS=1 "$cairn" run --dir "$room/dir" -n 1 --mpirun-args "$1" -- true
    expect_code 0 "$1"
    printf '<%s>\n' "${@:2}" | cmp -s - <(grep -A $(($# - 2)) -Fx "<$2>" "$out") || show=$out fail "$1: other words"
}
passes "--mine 'A=a b' -x B=\"it's\"" --mine 'A=a b' -x "B=it's"
passes "--mine  A=it's B=c:\\\\d" --mine "A=it's" 'B=c:\\d'

echo "- srun"
run "$cairn" run --launcher srun --spares 1 --dir "$room/dir" -- true
expect_code 2 "srun and --spares"
expect_text "$err" '--spares needs --launcher mpirun' "srun and --spares"
export SLURM_JOB_ID=7 SLURM_JOB_NODELIST=a SLURM_CPUS_PER_TASK=3
run "$cairn" run --launcher srun --dir "$room/dir" -n 1 -- true
expect_text "$out" '^cpus per task: 3; ' "SLURM_CPUS_PER_TASK"
SRUN_CPUS_PER_TASK=5 run "$cairn" run --launcher srun --dir "$room/dir" -n 1 -- true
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
    run "$@" "$cairn" run --dir "$user_dir" --interval local=5 --local "$folder" -n 1 -- true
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
