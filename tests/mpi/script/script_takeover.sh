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
    begin_line "\$c writer $way" && expect_file "${way: -1}"
    [[ $way = patches* ]] || expect_no_text "$err" warning "$what"
done

for again in '$c writer appends >f' '$c writer appends >>f' "$cairn resume $dir >>f"; do
    compare "the messages of a resume are not taken for output: ${again##*/}" 'exec $c writer appends >f 2>&1'
    at_record 1 && ask snapshot && kill_job
    begin_line "$again 2>&1" && open_gates && finish
    expect_no_text "$work/f" warning "$what"
    grep -v '^cairn: ' "$work/f" | cmp - "$room/expected" || fail "$what"
done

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

# The job's last bytes have not reached the copy. A power cut may leave zeros in their place.
for last in 'own 0' 'own 340' 'own 325' 'zeros 325'; do
    for other in '' 'record of mine'; do
        [[ $other && $last = *325 ]] && continue
        compare "a killed job's file ends with $last bytes and '$other'" 'exec $c writer appends >f'
        at_record 1 && ask snapshot && kill_job
        size=$(stat -c %s "$work/f")
        if [[ $last = own* ]]; then
            head -c $((size + ${last#* })) "$room/expected" >"$work/f"
        else
            truncate -s "+${last#* }" "$work/f"
        fi
        if [ -n "$other" ]; then
            sed -i "$(wc -l <"$work/f")a $other" "$room/expected"
            echo "$other" >>"$work/f"
        fi
        begin_line '$c writer appends >>f'
        if [ -n "$other" ]; then
            expect_file
            expect_text "$err" 'warning: .*keeps text' "$what"
        else
            ends_alike
        fi
    done
done

expect_kept() {
    cmp "$room/found" "$(sed -n 's/.*warning: .* is kept in //p' "$err")" || fail "$what: text is lost"
}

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

afresh "a line of the calling shell stays"
begin_line 'mkfifo go; exec >f; $c writer appends & read -r <go; echo mine; wait $!'
at_record 1 && ask snapshot
echo >"$work/go" && await "the copy" grep -qx mine "$dir"/transparent/*/output/rank-*
at_record 2 && kill_program 0
open_gates && finish
[ "$(grep -cx mine "$work/f") $(grep -c '^record 4' "$work/f")" = "1 500" ] || fail "$what: lines are lost"
expect_text "$err" 'warning: another process' "$what"

afresh "a file that another process prints to gets each line once"
begin_line 'exec >f; gate 4 & $c sh -c "gate 1; gate 2; gate 3"; wait'
touch "$gates/1" && await_text "$work/f" 'phase 2' && kill_program 0 gate
open_gates && finish
[ "$(sort "$work/f" | xargs)" = "phase 1: phase 2: phase 3: phase 4:" ] || show=$work/f fail "$what"

expect_none_left "the end"
report
