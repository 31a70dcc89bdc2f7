#!/usr/bin/env bash
# A snapshot falls inside commands that remember inode numbers, and the job then removes their trees.
# The arguments choose cases.
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
command -v python3 >/dev/null || skip "there is no python3"

cat >"$room/remember.py" <<'END'
import os, sqlite3, sys

def numbers():
    return {e.name: (e.inode(), e.stat().st_ino, e.stat().st_dev) for e in os.scandir("p")}

for i in range(40):
    os.makedirs(f"p/{i}")
database = sqlite3.connect("p/db", isolation_level=None)
database.execute("create table t(a)")
before = numbers()
open("remembered", "w").close()
sys.stdin.read()
assert numbers() == before
database.execute("insert into t values(1)")
for i in range(40):
    os.mkdir(f"p/new-{i}")
assert len(set(numbers().values())) == 81
END

# tar makes an empty file for the link, and replaces it at its end if that has the same inode.
cat >"$room/job" <<'END'
#!/bin/bash
set -e
room=${0%/*}
gate() { until [ -e "$room/$1" ]; do sleep 0.05; done; }
mkdir "$1" && cd "$1"
mkdir -p r/a/b/c/d/e/f/g s/d x && touch r/a/b/c/d/e/f/g/last
ln -s ../z s/d/link && seq 40000 >s/z && tar cf in.tar s/d s/z
{ printf 'y\n%.0s' {1..8}; gate go; printf 'y\n%.0s' {1..9}; } | rm -ri r 2>questions &
rm=$!
{ head -c 40960 in.tar; gate go; tail -c +40961 in.tar; } | tar xf - -C x &
tar=$!
(set -o pipefail; tar cf - s | { head -c 20000; : >packing; gate go; cat; } >/dev/null) &
packer=$!
gate go | python3 "$room/remember.py"
wait $rm
wait $tar
wait $packer
[ ! -e r ]
[ -L x/s/d/link ]
rm -r x p s
mkdir new-{1..30} removed
gate end
END
chmod a+rx "$room/job" "$room/remember.py"

is_midway() {
    [ -e "$tree/remembered" ] && [ -e "$tree/packing" ] && [ -e "$tree/x/s/z" ] && grep -q last "$tree/questions"
}

launch() {
    local life=1
    [ ! -d "$dir" ] || life=$(next_life)
    begin_transparent --interval off "${options[@]}" -- "$room/job" "$tree"
    await "the job of $chosen" has_computed "$life"
    await "the commands of $chosen" is_midway
}

# Other directories take the free inodes.
remove_and_kill() {
    touch "$room/go"
    await "the removal in $chosen" test -e "$tree/removed"
    kill_job
    rm "$room/go"
    [[ $chosen != cleaned* ]] || rm -r "$tree"
    mkdir "$(mktemp -d "$room/others.XXXX")"/{1..20}
}

[ $# -gt 0 ] || set -- outputs cleaned_script cleaned_rank
for chosen; do
    fresh
    rm -f "$room/go" "$room/end"
    tree=$work/out options=(--script)
    [[ $chosen != cleaned* ]] || tree=$work/tmp
    [[ $chosen != *rank ]] || options=(-n 1)
    launch
    take_snapshot
    if [ "$chosen" = outputs ]; then
        kill_job
        chmod -R g+w "$tree" # as Kubernetes' fsGroup does
        launch
    fi
    remove_and_kill
    launch
    take_snapshot # of processes that see other numbers than the kernel
    remove_and_kill
    launch
    remove_and_kill
    launch # from the same snapshot again
    touch "$room/go" "$room/end"
    finish
    expect_code 0 "$chosen"
    expect_no_text "$err" warning "$chosen"
done
report
