#!/usr/bin/env bash
# A resume names the closed outputs and the user's code that have changed, and nothing that the job
# itself, a rollback or a harmless neighbour has done.
# shellcheck disable=SC2016 # the jobs are scripts
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/../../script/common.sh"

# names WHAT [FINDING...]: `cairn verify` has exactly these.
names() {
    run "${as_user[@]}" "$cairn" verify "$dir"
    expect_code 0 "$1"
    [ "$(sed -nE 's/.*the ((in|out)put [^;]*);.*/\1/p' "$out" "$err")" = "$(printf '%s\n' "${@:2}")" ] ||
        fail "$1: $(cat "$out" "$err")"
}

echo "- one rank makes files, and the other changes them after the snapshot"
code_file=$room/state/library.sh
echo 'gate() { echo "at $1"; until [ -e "../gate-$1" ]; do sleep 0.05; done; }' >"$code_file"
write_job <<'END'
. ../state/library.sh
if [ "${OMPI_COMM_WORLD_RANK:-$PMI_RANK}" = 0 ]; then
    mkdir out new tree __pycache__
    echo 1 | tee out/result new/part tree/leaf __pycache__/a.pyc removed renamed rewritten linked common lock >/dev/null
    echo 1 >>rows
    truncate -s 20M large
    : >empty && echo 1 >twin && ln twin twin2
    mv new published
    rm lock
    gate 1
else
    gate 1
    rm removed && mv renamed other && mv tree moved && echo 2 >rewritten
    ln linked alias && echo 2 >alias && rm alias
fi
gate 2
END
command=(-n 2 --interval off --keep 9 -- "$job")
begin_transparent "${command[@]}"
await_text "$out" 'at 1' 2
echo neighbour | tee -a "$work"/{rows,lock,out/foreign} >/dev/null
take_snapshot
first=$(newest_snapshot)
touch "$room/gate-1"
await_text "$out" 'at 2' 2
kill_job
rm "$work"/{lock,out/foreign,__pycache__/a.pyc}
truncate -s 2 "$work/rows"
echo 1 >"$work/copy" && mv "$work/copy" "$work/common"
touch "$work/large"
names "a kill, and neighbours"
cat "$dir"/transparent/*/input-notes/host-* >"$room/rows"
expect_no_text "$room/rows" ' /(usr/)?(bin|lib|etc)/' "the system's packages"

echo "- empty and hard-linked outputs"
mv "$work/empty" "$work/twin2" "$room" && echo 2 >"$work/twin"
names "empty and linked" 'output file '{'empty is gone','twin has changed','twin2 is gone'}
mv "$room/empty" "$room/twin2" "$work" && echo 1 >"$work/twin"

echo "- changes are named after a kill, and the repeated command offers the choices"
mv "$work/out/result" "$work/published/part" "$room"
echo 2 >"$work/rows"
printf X | dd of="$work/large" conv=notrunc status=none
sed -i s/0.05/0.06/ "$code_file"
names "changes" "input file $code_file has changed" 'output file large has changed' \
    'output file '{out/result,published/part}' is gone' 'output file rows has changed'
run_transparent "${command[@]}"
expect_code 2 "the repeated command"
expect_text "$err" 'the output file out/result is gone' "the repeated command"
expect_text "$err" 'add --start-over' "the repeated command"
mv "$room/result" "$work/out" && mv "$room/part" "$work/published"
echo 1 >"$work/rows"
truncate -s 0 "$work/large" && truncate -s 20M "$work/large"
sed -i s/0.06/0.05/ "$code_file"

echo "- a rollback past a snapshot changes closed files, which are watched again from the next one"
rm "$room/gate-1"
begin_transparent "${command[@]}"
await_text "$notes" 'restarted from snapshot'
touch "$room/gate-1"
await "the repeated changes" grep -q 2 "$work/linked"
stop_by TERM
rm "$room/gate-1"
begin_transparent --from "$first" "${command[@]}"
await_text "$notes" 'restarted from snapshot'
stop_by TERM
names "an older snapshot"
rm "$work/rewritten"
names "a file that was rolled back" 'output file rewritten is gone'

echo "- links, empty directories, and inputs that the job changes by another name or makes unreadable"
fresh
rm -f "$room"/gate-*
mkdir "$work/in" "$work/locked"
echo 1 | tee "$work"/{early,late,secret,locked/a,in/a} >/dev/null && give "$work"
write_job <<'END'
gate() { echo "at $1"; until [ -e "../gate-$1" ]; do sleep 0.05; done; }
cat early late secret locked/a in/a
mkdir -p new/empty empty removed __pycache__
for name in link new/link unlinked latest; do ln -s nowhere "$name"; done
mv new tree
ln early early2 && ln in/a staged && chmod +x in/a
gate 1
echo 2 >early2
gate 2
ln late late2 && echo 2 >>late2 && rm late2 unlinked
chmod 0 secret locked
rmdir --ignore-fail-on-non-empty removed in
gate 3
chmod 700 locked
END
command=(-n 1 --interval off -- "$job")
begin_transparent "${command[@]}"
for gate in 1 2; do
    await_text "$out" "at $gate" && take_snapshot
    touch "$room/gate-$gate"
done
await_text "$out" 'at 3'
kill_job
mkdir "$room/away" && mv "$work"/{link,empty,tree,__pycache__} "$room/away"
ln -sfn elsewhere "$work/latest"
echo 2 >"$work/in/a"
names "links and directories" 'input file early has changed' 'output directory empty is gone' \
    'input file '{'in/a has changed','late has grown'} 'output link link is gone' \
    'input file '{locked/a,secret}' cannot be read' 'output file staged has changed' \
    'output '{'directory tree/empty','link tree/link'}' is gone'
expect_text "$out" 'link link is gone; a repeated command is refused' "a link"
expect_text "$out" 'in/a has changed; a repeated command is refused' "an input that the job has only linked"
mv "$room/away"/{link,tree} "$work" && echo 1 >"$work/in/a"
touch "$room/gate-3"
run_transparent "${command[@]}"
expect_code 0 "the job's own changes"
expect_text "$err" 'late has grown, perhaps through the job itself' "the job's own changes"
[ "$(cat "$work/late")" = $'1\n2' ] || fail "the linked input has not rolled back"

echo "- the outputs of a step outlast it, and its script may change them"
fresh
write_job <<'END'
mpirun -n 1 sh -c 'echo 1 | tee kept consumed' </dev/null
rm consumed
echo waits
until [ -e go ]; do sleep 0.05; done
END
begin_transparent --script --interval off -- "$job"
await_text "$out" waits
kill_job
rm "$work/kept"
names "a step" 'output file kept is gone'

echo "- an update of the system's program, and of a large file that it has open, costs no run"
fresh
system=$room/libexec/cairn # is the only place of the system that any user can make
mkdir -p "$system" && cp "$(command -v bash)" "$system/shell"
echo old >"$system/modules" && truncate -s 2M "$system/modules" && touch -d yesterday "$system/modules"
command=(-n 1 --interval off -- "$system/shell" -c "exec 3<$system/modules; echo waits
    until [ -e go ]; do sleep 0.05; done; head -n 1 <&3")
begin_transparent "${command[@]}"
await_text "$out" waits
stop_by TERM
echo new | tee "$system/modules" >>"$system/shell"
begin_transparent "${command[@]}"
await_text "$notes" 'restarted from snapshot'
stop_by TERM
mv "$dir" "$dir+" && dir+=+
touch "$work/go"
run_transparent "${command[@]}"
expect_code 0 "an update"
expect_text "$out" '^old$' "an update"

echo "- libraries that do not all fit are not copied"
fresh
if small_disk 8m; then
    give "$room/small" && dir=$room/small/run
    cp "$(command -v bash)" "$work/first" && truncate -s +3M "$work/first"
    cp "$work/first" "$work/second" && echo >>"$work/second"
    begin_transparent -n 2 --interval off -- ./first -c './second -c "$0"; true' \
        'echo waits; until [ -e go ]; do sleep 0.05; done'
    await_text "$out" waits 2
    kill -USR1 "$pid"
    await_text "$err" 'No space left'
    [ -z "$(find "$dir"/transparent/*/mapped -type f)" ] || fail "a snapshot that has failed keeps copies"
    touch "$work/go"
    finish
    expect_code 0 "a small disk"
fi
report
