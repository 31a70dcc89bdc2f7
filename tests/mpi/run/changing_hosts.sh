#!/usr/bin/env bash
# timeout: 400
# wide
# covers: src/command/supervisor/translation src/command/supervisor/launcher
# covers: src/command/supervisor/present_hosts.c src/command/supervisor/cores/placement.c
# The hosts of a hostfile are lost, return and are replaced, between launches and during them. Each
# launch must use the hosts that the user has then. cluster.changing_nodes does it under Slurm.
#
#   changing_hosts.sh [FORM...]    mpirun, hydra, script, run, spellings or last_host
#
# SEED=n repeats a test, and ROUNDS=n extends it.
plain_environment=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=changing_hosts.bash
. "$(dirname "$0")/changing_hosts.bash"
use_named_hosts
find_settings
unset "${found_settings[@]}" # the launchers find the hosts as a user's do, through `ssh`
mkdir "$room/bin" "$room/down"
cat >"$room/bin/ssh" <<SSH
#!/usr/bin/env bash
while [[ \$1 == -* ]]; do shift; done
[ -e "$room/down/\$1" ] || exec "$room/agent" "\${1#*@}" "\${@:2}"
echo "ssh: connect to host \$1 port 22: No route to host" >&2
exit 255
SSH
chmod +x "$room/bin/ssh"
export PATH=$room/bin:$PATH OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
all=(fern reed moss slate stone) ranks=3

has_ended() {
    ! still_lives "$pid"
}

# ---------------------------------------------------------------- the hosts

# Hydra's own file has another format than Cairn's.
write_hosts() {
    local host separator=' slots='
    [ "$form $file" != 'hydra hosts' ] || separator=:
    for host in "${all[@]}"; do
        [ -z "${slots[$host]-}" ] || echo "$host$separator${slots[$host]}"
    done >"$work/$file"
}

# processes_on HOST PID: prints the descendants that have this host name, parents first.
processes_on() {
    local child
    for child in $(pgrep -P "$2"); do
        [ "$(nsenter --uts --target "$child" uname -n 2>/dev/null)" != "$1" ] || echo "$child"
        processes_on "$1" "$child"
    done
}

# Each of these three changes the hosts, or does what can be done instead. One host stays usable.
lose() {
    find_usable
    [ "${#usable[@]}" -gt 1 ] || { bring_back && return; }
    pick "${placed[@]}"
    [[ " ${usable[*]} " == *" $picked "* ]] || pick "${usable[@]}"
    echo "- $what: $picked is lost"
    down[$picked]=yes victim=$picked
    : >"$room/down/$picked"
}

bring_back() {
    local host lost=()
    for host in "${all[@]}"; do
        [ -z "${down[$host]-}" ] || lost+=("$host")
    done
    [ "${#lost[@]}" -gt 0 ] || { lose && return; }
    pick "${lost[@]}"
    echo "- $what: $picked returns"
    unset "down[$picked]"
    rm "$room/down/$picked"
    [ "$form" != script ] || avoided[$picked]=yes
}

replace() {
    local host others=() old
    for host in "${all[@]}"; do
        [ -n "${slots[$host]-}${down[$host]-}" ] || others+=("$host")
    done
    [ "${#others[@]}" -gt 0 ] || { bring_back && return; }
    pick "${placed[@]}" && old=$picked
    pick "${others[@]}"
    echo "- $what: $picked replaces $old"
    unset "slots[$old]"
    slots[$picked]=$((1 + RANDOM % 2))
}

# ---------------------------------------------------------------- the rounds

between_launches() {
    what="$form, between launches"
    (cd "$work" && "$cairn" stop >/dev/null)
    finish
    expect_code 85 "$what"
    "$1"
    avoided=()
    pick line resume other
    case $picked in
    line) file=hosts command=("${line[@]}") ;;
    resume) command=(resume) ;;
    other) file=other command=(resume --hostfile other) ;;
    esac
    echo "  cairn ${command[*]}"
    write_hosts
    begin env -C "$work" "$cairn" "${command[@]}"
}

# If no host is lost, a killed rank causes the next launch.
during_launch() {
    local victim='' targets id
    what="$form, during a launch"
    (cd "$work" && "$cairn" snapshot >/dev/null) || fail "$what: no snapshot"
    "$1"
    write_hosts
    mapfile -t targets < <(processes_on "${victim:-${placed[0]}}" "$pid")
    for id in "${targets[@]}"; do
        [ -n "$victim" ] || [ "$(ps -o comm= -p "$id")" != cairn-companion ] || { targets=("$id") && break; }
    done
    [ "${#targets[@]}" -gt 0 ] || give_up "$what: there is nothing to kill"
    kill -KILL "${targets[@]}" 2>/dev/null
}

write_script() {
    printf '#!/bin/sh\nmpirun --hostfile hosts -n %s sh rank.sh && mpirun --hostfile hosts -n %s uname -n >later\n' \
        "$ranks" "$ranks" >"$work/job.sh"
    chmod +x "$work/job.sh"
}

try_form() {
    local round change
    form=$1 work=$room/$1 file=hosts what="$1, the start" RANDOM=$((seed + 36#$1 % 1000))
    case $form in
    mpirun) line=(mpirun --hostfile hosts -n "$ranks" sh rank.sh) ;;
    hydra) line=(mpiexec.mpich -f hosts -n "$ranks" sh rank.sh) ;;
    script) line=(./job.sh) ;;
    run) line=(run --transparent --hostfile hosts -n "$ranks" sh rank.sh) ;;
    esac
    mkdir "$work" && rm -f "$room"/down/*
    write_script
    slots=([fern]=1 [reed]=$((1 + RANDOM % 2)) [moss]=$((1 + RANDOM % 2))) down=() avoided=()
    write_rank && write_hosts
    echo "- $what"
    begin env -C "$work" "$cairn" "${line[@]}"
    check_placement "$err"
    for ((round = 0; round < ${ROUNDS:-4}; round++)); do
        pick lose lose bring_back replace && change=$picked
        pick between_launches during_launch
        "$picked" "$change"
        check_placement "$err"
    done
    what="$form, the end"
    ask end
    finish
    expect_code 0 "$what"
    expect_ended_ranks "$out"
    [ "$form" != script ] || [ "$(grep -cxF "$(printf '%s\n' "${usable[@]}")" "$work/later")" = "$ranks" ] ||
        fail "$what: the next step has run on $(xargs <"$work/later")"
}

# stop_on HOSTS COMMAND...: it runs the ranks there, and is stopped.
stop_on() {
    echo "- $what"
    begin env -C "$work" "$cairn" "${@:2}"
    find_ranks
    [ "${placed[*]}" = "$1" ] || fail "$what: the ranks run on ${placed[*]}"
    (cd "$work" && "$cairn" stop >/dev/null)
    finish
}

try_last_host() {
    local targets
    form=script work=$room/last_host file=hosts slots=([fern]=2 [reed]=1)
    mkdir "$work" && rm -f "$room"/down/* && write_script && write_rank && write_hosts
    what="a step loses its last host, and one that the script had lost is back"
    stop_on "fern fern reed" ./job.sh
    touch "$room/down/reed"
    begin env -C "$work" "$cairn" resume
    find_ranks
    mv "$room/down/reed" "$room/down/fern"
    mapfile -t targets < <(processes_on fern "$pid")
    kill -KILL "${targets[@]}" 2>/dev/null
    find_ranks
    [ "${placed[*]}" = "reed reed reed" ] || fail "$what: the ranks run on ${placed[*]}"
    ask end
    finish
    expect_code 0 "$what"
    expect_ended_ranks "$out"
}

# is_refused STATUS MESSAGE COMMAND...
is_refused() {
    echo "- $what"
    run env -C "$work" "$cairn" "${@:3}"
    expect_code "$1" "$what"
    expect_text "$err" "$2" "$what"
}

try_spellings() {
    local ranks=2 text
    work=$room/spellings line=(mpirun --hostfile hosts --nolocal -n 2 sh rank.sh)
    mkdir "$work" && rm -f "$room"/down/* && write_rank
    printf '%s slots=1\n' ann@fern reed >"$work/hosts"
    what="a host with a user" && is_refused 2 'ann@fern is not supported' "${line[@]}"
    printf '%s slots=1\n' "$(uname -n)" fern reed >"$work/hosts"
    what="--nolocal" && stop_on "fern reed" "${line[@]}"
    touch "$room/down/reed"
    what="--nolocal, with a host down" && stop_on "fern fern" "${line[@]}"
    printf '%s\n' 'moss slots=2' 'slate slots=1' '^moss' >"$work/hosts"
    what="an excluded host" && stop_on "slate slate" "${line[@]}"

    ask end # a run that wrongly resumes ends at once
    for text in '' '#fern' 'fern slots=two'; do
        printf %s "$text" >"$work/hosts"
        what="a hostfile with '$text'" && is_refused 2 'hosts is gone or names no host' "${line[@]}"
    done
    mv "$work/hosts" "$work/other"
    what="a removed hostfile" && is_refused 2 'hosts is gone or names no host' resume
    what="another file without slots" && is_refused 2 'other names no host' resume --hostfile other
    what="a pipe" && is_refused 2 'must be a regular file' resume --hostfile <(echo fern)
    echo reed slots=2 >"$work/other"
    what="a host that is down" && is_refused 69 'host reed .*No route to host' resume --hostfile other
    echo stone slots=2 >"$work/other"
    ask 0
    what="the corrected file" && stop_on "stone stone" resume
}

[ $# -gt 0 ] || set -- mpirun hydra script run spellings last_host
for form; do
    if [[ $form == @(spellings|last_host) ]]; then
        "try_$form"
    elif [ "$form" = hydra ] && ! command -v mpiexec.mpich >/dev/null; then
        left_out "Debian's MPICH is not installed"
    else
        try_form "$form"
    fi
done

what="no host responds"
echo "- $what, so nothing runs on this one"
work=$room/none form=mpirun file=hosts slots=([fern]=2 [reed]=1) down=()
mkdir "$work" && rm -f "$room"/down/* && write_rank && write_hosts
line=(env -C "$work" "$cairn" mpirun --hostfile hosts -n "$ranks" sh rank.sh)
begin "${line[@]}"
find_ranks
(cd "$work" && "$cairn" stop >/dev/null)
finish
touch "$room"/down/{fern,reed} && ask end
run "${line[@]}"
[ "$code" -ne 0 ] && [ ! -s "$out" ] || fail "$what: the ranks have run"
expect_text "$err" 'mpirun cannot start it: .*No route to host' "$what"
rm "$room"/down/*
run "${line[@]}"
expect_code 0 "$what, and then all do"
expect_ended_ranks "$out"
report
