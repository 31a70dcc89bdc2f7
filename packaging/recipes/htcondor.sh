#!/bin/bash
# htcondor.sh INTERVAL [OPTION OF CAIRN...] COMMAND...
#
# The executable of htcondor.sub. It runs the command under Cairn, and hands a checkpoint to
# HTCondor after each interval, such as 30m. HTCondor's transfer keeps neither the times of files,
# nor links, nor removals. So the checkpoint is the job's whole directory in one tar file.
set -euo pipefail
shopt -s dotglob extglob nullglob

stopped=85
checkpoint=.checkpoint.tar
dir=.cairn/run

refuse() {
    echo "htcondor.sh: $1" >&2
    exit 2
}

# Sets `files` to all that is here, except for what HTCondor provides at each start. Its tmp and
# var/tmp may be mounted as /tmp and /var/tmp, whose files the snapshot has.
list_files() {
    local name
    files=()
    for name in !(_condor_*|.condor*|.chirp*|.*.ad|"${0##*/}"|cairn.tar.gz|.cairn-home|"$checkpoint"); do
        [ "$name" -ef /tmp ] || [ "$name/tmp" -ef /var/tmp ] || files+=("./$name")
    done
}

find_cairn() {
    if [ -f cairn.tar.gz ] && [ ! -d .cairn-home ]; then
        mkdir .cairn-home
        tar -xf cairn.tar.gz -C .cairn-home --strip-components 1
    fi
    cairn=$(PATH=$PWD/.cairn-home/bin:$PATH command -v cairn) ||
        refuse "cairn is not in PATH; transfer its archive as cairn.tar.gz"
}

# A new directory has new copies of the inputs, which the job may have changed or removed.
unpack_checkpoint() {
    if [ -f "$checkpoint" ] && [ ! -d "$dir" ]; then
        list_files
        rm -rf "${files[@]}"
        tar -xpf "$checkpoint"
    fi
    rm -f "$checkpoint"
}

# A job that cannot be saved would begin again after each stop, so it is left to run.
stop_after_interval() {
    while sleep "$interval"; do
        if "$cairn" snapshot "$dir"; then
            exec "$cairn" stop --timeout 0 "$dir"
        fi
    done
}

[[ $# -ge 2 && $1 == +([0-9])?([smhd]) ]] || refuse "the arguments must be an interval, such as 1h, and a command"
[ . -ef "${_CONDOR_SCRATCH_DIR-}" ] || refuse "it runs only in a job with should_transfer_files = yes"
interval=$1
shift
export PATH # HTCondor may set none.
find_cairn
unpack_checkpoint

set -m # The timer gets a process group.
stop_after_interval </dev/null &>/dev/null &
timer=$!
disown
set +m

status=0
if [ -d "$dir" ]; then
    # Unlike the repeated command, this accepts another machine's variables and .machine.ad.
    "$cairn" resume "$dir" || status=$?
else
    "$cairn" --dir "$dir" --keep 1 "$@" || status=$?
fi
kill -KILL -- "-$timer" 2>/dev/null || true
if [ "$status" -eq "$stopped" ]; then
    list_files
    tar --format=posix --sparse --warning=no-file-ignored -cf "$checkpoint" "${files[@]}"
fi
exit "$status"
