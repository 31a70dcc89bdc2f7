#!/usr/bin/env bash
# What a stop and a resume read of a large image, and that damage in it is found before a file
# changes.
# shellcheck disable=SC2016 # the lines are for inner shells
plain_environment=yes
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"
[ -e "$build/libexec/cairn/cairn-companion" ] || skip "Cairn was built without --transparent"
strace -f -o /dev/null true 2>/dev/null || skip "strace cannot trace here"
cd "$room" || exit

# The job adds a line to `log` when the file `later` exists, and ends when `go` does.
cat >job <<END
#!/bin/sh
"$build/bin/bench_resume" noisy 100 &
until [ -e later ]; do sleep 0.05; done
echo later >>log
wait \$!
END
chmod +x job
echo first >log

# traced COMMAND...: each thread's reads go to a file of its own, so no line is split.
traced() {
    rm -f reads.*
    exec strace -ff --seccomp-bpf -y -s 0 -e trace=read,pread64 -o reads "$@"
}

# expect_read LEAST MOST WHAT: so many MiB of the parts.
expect_read() {
    local mib
    mib=$(cat reads.* | awk '/\/(process-|older-).*\.h5>/ { sum += $NF } END { printf "%d", sum / 2^20 }')
    if [ "$mib" -lt "$1" ] || [ "$mib" -gt "$2" ]; then
        fail "$3: $mib MiB of the snapshot were read, and not $1 to $2"
    fi
}

start_job() {
    rm -rf dir go later
    begin "$@" "$cairn" --dir dir --interval off ./job
    until_true 30 grep -q filled "$out" || give_up "the program has not begun"
}

stop_job() {
    "$cairn" stop dir >/dev/null 2>&1
    finish
    expect_code 85 "$1"
}

expect_resumed() {
    touch go later
    begin "${@:2}" "$cairn" resume dir
    finish
    expect_code 0 "$1"
    expect_text "$out" '^touched' "$1"
}

start_job traced
stop_job "a stop"
expect_read 0 5 "a stop"
cp -a dir stopped
expect_resumed "a resume" traced
expect_read 100 105 "a resume"

rm -r dir && mv stopped dir && echo first >log
expect_resumed "a resume that may hold 40 MiB" traced env CAIRN_COPY_SIZE=40
expect_read 155 170 "a resume that may hold 40 MiB"

echo first >log
start_job
"$cairn" snapshot dir >/dev/null 2>&1
touch later
until_true 30 grep -q later log || give_up "the job has not changed its file"
pkill -KILL -P "$pid" && kill -KILL "$pid"
finish 2>/dev/null
part=dir/snapshots/000001/process-000000.h5
printf damage | dd of="$part" bs=1M seek=90 conv=notrunc status=none
run "$cairn" resume dir
[ "$code" -ne 0 ] || fail "a damaged image was resumed"
expect_text "$err" 'checksum does not match' "a damaged image"
expect_text log later "the files of a damaged image"
report
