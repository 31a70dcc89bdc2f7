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
report
