# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with the tests
# Read by the tests of commands that cannot be saved, instead of ../script/common.sh, which it
# includes.
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../script/common.sh"

# The GPU is a character device that anyone can make: a terminal whose other end this test holds.
command -v python3 >/dev/null || skip "there is no python3 to make a terminal"
python3 -c 'import os, signal
device = os.ttyname(os.openpty()[1])
os.chmod(device, 0o666)
print(device, flush=True)
signal.pause()' >"$room/device" &
started+=($!)
until_true "$limit" test -s "$room/device" || give_up "there is no terminal"
device=$(<"$room/device")

# `$change NAME` changes files in several ways, and waits for the gate of its name. `$gpu NAME` does
# so while it holds the device. `$stamp NAME` writes a file that differs whenever it is made again.
export device room change=$room/change gpu=$room/gpu stamp=$room/stamp
cat >"$change" <<'END'
#!/bin/bash
set -e
echo "$1 begins"
echo "$1" >>results
mkdir "$1.d"
mv "$1.in" "$1.d/input"
sed -i s/old/new/ "$1.d/input"
echo "$1" >"$1.d/waits"
until [ -L "$room/gate-$1" ]; do sleep 0.1; done
rm "$1.d/waits"
echo "$1 ends"
END
# shellcheck disable=SC2016 # for the programs
{
    printf '#!/bin/bash\nexec 9<"$device"\n. "$change"\n' >"$gpu"
    printf '#!/bin/sh\ndate +%%s%%N >"$1.stamp"\n' >"$stamp"
}
chmod a+rx "$change" "$gpu" "$stamp"

# begin_case WHAT NAME... <<EOF: starts the script, with the input files of these commands.
begin_case() {
    local name
    what=$1
    echo "- $what"
    fresh
    write_job
    rm -f "$room"/gate-* "$room"/*.stamp
    for name in "${@:2}"; do echo old >"$work/$name.in"; done
    give "$work"
    begin_transparent --script --interval off -- "$job"
}

let_pass() {
    ln -s open "$room/gate-$1"
}

# await_command NAME: it has made its changes. The stamps that exist then must never be made again.
await_command() {
    await "the command $1" test -s "$work/$1.d/waits"
    cp -n "$work"/*.stamp "$room/" 2>/dev/null
}

# await_again NAME: it has made its changes again since the last interruption.
await_again() {
    await "the command $1 again" is_newer "$work/$1.d/waits" "$room/interrupted"
}

is_newer() {
    [ -s "$1" ] && [ "$1" -nt "$2" ]
}

is_unsaved() {
    "$cairn" status "$dir" | grep -q 'cannot be saved'
}

# The run itself has one, and not only a step.
has_lasting_obstacle() {
    compgen -G "$dir/transparent/*/journal/unsaved" >/dev/null
}

# interrupt stop|kill|power: stops the run, kills the script, or kills all of the job. The commands
# have finished files, so the resume needs --force.
interrupt() {
    local ids
    touch "$room/interrupted"
    case $1 in
    stop) stop_and_repeat 2>"$room/stop.err" ;;
    kill)
        await "the script's lasting obstacle" has_lasting_obstacle
        kill_program 0 && finish
        expect_code 66 "$what: the relaunch"
        resume_by_force
        ;;
    power)
        mapfile -t ids < <(job_processes)
        kill -STOP "${ids[@]}" 2>/dev/null
        kill -KILL "${ids[@]}" 2>/dev/null
        finish 2>/dev/null
        resume_by_force
        ;;
    esac
}

# end_case NAME...: the commands have run in this order, and each has left its changes once.
end_case() {
    local name file
    finish
    expect_code 0 "$what"
    printf '%s\n' "$@" | sed 's/.*/& begins\n& ends/' | diff - "$out" || fail "$what: the log differs"
    printf '%s\n' "$@" | diff - "$work/results" || fail "$what: the results differ"
    for name; do
        [ "$(cat "$work/$name.d"/*)" = new ] || fail "$what: $name has left other files"
    done
    for file in "$room"/*.stamp; do
        [ ! -e "$file" ] || cmp -s "$file" "$work/${file##*/}" || fail "$what: the work of ${file##*/} was repeated"
    done
}
