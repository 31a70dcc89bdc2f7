#!/usr/bin/env bash
# A restricted system is normal: a run starts there, and warns only of what affects it.
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

what="an old kernel has no listener and no time namespace"
write_job <<'JOB'
mpirun -n 2 sh -c "$gated" step
JOB
LD_PRELOAD=$(reachable "$tools/preload_linux_4_18.so") begin_transparent --script -- "$job"
await_text "$out" 'step begins' && kill_program 0
open_ranks && finish
expect_code 0 "$what"
expect_no_text "$err" 'warning' "$what"
expect_text "$dir/log/site.json" 'no seccomp listener' "$what"
expect_text "$dir/log/site.json" 'no time namespace' "$what"

what="the processes together have more files open than one of them may"
write_job <<'JOB'
for name in a b c; do
    bash -c 'for i in {1..150}; do exec {fd}</etc/passwd; done; exec sh -c "$gated" "$0"' $name &
done
wait
JOB
fresh && rm "$room/open"
unlimited=("${as_user[@]}")
as_user+=(prlimit --nofile=400)
begin_transparent --script --interval off -- "$job"
for name in a b c; do
    await_text "$out" "$name begins"
done
take_snapshot && kill -TERM "$pid" && finish
expect_count "$err" 'warning: .* a resume may need .ulimit -Hn' 1
open_ranks
run_transparent --script --interval off -- "$job"
expect_code 74 "$what"
expect_text "$err" 'resume with a higher .ulimit -Hn' "$what"
as_user=("${unlimited[@]}")
run_transparent --script --interval off -- "$job"
expect_code 0 "$what"

what="the address space has no room for a heap in each thread"
write_job <<'JOB'
sh -c "$gated" waiting
JOB
fresh && rm "$room/open"
as_user+=(prlimit --as=512000000:)
begin_transparent --script --interval off -- "$job"
await_text "$out" 'waiting begins' && take_snapshot && kill_program 0
open_ranks && finish
expect_code 0 "$what"
as_user=("${unlimited[@]}")

what="no second stack of the program's size fits into the address space"
(ulimit -S -s 4000000 -v 4000000) 2>/dev/null || { left_out "a large stack: the hard limit is lower" && report; }
write_job <<'JOB'
ulimit -s
sh -c "$gated" waiting
ulimit -s
JOB
fresh && rm "$room/open"
as_user+=(prlimit --stack=4096000000: --as=4096000000:)
begin_transparent --script --interval off -- "$job"
await_text "$out" 'waiting begins' && take_snapshot && kill_program 0
open_ranks && finish
expect_code 0 "$what"
expect_count "$out" '^4000000$' 2
report
