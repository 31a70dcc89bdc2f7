# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# Stopping a large job, and resuming it from a cold disk. Each round works in $dir.

count_lines() {
    [ "$(grep -c "^$1" "$work/out")" -eq "$2" ]
}

# start_filled RANKS COMMAND...: sets $job, and returns when so many processes have their memory.
start_filled() {
    : >"$work/out"
    "${@:2}" >>"$work/out" 2>"$work/err" </dev/null &
    job=$!
    await_job count_lines filled "$1"
}

# sample_resume RANKS COMMAND...: from a cold disk, until the last process has read all its pages.
sample_resume() {
    local begun
    touch go
    sync --file-system .
    find . -type f -size +1M -exec dd if={} iflag=nocache count=0 status=none \;
    begun=$EPOCHREALTIME
    "${@:2}" >>"$work/out" 2>"$work/err" </dev/null || { tail -n 20 "$work/err" >&2 && exit 1; }
    await_job count_lines touched "$1"
    count_lines filled "$1" || { echo "bench: the job has begun again: ${*:2}" >&2 && exit 1; }
    sample resume "$(sed -n 's/^touched //p' "$work/out" | sort -n | tail -n 1) - $begun"
}

# DMTCP's coordinator listens on the loopback address, at a port that the kernel chooses.
dmtcp_round() {
    local job begun options=(--new-coordinator --coord-host 127.0.0.1 --coord-port 0)
    start_filled 1 dmtcp_launch "${options[@]}" --port-file port --no-gzip "$build/bin/bench_resume" noisy "$mib"
    begun=$EPOCHREALTIME
    dmtcp_command --coord-host 127.0.0.1 --coord-port "$(<port)" --bcheckpoint >/dev/null
    sync ./*.dmtcp
    dmtcp_command --coord-host 127.0.0.1 --coord-port "$(<port)" --quit >/dev/null
    wait "$job" || true
    sample stop "$EPOCHREALTIME - $begun"
    sample_resume 1 dmtcp_restart "${options[@]}" ./*.dmtcp
}

# cairn_resume_round noisy|smooth|incremental|ranks|full
cairn_resume_round() {
    local job begun group status=0 ranks=1 command=("$cairn" "$build/bin/bench_resume" noisy "$mib")
    case $1 in
    smooth) command[2]=smooth ;;
    ranks) ranks=2 command=("$cairn" mpirun -n 2 "$build/bin/bench_resume" noisy $((mib / 2))) ;;
    incremental) command=("$cairn" --incremental "${command[@]:1}") ;;
    full)
        group=$(new_memory_group $((mib * 105 / 100 + 64)))
        # shellcheck disable=SC2064 # the trap outlives the variable
        trap "await_job rmdir '$group' 2>/dev/null" EXIT
        # shellcheck disable=SC2016 # for the inner shell
        command=(sh -c 'echo $$ >"$0/cgroup.procs" && exec "$@"' "$group" "${command[@]}")
        ;;
    esac
    start_filled $ranks "${command[@]}"
    [ "$1" != incremental ] || "$cairn" snapshot cairn-bench_resume >/dev/null 2>&1
    begun=$EPOCHREALTIME
    kill -TERM "$job"
    wait "$job" || status=$?
    sample stop "$EPOCHREALTIME - $begun"
    [ "$status" -eq 85 ] || { tail -n 20 "$work/err" >&2 && exit 1; }
    sample_resume $ranks "${command[@]}"
}

resume_round() (
    cd "$dir" || exit
    case $1 in
    plain) sampled "$build/bin/bench_resume" plain "$mib" ;;
    dmtcp) dmtcp_round ;;
    *) cairn_resume_round "$1" ;;
    esac
)

resume_text='A serial program has noisy numbers, which do not compress. A stop lasts from SIGTERM until the command has
    ended, and its baseline is a write of as many bytes to a new file, with fsync. A resume lasts from the command
    until the program has read each of its pages, and its baseline is one read of that file into fresh memory. Neither
    finds anything in the page cache.'

bench_resume() {
    local mib=${CAIRN_BENCH_MIB:-2000} variants=(noisy plain)
    section 'Stopping and resuming' "$resume_text DMTCP writes without gzip, and its file is synced."
    [ -e "$build/libexec/cairn/cairn-companion" ] || { not_measured all 'needs --transparent' && return; }
    ! command -v dmtcp_launch >/dev/null || variants=(dmtcp "${variants[@]}")
    measure resume_round "${variants[@]}"
    row "stop $mib MiB" s '<=1.3' noisy:stop plain:stop
    row "resume $mib MiB" s '<=1.2' noisy:resume plain:resume
    [ "${variants[0]}" = dmtcp ] || { not_measured DMTCP 'dmtcp_launch is not in PATH' && return; }
    row "stop $mib MiB, against DMTCP" s '<=1' noisy:stop dmtcp:stop
    row "resume $mib MiB, against DMTCP" s '<=0.5' noisy:resume dmtcp:resume
}

bench_resume_kinds() {
    local mib=${CAIRN_BENCH_MIB:-2000} group kind kinds=(smooth incremental ranks)
    local -A names=([smooth]='that compress' [incremental]='of which a tenth has changed since a snapshot'
        [ranks]='in two ranks' [full]='on a full node')
    section 'Stopping and resuming other jobs' "$resume_text A full node is a control group that leaves 5 % and 64 MiB."
    [ -e "$build/libexec/cairn/cairn-companion" ] || { not_measured all 'needs --transparent' && return; }
    ! group=$(new_memory_group 64 2>/dev/null) || { rmdir "$group" && kinds+=(full); }
    measure resume_round plain "${kinds[@]}"
    for kind in "${kinds[@]}"; do
        row "stop $mib MiB ${names[$kind]}" s '<=1.3' "$kind:stop" plain:stop
        row "resume $mib MiB ${names[$kind]}" s '<=1.2' "$kind:resume" plain:resume
    done
}
