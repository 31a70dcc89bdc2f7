#!/usr/bin/env bash
# What `cairn resume` takes from DIR, and what it refuses. A script stands in for mpirun: it prints
# how it was started and fails, so that the run stays unfinished. life.sh resumes real jobs.
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"
export LC_ALL=C # one argument is not UTF-8

mkdir -p "$room"/{bin,tools,other,work} && cd "$room/work" || exit 1
cat >"$room/bin/mpirun" <<'SCRIPT'
#!/bin/sh
[ "$1" != --version ] || exec echo 'mpirun (Open MPI) 4.1.4'
echo "launch $*"
echo "in $(pwd -P)"
echo "input $(cat)"
env
exit "${STATUS:-3}"
SCRIPT
printf '#!/bin/sh\n' | tee "$room"/bin/{scontrol,sinfo} "$room/tools/solver" >"$room/other/solver"
chmod +x "$room"/bin/* "$room"/{tools,other}/solver
PATH=$room/bin:$PATH
work=$(pwd -P)
dir=$work/cairn-solver

# launches PATTERN... : the last command has launched the job, and each pattern is a line of that.
launches() {
    local pattern
    expect_code 3 "$what"
    for pattern; do
        show=$out expect_text "$out" "^$pattern\$" "$what"
    done
}

lacks() {
    show=$out expect_no_text "$out" "$1" "$what"
}

# refuses STATUS MESSAGE COMMAND...
refuses() {
    run "${@:3}"
    expect_code "$1" "$2"
    expect_text "$err" "$2" "${*:3}"
    [ ! -s "$out" ] || fail "$2: the job was launched"
}

# with_input FILE COMMAND...
with_input() {
    # shellcheck disable=SC2016 # for the inner shell
    run sh -c 'exec "$@" <"$0"' "$@"
}

what="options, variables, directory and input come back"
echo first >input
with_input input env PATH="$room/tools:$PATH" OMP_NUM_THREADS=3 CAIRN_LOST_AFTER=2m CAIRN_TOKEN=secret \
    API_KEY=secret \
    "$cairn" run --named-state -np 3 --interval 1h30m --keep 5 --trace --kill 1@1h --start-over -- solver 'a b' $'\xff'
launches 'CAIRN_KILL=0:1@3[56].*' CAIRN_INTERVAL=1h30m CAIRN_LOST_AFTER=2m
id=$(grep '^CAIRN_RUN=' "$out")
expect_no_text "$dir/invocation.json" secret "$what"
[ "$(stat -c %a "$dir/invocation.json")" = 600 ] || fail "others can read the invocation"
run env -C / "$cairn" resume "$dir"
launches "launch .*-n 3 .* solver a b ." "in $work" 'input first' "$id" CAIRN_INTERVAL=1h30m CAIRN_KEEP=5 \
    CAIRN_TRACE=1 OMP_NUM_THREADS=3 CAIRN_LOST_AFTER=2m "PATH=.*:$room/tools"
lacks CAIRN_KILL=
expect_text "$err" "OMP_NUM_THREADS=3 .*cairn run --named-state -n 3 --interval 1h30m .* -- solver 'a b'" "$what"

what="given options override, and are remembered"
run env OMP_NUM_THREADS=2 "$cairn" resume -n 2 --interval shared=10m,local=1m --local /tmp --without trace \
    --without CAIRN_LOST_AFTER
run env PATH="$room/other:$PATH" "$cairn" resume
launches "launch .*-n 2 .* $room/tools/solver .*" CAIRN_INTERVAL=shared=10m,local=1m CAIRN_KEEP=5 \
    OMP_NUM_THREADS=2 "$id"
lacks 'CAIRN_TRACE=|CAIRN_LOST_AFTER'
run "$cairn" resume --mpirun-args --bogus
run "$cairn" resume
expect_text "$err" "'--bogus' is remembered; .* resume $dir --without mpirun-args" "$what"
run "$cairn" resume --without mpirun-args
lacks bogus
refuses 2 'without nothing: not an option' "$cairn" resume --without nothing
refuses 2 'other arguments make a new run' "$cairn" resume -- solver c
refuses 2 'give one DIR' "$cairn" resume "$dir" solver

what="standard input"
echo second >input
run "$cairn" resume
launches 'input second'
expect_text "$err" 'warning: .* it was started with different standard input' "$what"
rm input
refuses 2 'standard input, cannot be read' "$cairn" resume
# shellcheck disable=SC2016 # for the inner shell
run bash -c '"$0" resume <<<second' "$cairn"
echo unrelated >list
for _ in 1 2; do
    with_input list "$cairn" resume
    launches 'input second'
done

what="a moved DIR"
cp -a "$work" "$room/copy"
refuses 2 'moved or copied out of its working directory' env -C / "$cairn" resume "$room/copy/cairn-solver"
run "$cairn" resume "$room/copy/cairn-solver" --workdir ../copy
launches 'in .*/copy' 'CAIRN_DIR=.*/copy/cairn-solver'
mv "$room/copy" "$room/moved"
run "$cairn" resume "$room/moved/cairn-solver"
launches 'in .*/moved' 'input second'

what="a process of the original, beside a copy of DIR"
CAIRN_RUN=$(sed -n 's/.*"run": "\(.*\)".*/\1/p' "$dir/run.json") CAIRN_DIR=$dir sleep 600 &
original=$!
started+=("$original")
until_true 10 grep -q CAIRN_RUN= "/proc/$original/environ" || fail "$what: it does not start"
run "$cairn" resume "$room/moved/cairn-solver"
grep -q CAIRN_RUN= "/proc/$original/environ" || fail "$what: the copy has killed it"
run "$cairn" resume
wait "$original"
[ $? = 137 ] || fail "$what: the original has not killed it"

what="another allocation"
dir=$work/slurm
first=(env SLURM_JOB_ID=7 'SLURM_JOB_NODELIST=a[1-2]' 'SLURM_TASKS_PER_NODE=3(x2)' SLURM_CPUS_PER_TASK=4)
second=(env SLURM_JOB_ID=8 SLURM_JOB_NODELIST=b SLURM_TASKS_PER_NODE=5)
printf 'a1 slots=3\na2 slots=3\n' >hosts
run "${first[@]}" OMP_NUM_THREADS=4 "$cairn" run --named-state --dir "$dir" -n 6 --hostfile hosts -- true
run "${first[@]}" "$cairn" resume "$dir"
launches "launch .*-n 6 --hostfile $work/hosts .*" OMP_NUM_THREADS=4
refuses 2 'and this is none.* sbatch --ntasks=6 .*resume.sbatch /' "$cairn" resume "$dir"
run "${second[@]}" "$cairn" resume "$dir" --start-over
launches "launch .*-n 5 --hostfile $dir/log/hosts .*"
lacks OMP_NUM_THREADS
id=$(grep '^CAIRN_RUN=' "$out")
what="a requeued job does not start over again"
run "${second[@]}" SLURM_RESTART_COUNT=1 "$cairn" resume "$dir" --start-over --mpirun-args '--host b'
launches "$id"
refuses 2 'may name hosts of the earlier start' "${first[@]}" "$cairn" resume "$dir"

what="a command that others could have written"
dir=$work/cairn-solver
chmod g+w "$dir/invocation.json"
refuses 2 "can be written by other users.* run --dir .* -- solver 'a b'" "$cairn" resume
chmod g-w "$dir/invocation.json"
if chown 65534 "$dir/invocation.json" 2>/dev/null; then
    refuses 2 'belongs to another user' "$cairn" resume
    chown "$(id -u)" "$dir/invocation.json"
fi

what="a damaged or newer file"
echo '{"format":1,"job":[7]}' >"$dir/invocation.json"
refuses 66 'job is wrong' "$cairn" resume
echo '{"format":2}' >"$dir/invocation.json"
refuses 66 'newer Cairn' "$cairn" resume

what="only run.json, as from an earlier release"
dir=$work/old
run "$cairn" run --named-state --dir "$dir" -n 1 -- true x
rm "$dir/invocation.json"
chmod 666 "$dir/run.json"
refuses 2 'run.json can be written by other users' "$cairn" resume "$dir"
chmod 644 "$dir/run.json"
run "$cairn" resume "$dir" -n 2
launches 'launch .*-n 2 .* true x'
expect_text "$err" "has only the run's arguments" "$what"

what="the first format"
install -m 600 "$top/tests/released/invocation.json" "$dir"
run "$cairn" resume "$dir" -n 2
launches 'in /' CAIRN_INTERVAL=10m CAIRN_TRACE=1 OMP_NUM_THREADS=3

what="a stored form"
install -m 600 "$top/tests/released/invocation-in-front.json" "$dir/invocation.json"
run "$cairn" resume "$dir" -n 2
expect_text "$err" ': cairn --interval 10m -n 2 -- true x$' "$what"

what="a stored carrier"
install -m 600 "$top/tests/released/invocation-carrier.json" "$dir/invocation.json"
run "$cairn" resume "$dir" -n 2
launches CAIRN_INTERVAL=10m
lacks 'launcher fork'
expect_text "$err" "MPICH has carried .* Open MPI does; --mpirun-args '-launcher fork' is dropped" "$what"

what="a finished run"
run env STATUS=0 "$cairn" resume "$dir"
expect_code 0 "$what"
refuses 0 'is finished: not started again' "$cairn" resume "$dir"
run "$cairn" resume "$dir" --start-over -- true y
launches 'launch .*-n 2 .* true y'
refuses 1 'holds no run' "$cairn" resume "$room/bin"

report
