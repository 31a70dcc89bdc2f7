#!/usr/bin/env bash
# shellcheck disable=SC2034,SC2154 # the variables are shared with the files that it reads
# timeout: 400
# covers: src/foundation/scheduler src/command/scheduler tests/cluster/grid_engine
# covers: src/command/supervisor/launcher/job_files.c src/command/supervisor/monitor/time_limit.c
# Runs in the jobs of a real Grid Engine, where mpirun starts its daemons by qrsh.
plain_environment=yes
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../mpi/common.sh"
# shellcheck source=tests/cluster/hosts.sh
. "$(dirname "$0")/hosts.sh"
# shellcheck source=tests/cluster/grid_engine/cluster.sh
. "$(dirname "$0")/grid_engine/cluster.sh"
require_grid_engine
clean_up_more() {
    end_hosts
}
grid_engine stone moss fern

begin_case() {
    what=$1 work=$room/case-$((cases += 1))
    show=$work/log
    user_directory "$work"
}
cases=0

# submit COMMAND [OPTION OF QSUB...]: the job's shell outlives the signals, and notes the status.
submit() {
    rm -f "$work/status"
    printf '%s\n' 'trap : USR1 USR2' "$1" 'echo $? >status' >"$work/outer.sh"
    id=$(as_cluster_user "$work" qsub -terse -cwd -j y -o log "${@:2}" outer.sh) || give_up "$what: qsub"
}

expect_status() {
    until_true 60 grid_is_over "$id" || give_up "$what: job $id does not end"
    [ "$(cat "$work/status")" = "$1" ] || give_up "$what: the status is not $1"
}

begin_case "a script stops before h_rt, and continues on other hosts"
# The gate is a link, which no rollback of the script's files touches.
cat >"$work/job.sh" <<'EOF'
awk '{ print $1 " slots=" $2 }' "$PE_HOSTFILE" >copy
echo kept >"$TMPDIR/scratch"
echo 'echo once >>submitted' | qsub -cwd -o /dev/null -j y >/dev/null
mpirun sh -c 'until [ -L gate ]; do sleep 0.5; done; echo first'
mpirun hostname | sort | uniq -c | xargs
mpirun -hostfile copy hostname | sort | uniq -c | xargs
cut -d ' ' -f 1 "$PE_HOSTFILE" | sort | xargs
cat "$TMPDIR/scratch" && mktemp >/dev/null
EOF
submit 'cairn bash job.sh >>out' -pe mpi 4 -l h_rt=70 -q all.q@stone,all.q@moss
expect_status 85
ln -s open "$work/gate"
submit 'cairn bash job.sh >>out' -pe mpi 4 -q all.q@moss,all.q@fern
expect_status 0
printf '%s\n' first first first first '2 fern 2 moss' '2 fern 2 moss' 'fern moss' kept | cmp -s - "$work/out" ||
    show=$work/out fail "$what: another output"
until_true 30 test -s "$work/submitted"
[ "$(cat "$work/submitted")" = once ] || fail "$what: the script's qsub has not had one effect"

begin_case "a program has the job's slots, and a last snapshot after a signal"
mpicc -O2 "$top/jobs/examples/nbody.c" -o "$work/nbody" -lm || give_up "no nbody"
lines() {
    [ ! -f "$work/orbit" ] || wc -l <"$work/orbit"
}
has_more_lines() {
    [ "$(lines)" -gt "$1" ]
}
by_notify() {
    on head qdel "$id" >/dev/null
}
# Each host has only this job's processes.
to_all_processes() {
    local name
    for name in stone moss fern; do
        on "$name" ps -o pid= -u ada | on "$name" xargs -r kill -USR2 2>/dev/null
    done
}
for signal in by_notify to_all_processes; do
    before=$(lines) snapshot=$(committed "$work/run")
    submit 'cairn run --transparent --interval off --dir run -- ./nbody orbit 100000000' -pe mpi 2 -notify
    until_true 60 has_more_lines "${before:-0}" || give_up "$what: it does not compute"
    "$signal"
    expect_status 85
    [ "$(committed "$work/run")" != "$snapshot" ] || fail "$what: none $signal"
done
[ "$(grep -c ' slots=1$' "$work/run/log/hosts")" = 2 ] || show=$work/run/log/hosts fail "$what: other hosts"
expect_no_text "$work/log" 'Forwarding|warning' "$what"

begin_case "qrsh is refused with --no-native"
submit "cairn --no-native --script sh -c 'qrsh -inherit -V \$HOSTNAME true'" -pe mpi 2
expect_status 2
expect_text "$work/log" 'qrsh is a launcher that Cairn does not support' "$what"
report
