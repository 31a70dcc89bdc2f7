#!/bin/sh
# layers.sh finds it when a room calls one above it, or includes a header of one.
# usage: layers_upwards.sh CC NM FILE SRC    as for layers.sh
set -eu
check=$(dirname "$0")/layers.sh
room=$(mktemp -d)
trap 'rm -rf "$room"' EXIT
cp "$3" "$room/list"
mkdir "$room/src"

lower="process_runtime process_coord process_replication process_membership process_snapshot process_recovery"
echo 'int cairn_init(void); int upwards(void); int upwards(void) { return cairn_init(); }' >"$room/upwards.c"
"$1" -c -o "$room/upwards.o" "$room/upwards.c"
for name in $lower; do
    cp "$room/upwards.o" "$room/$name.o"
    sed -i "s|^$name .*|& $room/$name.o|" "$room/list"
done

# A folder, a header that is above it, the room that this is of.
cat >"$room/includes" <<'TEXT'
clock snapshot/store/store.h snapshot
clock recovery/recovery.h recovery
sealed snapshot/store/store.h snapshot
dataset/table dataset/read/reader.h dataset_read
usage cli/cli.h command
process/runtime mpi/front/front.h mpi_front
process/runtime mpi/back.h mpi
mpi/back mpi/front/front.h mpi_front
process/runtime process/hooks.h process
process/coord process/hooks.h process
process/replication process/hooks.h process
process/membership process/hooks.h process
process/snapshot process/hooks.h process
process/recovery process/hooks.h process
TEXT
number=0
while read -r folder header _; do
    [ -f "$4/$header" ] || { echo "layers_upwards: there is no $header" >&2 && exit 1; }
    mkdir -p "$room/src/$folder"
    number=$((number + 1))
    echo "#include \"$header\"" >"$room/src/$folder/upwards$number.h"
done <"$room/includes"

if sh "$check" "$2" "$room/list" "$room/src" >"$room/said"; then
    echo "layers_upwards: nothing was found" >&2
    exit 1
fi
must_say() {
    grep -qF "$1" "$room/said" || { cat "$room/said" >&2 && echo "layers_upwards: it does not say: $1" >&2 && exit 1; }
}
for name in $lower; do
    must_say "($name) calls cairn_init of process, which"
done
number=0
while read -r folder header above; do
    number=$((number + 1))
    must_say "$folder/upwards$number.h ("
    must_say ") includes $header of $above, which"
done <"$room/includes"
echo "$(echo "$lower" | wc -w) calls and $number includes upwards are found"
