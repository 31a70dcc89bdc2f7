#!/usr/bin/env bash
# `cairn mpirun` does what its launcher is told, also after a resume, and fails as that would.
in_memory=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/../script/common.sh"

what="two programs with variables, labels, a host file, a pipe and temporary files"
echo "- $what resume in another directory"
mkdir "$work/old"
echo 'localhost slots=2' >"$work/old/hosts"
cat >"$work/old/a.sh" <<END
kept=\$(mktemp) && echo "\$1" >"\$kept"
$gated
echo "\$(cat "\$kept") \$A \$B \$(cat)" | tee "\$1"
END
give "$work"
dir=$work/old/cairn-a.sh
begin "${as_user[@]}" sh -c 'cd old && echo input | "$@"' - "$cairn" --grace "$patience" A=a mpirun --hostfile hosts \
    --tag-output --stdin 1 -n 1 -x B=b sh a.sh one : -n 1 -x B=c sh a.sh two
await_text "$out" 'a.sh begins' 2
[ ! -e "$dir/steps" ] && [ "$(job_processes | xargs ps -o comm= -p | grep -cx cairn)" = 1 ] ||
    fail "$what: it has steps"
stop_run "$dir"
table=$(echo "$dir"/transparent/*/call/tasks/table)
mv "$table" "$room/table"
for command in verify resume; do
    run_cairn "$command" "$dir"
    [ "$code" != 0 ] && grep -q tasks/table "$out" "$err" || fail "$what: cairn $command does not miss its table"
done
mv "$room/table" "$table"
mv "$work/old" "$work/new"
open_ranks
run_cairn resume new/cairn-a.sh
expect_code 0 "$what"
expect_text "$out" '^\[1,0\]<stdout>: ?one a b $' "$what"
expect_text "$out" '^\[1,1\]<stdout>: ?two a c input$' "$what"
expect_lines "$work/new/two" "$what" 'two a c input'
[ -z "$(find "$work/new" -name request.json)" ] || fail "$what: the finished run has kept its environment"

what="a refusal of the launcher"
echo "- $what names the user's program, and the same line reads a corrected host file"
fresh
echo 'localhost slots=1' >"$work/hosts"
line=(mpirun --hostfile hosts --map-by slot:nooversubscribe --bind-to none -n 2 echo ran)
run "${as_user[@]}" env -u OMPI_MCA_rmaps_base_oversubscribe "$cairn" "${line[@]}"
expect_code 1 "$what"
expect_text "$err" '^ +echo$' "$what"
expect_text "$err" 'not enough slots' "$what"
[ ! -e "$work/cairn-echo" ] || fail "$what: it has left a run"
echo 'localhost slots=2' >"$work/hosts"
run "${as_user[@]}" env -u OMPI_MCA_rmaps_base_oversubscribe "$cairn" "${line[@]}"
expect_lines "$out" "$what" ran ran

what="a launcher that starts nothing"
echo "- $what; a value that is also the name of a program"
fresh
run_cairn mpirun --version
expect_code 0 "$what"
mpirun --version | cmp -s - "$out" || fail "$what: another version"
cp /bin/true "$work/node"
run_cairn mpirun --map-by node --bind-to none -n 1 uname
[ -d "$work/cairn-uname" ] || fail "--map-by node has named DIR: $(ls "$work")"

what="a stop while the launcher waits"
echo "- $what"
fresh
printf '#!/bin/sh\n: >asked\nexec tail -f /dev/null --pid=$PPID\n' >"$work/shell" && chmod a+rx "$work/shell"
dir=$work/cairn-true
begin "${as_user[@]}" {OMPI_MCA_plm_rsh,PRTE_MCA_plm_ssh}_agent="$work/shell" "$cairn" mpirun --host 127.0.0.9 true
await "the remote shell" test -e "$work/asked"
stop_run "$dir"
run_cairn status
expect_text "$out" ': stopped' "$what"

what="a launcher behind a wrapper"
echo "- $what is a script, whose failure keeps the snapshots"
fresh
rm "$room/open"
line=(nice mpirun -n 1 sh -c "echo >>starts; $gated; [ -e '$room/cured' ] || exit 7" rank)
begin "${as_user[@]}" "$cairn" "${line[@]}"
await_text "$out" 'rank begins'
"${as_user[@]}" "$cairn" snapshot >/dev/null || fail "$what: cairn snapshot"
open_ranks
finish
expect_code 7 "$what"
: >"$room/cured"
run_cairn "${line[@]}"
expect_code 0 "$what"
[ "$(wc -l <"$work/starts")" = 1 ] || fail "$what: it has begun again"

if command -v mpiexec.hydra >/dev/null; then
    what="Hydra"
    echo "- $what combines the statuses of its ranks"
    fresh
    run_cairn mpiexec.hydra -l -n 2 sh -c 'echo ran; exit $((PMI_RANK + 1))'
    expect_code 3 "$what"
    expect_lines "$out" "$what" '[0] ran' '[1] ran'
else
    left_out "Debian's MPICH is not installed"
fi
expect_none_left "the end"
report
