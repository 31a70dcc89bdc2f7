#!/bin/sh
# layers.sh finds it when a module calls one above it, or includes a header of one.
# usage: layers_upwards.sh CC NM FILE SRC    as for layers.sh
set -eu
check=$(dirname "$0")/layers.sh
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp "$3" "$work/list"
mkdir "$work/src"

lower="rank_runtime rank_coord rank_membership rank_snapshot rank_recovery"
echo 'int cairn_init(void); int upwards(void); int upwards(void) { return cairn_init(); }' >"$work/upwards.c"
"$1" -c -o "$work/upwards.o" "$work/upwards.c"
for name in $lower; do
    cp "$work/upwards.o" "$work/$name.o"
    sed -i "s|^$name .*|& $work/$name.o|" "$work/list"
done

# A directory, a header that is above it, the module that this is of.
cat >"$work/includes" <<'TEXT'
protocols/clock protocols/snapshot/store/store.h protocols_snapshot
protocols/clock protocols/recovery/recovery.h protocols_recovery
foundation/sealed protocols/snapshot/store/store.h protocols_snapshot
extras/scan/table extras/scan/read/reader.h extras_scan_read
foundation/usage command/cli/cli.h command_cli
rank/runtime mpi/front/front.h mpi_front
rank/runtime mpi/back.h mpi_match
mpi/back mpi/front/front.h mpi_front
rank/runtime rank/hooks.h rank
rank/coord rank/hooks.h rank
rank/coord extras/tables/rank/tables.h extras_tables_rank
rank/membership rank/hooks.h rank
rank/snapshot rank/hooks.h rank
rank/recovery rank/hooks.h rank
TEXT
number=0
while read -r directory header _; do
    [ -f "$4/$header" ] || { echo "layers_upwards: there is no $header" >&2 && exit 1; }
    mkdir -p "$work/src/$directory"
    number=$((number + 1))
    echo "#include \"$header\"" >"$work/src/$directory/upwards$number.h"
done <"$work/includes"

if sh "$check" "$2" "$work/list" "$work/src" >"$work/output"; then
    echo "layers_upwards: nothing was found" >&2
    exit 1
fi
expect_output() {
    grep -qF "$1" "$work/output" || { cat "$work/output" >&2 && echo "layers_upwards: it does not say: $1" >&2 &&
        exit 1; }
}
for name in $lower; do
    expect_output "($name) calls cairn_init of rank, which"
done
number=0
while read -r directory header above; do
    number=$((number + 1))
    expect_output "$directory/upwards$number.h ("
    expect_output ") includes $header of $above, which"
done <"$work/includes"
echo "$(echo "$lower" | wc -w) calls and $number includes upwards are found"
