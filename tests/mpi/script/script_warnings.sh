#!/usr/bin/env bash
# The log of a job script has Cairn's warnings and errors, and none of its notes. A refusal's advice
# to add --force works for the script and its step, and for one start only.
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

quota() {
    local what="a quota fails the snapshots of a step" preload
    preload=$(reachable "$tools/preload_faulty_dir.so")
    fresh
    write_job <<END
mpirun -n 1 sh -c "\$gated" step
END
    rm -f "$room/open"
    FAULT=quota FAULTY_DIR=$(step_dir 1)/snapshots LD_PRELOAD=$preload begin_transparent --script --interval 0.3 -- "$job"
    await_text "$err" '^cairn: step 1: warning: .*snapshot .* not written: .*[Qq]uota'
    open_ranks
    finish
    expect_code 0 "$what"
    ! grep -v 'warning: ' "$err" || fail "$what: the log has notes"
}

resume() {
    run "${as_user[@]}" "$cairn" resume "$dir" "$@"
}

force() {
    local what="--force"
    fresh
    write_job <<END
exec 3>script.log
echo before >&3
mpirun -n 1 sh -c "exec 3>step.log; echo before >&3; \$gated; echo after >&3" step
echo after >&3
END
    rm -f "$room/open"
    begin_transparent --script --interval off -- "$job"
    await_text "$out" 'step begins'
    "${as_user[@]}" "$cairn" stop "$dir" >/dev/null
    finish
    echo other | tee -a "$work/script.log" >>"$work/step.log"
    open_ranks

    resume
    expect_code 66 "$what is needed"
    expect_text "$err" 'step 1: .*step.log.*force' "$what is needed"
    resume --force
    expect_code 0 "$what"
    expect_text "$err" 'warning: .*script.log' "$what"
    expect_text "$err" 'step 1: warning: .*step.log' "$what"
    expect_lines "$work/script.log" "$what: the script's file" before after
    expect_lines "$work/step.log" "$what: the step's file" before after
    [ -z "$(find "$dir" -name force)" ] || fail "$what: a file 'force' is left"
    expect_no_text "$dir/invocation.json" force "$what is remembered"
}

quota
force
report
