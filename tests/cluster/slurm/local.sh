# shellcheck shell=bash disable=SC2034,SC2154
# What jobs leave in the memory of their hosts: slurm/epilog.sh, which Slurm runs at the end of each
# job, removes it.

# runs_on HOST: the runs with local snapshots there
runs_on() {
    on "$1" find /dev/shm -maxdepth 1 -name 'cairn-[0-9a-f]*' -printf '%f\n'
}

run_of() {
    sed -n 's/.*"run": *"\([0-9a-f]*\)".*/cairn-\1/p' "$1/run.json"
}

all_have() {
    local name
    for name in "${names[@]}"; do
        runs_on "$name" | grep -qx "$(run_of "$dir")" || return 1
    done
}

# nothing_of DIR: neither its snapshots nor Open MPI's memory
nothing_of() {
    local name
    for name in "${names[@]}"; do
        ! runs_on "$name" | grep -qx "$(run_of "$1")" || return 1
    done
}

no_more_segments() {
    local name
    for name in "${names[@]}"; do
        [ "$(segments_on "$name")" -le "$1" ] || return 1
    done
}

segments_on() {
    on "$1" find /dev/shm -name '*_segment.*' | wc -l
}

local_snapshots() {
    local killed gone what="local snapshots"
    echo "- $what of a job that is killed go, and those of another one on the same hosts stay"
    export CAIRN_RUN_OPTIONS="--interval shared=1000,local=0.3 --local /dev/shm"
    submit bank -- "${slow[@]}"
    await_slurm 60 "$what" all_have
    killed=$id gone=$dir
    submit bank -- "${slow[@]}"
    await_slurm 60 "$what" all_have
    on head scancel --signal=KILL --full "$killed"
    await_slurm 60 "$what" nothing_of "$gone"
    all_have || fail "$what: those of the other job are gone, too"
    ends_well "$what"
    await_slurm 60 "$what" nothing_of "$dir"
    CAIRN_RUN_OPTIONS="--interval 0.5"
}

beside local_snapshots
