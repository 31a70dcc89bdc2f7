#!/usr/bin/env bash
# timeout: 900
# alone
# covers: src/rank/recovery src/rank/membership src/protocols/recovery src/protocols/heartbeat
# covers: src/protocols/spanning src/protocols/detector
# 256 ranks on 16 hosts, mostly asleep, and 16 spares on another one. They take snapshots, lose a
# host and recover in place. Then they lose a second host, and are relaunched without both.
# One rank computes the rest from their last snapshot. HOSTS=N and SLOTS=N change the size.
# shellcheck source-path=SCRIPTDIR source=../mpi/common.sh
. "$(dirname "$0")/../mpi/common.sh"
# shellcheck source=hosts.sh
. "$(dirname "$0")/hosts.sh"
require_cluster
command -v inotifywait >/dev/null || skip "there is no inotifywait here (./dev test wide installs it)"
clean_up_more() {
    end_hosts
}

slots=${SLOTS:-16}
mapfile -t nodes < <(seq -f 'node%g' "${HOSTS:-16}")
ranks=$((${#nodes[@]} * slots))
dir=$room/dir
work=997 # microseconds; LINGER would also stretch any other pause of this length
job=("$jobs/heat" --size "$ranks" --steps 1000 --work "$work")
limit=100

# await_stage WHAT COMMAND...: also prints when it has come.
await_stage() {
    await_within 60 "$@"
    echo "- $SECONDS s: $1"
}

has_printed() {
    grep -Eq "$1" "$err"
}

has_newer_snapshot() {
    [ "$(committed "$dir")" != "$1" ]
}

# snapshot_on_hosts HOSTS: above 64 ranks, each of them writes one file.
snapshot_on_hosts() {
    local before files
    before=$(committed "$dir")
    kill -USR1 "$supervisor"
    await_stage "a snapshot" has_newer_snapshot "$before"
    files=$(find "$dir/snapshots/$(committed "$dir")" -name '*.h5' ! -name snapshot.h5 | wc -l)
    ((files == (ranks > 64 ? $1 : ranks))) || fail "a snapshot of $1 hosts has $files part files"
}

# The first process of a host takes all others with it, mpirun's daemon too.
lose_host() {
    must_kill "${host_of[$1]}"
}

# Every rank has 2 neighbours in the grid and at most 5 in the tree: the bounds of mpi.waves.
check_messages() {
    sed -nE 's/^cairn: rank [0-9]+: snapshot [0-9]+: markers //p' "$err" | tr -c '0-9\n' ' ' |
        awk -v ranks="$ranks" '
            $1 > 7 || $2 > 7 || $3 > $2 + 24 || $4 > $1 + 21 { print "too many:", $0; is_wrong = 1 }
            { sum += $1 + $3; most = $1 + $3 > most ? $1 + $3 : most }
            END {
                printf "  %d ranks have sent %.1f messages each for a snapshot, at most %d\n", NR, sum / ranks, most
                exit is_wrong || NR != ranks
            }' || fail "the messages of a snapshot"
}

# A second comes in which at most 10 files are opened, as for the few ranks of mpi.quiet, whose strace
# would slow the launch down too much. Before that, each rank notes the snapshot in its turn.
check_opens() {
    timeout "$patience" inotifywait --quiet --monitor --recursive --event close --format '%e %w%f' "$dir" |
        { # Not awk, which may wait for a whole block.
            opens=100
            while read -r event; do
                opens=$((opens + 1))
                [[ $event == CLOSE_WRITE*/log/alive ]] || continue
                echo "  $opens files are opened in a second" >"$room/opens"
                ((opens > 10)) || break
                opens=0
            done
        }
    cat "$room/opens"
    (($(tr -dc 0-9 <"$room/opens") <= 10)) || fail "the operations on DIR"
}

# A rank is connected to the ranks of other hosts that it talks to, or has met in a collective of
# logarithmic depth. The first host has the root, and normally the leader.
check_sockets() {
    local most
    most=$(on node1 ss --tcp --numeric --processes --no-header | grep -o '"heat",pid=[0-9]*' | sort | uniq -c |
        sort -rn | awk 'NR == 1 { print $1 }')
    echo "  a rank has at most $most connections"
    ((most >= 1 && most <= 96)) || fail "a rank has $most connections"
}

# Not judged: the mean memory of a rank, and the processor time of all between snapshots.
print_costs() {
    local pids before after
    mapfile -t pids < <(pgrep -fx "${job[*]}")
    before=$(cd /proc && awk '{ sum += $14 + $15 } END { print sum }' "${pids[@]/%//stat}")
    local begun=${EPOCHREALTIME/./}
    "$@"
    after=$(cd /proc && awk '{ sum += $14 + $15 } END { print sum }' "${pids[@]/%//stat}")
    local elapsed=$((${EPOCHREALTIME/./} - begun))
    echo "  a rank uses $(((after - before) * 10000000000 / elapsed / ${#pids[@]})) us of CPU a second"
    (cd /proc && awk '/^VmRSS/ { all += $2; n++ } /^RssAnon/ { own += $2 }
        END { printf "  a rank has %d KB resident, %d KB of them anonymous\n", all / n, own / n }' \
        "${pids[@]/%//status}")
}

run "$cairn" run --quiet -n 1 --interval off --dir "$room/alone" -- "${job[@]}"
expect_code 0 "undisturbed"
cp "$out" "$room/expected"

# Each step takes a second until let_go. The invariants' checks would cost more than the job.
unset CAIRN_CHECK
export LD_PRELOAD=$tools/preload_linger.so LINGER=$work LINGER_TIMES=1000 LINGER_UNTIL=$room/let-go CAIRN_STATS=1
hosts_with_ssh "${nodes[@]}" spare
{ printf "%s slots=$slots\n" "${nodes[@]}" && echo "spare slots=$slots"; } >"$room/hostfile"
echo "- $SECONDS s: the hosts are up"

begin nsenter --net --uts --mount --pid --target "${host_of[head]}" --wd="$room" -- \
    "$cairn" run -n "$ranks" --spares "$slots" --hostfile "$room/hostfile" --dir "$dir" --interval off -- "${job[@]}"
await_stage "all ranks run" ranks_show "$dir" "$ranks" 'phase running'
supervisor=$(pgrep -P "$pid")
snapshot_on_hosts ${#nodes[@]}
print_costs check_opens
check_sockets
echo "- $SECONDS s: the counts are taken"

lose_host node2
await_stage "the ranks of node2 are replaced" has_printed 'recovered in place|; restart '
grep 'recovered in place' "$err"
snapshot_on_hosts ${#nodes[@]}
[ "$(got_over)" -eq 1 ] || fail "the loss of node2 was not one recovery"
ranks_show "$dir" "$slots" ' host spare ' || fail "the spares do not carry $slots ranks"

lose_host node1
await_stage "the job is relaunched" has_printed 'restarted from snapshot'
snapshot_on_hosts $((${#nodes[@]} - 1))
kill -TERM "$supervisor"
finish
echo "- $SECONDS s: the job has stopped"
expect_code 85 "the stop"
expect_no_text "$err" 'killed before' "the stop"
check_messages
expect_text "$err" 'host node1 was lost; restart 1 of' "the second host"
expect_deaths 2 "no other failure"

let_go
run "$cairn" run -n 1 --interval off --dir "$dir" -- "${job[@]}"
expect_code 0 "the rest on one rank"
expect_text "$err" 'from snapshot' "the rest on one rank"
cmp -s "$out" "$room/expected" || show=$out fail "another answer"
report
