#!/bin/bash
# Temporary files come back after their directory was cleaned. A foreign file in the way, and one
# that was too large to be saved, are named. The program's output is not copied.
# shellcheck disable=SC2016 # the script is for an inner shell
readme_form=yes
# shellcheck source=tests/mpi/transparent/steps.bash
. "$(dirname "$0")/../steps.bash"

scratch=$room/state/tmp
# No phase can be repeated without its undo.
script='set -e; exec {never}<> <(:); session=$2/job/session
    mkdir -p "$session/at-0/empty"; cd "$session"; echo 1 >count; ln count twin; ln -s count pointer
    head -c 30000 /dev/zero >large; echo fixed >at-0/fixed; chmod 440 at-0/fixed; : >old-0; cd "$OLDPWD"
    exec {log}>"$session/log"; head -c 3000000 /dev/zero >output
    for phase in 1 2 3 4 5 6; do
        echo "phase $phase" >&"$log"
        read -r value <"$session/pointer"; echo $((value * 7 + phase)) >"$session/twin"
        mv "$session/at-$((phase - 1))" "$session/at-$phase"; mkdir "$session/at-$phase/$phase"
        mv "$session/old-$((phase - 1))" "$session/old-$phase"
        mkdir -p "locked-$phase/in"; chmod 300 "locked-$phase/in"; chmod 0 "locked-$phase"
        echo "phase $phase: $value"
        until [ -e "$1/$phase" ]; do read -rt 0.02 -u "$never" || true; done
    done
    stat -c %a locked-*; chmod 700 locked-*; rmdir locked-*/in
    cd "$session"; find . -printf "%p %M\n" | sort; cat log at-6/fixed; wc -c large'
steps=(bash -c "$script" bash "$gates" "$scratch")
command=(-n 1 --interval off -- "${steps[@]}")

make_reference 1

afresh "cleaned twice, with a foreign file in the way"
begin_transparent "${command[@]}"
reach 2 && take_snapshot
reach 3 && kill_job
collect_output
[ -z "$(find "$dir" -path '*/temporary-*' -size +1000k)" ] || fail "$what: the output was copied"
rm -r "$scratch"
mkdir -p "$scratch/job/session" && echo mine >"$scratch/job/session/large" && give "$scratch"
run_transparent "${command[@]}"
expect_code 66 "$what"
expect_text "$err" "/session/large on .* is not the job's" "$what"
[ "$(cat "$scratch/job/session/large")" = mine ] || fail "$what: the foreign file was changed"
rm -r "$scratch"
begin_transparent "${command[@]}"
reach 4 && kill_program 0 && await_recoveries 1
reach 5 && take_snapshot
reach 6 && kill_job
collect_output
run "${as_user[@]}" "$cairn" verify "$dir"
expect_code 0 "$what: cairn verify"
expect_text "$out" "^warning: .* not checked, since the directory $work/locked-6 is unreadable" "$what"
[ "$(stat -c %a "$work/locked-6")" = 0 ] || fail "$what: cairn verify has changed a mode"
chmod 500 "$work"/locked-6{,/in}
run "${as_user[@]}" "$cairn" verify "$dir"
expect_code 0 "$what: cairn verify of readable directories"
expect_no_text "$out" 'not checked' "$what"
chmod 300 "$work/locked-6/in" && chmod 0 "$work/locked-6"
rm -r "$scratch"
begin_transparent "${command[@]}"
expect_completion

afresh "beyond the limit"
export CAIRN_TEMPORARY_SIZE=0.025
begin_transparent "${command[@]}"
reach 1 && take_snapshot
await_text "$err" "snapshots lack $scratch/job/session/large: .* raise CAIRN_TEMPORARY_SIZE"
kill_job
collect_output
mv "$scratch" "$room/state/away"
run_transparent "${command[@]}"
expect_code 66 "$what"
expect_text "$err" "/session/large is missing on .*, and snapshots lack" "$what"
mkdir -p "$scratch/job/session" && cp -p "$room/state/away/job/session/large" "$scratch/job/session" && give "$scratch"
begin_transparent "${command[@]}"
expect_completion

# The journal can neither link a file of another file system, nor search an unreadable directory.
afresh "cleaned, with a hard link that cannot be found"
memory=$(mktemp -d /dev/shm/cairn-test-XXXXXX)
mkdir "$memory/locked" && echo old >"$memory/file" && ln "$memory/file" "$memory/locked/twin"
give "$memory"{,/file} && chmod 100 "$memory/locked"
command=(-n 1 --interval off -- bash -c 'for phase in 1 2; do
    echo "$phase" >"$2"; echo "phase $phase:"; until [ -e "$1/$phase" ]; do sleep 0.02; done
done' bash "$gates" "$memory/file")
begin_transparent "${command[@]}"
reach 1 && take_snapshot
reach 2 && kill_job
rm "$memory/file" && open_gates
run_transparent "${command[@]}"
expect_code 88 "$what"
expect_text "$err" "NOT EXACT: $memory/file .* a hard link that Cairn has not found" "$what"
chmod 700 "$memory/locked" && rm -r "$memory"
report
