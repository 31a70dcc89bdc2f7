# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with the tests
# Read by the tests of parts that talk to each other. A driver feeds plain_engine with the numbers 1
# to 5, and waits for a gate before each of the last four.
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
[ -x /usr/bin/python3 ] || skip "there is no Python"

section=${1-}
engine=$(reachable "$tools/plain_engine")
export engine gates=$room/gates driver=$room/driver.py

# driver.py fifo|socket|port|stdio [COMMAND...]: the command gets the way and the address.
cat >"$driver" <<'END'
#!/usr/bin/python3
import os, socket, subprocess, sys, time
way, command, address = sys.argv[1], sys.argv[2:], "channel"
if way in ("socket", "port"):
    door = socket.socket(socket.AF_UNIX if way == "socket" else socket.AF_INET)
    door.bind(address if way == "socket" else ("127.0.0.1", 0))
    door.listen()
    address = address if way == "socket" else str(door.getsockname()[1])
    print("listening", flush=True)
pipe = subprocess.PIPE if way == "stdio" else None
engine = command and subprocess.Popen(command + [way, address], stdin=pipe, stdout=pipe, text=True)
if way == "fifo":
    requests, replies = open(address, "w"), None
elif way == "stdio":
    requests, replies = engine.stdin, engine.stdout
else:
    with door.accept()[0] as link:
        requests = replies = link.makefile("rw")
for number in range(1, 6):
    while number > 1 and not os.path.exists(f"{os.environ['gates']}/{number}"):
        time.sleep(0.05)
    print(number, file=requests, flush=True)
    if replies:
        print(replies.readline().strip(), file=open("replies", "a"))
requests.close()
sys.exit(engine.wait() if engine else 0)
END
chmod a+rx "$driver"

describe_result() {
    grep -rs '' "$work" | sort
    cat "$out"
}

# begins WHAT <<SCRIPT: runs the script without Cairn, and then starts it with Cairn.
begins() {
    [[ $1 == *$section* ]] || return 1
    what=$1
    echo "- $what"
    write_job
    fresh && mkdir -p "$gates" && touch "$gates"/{1..5}
    run "${as_user[@]}" "$job" </dev/null
    expect_code 0 "$what, without Cairn"
    describe_result >"$room/expected"
    fresh && rm "$gates"/*
    begin_transparent --interval off -- "$job"
}

# await_sum NUMBER: the engine has added it.
await_sum() {
    touch "$gates/$1"
    await_text "$work/log" total "$1"
}

# find_named NAME: prints the id of the job's newest such process.
find_named() {
    job_processes | xargs ps -o pid=,comm= --sort start_time -p |
        awk -v name="$1" '$2 == name { id = $1 } END { print id }'
}

# kill_named NAME: kills that process, and waits until the script has rolled back.
kill_named() {
    local life
    life=$(next_life)
    must_kill "$(find_named "$1")"
    await_step 0 "$life"
}

ends_as_without_cairn() {
    touch "$gates"/{1..5}
    finish
    expect_code 0 "$what"
    diff "$room/expected" <(describe_result) || fail "$what: the result differs"
    expect_none_left "$what"
}

# continues_after_kill_and_stop ENGINE
# The first gates are shut again, so the job ends only if it keeps its work.
continues_after_kill_and_stop() {
    await_sum 2 && take_snapshot && rm "$gates/2"
    await_sum 3 && kill_named "$1"
    await_sum 4 && rm "$gates"/{3,4} && stop_and_resume
    await_sum 5
    ends_as_without_cairn
    expect_no_text "$err" warning "$what"
}
