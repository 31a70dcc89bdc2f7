#!/usr/bin/env bash
# DIR may have files of the user and of the job. Cairn refuses those that have its names, and
# removes only its own.
in_memory=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../transparent/common.sh"
# shellcheck source=tests/mpi/run/queue.bash
. "$(dirname "$0")/queue.bash"

user() {
    run "${as_user[@]}" "$@"
}

# put PATH...: files of the user in $work.
put() {
    local path
    for path; do
        mkdir -p "$(dirname "$work/$path")" && echo mine >"$work/$path"
    done
    give "$work"
}

expect_mine() {
    local path
    for path; do
        [ "$(cat "$work/$path")" = mine ] || fail "$what: $path is lost"
    done
}

listing() {
    find "$work" -printf '%p %s %l\n' | sort
}

echo "- a new DIR with other files under Cairn's names is refused, and stays as it is"
for path in run.json lock stop workdir session floor costs.json run.json.tmp log log/output status/summary batch/state \
    snapshots/snap_000.hdf5 snapshots/000001/field.h5 consensus/genome.fa steps/000001/stdout incoming/snapshots/a \
    transparent/0123456789abcdef/a; do
    what=$path
    fresh && put "$path"
    before=$(listing)
    user "$cairn" run --named-state --dir . --start-over -n 1 -- true
    expect_code 2 "$what"
    expect_text "$err" "/${path%%/*}[^ ]* is not Cairn's.* --dir of its own" "$what"
    user env JOB=1 "$cairn" sbatch --cairn-dir=. --wrap true
    expect_code 1 "$what: sbatch"
    expect_text "$err" "/${path%%/*}[^ ]* is not Cairn's.* --cairn-dir of its own" "$what: sbatch"
    [ "$(listing)" = "$before" ] && [ ! -e "$queue/1" ] || fail "$what: something was written"
done

what="a link in place of a file"
fresh && put notes && ln -s notes "$work/last-number"
user "$cairn" run --named-state --dir . -n 1 -- true
expect_code 2 "$what"

what="an array's directory"
fresh && put log/output shared/data
user env JOB=1 "$cairn" sbatch --array=0-1 --cairn-dir=. --wrap true
expect_code 1 "$what"
expect_text "$err" "shared/data is not Cairn's" "$what"

what="plain mpirun"
fresh && put log/output
user env CAIRN_DIR=. mpirun -n 1 "$(reachable "$jobs/heat")" --size 8 --steps 1
[ "$code" -ne 0 ] || fail "$what: it has run"
expect_text "$err" "log/output is not Cairn's" "$what"

what="files that come while the job is queued"
fresh
user env JOB=2 "$cairn" sbatch --cairn-dir=. --wrap true
put status/summary
user env SLURM_JOB_ID=2 bash "$queue/2"
expect_code 1 "$what"
expect_text "$err" "status/summary is not Cairn's" "$what"
expect_mine status/summary

what="a job that writes under Cairn's names"
echo "- $what"
fresh && put input.dat jobs/job.sh tasks/list shared/data
mkdir -p "$work/transparent/0123456789abcdef/journal" # as a purge leaves it
mkdir "$work/elsewhere" && ln -s elsewhere "$work/snapshots" && give "$work"
written=(snapshots/snap_000.hdf5 snapshots/000001/field.h5 consensus/genome.fa transparent/figure.png steps/000001/data)
cat >"$work/job.sh" <<JOB
#!/bin/sh
mpirun -n 1 true
echo begun && until [ -e go ]; do sleep 0.1; done
for path in ${written[*]} run.json; do mkdir -p "\$(dirname "\$path")"; echo mine >"\$path"; done
JOB
user env JOB=3 "$cairn" sbatch --cairn-dir=. --cairn-interval=off job.sh
expect_code 0 "$what: sbatch"
begin "${as_user[@]}" SLURM_JOB_ID=3 bash "$queue/3"
await_text "$out" begun
"${as_user[@]}" "$cairn" snapshot . >/dev/null || fail "$what: no snapshot"
touch "$work/go" && finish
expect_code 0 "$what"
expect_mine input.dat jobs/job.sh tasks/list "${written[@]}"
kept=$(sed -n 's/.*Cairn needs the name .*run.json; the file that had it is now //p' "$err")
expect_mine "${kept#"$work"/}"
left=$(cd "$work" && find elsewhere consensus transparent -type f | sort | xargs)
[ "$left" = "consensus/genome.fa elsewhere/000001/field.h5 elsewhere/snap_000.hdf5 transparent/figure.png" ] ||
    fail "$what: these are left: $left"
[ -L "$work/snapshots" ] || fail "$what: the link is gone"

what="a new run there, after the advice was followed"
for _ in "${written[@]}"; do
    user "$cairn" run --dir . --script --start-over -- true
    path=$(sed -n "s/^cairn: run: \(.*\) is not Cairn's.*/\1/p" "$err")
    [ -z "$path" ] || { expect_code 2 "$what" && mv "$path" "$work"; }
done
expect_code 0 "$what"
expect_mine snap_000.hdf5 genome.fa figure.png data snapshots/000001/field.h5

what="files that have come since the last run"
put session workdir floor invocation.json
user "$cairn" run --dir . --script -- true
expect_code 0 "$what"
[ "$(cat "$work"/unclaimed/*-{session,workdir,floor,invocation.json} | xargs)" = "mine mine mine mine" ] ||
    fail "$what: they are not kept"

what="a resume is not refused, and a file called stop is not replaced"
echo "- $what"
fresh && dir=$work
begin_transparent -n 1 --interval off -- sh -c 'echo begun; until [ -e go ]; do sleep 0.1; done'
await_text "$out" begun
take_snapshot
put stop snapshots/snap_000.hdf5
"${as_user[@]}" "$cairn" stop . 2>"$room/said"
[ $? -eq 73 ] || fail "$what: cairn stop has not refused"
expect_text "$room/said" "stop is not Cairn's.*SIGTERM" "$what"
put run.json
kill -TERM "$pid" && finish
expect_code 85 "$what"
expect_text "$err" 'Cairn needs the name .*run.json' "$what"

mv "$work/snapshots/000001" "$work/archive" && ln -s ../archive "$work/snapshots/000001"
user "$cairn" prune --keep 1 .
expect_code 0 "$what: prune"
[ -e "$work/archive/snapshot.h5" ] || fail "$what: prune has followed a link"
touch "$work/go"
user "$cairn" resume .
expect_code 0 "$what"
expect_mine stop snapshots/snap_000.hdf5

if "$cairn" scale --help >/dev/null 2>&1; then
    what="cairn scale"
    fresh && put output-1
    user "$cairn" scale --dir . -n 1,2 -- true
    expect_code 73 "$what"
    expect_mine output-1
fi
report
