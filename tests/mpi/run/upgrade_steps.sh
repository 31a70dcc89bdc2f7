#!/usr/bin/env bash
# Each line that release 0.5.0 took and this one does not is refused, with a message that names the
# new line, and that line works.
in_memory=yes
. "$(dirname "$0")/../script/common.sh"
heat=$(reachable "$jobs/heat")
ring=$(reachable "$tools/plain_ring")

# refused WHAT PATTERN ARGUMENT...
refused() {
    what=$1
    echo "- $what"
    fresh
    run_cairn "${@:3}"
    expect_code 2 "$what"
    expect_text "$err" "$2" "$what"
}

works() {
    run_cairn "$@"
    expect_code 0 "$what: $*"
}

write_job <<<'echo ran >>file'
refused "cairn run without -n" "once, .*cairn -- sh $job\$" run sh "$job"
expect_text "$err" "cairn run -n N -- sh $job\$" "$what"
works -- sh "$job"
expect_lines "$work/file" "$what" ran
works run -n 2 -- sh "$job"
expect_lines "$work/file" "$what" ran ran ran

write_job <<<'echo ran >>file; mpirun -n 1 true'
refused "a job script with -n 1" 'cairn --start-over COMMAND, without .run. and -n' -n 1 sh "$job"
works --start-over sh "$job"
expect_lines "$work/file" "$what" ran

for program in "$heat --size 16 --steps 5" "$tools/layer_extend 5"; do
    "${ordinary[@]}" test -x "${program%% *}" || continue
    write_job <<<"echo ran >>file; exec $program"
    refused "a wrapper that hides ${program##*/}" 'cairn run --named-state -n N -- COMMAND' run -n 2 -- sh "$job"
    works run --named-state -n 2 -- sh "$job"
    expect_lines "$work/file" "$what" ran ran
done

refused --mpi '--mpi: no such option; leave it out' run -n 2 --mpi=yes --trace -- "$ring" 2
works run -n 2 --dir traced --trace -- "$ring" 2
works trace check traced

refused --hang-timeout 'use --watch deadlock' run -n 2 --hang-timeout 600 -- "$ring" 2
works run -n 2 --watch deadlock -- "$ring" 2

refused "--trace with --resume-with" 'write: cairn -n 2 ' run -n 2 --trace --resume-with 2 -- "$ring" 2
works -n 2 --trace --resume-with 2 "$ring" 2

refused "cairn --debug" 'did you mean cairn debug' --debug
printf '#!/bin/sh\necho mine\n' >"$work/debug" && chmod 755 "$work/debug"
run_cairn --quiet debug
expect_text "$err" 'put -- before it' "$what"
works -- debug
expect_lines "$out" "$what" mine

echo 'int MPI_Init(int *, char ***); const char *names[] = {"CAIRN_LAUNCH", "cairn-beat"};
    int main(void) { return MPI_Init(0, 0); }' | mpicc -x c - -o "$room/old"
refused "the libcairn of release 0.1.0" 'old has the libcairn of release 0.1.0: link it again' run -n 1 -- "$room/old"
report
