# shellcheck shell=bash disable=SC2034,SC2154 # variables are shared with common.sh and the tests
# A memory control group of the test's own, of either version. Source this file in place of
# common.sh. The test is skipped where no such group can be made.
#
#   new_group MIB         replaces $group by a new one with this limit, and without swap space
#   "${limited[@]}" ...   runs a command in it, as a batch system does: in a group below the limit's
#   "${apart[@]}" ...     for a rank: moves it to a group of its own beside that one
#   used_mib, kills       what is in use there but for page cache; how many processes it has killed
#
# With version 2, MEMORY_FILE=memory.high limits by throttling instead.
# shellcheck source=tests/sites/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
needs_root "make control groups"

# On an emulated host, frequent polling would take most of the processor.
fixed_nap=${MEMORY_NAP-}

own_group=$(sed -n 's/^[0-9]*:memory://p' /proc/self/cgroup)
if [ -n "$own_group" ]; then
    version=1 group=/sys/fs/cgroup/memory$own_group/cairn-test-$$
else
    version=2 group=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)/cairn-test-$$
fi
# shellcheck disable=SC2016 # for the inner shell
{
    limited=(sh -c 'echo $$ >"$0/step/cgroup.procs" && exec "$@"' "$group")
    apart=(sh -c 'own=$0/rank-$OMPI_COMM_WORLD_RANK; mkdir -p "$own" && echo $$ >"$own/cgroup.procs" && exec "$@"'
        "$group")
}

is_group_removed() {
    local member
    [ -d "$group" ] || return 0
    while read -r member; do
        kill -KILL "$member"
    done < <(cat "$group"/*/cgroup.procs)
    find "$group" -depth -type d -exec rmdir {} +
}

clean_up_more() {
    until_true 20 is_group_removed
}

new_group() {
    until_true 20 is_group_removed || give_up "the control group stays in use"
    mkdir "$group" 2>/dev/null || skip "no control group can be made"
    if [ "$version" = 1 ]; then
        echo "$1M" >"$group/memory.limit_in_bytes" && echo 0 >"$group/memory.swappiness"
    else
        [ ! -e "$group/memory.swap.max" ] || echo 0 >"$group/memory.swap.max"
        echo "$1M" >"$group/${MEMORY_FILE:-memory.max}" && echo +memory >"$group/cgroup.subtree_control"
    fi || skip "a new control group has no memory controller"
    mkdir "$group/step"
}

used_mib() {
    cat "$group"/memory.{usage_in_bytes,current,stat} 2>/dev/null | awk -v version="$version" '
        NF == 1 { used = $1 }
        $1 == (version == 1 ? "total_cache" : "file") { used -= $2 }
        $1 == (version == 1 ? "total_shmem" : "shmem") { used += $2 }
        END { print int(used / 1048576) }'
}

# Version 1 counts a kill in the victim's group alone.
kills() {
    cat "$group/memory.events" "$group"/*/memory.oom_control 2>/dev/null |
        awk '$1 == "oom_kill" { sum += $2 } END { print sum + 0 }'
}

expect_kills() {
    [ "$(kills)" -eq "$1" ] || fail "$what: $(kills) kills for lack of memory instead of $1"
}

describe_hang() {
    echo "$(kills) processes were killed for lack of memory."
}

snapshot_in_group() {
    "$cairn" snapshot "$dir" >"$room/answer" 2>&1 || give_up "$what: $(cat "$room/answer"); $(kills) kills"
}

# largest NAME: the process of that name in the group that has the most memory.
largest() {
    ps -o pid=,comm= --sort=-rss -p "$(cat "$group"/*/cgroup.procs | paste -sd,)" |
        awk -v name="${1:0:15}" '$2 == name { print $1; exit }'
}
