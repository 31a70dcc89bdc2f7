#!/usr/bin/env bash
# timeout: 240
# wide
# covers: src/transparent/companion/pause.c src/transparent/image/agent/pause.c src/transparent/journal/intercept
# A command that cannot be saved begins again with the files and the log as they were before it, and
# the work before it is kept. No run here has periodic snapshots.
# shellcheck source=tests/mpi/fallback/common.sh
. "$(dirname "$0")/common.sh"

begin_case "two commands on a GPU, with a stop and a kill" first second <<'EOF'
"$stamp" before
"$gpu" first
"$stamp" between
"$gpu" second
EOF
await_command first
await_text "$err" "a command cannot be saved: .*$device.* The work before that is kept\. "
interrupt stop
expect_text "$room/stop.err" "no last snapshot was taken: a command cannot be saved: .*$device" "$what"
await_again first
let_pass first
await_command second
interrupt power
await_again second
let_pass second
end_case first second
expect_no_text "$err" 'all work is lost' "$what"

begin_case "a step on a GPU" first <<'EOF'
"$stamp" before
mpirun -n 1 "$gpu" first
EOF
await_command first
await_text "$err" 'rank 0 cannot be saved: .* this step begins again, .* The work before it is kept\. '
interrupt stop
await_again first
let_pass first
end_case first
expect_no_text "$err" 'all work is lost' "$what"

# Its obstacle is a netlink socket.
export static=$room/static
if cc -static -xc -o "$static" - 2>/dev/null <<<'int system(const char *), socket(int, int, int);
    int main(int count, char **words) { return count != 2 || socket(16, 3, 16) < 0 || system(words[1]) != 0; }'; then
    chmod a+rx "$static"
    begin_case "a static program" first <<'EOF'
"$stamp" before
"$static" "$change first"
EOF
    await_command first
    interrupt kill
    await_again first
    let_pass first
    end_case first

    begin_case "a static program as a step" first <<'EOF'
mpirun -n 1 "$static" "$change first"
EOF
    await_command first
    interrupt power
    await_again first
    let_pass first
    end_case first
else
    left_out "a static program: no static C library"
fi

# Nothing announces this obstacle, so the snapshot follows the end of the first command.
export unforeseen=$room/unforeseen
cat >"$unforeseen" <<'EOF'
#!/usr/bin/env python3
import os, socket, subprocess, sys
held = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, 16)  # NETLINK_GENERIC
sys.exit(subprocess.call([os.environ["change"], sys.argv[1]]))
EOF
chmod a+rx "$unforeseen"
begin_case "one obstacle follows another" first second <<'EOF'
"$unforeseen" first
"$unforeseen" second
EOF
await_command first
await_text "$err" 'a command cannot be saved: .*netlink'
let_pass first
await_command second
rm "$room/gate-first" # it would hang if it ran again
interrupt stop
await_again second
let_pass second
end_case first second

what="a change below a directory that cannot be searched"
echo "- $what"
fresh
run_transparent --script -- sh -ec 'mkdir -p shut/in; cd shut/in; chmod 0 ..; mkdir new; chmod 700 "$0/shut"' "$work"
expect_code 0 "$what"
expect_text "$err" 'change of new cannot be recorded: there is no permission to search' "$what"
expect_no_text "$err" container "$what"

# The container has its root in memory, the working directory at another path, and a file on top of
# another one. Bubblewrap has the name of a runtime whose containers Cairn does not save.
cat >"$room/box" <<'EOF'
#!/bin/sh
exec "$room/ch-run" --unshare-user --tmpfs /scratch --dev /dev --proc /proc --ro-bind /usr /usr --ro-bind /etc /etc \
    --ro-bind-try /bin /bin --ro-bind-try /lib /lib --ro-bind-try /lib64 /lib64 --ro-bind "$room" "$room" "$@"
EOF
chmod a+rx "$room/box"
if cp "$(command -v bwrap)" "$room/ch-run" 2>/dev/null && "${as_user[@]}" "$room/box" true 2>/dev/null; then
    begin_case "a container" first <<'EOF'
echo kept >real
echo covered >cover
"$stamp" before
"$room/box" --bind . '/my data' --bind real '/my data/cover' --chdir '/my data' sh -ec '
    echo private >/scratch/file; line=$(cat cover); echo "$line and more" >cover; "$change" first'
EOF
    await_command first
    interrupt stop
    await_again first
    let_pass first
    end_case first
    expect_lines "$work/real" "$what: a mounted file" "kept and more"
    expect_lines "$work/cover" "$what: the file below it" covered
    expect_no_text "$err" 'cannot be recorded' "$what"
else
    left_out "a container: bubblewrap does not work here"
fi
report
