#!/bin/bash
# The hook of `cairn --hook cuda` (docs/reference/hooks.md), around NVIDIA's cuda-checkpoint.
#
# THIS HOOK HAS NEVER RUN ON A GPU. It was tested only against a stand-in for cuda-checkpoint. Try it
# on your program with `cairn rehearse --hook cuda`.
#
# A failure of cuda-checkpoint may destroy the process, so the hook acts only at the last snapshot of
# a stop, after which the process ends anyway. NVIDIA prescribes the order: lock all processes before
# checkpointing any, and restore all before unlocking any.
set -u
readonly at_risk=10 only_at_stop=11
readonly lock_ms=10000 # for the submitted work to finish; a stop has 30 s by default
event=$1
shift

# act ACTION PID [OPTION...]
act() {
    local said
    said=$(cuda-checkpoint --action "$1" --pid "${@:2}" 2>&1) && return
    echo "cuda-checkpoint cannot $1 process $2: ${said//$'\n'/ }"
    return 1
}

# in_state STATE PID...: prints those that are in it. A process without CUDA has no state.
in_state() {
    local pid
    for pid in "${@:2}"; do
        [ "$(cuda-checkpoint --get-state --pid "$pid" 2>/dev/null)" != "$1" ] || echo "$pid"
    done
}

# with_gpu PID...: prints those that have a device of the driver open. It does not disturb them.
with_gpu() {
    local pid
    for pid; do
        [ -z "$(find "/proc/$pid/fd" -lname '*/dev/nvidia*' -print -quit 2>/dev/null)" ] || echo "$pid"
    done
}

require_tool() {
    command -v cuda-checkpoint >/dev/null || { echo "cuda-checkpoint is not in PATH" && exit 127; }
}

# A forked child has only inherited the devices, and so has no state. It prevents the snapshot.
save() {
    local pid users
    mapfile -t users < <(with_gpu "$@")
    [ ${#users[@]} -gt 0 ] || exit 0
    require_tool
    [ "$CAIRN_HOOK_STOP" = 1 ] || exit $only_at_stop
    mapfile -t users < <(in_state running "${users[@]}")
    for pid in "${users[@]}"; do act lock "$pid" --timeout $lock_ms || exit 1; done
    for pid in "${users[@]}"; do act checkpoint "$pid" || exit 1; done
    exit $at_risk
}

regain() {
    local pid
    for pid in $(in_state checkpointed "$@"); do act restore "$pid" || return 1; done
    for pid in $(in_state locked "$@"); do act unlock "$pid" || return 1; done
}

case $event in
save)
    save "$@"
    ;;
continue)
    [ "$CAIRN_HOOK_STOP" = 1 ] || exit 0
    # A failed restore cannot be repeated, and the program would wait for ever. The run rolls back.
    regain "$@" || { kill -KILL "$1" && exit 1; }
    ;;
restore)
    [ "$CAIRN_HOOK_AT_RISK" = 1 ] || exit 0
    require_tool
    [ -n "$(in_state checkpointed "$@")" ] || { echo "cuda-checkpoint finds no checkpointed process" && exit 1; }
    regain "$@"
    ;;
esac
