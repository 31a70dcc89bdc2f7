#!/usr/bin/env bash
# .ci/cores follows the CPU quotas of made-up control groups, on a machine of 64 cores.
set -eu
cores=$(cd "$(dirname "$0")/../.." && pwd)/.ci/cores
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -p two/job/step one
printf '#!/bin/sh\necho "${OMP_NUM_THREADS:-64}"\n' >nproc && chmod +x nproc

# expect COUNT WHAT
expect() {
    local found
    found=$(PATH=$work:$PATH OMP_NUM_THREADS=1 "$cores" "$work" 2>&1)
    [ "$found" = "$1" ] || { echo "FAILED: $2: $found instead of $1" && exit 1; }
}

expect 64 "no control groups"
echo "30 20 0:25 / $work/two rw shared:4 - cgroup2 cgroup2 rw" >mountinfo
echo 0::/job/step >cgroup
echo max 100000 >two/job/step/cpu.max
expect 64 "no quota"
echo 12800000 100000 >two/cpu.max
expect 64 "a quota above the machine's cores"
echo 250000 100000 >two/job/cpu.max
expect 3 "the quota of a parent"

echo "30 20 0:25 /docker/abc $work/one ro - cgroup cgroup rw,cpu,cpuacct" >mountinfo
printf '%s\n' 3:cpuset:/ 2:cpu,cpuacct:/docker/abc >cgroup
echo 100000 >one/cpu.cfs_period_us
echo -1 >one/cpu.cfs_quota_us
expect 64 "version 1 without a quota"
echo 50000 >one/cpu.cfs_quota_us
expect 1 "version 1 in a container"
