#!/usr/bin/env bash
# make never takes the target of a stopped run for complete, unless the recipe asks for the status.
# shellcheck disable=SC2016 # the recipe's shell expands the lines
# shellcheck source=tests/mpi/run/runs.bash
. "$(dirname "$0")/runs.bash"

begin_recipe() {
    section "$1"
    printf 'target:\n\t%s\n' "$1" >"$work/Makefile"
}

for recipe in 'cairn ./sim 1 | tee target' 'cd .; cairn ./sim 1 >target; echo finished' \
    'timeout 1h cairn ./sim 1 2>&1 >target | cat'; do
    begin_recipe "$recipe"
    stopped 1 make
    [ ! -e "$work/target" ] || fail "$what: make has kept the target"
    typed make
    expect_code 0 "$what"
    expect_case 1 "$work/target" 1
done

begin_recipe 'cairn ./sim 1; echo $$? >target'
stopped 1 make
expect_text "$work/target" '^85$' "$what"

begin_recipe 'cairn yes | head -n 1 >target; cairn sh -c "kill -SEGV \$$\$$"; echo next >>target'
typed make
expect_code 0 "$what"
expect_text "$work/target" '^next$' "$what"
report
