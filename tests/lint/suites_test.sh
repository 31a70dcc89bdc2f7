#!/usr/bin/env bash
# What tests/plan chooses and tests/run does, in a small repository with tests that only print.
set -eu
top=$(cd "$(dirname "$0")/../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
unset GIT_DIR GIT_WORK_TREE GIT_INDEX_FILE CAIRN_BUILD CAIRN_CI_BASE XDG_CACHE_HOME
export HOME=$work GIT_CONFIG_NOSYSTEM=1 GIT_{AUTHOR,COMMITTER}_{NAME=test,EMAIL=test@example.org}
mkdir -p "$work"/tree/{build/{tests,asan},src/{one,one_more,core},tests/{mpi/a,sites,sim/toy}} "$work/bin"
(cd "$top" && cp --parents .gitignore .ci/{changes,cores,skips} tests/{plan,plan.awk,run,report,sim/cached.sh} \
    "$work/tree")
cd "$work/tree"

fail() {
    echo "FAILED: $*"
    cat "$work/out"
    exit 1
}

# program FILE LINE...
program() {
    printf '%s\n' '#!/bin/bash' "${@:2}" >"$1"
    chmod +x "$1"
}

# add NAME LABELS SECONDS COMMAND...
add() {
    printf 'add_test(%s %s)\nset_tests_properties(%s PROPERTIES LABELS "%s")\n' "$1" "${*:4}" "$1" "$2" \
        >>build/tests/CTestTestfile.cmake
    echo "$1 $3" >>tests/times
}

# chooses 'NAME...' SUITE...: a test that is left has a minus sign.
chooses() {
    tests/plan "${@:2}" >"$work/out"
    [ "$(awk '!/^#/ { print $2 ($1 == "left" ? "-" : "") }' "$work/out" | LC_ALL=C sort | xargs)" = "$1" ] ||
        fail "${*:2}, with $(git status --short | xargs): not $1"
}

# changed FILE...: only these differ from the base.
changed() {
    git checkout -q . && git clean -qf
    for file; do
        echo >>"$file"
    done
}

program .ci/lint '[ "${1-}" = --affected ] || echo "linted $*"'
program "$work/bin/cmake"
program build/sim_toy
program tests/mpi/a/quick.sh '# covers: src/one' '. "$(dirname "$0")/../outer.bash"'
program tests/mpi/outer.bash '. "$(dirname "${BASH_SOURCE[0]}")/inner.bash"'
program tests/mpi/inner.bash
program tests/mpi/a/slow.sh '# covers: src/one'
program tests/sites/disk.sh '# covers: src/one_more'
touch src/{one,one_more,core}/old.c
echo 'file src/core/core.c' >tests/sim/toy/mutants.txt
echo 'subdirs(tests)' >build/CTestTestfile.cmake
echo 'add_test(unit.a true)' >build/asan/CTestTestfile.cmake
echo '# seconds' >tests/times
add unit.a 'unit;basic' 3 true
add mpi.here mpi 3 true
add mpi.quick 'mpi;wide' 100 bash "$PWD/tests/mpi/a/quick.sh"
add mpi.slow 'mpi;wide' 300 bash "$PWD/tests/mpi/a/slow.sh"
add main.slow 'mpi;main' 30 bash "$PWD/tests/mpi/a/slow.sh" short
add sites.disk sites 50 bash "$PWD/tests/sites/disk.sh"
add sites.disk.all 'sites;long' 900 bash "$PWD/tests/sites/disk.sh" all
add sim.toy_mutants 'sim;wide' 20 bash "$PWD/tests/sim/cached.sh" sim.toy_mutants "$PWD/build/sim_toy"
git init -q && git add -A && git commit -qm first
printf '%s\n' "all $(git rev-parse HEAD)" 'lint 7654321' >.ci/passed
git add -A && git commit -qm second
.ci/changes 2>&1 | grep -q 'the commit 7654321' || fail "the linters have no base of their own"

chooses unit.a basic
chooses mpi.here host
chooses 'mpi.quick mpi.slow sanitizers sim.toy_mutants' wide
chooses 'sites.disk sites.disk.all' sites long
chooses 'lint mpi.here mpi.quick mpi.slow sanitizers sim.toy_mutants sites.disk unit.a' all
for words in 'all --shard 3/2' 'all --shard' 'all --shard 9/9' 'wide long' 'changed --budget soon' none; do
    # shellcheck disable=SC2086 # several words
    ! tests/plan $words >"$work/out" 2>&1 || fail "$words was accepted"
done

chooses 'lint main.slow' changed
changed src/one/new.c
chooses 'lint mpi.quick mpi.slow' changed
chooses 'lint main.slow mpi.quick mpi.slow-' changed --budget 200
chooses 'lint main.slow mpi.quick- mpi.slow-' changed --budget 0
CAIRN_CI_BASE=0123456 chooses 'lint main.slow' changed
grep -q 'THE CHANGE IS UNKNOWN.*0123456' "$work/out" || fail "an unknown base"
changed tests/mpi/inner.bash
chooses 'lint main.slow mpi.quick' changed
changed src/core/core.h src/one_more/new.c
chooses 'lint main.slow sim.toy_mutants sites.disk' changed
grep -q 'all long: sites.disk.all$' "$work/out" || fail "a long test is left in silence"

PATH=$work/bin:$PATH
changed src/one/new.c
tests/run changed --budget 200 >"$work/out" 2>&1 || fail "a run that passes"
grep -A 1 LEFT build/results/changed/summary | grep -q mpi.slow || fail "a test is left in silence"
grep -qx 'linted --changed' build/results/changed/summary || fail "the linters' arguments"

# A failure in any one lane fails the run, and all other tests still run.
for victim in tests/mpi/a/quick.sh build/sim_toy tests/sites/disk.sh "$work/bin/cmake" .ci/lint; do
    cp "$victim" "$work/saved"
    program "$victim" 'exit 1'
    rm -rf "$work/.cache"
    ! tests/run all >"$work/out" 2>&1 || fail "$victim has failed, but the run has not"
    grep -q '^== FAILED: ' "$work/out" || fail "the failure of $victim is not shown"
    [ "$(cut -d' ' -f1 build/results/all/verdicts | sort | uniq -c | xargs)" = '1 failed 7 passed' ] ||
        fail "the verdicts when $victim fails: $(cat build/results/all/verdicts)"
    tail -n 1 "$work/out" | grep -qE '^[0-9]+ passed, ' || fail "the last line does not have the counts"
    cp "$work/saved" "$victim"
done

tests/plan record build/results/all/verdicts
grep -qE '^mpi.slow [0-9]{1,2}$' tests/times || fail "a time is not recorded"
grep -qx 'main.slow 30' tests/times || fail "a test that did not run has lost its time"

# The simulator has passed in the last of these runs.
git checkout -q tests/times
tests/run wide >"$work/out" 2>&1 || fail "a run with a cached verdict"
grep -A 1 'from the cache' build/results/wide/summary | grep -q sim.toy_mutants || fail "the cache is used in silence"
tests/plan record build/results/wide/verdicts
grep -qx 'sim.toy_mutants 20' tests/times || fail "a cached time is recorded"
