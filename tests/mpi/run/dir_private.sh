#!/usr/bin/env bash
# All that Cairn creates in DIR is private whatever the umask, unless the user shares the run.
in_memory=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../transparent/common.sh"
# shellcheck source=tests/mpi/run/queue.bash
. "$(dirname "$0")/queue.bash"

umask 000
heat=("$(reachable "$jobs/heat")" --size 8 --steps 30)
# It stops itself in its step, so that DIR has the files of a script, a step and their snapshots.
script="echo begun; mpirun -n 1 -x KEY=value sh -c '$cairn stop; true'"

# The files below a path that another user can reach and read.
list_open() {
    find "$1" -type d ! -perm /011 -prune -o ! -type l ! -type d -perm /044 -printf '%P\n'
}

# expect_open PATH FILE...
expect_open() {
    local open
    open=$(list_open "$1" | sort | xargs)
    [ "$open" = "${*:2}" ] || fail "$what: others can read '$open'"
}

# expect_shared FILE...
expect_shared() {
    list_open "$dir" >"$room/open"
    for file; do
        show=$room/open expect_text "$room/open" "^$file\$" "$what"
    done
    show=$room/open expect_no_text "$room/open" 'process-|invocation.json|log/output' "$what"
}

what="a new DIR"
fresh
run "${as_user[@]}" "$cairn" --dir "$dir" KEY=value true
expect_code 0 "$what"
[ "$(stat -c %a "$dir")" = 700 ] || fail "$what: its mode is $(stat -c %a "$dir")"

what="a script in a DIR that exists"
fresh && "${as_user[@]}" mkdir -p "$dir" && "${as_user[@]}" touch "$dir/mine"
run "${as_user[@]}" "$cairn" --dir "$dir" --script sh -c "$script"
expect_code 85 "$what"
expect_open "$dir" mine

what="named state under a plain mpirun"
fresh && "${as_user[@]}" mkdir -p "$dir"
run "${as_user[@]}" "CAIRN_DIR=$dir" CAIRN_FINAL_SNAPSHOT=1 mpirun -n 1 "${heat[@]}"
expect_code 0 "$what"
has_committed "$dir" || fail "$what: no snapshot"
expect_open "$dir"

what="the same, with CAIRN_SHARE"
fresh
run "${as_user[@]}" "CAIRN_DIR=$dir" CAIRN_FINAL_SNAPSHOT=1 CAIRN_SHARE=1 mpirun -n 1 "${heat[@]}"
[[ $(list_open "$dir") == *process-000000.h5* ]] || fail "$what: others cannot read the snapshot"

what="a shared script"
fresh
run "${as_user[@]}" "$cairn" --dir "$dir" --share --script sh -c "$script"
expect_code 85 "$what"
expect_shared run.json log/events.jsonl steps/000001/run.json 'snapshots/[0-9]*/snapshot.h5'

what="a later start that does not share it"
run "${as_user[@]}" "$cairn" resume "$dir" --without share
expect_code 0 "$what"
expect_open "$dir" .gitignore

what="a batch job"
fresh && "${as_user[@]}" mkdir -p "$dir"
run "${as_user[@]}" JOB=1 "$cairn" sbatch "--cairn-dir=$dir" --wrap true
run "${as_user[@]}" SLURM_JOB_ID=1 bash "$queue/1"
expect_code 0 "$what"
expect_open "$dir"

what="a shared batch job"
fresh
run "${as_user[@]}" JOB=2 "$cairn" sbatch "--cairn-dir=$dir" --cairn-share --wrap true
run "${as_user[@]}" SLURM_JOB_ID=2 bash "$queue/2"
expect_code 0 "$what"
expect_shared run.json log/slurm.log
report
