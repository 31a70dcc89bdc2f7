#!/bin/bash
# The regular file of a command without a launcher, through kills, stops and resumes.
# shellcheck disable=SC2016 # the lines are for inner shells
in_memory=yes
# shellcheck source=tests/mpi/script/direct.bash
. "$(dirname "$0")/direct.bash"

compare "a header, a kill, a stop and the same line" '{ echo a; $c writer patches; echo b; } >f'
at_record 1 && ask snapshot
at_record 2 && kill_program 0
at_record 3 && ask stop && finish
begin_line "$line" && ends_alike

compare "a file that the user may not open for writing" 'exec >f; chmod a-w f; $c writer patches'
at_record 1 && ask snapshot
at_record 3 && kill_program 0
ends_alike

compare "old contents come back without a snapshot, and with one" 'seq 50000 >f; { $c writer maps; echo b; } 1<>f'
at_record 2 && kill_program 0
at_record 3 && ask snapshot
at_record 4 && kill_program 0
ends_alike

compare "the text before the program's own is mapped too" 'seq 50000 >f; { seq 9; $c writer maps; } 1<>f'
at_record 1 && ask snapshot && kill_program 0
ends_alike

for way in 'appends >>f' 'patches >>f' 'patches >g'; do
    compare "all processes are killed: $way" "exec \$c writer ${way% *} >f"
    at_record 1 && ask snapshot
    at_record 3 && kill_job
    begin_line "\$c writer $way" && expect_file "${way: -1}" && has_got "${way: -1}"
    [[ $way = patches* ]] || expect_no_text "$err" warning "$what"
done

for again in '$c writer appends >f' '$c writer appends >>f' "$cairn resume $dir >>f"; do
    compare "the messages of a resume are not taken for output: ${again##*/}" 'exec $c writer appends >f 2>&1'
    at_record 1 && ask snapshot && kill_job
    begin_line "$again 2>&1" && open_gates && finish
    expect_no_text "$work/f" warning "$what"
    grep -v '^cairn: ' "$work/f" | cmp - "$room/expected" || fail "$what"
    has_got f
done

# A stop leaves an incomplete line, and each resume adds a message.
compare "messages move to the end of the file, and cut no line" \
    '$c sh -c "printf a; gate 1 >1; printf b; gate 2 >2; echo c; test /dev/stdout -ef f" >f 2>&1'
for phase in 1 2; do
    await_text "$work/$phase" phase && ask stop && finish && touch "$gates/$phase"
    begin_line "${line/>f/>>f}"
done
finish && expect_code 0 "$what"
[ "$(sed 's/^cairn: resuming.*/resumed/' "$work/f" | xargs)" = "abc resumed resumed" ] || show=$work/f fail "$what"

for errors in '2>e' '2>>e'; do
    compare "a message stays in a file that has nothing else: $errors" '$c writer appends >f 2>e'
    at_record 1 && ask stop && finish
    begin_line "\$c writer appends >f $errors" && ends_alike
    expect_count "$work/e" '^cairn: resuming' 1
done

# on_terminal COMMAND: begins it with a terminal as its output.
on_terminal() {
    begin "${as_user[@]}" /usr/bin/python3 -c \
        'import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))' "$@"
}

write own_reader <<'END'
#!/bin/sh
echo a >a.txt && echo first && echo error >&2 && gate 1 && cat a.txt f 2>/dev/null
/usr/bin/python3 -Sc 'import os; os.pwrite(1, b"F", 0); os.fchmod(1, 0o700)' && cp f copy
test /dev/stderr -ef e
END
for again in '$c own_reader >f 2>e' '$c own_reader >>f 2>>e' terminal; do
    compare "a resumed program has its very files: $again" '$c own_reader >f 2>e'
    await_text "$work/f" 'phase 1' && ask stop && finish
    if [ "$again" = terminal ]; then on_terminal "$cairn" resume "$dir"; else begin_line "$again"; fi
    expect_file
    cmp "$work/f" "$work/copy" && test -x "$work/f" || fail "$what: a change has not reached the file"
    [ "$(grep -v '^cairn: ' "$work/e")" = error ] || show=$work/e fail "$what"
done

write renamer <<'END'
#!/bin/sh
echo a && gate 1 && mv out f && gate 2 && gate 3 && test /dev/stdout -ef f
END
for again in terminal '$c renamer >out 2>&1' kill; do
    compare "a file that the job renames is continued: $again" 'exec $c renamer >out'
    await_text "$work/out" 'phase 1' && ask snapshot && touch "$gates/1" && await_text "$work/f" 'phase 2'
    for _ in 1 2; do
        life=$(next_life)
        kill_program 0 gate && await "the relaunch" has_computed "$life" && await_text "$work/f" 'phase 2'
    done
    if [ "$again" = kill ]; then
        await "the new name" grep -q '"f"' "$dir"/transparent/*/output/file.json && kill_job
    else
        ask stop && finish
    fi
    if [[ $again = *out* ]]; then begin_line "$again"; else on_terminal "$cairn" resume "$dir"; fi
    ends_alike
done

for errors in '' ' 2>&1'; do
    compare "a rename follows the snapshot, and the same line a kill: >out$errors" "exec \$c renamer >out$errors"
    await_text "$work/out" 'phase 1' && ask snapshot
    read -r _ supervisor _ <"$dir/lock"
    [ -n "$errors" ] || kill -STOP "$supervisor" # so that it cannot notice the new name
    touch "$gates/1" && await_text "$work/f" 'phase 2'
    [ -z "$errors" ] || await "the new name" grep -q '"f"' "$dir"/transparent/*/output/file.json
    kill_job
    begin_line "$line" && open_gates && finish
    expect_code 0 "$what"
    grep -v '^cairn: ' "$work/f" | cmp - "$room/expected" || show=$work/f fail "$what"
    [ ! -e "$work/out" ] || fail "$what: the old name is left"
done

write mapper <<'END'
#!/usr/bin/python3 -S
import mmap, os
os.write(1, b"....\n")
view = mmap.mmap(os.open("f", os.O_RDWR), 0)
os.system("gate 1")
view[:4] = b"done"
END
compare "a file is mapped by its name" '$c mapper >f'
await_text "$work/f" 'phase 1' && ask stop && finish
begin_line "$line" && ends_alike

compare "the position goes back to the shell after another kind of redirection" '{ $c writer maps; echo b; } 1<>f'
at_record 2 && ask stop && finish
begin_line "${line/1<>/>}" && ends_alike

compare "an earlier snapshot takes the file back" '$c writer patches >f'
at_record 1 && ask snapshot
at_record 3 && ask stop && finish
begin_line "$cairn resume $dir --from 1 >>f" && ends_alike

for redirection in '>>f' '>f'; do
    compare "a refused resume loses nothing: $redirection" 'exec $c sh -c "gate 1; echo a >g; gate 2" >f'
    await_text "$work/f" 'phase 1' && ask snapshot && touch "$gates/1"
    await "the copy" grep -qs 'phase 2' "$dir"/transparent/*/output/rank-* && kill_job
    echo mine >>"$work/g"
    begin_line "${line%>f} $redirection" && finish
    expect_code 66 "$what"
    cmp "$room/expected" "$work/f" || fail "$what: the file has changed"
    begin_line "$cairn resume $dir --force >>f" && expect_file
done

compare "an edit of an early line stays" '$c writer appends >f'
at_record 1 && await "a piece" test -s "$dir"/transparent/*/output/pieces
at_record 3 && ask stop && finish
printf X 1<>"$work/f" && printf X 1<>"$room/expected"
begin_line '$c writer appends >>f' && expect_file

compare "a line that is appended during a resume with >> stays" '$c sh -c "gate 1; gate 2; gate 3" >f'
await_text "$work/f" 'phase 1' && ask stop && finish && touch "$gates/1"
begin_line "${line/>f/>>f}" && await_text "$work/f" 'phase 2'
echo mine >>"$work/f" && sed -i '2a mine' "$room/expected" && ends_alike

compare "a file with a line after the job's is continued" '$c writer appends >f'
at_record 1 && ask stop && finish
sed -i "$(wc -l <"$work/f")a mine" "$room/expected" && echo mine >>"$work/f"
begin_line '$c writer appends >>f' && expect_file

compare "a stop leaves the file as it is, and a resume into a pipe completes it" '$c writer patches >f'
at_record 2 && cp "$work/f" "$room/stopped" && ask stop && finish
cmp "$work/f" "$room/stopped" || fail "$what: it has changed"
begin_line "$cairn resume $dir | cat >/dev/null" && expect_file

compare "the program fails after its last patch" '$c writer patches >f'
at_record 2 && ask snapshot
touch "$gates/fail" && open_gates && finish
expect_code 1 "$what"
rm "$gates/fail"
begin_line "$line" && expect_file

compare "a line that is appended after a kill stays" 'exec $c writer appends >f'
at_record 1 && ask snapshot && kill_job
sed -i "$(wc -l <"$work/f")a mine" "$room/expected" && echo mine >>"$work/f"
begin_line '$c writer appends >>f' && expect_file
expect_text "$err" 'warning: .*keeps text' "$what"

expect_kept() {
    cmp "$room/found" "$(sed -n 's/.*warning: .* is kept in //p' "$err")" || fail "$what: text is lost"
}

# After a power cut nothing tells whose the bytes are that the copy lacks. They may read as zeros.
for last in own zeros; do
    compare "a crashed job's file ends with $last bytes" 'exec $c writer appends >f'
    at_record 1 && ask snapshot && kill_job
    : >"$(echo "$dir"/transparent/*/output/progress)"
    if [ $last = own ]; then printf 'record 2\nmine\nrec'; else head -c 325 /dev/zero; fi | tee "$room/found" >>"$work/f"
    begin_line '$c writer appends >>f' && expect_file && has_got f && expect_kept
done

# It shortens its file, so that text which is added lies where the copy has the program's.
write shortener <<'END'
#!/bin/sh
seq 1000 && gate 1 && gate 2 >/dev/stdout
END
for way in 'is killed' 'has no place for it' 'only loses its program'; do
    compare "a patched file is kept before it is corrected: Cairn $way" 'exec $c shortener >f'
    await_text "$work/f" 'phase 1' && ask snapshot
    touch "$gates/1" && await_text "$work/f" 'phase 2'
    [[ $way = only* ]] || kill_job
    echo mine >>"$work/f" && cp "$work/f" "$room/found"
    if [[ $way = has* ]]; then
        "${as_user[@]}" mkdir -m 500 "$dir/unclaimed"
        begin_line '$c shortener >>f' && open_gates && finish
        expect_code 73 "$what"
        expect_text "$err" 'cannot be kept in .*unclaimed' "$what"
        cmp "$room/found" "$work/f" || fail "$what: the file has changed"
        chmod u+w "$dir/unclaimed"
    fi
    if [[ $way = only* ]]; then kill_program 0 gate; else begin_line '$c shortener >>f'; fi
    expect_file && expect_kept
done

# It never pauses for long, so the copy lacks its last lines whenever it is killed.
write stamper <<END
#!/usr/bin/python3 -S
import itertools, os, time
for number in itertools.count(1):
    os.write(1, b"%d at %d\n" % (number, time.time_ns()))
    if number >= 600 and os.path.exists("$gates/1"):
        break
    time.sleep(0.0005)
END
for errors in '' '2>&1'; do
    afresh "a killed job's last lines with time stamps are replaced $errors"
    begin_line "exec \$c stamper >f $errors"
    await_text "$work/f" '^100 at' && ask snapshot
    await_text "$work/f" "^$(($(wc -l <"$work/f") + 200)) at" && kill_job
    open_gates && begin_line "\$c stamper >>f $errors" && finish
    expect_code 0 "$what"
    grep -v '^cairn: ' "$work/f" | awk '$1 != NR { wrong++ } END { exit wrong || NR < 600 }' || fail "$what: lines are wrong"
    ! grep warning "$err" "$work/f" || fail "$what: Cairn warns"
done

write printers <<'END'
#!/bin/bash
for name in a b c; do for ((i = 0; i < 20000; i++)); do echo "$name"; done & done
wait && gate 1
END
afresh "processes that append at the same time do not count as patching"
begin_line 'exec $c printers >f'
await_text "$work/f" 'phase 1' && ask snapshot && kill_job
open_gates && begin_line '$c printers >>f' && finish
[ "$code $(wc -l <"$work/f")" = "0 60001" ] || fail "$what: the file is wrong"
expect_no_text "$err" warning "$what"

# A snapshot that fails makes Cairn warn.
compare "a warning in the same file stays, and is not taken for output" '$c sh -c "gate 1; gate 2; gate 3" >f 2>&1'
await_text "$work/f" 'phase 1' && ask snapshot
chmod a-w "$dir/snapshots" && "${as_user[@]}" "$cairn" snapshot "$dir" &>/dev/null
await_text "$work/f" '^cairn: ' && chmod u+w "$dir/snapshots"
touch "$gates/1" && await_text "$work/f" 'phase 2' && kill_program 0 gate
open_gates && finish
expect_text "$work/f" '^cairn: ' "$what"
grep -v '^cairn: ' "$work/f" | cmp - "$room/expected" || show=$work/f fail "$what"

afresh "a warning does not wait for the end of a progress bar"
begin_line '$c sh -c "printf \"\\rhalf\" >&2; gate 1; printf \"\\rall\" >&2" >f 2>e'
await_text "$work/f" 'phase 1' && ask snapshot
chmod a-w "$dir/snapshots" && "${as_user[@]}" "$cairn" snapshot "$dir" &>/dev/null
await_text "$work/e" '^cairn: ' && chmod u+w "$dir/snapshots"
open_gates && finish
[ "$(grep -v '^cairn: ' "$work/e" | tr -d '\n')" = $'\rhalf\rall' ] || show=$work/e fail "$what"

afresh "a line of the calling shell stays"
begin_line 'mkfifo go; exec >f; $c writer appends & read -r <go; echo mine; wait $!'
at_record 1 && ask snapshot
echo >"$work/go" && await "the copy" grep -qx mine "$dir"/transparent/*/output/rank-*
at_record 2 && kill_program 0
open_gates && finish
[ "$(grep -cx mine "$work/f") $(grep -c '^record 4' "$work/f")" = "1 500" ] || fail "$what: lines are lost"
expect_code 88 "$what"
expect_text "$err" 'NOT EXACT: .* another process' "$what"

afresh "a file that another process prints to gets each line once"
begin_line 'exec >f; gate 4 & $c sh -c "gate 1; gate 2; gate 3"; wait'
touch "$gates/1" && await_text "$work/f" 'phase 2' && kill_program 0 gate
open_gates && finish
[ "$(sort "$work/f" | xargs)" = "phase 1: phase 2: phase 3: phase 4:" ] || show=$work/f fail "$what"

expect_none_left "the end"
report
