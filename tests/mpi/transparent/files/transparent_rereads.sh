#!/usr/bin/env bash
# Repeated work gets the bytes that it read the first time. Without a copy of them it is refused,
# unless it is forced.
# shellcheck disable=SC2016 # the jobs are scripts
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/../../script/common.sh"

export gate='gate() { : >"../state/at-$1"; until [ -e "../state/gate-$1" ]; do sleep 0.05; done; }'

# A rank reads `early`, and after the first gate `late`.
write_job <<'END'
eval "$gate"
[ "${OMPI_COMM_WORLD_RANK:-${PMI_RANK:-0}}" = "${1:-0}" ] || exit 0
early=$(head -n 1 early)
gate 1
late=$(head -n 1 "${2:-late}")
echo 1 >own && cat own >/dev/null
gate 2
echo "result $early $late"
END

begin_case() {
    start_anew "$1"
    mkdir -p "$room/state"/{site-packages,.cache}
    echo old | tee "$work"/{early,late} "$room/state"/{site-packages/module,.cache/late} >/dev/null
    give "$work" "$room/state"
}

# begin_bash LINES [OPTION...]: one rank runs them.
begin_bash() {
    begin_transparent -n 1 --interval off "${@:2}" -- bash -c "$gate; $1"
}

# make_large FILE: Cairn keeps no copy of it.
make_large() {
    truncate -s 17M "$1"
}

# overwrite FILE TEXT: the rest of the file stays.
overwrite() {
    echo "$2" 1<>"$1"
}

pass_gate() {
    touch "$room/state/gate-$1"
}

await_gate() {
    await "gate $1" test -e "$room/state/at-$1"
}

# has_rows PATTERN [COUNT]
has_rows() {
    [ "$(cat "$dir"/transparent/*/input-notes/host-* | grep -cE "$1")" -ge "${2:-1}" ]
}

# await_read FILE [COUNT]
await_read() {
    await "the row of $1" has_rows "^[23] [rt] .*[ /]$1 #" "${2:-1}"
}

# await_digest FILE: of a large one.
await_digest() {
    await "the digest of $1" has_rows "^3 r .* [0-9a-f]{32} .* $1 #"
}

# expect_refusal FILE: the command in the background ends so.
expect_refusal() {
    finish
    expect_code 66 "$what"
    expect_text "$err" "input file [^ ]*$1 has changed.* --force" "$what"
    expect_no_text "$out" result "$what"
}

# expect_end TEXT: of the command in the background.
expect_end() {
    pass_gate 1 && pass_gate 2
    finish
    expect_code 0 "$what"
    expect_text "$out" "^result $1\$" "$what"
}

# expect_result TEXT [OPTION]: of `cairn resume`.
expect_result() {
    pass_gate 1 && pass_gate 2
    run_cairn resume "$dir" "${@:2}"
    expect_code 0 "$what"
    expect_text "$out" "^result $1\$" "$what"
}

# Leaves the job at its second gate, with a snapshot between its two reads.
pass_snapshot() {
    await_gate 1
    take_snapshot
    pass_gate 1
    await_gate 2
}

echo "--- with copies"

begin_case "without a snapshot: a relaunch, a requeue and a resume get the old input and the old script"
cp "$job" "$work/job.sh"
command=(--script --interval off -- ./job.sh)
begin_transparent "${command[@]}"
await_gate 1
echo next case >"$work/early"
sed -i 's/"result/"other/' "$work/job.sh"
kill_program 0
await_read early 2
must_kill "$(companion_of 0)"
await_read early 3
kill_job
SLURM_JOB_ID=1 SLURM_RESTART_COUNT=1 begin_transparent "${command[@]}"
await_read early 4
kill_job
echo new >"$work/late"
expect_result 'old new'
expect_lines "$work/early" "$what" 'next case'
[ -z "$(find "$dir" -name kept -path '*/input-notes/*')" ] || fail "$what: the finished run has its copies"

begin_case "--spares: any rank gets its copy, even in a cache, and again after a further snapshot"
begin_transparent -n 2 --spares 1 --interval off -- "$job" 1 ../state/.cache/late
pass_snapshot
echo new | tee "$work/early" "$room/state/.cache/late" >/dev/null
rm "$room/state/gate-1"
kill_program 1
await_recoveries 1
stop_by TERM
expect_result 'old old'

begin_case "each repeated open gets its version, and a further one the file as it is"
begin_bash 'read -r a <early; read -r b <early; gate 0; read -r c <early; gate 1; read -r d <early
    echo "result $a $b $c $d"'
await_gate 0
echo middle >"$work/early"
pass_gate 0 && await_gate 1
echo new >"$work/early"
kill_program 0
await_read early 6
expect_end 'old old middle new'

begin_case "a file that is replaced or gone looks as it did, also through the job's own link"
chmod 640 "$work/early" && touch -d @1000000000 "$work/early"
begin_bash 'ln -s late link; [ -r early ] && a=$(echo ea*) && b=$(stat -c "%s %a %Y" early) && cp early copy
    read -r c <link; gate 1; echo "result $a $b $(cat copy) $c"'
await_gate 1
mv "$work/early" "$work/away" && rm "$work/late"
kill_program 0
expect_end 'early 4 640 1000000000 old old'
[ ! -e "$work/early" ] || fail "$what: the removed file is back"

begin_case "a companion that gives copies is killed, and its keeper ends a child in another group"
begin_bash 'set -m; sleep 600 >/dev/null 2>&1 & read -r line <early; gate 1; kill $!; echo "result $line"'
await_gate 1
echo new >"$work/early"
kill_program 0
await_read early 2
must_kill "$(companion_of 0)"
expect_end old
expect_none_left "$what"

begin_case "files that the job has made, appended to or linked before its snapshot"
begin_bash 'echo old | tee made linked >>log; ln linked twin; gate 1; lines=$(cat made log linked | xargs); gate 2
    echo "result $lines"'
pass_snapshot
echo new | tee "$work"/{made,log,linked} >/dev/null
kill_program 0
expect_end 'old old old'

begin_case "the user's file in a directory that the job has made, beside one of its own"
begin_bash 'mkdir -p made; gate 0; echo $$ >made/own; gate 1; read -r line <made/in; cat made/own; echo $$ >>made/own
    gate 2; echo "result $line"'
await_gate 0
echo old >"$work/made/in"
pass_gate 0 && pass_snapshot
echo new >"$work/made/in"
kill_program 0
expect_end old

begin_case "an edit after the rollback, and a removal that the job only looks for"
begin_bash 'gate 1; a=$(stat -c %s early); read -r b <early; [ ! -e late ] || read -r c <late; gate 2
    echo "$a $b $c" >result'
pass_snapshot
rm "$room/state/gate-1"
kill_program 0
await_text "$notes" 'restarted from snapshot'
echo longer >"$work/early"
pass_gate 1
await_read early 2
await_gate 2
rm "$room/state/gate-1"
kill_program 0
await_text "$notes" 'restarted from snapshot' 3
rm "$work/late"
pass_gate 1 && pass_gate 2
finish
expect_code 0 "$what"
expect_lines "$work/result" "$what" '4 old old'

begin_case "a step gets an edited Python script and module, whose cache is that of the next case"
echo 'value = "old"' >"$work/model.py"
cat >"$work/main.py" <<'END'
import model, os, time
open("../state/at-1", "w").close()
while not os.path.exists("../state/gate-1"):
    time.sleep(0.05)
print("result", model.value)
END
compile=(env -u PYTHONDONTWRITEBYTECODE -C "$work" /usr/bin/python3 -c 'import model')
"${compile[@]}" && give "$work"
begin_transparent --script --interval off -- sh -c 'mpirun -n 1 /usr/bin/python3 main.py </dev/null; true'
await_gate 1
echo 'value = "the next"' >"$work/model.py" && "${compile[@]}"
echo 'print("result of another")' >"$work/main.py"
in_step 1 kill_program 0
expect_end old

begin_case "files that are open or mapped at the snapshot, one of them for writing too"
yes old | head -c 2M | tee "$work/late" >"$work/mapped"
begin_transparent -n 1 --interval off -- /usr/bin/python3 -c 'import mmap, os, time
files = open("early", "r+b", 0), open("late", "rb", 0)
with open("mapped", "rb") as file:
    mapped = mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ)
while not os.path.exists("../state/gate-1"):
    time.sleep(0.05)
print("result", *(file.read(3).decode() for file in (*files, mapped)))'
await_digest late && await_digest mapped
stop_by TERM
echo new | tee "$work"/{early,late,mapped} >/dev/null
expect_result 'old old old'
expect_lines "$work/early" "$what" new

begin_case "a write to such a copy makes the run inexact"
begin_bash 'exec 3<>early; gate 1; echo written >&3'
await_gate 1
echo new >"$work/early"
kill_program 0
pass_gate 1
finish
expect_code 88 "$what"
expect_text "$err" 'NOT EXACT: .*/input-notes/kept/' "$what"
expect_lines "$work/early" "$what" new

begin_case "a static program under a launcher, which would create its input if that were gone"
if cc -static -x c -o "$work/static" - 2>/dev/null <<'END'; then
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>
int main(void)
{
    char early[4] = "", late[4] = "";
    read(open("early", O_RDONLY), early, 3);
    read(open("late", O_RDWR | O_CREAT, 0666), late, 3);
    while (access("../state/gate-1", F_OK) != 0)
        usleep(50000);
    printf("result %s %s\n", early, late);
}
END
    begin_transparent -n 1 --interval off -- ./static
    await_read late
    echo new >"$work/early" && rm "$work/late"
    kill_program 0
    expect_end 'old old'
else
    left_out "a static program: none can be linked"
fi

begin_case "a link leads to another case, whose input has the same size and times"
mkdir "$work"/{first,second} && ln -s first "$work/case"
{ echo old >&3 && echo new >&4; } 3>"$work/first/deck" 4>"$work/second/deck"
sleep 3 # Cairn trusts no time that is more recent.
# shellcheck disable=SC2016 # for the job
begin_bash 'read -r deck <case/deck; gate 1; echo "result $deck"'
await_gate 1
ln -sfn second "$work/case"
kill_program 0
expect_end old

begin_case "a task of an array gets the copy of an input that has grown"
SLURM_ARRAY_TASK_ID=1 begin_bash 'lines=$(wc -l <early); gate 1; echo "result $lines"'
await_gate 1
echo more >>"$work/early"
kill_program 0
expect_end 1

echo "--- listings"

begin_case "a repeated listing has the old names and the job's new ones, and a poll still sees a file come"
touch "$work"/{a,b}.dat
# Rank 1 makes a file with another name each time.
begin_transparent -n 2 --interval off -- bash -c "$gate"'
    [ "${OMPI_COMM_WORLD_RANK:-$PMI_RANK}" = 0 ] || { : >"$$.own"; : >../state/made; exit; }
    until [ -e ../state/made ]; do sleep 0.05; done
    own=(*.own); files=(*.dat); read -r line <early; gate 1
    until compgen -G "next.*" >/dev/null; do sleep 0.05; done
    cat "${own[@]}" && echo "result ${files[*]} ${#own[@]}"'
await_gate 1
touch "$work/next.dat" && rm "$work/b.dat"
kill_program 0
await_read early 2
kill_program 0
expect_end 'a.dat b.dat 1'

begin_case "a file comes after the rollback, and makes Python list the directory for an import too"
echo 1 | tee "$work"/{a,b}.dat >/dev/null
cat >"$work/main.py" <<'END'
import os, time
def gate(number):
    open(f"../state/at-{number}", "w").close()
    while not os.path.exists(f"../state/gate-{number}"):
        time.sleep(0.05)
try:
    import settings
except ImportError:
    import glob
gate(1)
import colorsys
total = sum(int(open(name).read()) for name in glob.glob("*.dat"))
gate(2)
print("result", total)
END
command=(-n 1 --interval off -- /usr/bin/python3 main.py)
begin_transparent "${command[@]}"
pass_snapshot
rm "$room/state/gate-1"
kill_program 0
await_text "$notes" 'restarted from snapshot'
echo 1 >"$work/next.dat"
pass_gate 1 && await_gate 2
stop_by TERM
what="the same line is refused for a new input, but not for a note or a script"
touch "$work"/{notes.txt,plot.py}
pass_gate 2
run_transparent "${command[@]}"
expect_code 2 "$what"
expect_text "$err" 'the directory ./ has the new input file next.dat$' "$what"
rm "$work/next.dat"
begin_transparent "${command[@]}"
expect_end 2

echo "--- without copies"

begin_case "a temporary input that is gone must be staged again"
staged=$room/state/staged
echo old >"$staged" && make_large "$staged"
lines='gate 1; read -r line <../state/staged; gate 2; echo "result $line"'
TMPDIR=$room/state begin_bash "$lines"
pass_snapshot
await_read staged 2
mv "$staged" "$room/away"
kill_program 0
pass_gate 2
finish
expect_code 66 "$what"
expect_text "$err" 'input file [^ ]*staged is gone' "$what"
rm "$room/state"/gate-[12]
TMPDIR=$room/state begin_bash "$lines"
await_text "$err" 'resuming'
mv "$room/away" "$staged"
expect_end old

begin_case "a damaged row may be that of a repeated read; --force holds for later relaunches"
begin_transparent -n 1 --interval off -- "$job"
await_gate 1
kill_job
sed -i 's/ early #/ Early #/' "$dir"/transparent/*/input-notes/host-*
echo new >"$work/early"
pass_gate 1 && pass_gate 2
run_cairn resume "$dir"
expect_code 66 "$what"
expect_text "$err" 'is damaged, so it is unknown .* --force' "$what"
rm "$room/state/gate-1"
begin_transparent --force -n 1 --interval off -- "$job"
await_read early
kill_program 0
expect_end 'new old'

begin_case "a large input: a relaunch and a resume are refused, and nothing is lost"
make_large "$work/early"
begin_transparent --script --interval off -- "$job"
await_digest early
overwrite "$work/early" new
kill_program 0
expect_refusal early
run_cairn resume "$dir"
expect_code 66 "$what"
overwrite "$work/early" old
expect_result 'old old'

begin_case "one that was read before the snapshot may change; --force holds for later relaunches"
make_large "$work/early" && make_large "$work/late"
begin_transparent -n 2 --interval off -- "$job" 1
pass_snapshot
await_digest late
overwrite "$work/early" new && overwrite "$work/late" new
kill_program 1
expect_refusal late
expect_no_text "$err" 'one of 2' "$what"
begin_transparent --force -n 2 --interval off -- "$job" 1
await "the read" has_rows '^3 r .* 1 [0-9a-f]+ late #' 2
kill_program 1
expect_end 'old new'

begin_case "an edit after the rollback ends the run before the file is read"
make_large "$work/late"
begin_transparent --script --interval off -- "$job"
pass_snapshot
await_digest late
rm "$room/state/gate-1"
kill_program 0
await_text "$notes" 'restarted from snapshot'
overwrite "$work/late" new
pass_gate 1
expect_refusal late
overwrite "$work/late" old
expect_result 'old old'

begin_case "a file that was opened too often to count"
begin_bash 'for i in {1..70}; do read -r line <early; done; gate 1; echo "result $line"'
await_gate 1
echo new >"$work/early"
kill_program 0
expect_refusal early

begin_case "links that the job has resolved are switched; its own, earlier ones and those of ls -l do not count"
mkdir "$work"/{first,second} && echo old >"$work/first/deck" && echo new >"$work/second/deck"
links=(entered read resolved)
for link in "${links[@]}" earlier inner; do ln -s first "$work/$link"; done
ln -sfn inner "$work/outer"
begin_bash 'readlink earlier; gate 1; ln -s first own; (cd own); ln -sfn second own; (cd outer); readlink -f read
    ls -l; ./resolve; cd entered; read -r line <deck; cd ..; gate 2; echo "result $line"'
echo 'char *realpath(const char *, char *); int main(void) { return !realpath("resolved/deck", 0); }' |
    cc -x c -o "$work/resolve" -
pass_snapshot
for link in "${links[@]}" inner; do await "the row of $link" has_rows "^3 b .* $link #"; done
for link in "${links[@]}" earlier inner; do ln -sfn second "$work/$link"; done
kill_program 0
finish
expect_code 66 "$what"
expect_text "$err" 'the link entered has changed .one of 4.* --force' "$what"
for link in "${links[@]}" inner; do ln -sfn first "$work/$link"; done
expect_result old

begin_case "an input that the job has read through a hard link of its own"
begin_bash 'ln early twin; read -r line <twin; rm twin; gate 1; echo "result $line"'
await_gate 1
sed -i s/old/new/ "$work/early"
kill_program 0
expect_refusal early

begin_case "an input that the job has renamed and put back, but not a file that another rank has written"
begin_transparent -n 2 --interval off -- bash -c "$gate"'
    [ "${OMPI_COMM_WORLD_RANK:-$PMI_RANK}" = 0 ] || { echo $$ >late; : >made; exit; }
    until [ -e made ]; do sleep 0.05; done
    mv late taken; mv early saved; sed s/^/x/ saved >early; read -r line <early; mv saved early
    gate 1; echo "result $line"'
await_gate 1
echo new >"$work/early"
kill_program 0
pass_gate 1
expect_refusal early
echo old >"$work/early"
expect_result xold

begin_case "open inputs grow whose end the job has met, and others that it follows or has not finished"
echo old | tee "$work"/{copied,filtered,polled,queue,watched} >/dev/null
begin_bash 'exec 3<early 4<copied 5<filtered 6<polled 7<queue; tail -f watched >seen & gate 1
    while read -r line; do all+=$line; done <&3; cat <&4 >copy; sed -n p <&5 >>copy
    read -r line <&7; read -r line <&6; until read -r a <&6; do sleep 0.05; done; read -r b <&7
    until grep -q new seen; do sleep 0.05; done; kill $!; echo "result $all $a $b"'
await "tail" test -s "$work/seen"
await_gate 1 && take_snapshot && pass_gate 1
echo more >>"$work/watched"
await "the end of what tail reads" has_rows '^3 E .* watched #'
await "the polls" has_rows '^3 T .* polled #'
kill_job
echo new | tee -a "$work"/{early,copied,filtered,polled,queue,watched} >/dev/null
run_cairn resume "$dir"
expect_code 66 "$what"
expect_text "$err" 'input file copied has grown .one of 3.* --force' "$what"
truncate -s 4 "$work"/{early,copied,filtered}
expect_result 'old new new'

begin_case "large inputs are replaced by others with the same size and time"
yes old | head -c 2M | tee "$work/late" >"$work/mapped" && yes new | head -c 2M >"$work/other"
truncate -s 300M "$work/early"
touch -d @1000000000 "$work"/{early,late,mapped,other}
begin_transparent -n 1 --interval off -- /usr/bin/python3 -c 'import mmap, os, time
def gate(number):
    open(f"../state/at-{number}", "w").close()
    while not os.path.exists(f"../state/gate-{number}"):
        time.sleep(0.05)
late = open("late", "rb", 0)
with open("mapped", "rb") as file:
    mapped = mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ)
gate(1)
early = open("early", "rb").read(3)
gate(2)
print("result", early.decode(), late.read(3).decode(), mapped[:3].decode())'
pass_snapshot
overwrite "$work/early" new && touch -d @1000000000 "$work/early"
cp -p "$work/other" "$work/late" && cp -p "$work/other" "$work/mapped"
kill_program 0
pass_gate 2
finish
expect_code 66 "$what"
expect_text "$err" 'input file early may have changed.* --force' "$what"
what="in a copy of the run the huge one cannot be told, and the open ones get their copies"
mv "$work" "$room/original" && cp -a "$room/original" "$work" && rm -r "$room/original"
expect_result 'new old old'

begin_case "an input beyond the count is removed right after its open"
mkdir "$work/many" && touch "$work"/many/{100..700} && mkfifo "$room/state/pipe"
begin_bash 'cat many/* late ../state/pipe; gate 1'
timeout "$limit" sh -c 'rm "$1" >"$2"' - "$work/late" "$room/state/pipe"
await "its row" has_rows '^2 [or] .* late #'
kill_program 0
finish
expect_code 66 "$what"
expect_text "$err" 'input file late is gone' "$what"

begin_case "a package that another process has read before the snapshot"
begin_bash 'for i in 1 2; do cat ../state/site-packages/module; gate "$i"; done'
pass_snapshot
await "the row of the packages" has_rows '^2 g '
echo new >"$room/state/site-packages/module"
kill_program 0
expect_refusal module

begin_case "a step whose executable is rebuilt"
cp /bin/bash "$work/solver"
begin_transparent --script --interval off -- sh -c "mpirun -n 1 ./solver $job </dev/null; true"
await_gate 1
cp /bin/bash "$work/rebuilt" && echo >>"$work/rebuilt" && mv "$work/rebuilt" "$work/solver"
in_step 1 kill_program 0
finish
expect_code 66 "$what"
expect_text "$err" 'input file solver has' "$what"
expect_result 'old old' --force

report
