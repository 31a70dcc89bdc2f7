#!/bin/sh
# What src/rank/runtime owns of a cairn_process (runtime.h) no other file writes to: for them it
# is const here.
# usage: owners.sh SRC CC ARGUMENT...
set -eu
source=$1
shift
room=$(mktemp -d)
trap 'rm -rf "$room"' EXIT
compile() { "$@" -std=gnu23 -D_GNU_SOURCE -DNDEBUG -DCAIRN_OWNED=const -Werror; }
check() { compile "$@" -fsyntax-only -include "$room/shared.h"; }

# Most of the time would go to parsing this header for each file.
echo '#include "rank/runtime/runtime.h"' >"$room/shared.h"
compile "$@" -x c-header "$room/shared.h" -o "$room/shared.h.gch"

cat >"$room/writes.c" <<'END'
#include "rank/runtime/runtime.h"
void writes(cairn_process *p);
void writes(cairn_process *p)
{
    p->self = 1;
    p->ranks[0] = 1;
    p->run[0] = 'x';
}
END
if check "$@" "$room/writes.c" 2>"$room/said" || [ "$(grep -c 'error: assignment.* read-only' "$room/said")" != 3 ]; then
    cat "$room/said" >&2
    echo "owners: a write from outside was not found" >&2
    exit 1
fi
files=$(grep -rlE --include='*.c' '^#include "(rank/[^c]|rank/coord|mpi/back|[a-z/]*/(rank|undo_files)/[a-z_]*[.]h)' "$source" |
    grep -vE '/rank/runtime/|/foundation/|/command/|/mpich/|/openmpi/|/mpi/local/')
# shellcheck disable=SC2086 # a list
check "$@" $files
echo "$(echo "$files" | wc -l) files, none of which writes to what runtime/ owns"
