#!/usr/bin/env bash
# Two members of a group work in one project directory. Neither can change the other's run.
in_memory=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../transparent/common.sh"
# shellcheck source=tests/mpi/run/queue.bash
. "$(dirname "$0")/queue.bash"

[ "$(id -u)" -eq 0 ] || skip "only root can be two users"
heat=("$(reachable "$jobs/heat")" --size 8 --steps 300)
linger=$(reachable "$tools/preload_linger.so")
mkdir -m 1777 "$room/homes"
first=("${as_user[@]}")
second=(setpriv --reuid=12345 --regid=65534 --clear-groups env -C "$work" "HOME=$room/homes/second")
whose="the user $(id -nu 65534)"

project() {
    fresh && chmod 2775 "$work"
}

listing() {
    find "$dir" -type f -printf '%p %u %s %T@\n' | sort
}

# refused STATUS COMMAND...
refused() {
    run "${@:2}"
    expect_code "$1" "$what: ${*: -4}"
    expect_text "$err" "$whose" "$what: ${*: -4}"
}

what="a colleague, with --share and umask 000"
echo "- $what"
project && umask 000
dir=$work/cairn-heat
begin "${first[@]}" LD_PRELOAD="$linger" LINGER=1000 LINGER_TIMES=1000 \
    "$cairn" run -n 1 --share --interval 0.1 --grace "$patience" -- "${heat[@]}" --work 1000
await_snapshot
mv "$err" "$room/first.err"
refused 73 "${second[@]}" "$cairn" stop
refused 73 "${second[@]}" "$cairn" snapshot
refused 73 "${second[@]}" "$cairn" status --stacks
refused 73 "${second[@]}" "$cairn" run --take-over 5 -n 1 -- "${heat[@]}" --work 1000
! "$cairn" kv --help >/dev/null 2>&1 || refused 73 "${second[@]}" "$cairn" kv put key value
run "$cairn" stop "$dir"
expect_code 0 "$what: root stops the run"
finish
expect_code 85 "$what"
run "${first[@]}" "$cairn" stop --withdraw
[ -z "$(find "$dir" ! -type l ! -type s -perm /022)" ] || fail "$what: others can write $(find "$dir" -perm /022)"
before=$(listing)
run "${second[@]}" rm -rf "$work"
[ "$(listing)" = "$before" ] || fail "$what: rm -rf has removed files of the run"

what="a DIR that others can write, as earlier releases have made it"
chmod -R go+w "$dir" && chmod go-w "$dir/invocation.json"
for who in second root; do
    other=(env -C "$work")
    [ $who = root ] || other=("${second[@]}")
    refused 73 "${other[@]}" "$cairn" run --start-over -n 1 -- "${heat[@]}"
    refused 2 "${other[@]}" "$cairn" resume
    refused 73 "${other[@]}" "$cairn" prune --keep 1
    refused 73 "${other[@]}" "$cairn" keep
    refused 1 "${other[@]}" JOB=1 "$cairn" sbatch --resume cairn-heat
    refused 1 "${other[@]}" JOB=1 "$cairn" sbatch --cairn-dir=cairn-heat --start-over --wrap true
    ! "$cairn" serve --help >/dev/null 2>&1 || refused 73 "${other[@]}" "$cairn" serve --dir cairn-heat
done
refused 73 "${second[@]}" "$cairn" stop
if "${second[@]}" unshare --map-root-user true 2>/dev/null; then
    whose="a user outside this user namespace" refused 73 "${second[@]}" unshare --map-root-user "$cairn" stop
    run "${first[@]}" unshare --map-root-user "$cairn" stop --withdraw
    expect_code 0 "$what: the owner in a user namespace"
fi
if "$cairn" serve --help >/dev/null 2>&1 && command -v curl >/dev/null; then
    begin "${second[@]}" "$cairn" serve cairn-heat --socket "$room/homes/socket"
    await "the server" test -S "$room/homes/socket"
    curl -s --unix-socket "$room/homes/socket" -X DELETE http://localhost/v1/jobs/current/snapshots/1 >"$room/said"
    expect_text "$room/said" "\"status\":403.*$whose" "$what: the server"
    kill -TERM "$pid" && finish
fi
[ "$(listing)" = "$before" ] || fail "$what: the run was changed"
chmod -R go-w "$dir"

what="reading, branching and copying"
echo "- $what"
for command in status list verify; do
    run "${second[@]}" "$cairn" $command
    expect_code 0 "$what: $command"
done
run "${second[@]}" "$cairn" run --dir cairn-branch --from cairn-heat -n 1 -- "${heat[@]}"
expect_code 0 "$what: --from"
run "${second[@]}" "$cairn" resume
expect_text "$err" "cairn-branch is finished" "$what: the default is the user's own run"
run "${second[@]}" cp -r cairn-heat copy
run "${second[@]}" "$cairn" resume copy
expect_code 0 "$what: a copy"
expect_text "$err" "restarted from snapshot" "$what: a copy"
[ "$(listing)" = "$before" ] || fail "$what: the run was changed"

what="a DIR that others cannot read"
chmod 700 "$dir"
refused 73 "${second[@]}" "$cairn" run -n 1 -- "${heat[@]}"
refused 73 "${second[@]}" "$cairn" stop cairn-heat
refused 73 "${second[@]}" "$cairn" status cairn-heat
refused 1 "${second[@]}" "$cairn" list cairn-heat
refused 1 "${second[@]}" "$cairn" resume cairn-heat
refused 73 "${second[@]}" "$cairn" run --dir new --from cairn-heat -n 1 -- "${heat[@]}"

what="the owner resumes, although root has restored the record"
chown 0 "$dir/run.json"
run "${first[@]}" "$cairn" resume
expect_code 0 "$what"
expect_text "$err" "restarted from snapshot" "$what"

for mask in 022 077 002; do
    what="both submit, with umask $mask"
    echo "- $what"
    project && umask $mask
    rm -rf "$room/homes/second" "$queue"/[12]
    run "${first[@]}" JOB=1 "$cairn" sbatch --wrap true
    run "${second[@]}" JOB=2 "$cairn" sbatch --wrap 'ls -a'
    expect_code 0 "$what"
    expect_no_text "$err" 'cannot be written' "$what"
    parent=.cairn-12345
    [ $mask != 002 ] || parent=.cairn
    [ -e "$work/.cairn/1/batch" ] && [ -e "$work/$parent/2/batch" ] || fail "$what: $(ls -a "$work")"
    [ $mask = 022 ] || continue
    run "${second[@]}" SLURM_JOB_ID=2 bash "$queue/2"
    expect_code 0 "$what: the job"
    expect_no_text "$out" "$parent" "$what: the job sees its DIR"
    run "${second[@]}" HOME=/nonexistent "$cairn" status 2
    expect_text "$out" "$parent/2: finished" "$what"
    run "${second[@]}" "$cairn" run --share --transparent -n 1 --dir private -- true
    whose="the user 12345" refused 0 "${first[@]}" "$cairn" status private
done
report
