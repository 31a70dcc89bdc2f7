#!/usr/bin/env bash
# A restricted system is normal: a run starts there, and warns only of what affects it.
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

what="an old kernel has no listener and no time namespace"
write_job <<'JOB'
mpirun -n 2 true
JOB
LD_PRELOAD=$(reachable "$tools/preload_linux_4_18.so") run_transparent --script -- "$job"
expect_code 0 "$what"
expect_count "$err" 'warning' 1
expect_text "$err" 'warning: .* no seccomp listener.*WSL' "$what"
expect_text "$dir/log/site.json" 'no time namespace' "$what"
report
