#!/usr/bin/env bash
# Local snapshots in a directory that all users share, and where mpirun has its own files too. They
# are private. The epilog removes what an ended job has left there, and nothing of one that runs.
in_memory=yes
. "$(dirname "$0")/../common.sh"

local=$TMPDIR
heat=("$jobs/heat" --size 100 --steps 1000000 --work 500) # does not end before it is stopped
umask 0

id_of() {
    sed -n 's/.*"run": *"\([0-9a-f]*\)".*/\1/p' "$1/run.json"
}

folder_of() {
    echo "$local/cairn-$(id_of "$1")"
}

has_local() {
    compgen -G "$(folder_of "$1")/*/process-00000?.h5" >/dev/null
}

is_private() {
    [ "$(stat -c %A "$(folder_of "$1")")" = drwx------ ]
}

has_no_ranks() {
    ! grep -qszx "CAIRN_RUN=$(id_of "$1")" /proc/[0-9]*/environ
}

# start NAME JOB: a run in that Slurm job, until it has committed a local snapshot
start() {
    dir=$room/$1
    begin "$cairn" run --quiet -n 2 --dir "$dir" --local "$local" --interval shared=off,local=0.1 \
        --mpirun-args "-x SLURM_JOB_ID=$2" -- "${heat[@]}"
    until_true 30 rank_shows "$dir" 0 ' attempt [1-9]' || give_up "$1: no local snapshot"
}

# kill_launch: the supervisor is suspended, so the run stays between two launches
kill_launch() {
    local launch
    mapfile -t launch < <(mpirun_of "$pid" && ranks_of "$pid")
    kill -STOP "$pid"
    must_kill "${launch[@]}"
    until_true 10 has_no_ranks "$dir" || fail "ranks live on"
}

# epilog JOB [USER]
mkdir -p "$room/share/cairn/slurm" "$room/bin"
cp "$top/slurm/epilog.sh" "$room/share/cairn/slurm" && ln -s "$cairn" "$room/bin/cairn"
epilog() {
    if [ "$(id -u)" -eq 0 ]; then
        env -i SLURM_JOB_ID="$1" SLURM_JOB_UID="${2:-0}" CAIRN_LOCAL_FOLDERS="$room/none $local" \
            "$room/share/cairn/slurm/epilog.sh"
    else
        "$cairn" prune --local "$local" --job "$1" >/dev/null 2>&1
    fi || fail "the epilog of job $1 has failed"
}

echo "- a job between two launches keeps its snapshots, and makes an earlier release's directory private"
start alive 11
is_private "$dir" || fail "other users can read the local snapshots"
kill_launch
chmod 777 "$(folder_of "$dir")"
epilog 12
kill -CONT "$pid"
until_true 30 grep -q 'from node-local storage' "$err" || fail "the local snapshots were not found"
is_private "$dir" || fail "an open directory stays open"
alive=$dir lives=$pid

echo "- the epilog removes all of a killed job"
start killed 12
kill_launch
must_kill "$pid" 2>/dev/null
left=$(folder_of "$dir") launcher=cairn-mpi-$(id_of "$dir")
mv "/dev/shm/$launcher" "$local/$launcher/shm" 2>/dev/null # unless another run has removed it
: >"$(find "$left" -mindepth 1 -type d | head -n 1)/process-000001.h5.tmp" # it was being written
copy=$local/copy-0123456789abcdef
mkdir "$copy" && cp -a "$left" "$copy"
segments=("$local"/{vader_segment.a.0,sm_segment.a.0,cairn-window-0123456789abcdef})
touch "${segments[@]}"
exec {in_use}>"$local/vader_segment.a.1"
epilog 12
for path in "$left" "$local/$launcher" "$copy" "${segments[@]}"; do
    [ ! -e "$path" ] || fail "left: $(find "$path")"
done
[ -e "$local/vader_segment.a.1" ] || fail "a segment that is in use is gone"
exec {in_use}>&-
has_local "$alive" || fail "the snapshots of the job that runs are gone"
[ -d "$local/cairn-mpi-$(id_of "$alive")" ] || fail "the launcher's files of the job that runs are gone"

echo "- it follows no link, and leaves what is another user's"
mkdir -p "$room/mine/000001" "$local/cairn-2222222222222222"
mkdir "$room/mine/cairn-3333333333333333" "$local/cairn-mpi-2222222222222222"
touch "$room/mine/000001/process-000000.h5" "$room/mine/sm_segment.b"
for name in {cairn-,cairn-mpi-,copy-}1111111111111111 cairn-mpi-2222222222222222/link; do
    ln -s "$room/mine" "$local/$name"
done
ln -s "$room/mine/000001" "$local/cairn-2222222222222222/000001"
before=$(find "$room/mine")
epilog 12
[ "$(find "$room/mine")" = "$before" ] || fail "a link was followed"
if [ "$(id -u)" -eq 0 ] && has_ordinary_user "$cairn"; then
    ours=$local/cairn-4444444444444444 theirs=$local/cairn-5555555555555555
    mkdir "$ours" "$theirs" && cp -r "$room/mine/000001" "$ours" && cp -r "$room/mine/000001" "$theirs"
    chown -R 54321 "$theirs" # whom the user database does not know
    epilog 13 54321
    [ -e "$ours/000001/process-000000.h5" ] || fail "another user's snapshot is gone"
    [ ! -e "$theirs" ] || fail "an ordinary user's snapshot is left"
fi

echo "- a directory that is somebody else's is not used"
foreign=$(folder_of "$alive")
pid=$lives dir=$alive
kill -TERM "$pid"
finish
mv "$foreign" "$room/saved"
if [ "$(id -u)" -eq 0 ]; then
    install -d -m 777 -o 54321 "$foreign"
else
    mkdir "$room/foreign" && ln -s "$room/foreign" "$foreign"
fi
cp -r "$room"/saved/0* "$foreign"
before=$(find "$foreign/" -printf '%p %m %T@\n')
begin "$cairn" resume "$dir" --interval shared=1000,local=0.1
until_true 30 grep -q 'the next one will be written to DIR' "$err" || fail "the run does not fall back"
expect_text "$err" "$foreign: is not used, since it is .* of user id" "the cause"
kill -TERM "$pid"
finish
run "$cairn" prune "$dir"
[ "$(find "$foreign/" -printf '%p %m %T@\n')" = "$before" ] || fail "it was changed"

echo "- prune DIR removes those that are older than the snapshots in DIR"
rm -r "$foreign" && mv "$room/saved" "$foreign"
run "$cairn" prune "$dir"
expect_code 0 "prune DIR"
[ ! -e "$foreign" ] || fail "prune DIR left: $(find "$foreign")"

echo "- ranks that /proc does not show to be a run's keep their snapshots"
dir=$room/plain
CAIRN_DIR=$dir CAIRN_LOCAL=$local CAIRN_INTERVAL=shared=off,local=0.1 \
    begin mpirun --allow-run-as-root -n 1 "${heat[@]}"
until_true 30 has_local "$dir" || give_up "plain mpirun: no local snapshot"
rank=$(pgrep -P "$pid")
kill -STOP "$rank"
run "$cairn" prune --local "$local"
has_local "$dir" || fail "the snapshots of a rank that lives are gone"
must_kill "$rank"
finish
run "$cairn" prune --local "$local"
expect_text "$out" '^removed [0-9]+ files? of this host' "prune --local"
[ ! -e "$(folder_of "$dir")" ] || fail "left: $(find "$(folder_of "$dir")")"
run "$cairn" prune --job 12 "$dir"
expect_code 2 "--job for a DIR"
report
