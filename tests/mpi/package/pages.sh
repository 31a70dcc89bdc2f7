#!/usr/bin/env bash
# wide
# covers: src/command src/package src/foundation/usage jobs
# The man pages, what bash completes, and --help say the same of each command and job. No mpirun.
. "$(dirname "$0")/../common.sh"
pages=$build/share/man/man1
completion=$build/share/bash-completion/completions/cairn

options_in() {
    grep -oE -- '(^|[^[:alnum:]-])--[a-z][a-z0-9-]*' | grep -oE -- '--.*' | sort -u
}

# The first words of lines that begin with an option, and all of such a line that are options.
offered() {
    sed -nE 's/^ +(-[a-zA-Z], )?(--[a-z0-9-]+).*/\2/p' | sort -u
}

echo "- each command and job has a page, without a fault, with the options of --help and of the completion"
mapfile -t programs < <("$cairn" --help | sed -n '/^Commands.*:$/,/^$/s/^  \([a-z]\+\) .*/\1/p' |
    grep -vxE 'help|version|scan') # scan is among the jobs
[ "${#programs[@]}" -ge 8 ] || fail "only ${#programs[@]} commands"
for file in "$jobs"/*; do
    [ ! -f "$file" ] || [ ! -x "$file" ] || programs+=("$file")
done
for program in "${programs[@]}"; do
    name=$(basename "$program")
    command=("$program")
    table=_cairn_job_$name
    if [ "$name" = "$program" ]; then
        command=("$cairn" "$name")
        table=_cairn_command_$name
    fi
    page=$pages/cairn-$name.1
    [ -s "$page" ] || fail "$name has no page"
    run "${command[@]}" --help
    cp "$out" "$room/help"
    expect_code 0 "$name --help"
    [ "$(wc -L <"$room/help")" -le 80 ] || show=$room/help fail "$name --help is wider than 80 columns"
    offered <"$room/help" >"$room/options"
    [ -s "$room/options" ] || fail "$name --help has no options"
    groff -man -Tascii -P-cbou -rLL=2000n "$page" | offered | diff "$room/options" - >"$room/differ" ||
        show=$room/differ fail "$name: the page has other options than --help"
    sed -n "/^$table='/,/^'/s/^options[^ ]*//p" "$completion" | options_in | grep -vx -- --np | diff "$room/options" - >"$room/differ" ||
        show=$room/differ fail "$name: other options are completed than --help has"
done
for page in "$pages"/*.1; do
    groff -ww -man -z "$page" 2>"$room/warnings"
    [ ! -s "$room/warnings" ] || show=$room/warnings fail "$(basename "$page"): warnings of groff"
    awk 'length > 1000' "$page" | grep -q . && fail "$(basename "$page"): a long line"
    [ "$(sed -n '/^.SH NAME/,/^.SH/p' "$page" | wc -l)" -eq 3 ] || fail "$(basename "$page"): its NAME is no single line"
done
# What getopt_long takes comes out of the same table, unless somebody writes another.
grep -lE 'struct option [a-z_]+\[\]' "$top"/src/command/cli/*.c "$top"/jobs/*.c "$top"/jobs/*/*.c >"$room/others"
[ ! -s "$room/others" ] || show=$room/others fail "options outside of the tables of src/foundation/usage"

echo "- bash completes commands, options, their values, jobs and what these take"
mkdir -p "$room/here/folder"
touch "$room/here/file"
# completes 'WORDS' 'OFFERS': behind these words, of which the last one is not complete; _ is an
# empty one.
completes() {
    local got words
    read -r -a words <<<"$1"
    got=$(cd "$room/here" && bash --norc -c '. "$0" && COMP_WORDS=("${@/#_/}") && COMP_CWORD=$(($# - 1)) && _cairn && echo "${COMPREPLY[*]}"' \
        "$completion" "${words[@]}" 2>&1)
    [ "$got" = "$2" ] || fail "$1: completed by '$got' instead of '$2'"
}
completes 'cairn _' \
    "resume sbatch qsub status stop ls tail rm snapshot list show verify keep prune hold rehearse check report debug \
run scan data kv lab trace scale serve help version"
completes 'cairn help ve' 'verify version'
completes 'cairn --vers' '--version'
completes 'cairn ./f' './file ./folder'
completes 'cairn mpirun -n 4 ./solver fi' 'file'
completes 'cairn --interv' '--interval'
completes 'cairn --dir f' 'folder'
completes 'cairn -n 2 --qu' '--quiet'
completes 'cairn --quiet ./fi' './file'
completes 'cairn run --sp' '--spares'
completes 'cairn run --tran' '--transparent'
completes 'cairn run --clock _' 'lamport vector'
completes 'cairn run --clock = v' 'vector'
completes 'cairn run --clock =' 'lamport vector'
completes 'cairn run --clock=v' '--clock=vector'
completes 'cairn run --dir f' 'folder'
completes 'cairn run --hostfile fi' 'file'
completes 'cairn run -n 2 --keep 3 --qu' '--quiet'
completes 'cairn run --quiet -- ./f' './file ./folder'
completes 'cairn run --quiet -- statio' 'stations'
completes 'cairn run -n 2 -- heat --st' '--steps'
completes 'cairn run heat --st' '--steps'
completes 'cairn run -- /x/scan --format c' 'csv'
completes 'cairn scan --format c' 'csv'
completes 'cairn run -- scan --limit 3 fi' 'file'
completes 'cairn run -- ./mine fo' 'folder'
completes 'cairn list fo' 'folder'
completes 'cairn check --mode u' 'undo-files'
completes 'cairn check --json fo' 'folder'
completes 'cairn data _' 'import check place'
completes 'cairn data check --' '--help --quiet'
completes 'cairn trace _' 'check why list draw export'
completes 'cairn kv --dir x l' 'list lock leader lost'
report
