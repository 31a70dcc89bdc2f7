#!/usr/bin/env bash
# A script's mpirun gives the ranks what it gives them without Cairn: one script runs both ways.
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"
unset OMPI_MCA_rmaps_base_oversubscribe PRTE_MCA_rmaps_default_mapping_policy
where=$(reachable "$tools/plain_whereabouts")
export where

write_job <<'JOB'
# Ranks print in any order.
try() {
    echo "== $1"
    "${@:2}" 2>errors | sort
    echo "status ${PIPESTATUS[0]}"
}
says() {
    grep -c -- "$1" errors
}
over=(--map-by slot:OVERSUBSCRIBE)
mkdir -p other bin
printf '#!/bin/sh\necho "found in bin"\n' >bin/tool && chmod +x bin/tool
export KEPT=kept

try "no -n" mpirun "$where" KEPT OMPI_COMM_WORLD_LOCAL_RANK
(
    umask 027 && ulimit -Sn 777 && cd other || exit
    try "directory, limits" mpiexec -np 1 --report-bindings -bind-to core -x "SET=a b" --mca btl self "$where" SET
    says 'bound to\|is not bound'
)
printf 'rank 0=%s slot=%s\nrank 1=%s slot=0\n' "$HOSTNAME" "$(($(hwloc-calc -N core all 2>/dev/null || echo 1) - 1))" \
    "$HOSTNAME" >ranks
try rankfile mpirun --rankfile ranks "$where"
try programs mpirun "${over[@]}" -n 1 -x OWN=first "$where" OWN : -n 2 --wdir "$PWD/other" "$where" KEPT
printf -- '-n 1 echo one\n-n 1 --path %s tool\n' "$PWD/bin" >app
try "--app, --path" mpirun "${over[@]}" --app app
try "--host, --tag-output, --stdin" mpirun --host localhost:3 --bind-to none --tag-output --stdin 2 cat <<<line
try "exit status" mpirun -n 1 sh -c 'exit 7'
try "too few slots" mpirun -n 999 touch started
says 'not enough slots'
try "missing program" mpirun -n 1 ./missing
says missing
try version mpirun --version
ls started 2>/dev/null
exit 0
JOB
run "${as_user[@]}" "$job"
cp "$out" "$room/plain"
expect_text "$room/plain" '^rank 2 of 3 program 1 .*/other ' "the script without Cairn"
fresh
run_transparent --script -- "$job"
expect_code 0 "the script"
diff "$room/plain" "$out" >"$room/differences" || show=$room/differences fail "it differs from plain mpirun"

# With --no-native, what cannot be honoured is refused, and nothing is started.
write_job <<'JOB'
for option in --xterm=0 --no-such-option '--hostfile missing'; do
    mpirun $option -n 1 touch started
    echo "status $?"
done
mpirun -n 1 --timeout 1 sleep 1000 && echo "no time limit"
echo "$HOSTNAME slots=3" >hosts
mpirun --hostfile hosts --bind-to none "$where" --until open &
until [ -e rewrite ]; do sleep 0.1; done
echo "nowhere slots=1" >hosts
echo rewritten
wait
JOB
fresh
begin_transparent --no-native --interval off -- "$job"
await_text "$out" waiting
touch "$work/rewrite"
await_text "$out" rewritten
expect_lines "$out" "refusals" "status 2" "status 2" "status 2" waiting rewritten
for word in --xterm --no-such-option '--hostfile missing' 'time limit of 1 s'; do
    expect_text "$err" "mpirun: .*$word" "a refusal"
done
[ ! -e "$work/started" ] || fail "a refused command has run"

# The step keeps its own copy of the hostfile.
stop_and_resume --interval off
touch "$work/open"
finish
expect_code 0 "a resumed step"
[ "$(grep -c '^rank . of 3 ' "$out")" = 3 ] || show=$out fail "a resumed step has other ranks"
expect_none_left "steps"
report
