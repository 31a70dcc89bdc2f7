# shellcheck shell=bash disable=SC2034,SC2154,SC2016 # shared variables; lines for inner shells
# For the tests of what a command without a launcher has as its standard output.
# shellcheck source=tests/mpi/script/phases.bash
. "$(dirname "${BASH_SOURCE[0]}")/phases.bash"
[ -x /usr/bin/python3 ] || skip "there is no Python"

# `writer WAY` writes four records, and waits for a gate after each.
write writer <<END
#!/usr/bin/python3 -S
import mmap, os, sys, time
way, start = sys.argv[1], os.lseek(1, 0, os.SEEK_CUR)
os.write(1, b"0 records\n")
view = way == "maps" and mmap.mmap(1, 0)
for phase in range(1, 5):
    os.write(1, b"record %d of a file of %d bytes\n" % (phase, os.fstat(1).st_size) * 500)
    if way == "maps":
        view[0] += 1
        view[-phase] += 1
    elif way == "patches":
        with open("/dev/stdout", "rb") as own:
            os.pwrite(1, bytes([own.read()[start] + 1]), start)
        os.ftruncate(1, os.lseek(1, -100, os.SEEK_CUR))
    with open("reached-%d" % phase, "w") as mark:
        mark.write(os.readlink("/proc/self/fd/1"))
    while not os.path.exists("$gates/%d" % phase):
        time.sleep(0.02)
sys.exit(os.path.exists("$gates/fail"))
END

# begin_line LINE: a shell of the user's runs it, with Cairn in place of $c.
begin_line() {
    begin "${as_user[@]}" bash -c "c='$cairn --dir $dir --interval ${interval:-off}'; $1"
}

# compare WHAT LINE: runs it plainly for the reference, and then starts it with Cairn.
compare() {
    line=$2
    afresh "$1" && open_gates
    run "${as_user[@]}" bash -c "c=; $line"
    cp "$work/f" "$room/expected"
    afresh "$1" >/dev/null
    begin_line "$line"
}

expect_file() {
    open_gates && finish
    expect_code 0 "$what"
    cmp "$room/expected" "$work/${1:-f}" || fail "$what: the file differs"
}

# has_got FILE: `writer` had that very file when it wrote its last record.
has_got() {
    [ "$(cat "$work/reached-4")" = "$work/$1" ] || fail "$what: the program had $(cat "$work/reached-4")"
}

ends_alike() {
    expect_file f
    [ ! -e "$work/reached-4" ] || has_got f
    expect_no_text "$err" warning "$what"
}

at_record() {
    local phase
    for ((phase = 1; phase < $1; phase++)); do : >"$gates/$phase"; done
    await "record $1" test -s "$work/reached-$1"
}

ask() {
    "${as_user[@]}" "$cairn" "$1" "$dir" >/dev/null 2>&1 || give_up "$what: cairn $1 has failed"
}
