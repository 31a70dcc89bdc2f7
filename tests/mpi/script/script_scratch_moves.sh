#!/bin/bash
# A program and a step move files and directories between TMPDIR and their results, and are killed.
# They resume whether TMPDIR was cleaned or not. A refusal changes no file, and `verify` predicts it.
readme_form=yes
# shellcheck source=tests/mpi/script/scratch.bash
. "$(dirname "$0")/scratch.bash"

command -v python3 >/dev/null || skip "Python is not installed"
scratch=$room/state/tmp/site

cat >"$room/moves.py" <<'EOF'
import os, shutil, sys, tempfile, time
from pathlib import Path

def pause(phase):
    print(f"phase {phase}:", flush=True)
    while not os.path.exists(f"{sys.argv[1]}/{phase}"):
        time.sleep(0.02)

top = Path(tempfile.mkdtemp())
for name in top / "tree/deep/a", top / "file", top / "state", Path("data/deep/b"), Path("input"), Path("tmp/old"):
    name.parent.mkdir(parents=True, exist_ok=True)
    name.write_text(name.name + "\n")
(top / "large").write_text("x" * int(sys.argv[2]))
for name in "moved", "removed":
    os.makedirs(f"{name}/tmp")
    Path(name, "out").write_text("out\n")
    Path(name, "tmp/part").write_text("part\n")
(top / "saved").write_text("saved")
pause(1)
os.rename("moved", "done")
os.remove("removed/tmp/part")
shutil.rmtree("removed")
assert (top / "saved").read_text() == "saved"
os.replace(top / "file", "file")
os.replace(top / "large", top / "saved")
shutil.move(top / "tree", "tree")
shutil.move("data", top / "tree")
os.replace("input", top / "state")
with open(top / "tree/deep/b", "a") as file:
    file.write("more\n")
os.remove("tmp/old")
os.rmdir("tmp")
os.mkdir("tmp")
pause(2)
shutil.move(top, "back")
EOF
chmod a+r "$room/moves.py"
write_job <<<'mpirun -n 1 python3 "$@"'

describe_files() {
    find "$work" "$scratch" -mindepth 1 -printf '%p %i %M %s %T@\n' | sort
}

clean() {
    rm -rf "$scratch" && mkdir -p "$scratch" && give "${scratch%/*}"
}

# kill_after_moves WHAT BYTES COMMAND...
kill_after_moves() {
    afresh "$1" && clean
    command=(--interval off "${@:3}" "$room/moves.py" "$gates" "$2")
    TMPDIR=$scratch begin_transparent "${command[@]}"
    reach 1
    if [ "$4" = "$job" ]; then save_step 1; else take_snapshot; fi
    reach 2 && lose_job
}

expect_untouched_after_edit() {
    local before
    cp -p "$work/file" "$room/file" && echo edited >>"$work/file"
    before=$(describe_files)
    run "${as_user[@]}" "$cairn" verify "$dir"
    expect_code 65 "$what: verify"
    grep -q '/file has another size' "$out" "$err" || fail "$what: verify does not name the file"
    TMPDIR=$scratch run_transparent "${command[@]}"
    expect_code 66 "$what: an edited result"
    expect_text "$err" '/file has another size.*--force' "$what"
    [ "$(describe_files)" = "$before" ] || fail "$what: the refused resume has changed files"
    cp -p "$room/file" "$work/file"
}

expect_results() {
    touch "$gates/2"
    TMPDIR=$scratch run_transparent "${command[@]}"
    expect_code 0 "$what"
    expect_no_text "$err" warning "$what"
    (cd "$work" && rm back/saved && grep -r . && ls -A "$scratch") >"$room/found"
    expect_lines "$room/found" "$what" file:file tree/deep/a:a back/state:input back/tree/deep/b:{b,more} \
        done/out:out done/tmp/part:part
}

CAIRN_TEMPORARY_SIZE=1 kill_after_moves "a step, with a file that has no copy" 2000000 -- "$job"
expect_untouched_after_edit
expect_results

kill_after_moves "a step, after a cleaning" 10 -- "$job"
clean
expect_results

kill_after_moves "a program, after a cleaning" 10 -n 1 -- python3
clean
expect_untouched_after_edit
expect_results
report
