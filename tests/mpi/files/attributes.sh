#!/usr/bin/env bash
# Owners and extended attributes are as in an undisturbed run after a kill. `cairn rehearse` puts
# them back, and `cairn debug` does not change them outside its copy.
# shellcheck source-path=SCRIPTDIR source=../common.sh
plain_environment=yes
. "$(dirname "$0")/../common.sh"
command -v python3 >/dev/null || skip "python3 is missing"

cat >"$room/files.py" <<'END'
import os, shutil, struct, sys, time

# The owner may do all, user 1 may read and enter, and nobody else may do anything.
ROWS = [(1, 7, -1), (2, 5, 1), (4, 0, -1), (16, 5, -1), (32, 0, -1)]
LIST = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *row) for row in ROWS)
OTHER = 1 if os.geteuid() == 0 else -1
task, top = sys.argv[1:3]


def show():
    for name in "input", "private", "private/link":
        path = f"{top}/{name}"
        about = os.lstat(path)
        names = sorted(os.listxattr(path, follow_symlinks=False))
        print(name, oct(about.st_mode), about.st_uid, about.st_gid, [(n, os.getxattr(path, n)) for n in names])


def await_file(name):
    print("waits", os.getpid(), file=sys.stderr, flush=True)
    while not os.path.exists(name):
        time.sleep(0.02)


if task == "make":
    os.makedirs(f"{top}/private")
    os.symlink("nowhere", f"{top}/private/link")
    os.lchown(f"{top}/private/link", OTHER, OTHER)
    os.setxattr(f"{top}/private", "system.posix_acl_access", LIST)
    open(f"{top}/input", "w").close()
    os.setxattr(f"{top}/input", "user.old", b"1")
elif task == "show":
    show()
else:
    if task == "change-later":
        await_file(sys.argv[3])
    with open("seen", "w") as sys.stdout:
        show()
    os.removexattr(f"{top}/input", "user.old")
    os.setxattr(f"{top}/input", "user.new", b"2")
    os.chown(f"{top}/input", OTHER, OTHER)
    shutil.rmtree(f"{top}/private")
    await_file(sys.argv[3])
END
files=(python3 "$room/files.py")

# enter WHAT: a new working directory, beside new files in $room/files.
enter() {
    what=$1
    cd "$(mktemp -d -p "$room")" && rm -rf "$room/files" "$room/go" || exit 1
    "${files[@]}" make "$room/files" || skip "$room lacks extended attributes or access control lists"
    "${files[@]}" show "$room/files" >"$room/before"
}

# expect_as_before FILE
expect_as_before() {
    diff "$room/before" "$1" >"$room/difference" || show=$room/difference fail "$what: the attributes differ"
}

enter 'a kill'
begin "$cairn" --interval off "${files[@]}" change "$room/files" "$room/go"
await_text "$err" '^waits'
kill -KILL "$(sed -n 's/^waits //p' "$err")"
touch "$room/go"
finish
expect_code 0 "$what"
expect_as_before seen

enter 'a rehearsal'
begin "$cairn" rehearse "${files[@]}" change "$room/files" "$room/go"
await "the removal" test ! -e "$room/files/private"
kill -TERM "$pid"
finish
"${files[@]}" show "$room/files" >after
expect_as_before after

if command -v gdb >/dev/null && unshare -Urm true 2>/dev/null; then
    enter 'the debugger'
    begin "$cairn" "${files[@]}" change-later "$room/files" "$room/go"
    await_text "$err" '^waits'
    kill -TERM "$pid"
    finish
    touch "$room/go"
    run "$cairn" debug -- -batch -ex continue
    expect_text "$err" 'files/input is outside the working directory' "$what"
    "${files[@]}" show "$room/files" >after
    expect_as_before after
else
    echo "SKIPPED: attributes: the debugger needs gdb and user namespaces"
fi
report
