#!/usr/bin/env bash
# shellcheck disable=SC2034,SC2154 # the variables are shared with the files that it reads
# timeout: 600
# covers: packaging/recipes/htcondor.sh packaging/recipes/htcondor.sub tests/cluster/htcondor src/transparent/view
# The recipe for HTCondor on a real pool. A job moves between two hosts, and so to other directories
# and users. It ends with the files and the output of a plain run.
plain_environment=yes
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../mpi/common.sh"
# shellcheck source=tests/cluster/hosts.sh
. "$(dirname "$0")/hosts.sh"
# shellcheck source=tests/cluster/htcondor/pool.sh
. "$(dirname "$0")/htcondor/pool.sh"
require_htcondor
clean_up_more() {
    end_hosts
}
condor_pool

work=$room/work gates=$room/gates
mkdir "$work" "$gates"
cp "$top"/packaging/recipes/htcondor.{sh,sub} "$work"
tar -chf "$work/cairn.tar.gz" -I 'gzip -1' -C "$build" ./bin/cairn ./libexec
seq 3 >"$work/input"
cat >"$work/job.sh" <<'END'
set -e
gate() {
    echo "at $1" | tee -a results/log
    until [ -L "$gates/$1" ]; do sleep 0.2; done
}
export -f gate
export gates=$1
mkdir results && ln -s results link
near=$(mktemp) far=$(mktemp -p /tmp)
tee "$near" <input >"$far" && rm input
cat "${_CONDOR_MACHINE_AD:-/dev/null}" >/dev/null
echo first >&2
gate 1
gate 2
mpirun --oversubscribe -n 2 bash -c '[ "$OMPI_COMM_WORLD_RANK" = 1 ] || { gate 3; gate 4; }'
cat "$near" "$far" >link/copies
[ ! -e input ]
gate 5
echo last >&2
END
cp -R "$work" "$room/plain"
user_directory "$work" && user_directory "$room/plain"

pass() {
    local gate
    for gate; do ln -s open "$gates/$gate"; done
}

condor() {
    as_cluster_user "$work" "condor_$1" "${@:2}"
}

describe_hang() {
    tail -n 20 "$work"/job.{log,err} "$room"/condor-*/execute/*/_condor_stderr
}

has_reached() {
    grep -qs "at $2" "$room/condor-$1"/execute/*/results/log
}

checkpoint=$room/condor-head/spool/1/0/cluster1.proc0.subproc0/.checkpoint.tar
has_checkpoint() {
    tar -xOf "$checkpoint" ./results/log 2>/dev/null | grep "at $1" >/dev/null
}

# move_from GATE HOST [OPTION]: the earlier gates are shut, so the job ends only if it keeps its work.
move_from() {
    await_within "$patience" "a checkpoint at $1" has_checkpoint "$1"
    touch "$room/now" # Its files may be ahead of the snapshot of a step that was just starting.
    await_within "$patience" "the next checkpoint" test "$checkpoint" -nt "$room/now"
    rm "$gates"/*
    condor qedit 1 Requirements "Machine == \"$2\"" && condor vacate_job "${@:3}" 1
    await_within "$patience" "the job on $2" has_reached "$2" "$1"
}

pass 1 2 3 4 5
as_cluster_user "$room/plain" bash job.sh "$gates" >"$room/plain/job.out" 2>"$room/plain/job.err" ||
    show=$room/plain/job.err give_up "the plain run"
rm "$gates"/{2,3,4,5}

condor submit htcondor.sub -append "arguments = 3s bash job.sh $gates" -append 'requirements = Machine == "stone"' \
    -append 'request_disk = 500M' || give_up "no job"
move_from 2 moss
pass 2 3
move_from 4 stone -fast
pass 4 5
await_within "$patience" "the job's end" grep -q 'Job terminated' "$work/job.log"
expect_text "$work/job.log" 'return value 0' "the status"
diff -r "$room/plain/results" "$work/results" || fail "the files differ"
diff "$room/plain/job.out" "$work/job.out" || fail "the output differs"
grep -v '^cairn: ' "$work/job.err" | diff "$room/plain/job.err" - || fail "the errors differ"
! grep -v '[.]machine[.]ad' "$work/job.err" | grep -E 'warning|error' || fail "Cairn has warned"
report
