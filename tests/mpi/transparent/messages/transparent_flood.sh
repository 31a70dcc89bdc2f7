#!/bin/bash
# Flow control of --transparent, with the cases of libcairnmpi (layer_flood.c), on one host and as
# between hosts: memory is bounded, and programs that rely on buffering end.
# wide
# covers: src/transparent/port src/transparent/remote src/transparent/companion src/protocols/flow
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
limit=60

flood=$(reachable "$build/tests/plain_flood")
for lanes in 1 0; do
    fresh
    CAIRN_SHARED_MEMORY=$lanes run_transparent -n 3 --interval off --restarts 0 -- \
        sh -c "$flood bounded && $flood oversize && $flood buffering sent"
    expect_code 0 "lanes $lanes"
    for name in bounded oversize buffering; do
        expect_text "$out" "^$name: ok$" "lanes $lanes"
    done
done
report
