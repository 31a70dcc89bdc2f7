#!/usr/bin/env bash
# covers: src/transparent/journal
# Files roll back under Yama's ptrace_scope 1 and 2, as far as a mock shows; yama_guest.sh has the
# real one. What cannot be recorded ends the run, and leaves its snapshot usable.
# shellcheck source=tests/sites/confined_common.sh
. "$(dirname "$0")/confined_common.sh"
ranks=1
mock=LD_PRELOAD=$(reachable "$tools/preload_yama.so")

outer=(env "$mock" MOCK_YAMA=1)
survives "scope 1, --undo-files" undo-files 'rank child spawned orphan'

outer=(env "$mock" MOCK_YAMA=2)
survives "scope 2, --transparent" transparent 'rank child spawned orphan'

afresh "scope 2, --undo-files: a child's change ends the run"
begin_confined undo-files 'rank child'
finish
expect_code 1 "$what"
expect_text "$err" 'about to change a file.*kernel.yama.ptrace_scope is 2.*resume on a host' "$what"
[ ! -e "$work/child.0" ] || fail "$what: the change was made"

afresh "scope 2, --transparent: a handler that could lose writes ends the run"
outer+=(CONFINED_RAW=1)
begin_confined transparent rank
finish
expect_code 1 "$what"
expect_text "$err" 'without SA_RESTART.*kernel.yama.ptrace_scope is 2' "$what"
report
