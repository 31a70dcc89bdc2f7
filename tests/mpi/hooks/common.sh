# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with the tests
# Read by the tests of --hook, instead of ../connections/common.sh, which it includes.
# shellcheck source=tests/mpi/connections/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../connections/common.sh"

export holder=$room/holder
hook=$room/hook
{ echo '#!/usr/bin/python3' && cat "$top/tests/mpi/hooks/holder.py"; } >"$holder"
cat >"$hook" <<'EOF'
#!/bin/bash
# The file faults/hook-EVENT has commands that run first.
echo "$1 $CAIRN_HOOK_RANK $CAIRN_HOOK_STOP $(($# - 1))" >>"$room/events"
[ ! -e "$room/faults/hook-$1" ] || . "$room/faults/hook-$1"
for pid in "${@:2}"; do
    case $1:$("$holder" ask state "$pid" 2>/dev/null) in
    save:running) "$holder" ask lock "$pid" && "$holder" ask checkpoint "$pid" || exit ;;
    *:checkpointed) "$holder" ask restore "$pid" && "$holder" ask unlock "$pid" || exit ;;
    esac
done
EOF
chmod a+rx "$holder" "$hook"
mkdir "$room/faults" && touch "$room/events" "$room/calls" && give "$room/events" "$room/calls"

# The log of a run that has passed all gates, but for its last line.
results=('gate 0' 10 'gate 1' 30 'gate 2' 60 'gate 3')

# begin_held WHAT OPTION... -- COMMAND...
begin_held() {
    new_case "$1"
    mend && : >"$room/events" && : >"$room/calls"
    begin_transparent "${@:2}"
}

# fault NAME TEXT: see holder.py, and the hook above.
fault() {
    echo "$2" >"$room/fault" && mv "$room/fault" "$room/faults/$1"
}

mend() {
    rm -f "$room"/faults/*
}

# shellcheck disable=SC2120 # the options are optional
resume_run() {
    "${as_user[@]}" "$cairn" resume "$@" "$dir" >>"$out" 2>>"$err" </dev/null &
    pid=$!
    started+=("$pid")
}

# carry WHAT OPTION... -- COMMAND...: periodic snapshots, a kill and a stop lose nothing that it holds.
carry() {
    begin_held "$1" --hook "$hook" --interval 0.5 "${@:2}"
    open_gates 0 && await_gate 1
    await "periodic snapshots" has_snapshot_above $(($(newest_snapshot) + 2))
    kill_script
    open_gates 1 && await_gate 2
    stop_and_resume
    open_gates 2 3
    end_case continued "${results[@]}"
    expect_text "$room/calls" '^checkpoint$' "$what"
    expect_no_text "$err" 'finds its connection' "$what"
}
