#!/usr/bin/env bash
# The command line of `cairn`: what is mistyped is named, with what may have been meant; processes
# are counted as mpirun is told them; a job's name means a program in PATH or the working
# directory, then one of Cairn's own jobs.
. "$(dirname "$0")/../common.sh"
cd "$room" || exit 1

# says STATUS TEXT ARGUMENTS: `cairn ARGUMENTS` ends with this status and says this.
says() {
    local status=$1 text=$2
    shift 2
    run "$cairn" "$@"
    expect_code "$status" "cairn $*"
    grep -Fq -- "$text" "$err" || fail "cairn $*: it does not say: $text"
    [ "$(grep -c ^ "$err")" -eq 1 ] || fail "cairn $*: not one line"
}

echo "- commands and options that do not exist"
run "$cairn" version
expect_code 0 version
expect_text "$out" '^cairn [0-9]+\.[0-9]+\.[0-9]+ \(commit ([0-9a-f]{12}(-dirty)?|unknown)\)$' version
says 2 'lsit: no such command; did you mean '"$cairn list?" lsit
says 2 'versoin: no such command; did you mean '"$cairn version?" versoin
says 2 'stat: no such command; did you mean '"$cairn status?" stat
says 2 'kill: no such command; did you mean '"$cairn stop?" help kill
says 2 'basename: no such command (' help basename
says 2 'status: this command of Cairn goes before its options' --dir x status
says 2 'the command is missing' -n 2 A=1
says 2 'CAIRN_INTERVAL=5: Cairn'"'s own variables go before" CAIRN_INTERVAL=5 true
says 2 'module: this is a command of your shell' module load x
says 2 'cairn: --intervl: no such option; did you mean --interval?' --intervl 3 true
says 2 'frobnicate: no such command (' frobnicate
says 2 '--intervl: no such option; did you mean --interval?' run --intervl 3 -- true
says 2 '--s: ambiguous; it could be --spares, --script, --start-over, --share, --survive, --srun-args' run --s -- true
says 2 '-dir: no such option; did you mean --dir?' run -dir x -- true
says 2 "-host is an option of mpirun" run -host a -- true
says 2 "--map-by is an option of mpirun" run --map-by node -- true
says 2 '--quiet takes no value' run --quiet=1 -- true
says 2 '-np: the number of ranks is missing' run -np
says 2 '--dir: a value is missing' run --dir
says 2 '--jsno: no such option; did you mean --json?' list --jsno .
says 2 '-x: no such option' verify -x .
says 2 '-k: a value is missing' prune -k
says 2 '-t: a value is missing' stop -t
says 2 '-n: the number of ranks is missing' scan --strict -n
says 3 '--dir is an option of a run, and needs -n' scan --dir x --missing -n file
says 2 'gte: no such command; did you mean get?' kv gte key
says 2 '--clumns: no such option; did you mean --columns?' data import --clumns a table file
says 2 'check: --rows: an option of import' data check --rows 3 table
says 2 '--jobs 0: must be an integer from 1 to 4096' data import --jobs 0 table file
run "$jobs/stations" --row 3 --sede 4 -
expect_code 3 "a job's option that does not exist"
expect_text "$err" '--sede: unknown option; did you mean --seed\?' "a job's option that does not exist"
left=$(find "$room" -mindepth 1 -maxdepth 1 ! -name tmp ! -name out ! -name err)
says 2 "--kill ,,: must be RANK@SECONDS" run --kill ,, -- true
says 2 "--hostfile /tmp: is a directory" run --hostfile /tmp -n 1 -- true
says 2 "--ttl 0: must be a number from 0.1" kv lock name --ttl 0
says 2 'table must be followed by create' kv table
says 2 'check-merge needs a COMMAND' kv table check-merge '' plain
says 2 '--trace-size is for --trace' run --trace-size 3 -n 1 -- true
says 2 '--srun-args is for --launcher srun' run --srun-args -v -n 1 -- true
says 2 '--mpirun-args is for --launcher mpirun' run --launcher srun --mpirun-args -v -n 1 -- true
says 2 'prune: --keep is for a DIR, not for --local' prune --local "$room" --keep 1
says 2 'prune: --quick is for a DIR, not for --local' prune --quick --local "$room"
[ -z "$left" ] || fail "wrong usage left $left"

echo "- the first screen of cairn run --help has what a first run needs, and no more"
run "$cairn" run --help
head -n 24 "$out" >"$room/screen"
expect_text "$room/screen" '^Example: cairn run ' "the first screen"
expect_text "$room/screen" '^Starting and resuming:' "the first screen"
first=$(sed -nE 's/^ {2,6}(-[a-z], )?(--[a-z-]+).*/\2/p' "$room/screen" | head -n 6 | xargs)
[ "$first" = '--processes --named-state --interval --dir --spares --help' ] || fail "the first screen has $first"
variables=$(grep -oE 'CAIRN_[A-Z_]+' "$out" | xargs)
[ "$variables" = 'CAIRN_LOG CAIRN_LIVENESS_PORTS CAIRN_LIVENESS_INTERFACE CAIRN_LOST_AFTER CAIRN_ELECTION' ] ||
    fail "cairn run --help names $variables"

echo "- -h fits one screen"
for name in "" $("$cairn" --help | sed -n '/^Commands:/,/^Help:/s/^  \([a-z]\+\) .*/\1/p'); do
    # For qsub -h holds the job, and scan is a job, which has only long options.
    [[ $name != qsub && $name != scan ]] || continue
    run "$cairn" ${name:+"$name"} -h
    expect_code 0 "cairn $name -h"
    expect_text "$out" "^Usage: cairn $name" "cairn $name -h"
    [ "$(wc -l <"$out")" -lt 24 ] || show=$out fail "cairn $name -h is too long"
    [ "$(wc -L <"$out")" -le 80 ] || show=$out fail "cairn $name -h is too wide"
done

echo "- cairn -h names every command, and explains eight; no hint sends a beginner to cairn run"
run "$cairn" -h
for name in $("$cairn" --help | sed -n '/^Commands:/,/^Options:/s/^  \([a-z]\+\) .*/\1/p'); do
    grep -qw "$name" "$out" || show=$out fail "cairn -h lacks $name"
done
explained=$(sed -n 's/^  \([a-z]\+\)  .*/\1/p' "$out" | xargs)
[ "$explained" = 'check rehearse sbatch status stop resume ls rm' ] || fail "cairn -h explains $explained"
says 2 "did you mean $cairn PROGRAM" start true
says 2 "(see $cairn --help)" --intervl 3 true

echo "- how many processes"
for given in "-np 2" "-np2" "-np=2" "--np 2" "--np=2" "-n 2" "-n2" "--processes 2"; do
    # shellcheck disable=SC2086
    run "$cairn" run --dir "$room/dir" $given -- sh -c 'echo one'
    expect_code 0 "$given"
    [ "$(grep -c one "$out")" -eq 2 ] || fail "$given: $(grep -c one "$out") processes"
done

echo "- a job by its name"
says 2 ", nor in $(readlink -f "$jobs")" run -- nosuch
says 2 'did you mean heat?' run -- heta
says 2 "'': the name is empty" run -- ''
says 2 './nosuch: No such file' run -- ./nosuch
touch plain
says 2 './plain: is not executable' run -- ./plain
says 2 'in this directory, write ./plain' run -- plain
chmod +x plain
says 2 './plain: is empty' run -n 1 -- ./plain
echo 'echo a script of a shell' >plain
says 2 './plain: is a text file without a first line' run -n 1 -- ./plain
printf '#!/bin/sh\r\necho\r\n' >plain
says 2 './plain: has Windows line endings' run -n 1 -- ./plain
printf '#! /nowhere/sh -e\necho\n' >plain
says 2 './plain: the interpreter in its #! line does not exist' run -n 1 -- ./plain
printf '#!/bin/sh\nprintf "no \\000 end"\n' >plain
run "$cairn" run --dir "$room/dir" -n 1 -- ./plain
printf 'no \000 end' | cmp -s - "$out" || show=$out fail "binary output without a newline is changed"
run "$cairn" run -n 1 -- heat --size 20 --steps 10
expect_code 0 "cairn run -- heat"
expect_text "$out" 'checksum' "cairn run -- heat"
[ -d "$room/cairn-heat" ] || fail "cairn run -- heat: no folder cairn-heat"
mkdir -p own installed/bin installed/libexec/cairn
printf '#!/bin/sh\necho my own heat\n' >own/heat
chmod +x own/heat
PATH=$room/own:$PATH run "$cairn" run --start-over -n 1 -- heat
expect_text "$out" 'my own heat' "one in PATH goes first"
run env -C own "$cairn" run -n 1 -- heat
expect_text "$out" 'my own heat' "then one in the working directory"
cp "$cairn" installed/bin/cairn && cp own/heat installed/libexec/cairn/heat
run installed/bin/cairn run --named-state -n 1 -- heat
expect_text "$out" 'my own heat' "an installed job"
echo "- a kill that nobody obeys"
run "$cairn" run --named-state --dir "$room/theirs" -n 1 --kill 0@1 -- true
expect_code 0 "a program without Cairn"
expect_text "$err" '--kill did nothing, since true does not use Cairn' "a program without Cairn"
report
