#!/usr/bin/env bash
# covers: src/command/supervisor/steps src/transparent/journal
# A script names its hosts itself, without a batch system. After their disks were cleaned, a new
# step finds its working directory, its program and its file there. slurm/scratch.sh has the rest.
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/../mpi/script/common.sh"
# shellcheck source=tests/cluster/hosts.sh
. "$(dirname "$0")/hosts.sh"
require_cluster
clean_up_more() {
    end_hosts
}

what="cleaned hosts"
mkdir "$room/remote" && give "$room/remote"
remote_user=("${ordinary[@]}" env "HOME=$room/home")
hosts_with_ssh stone moss
as_user=(nsenter --net --uts --mount --pid --target "${host_of[head]}" -- "${as_user[@]}")

write_job <<'EOF'
set -e
results=$PWD
mpirun --host stone,moss sh -c 'mkdir /tmp/job && cp /bin/cat /tmp/job/tool && uname -n >/tmp/job/name'
mkdir /tmp/job && cd /tmp/job
echo staged
until [ -L "$1" ]; do sleep 0.1; done
mpirun --host stone,moss ./tool name | sort >"$results/result"
EOF

begin_transparent --interval off -- "$job" "$room/gate"
await_text "$out" staged
kill -TERM "$(pgrep -P "$pid")"
finish
expect_code 85 "$what"
for name in head stone moss; do
    on "$name" rm -r /tmp/job
done
ln -s open "$room/gate"
run_transparent --interval off -- "$job" "$room/gate"
expect_code 0 "$what"
[ "$(xargs <"$work/result")" = "moss stone" ] || fail "$what: the step has found other files"

# No copy has these files, so each host must undo both steps before a launcher looks for `old`.
what="two steps on hosts that have kept their disks"
fresh
write_job <<'END'
set -e
results=$PWD
mpirun --host stone,moss sh -c 'for step in a b; do mkdir -p /tmp/$step/old && seq 200000 >/tmp/$step/old/data; done'
for step in a b; do
    mpirun --host stone,moss --wdir /tmp/$step/old sh -ec 'echo more >>data; mv data moved; mv ../old ../new
        echo "$0 has moved on $(uname -n)"; until [ -L "$1" ]; do sleep 0.1; done
        wc -l <moved >"$2/$0.$(uname -n)"' $step "$1" "$results" &
done
wait
END
rm "$room/gate"
CAIRN_TEMPORARY_SIZE=1 begin_transparent --interval off -- "$job" "$room/gate"
for name in {a,b}' has moved on '{stone,moss}; do
    await_text "$out" "$name"
done
kill -KILL "$(pgrep -P "$pid")"
finish
ln -s open "$room/gate"
CAIRN_TEMPORARY_SIZE=1 run_transparent --interval off -- "$job" "$room/gate"
expect_code 0 "$what"
[ "$(cat "$work"/{a,b}.{stone,moss} | xargs)" = "200001 200001 200001 200001" ] || fail "$what: the files differ"
report
