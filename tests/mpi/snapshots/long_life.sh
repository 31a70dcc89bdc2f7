#!/usr/bin/env bash
# timeout: 300
# A run that is stopped and resumed again and again leaves nothing behind: apart from its logs, DIR
# has no more files and bytes after the last cycle than after an early one, and the files that this
# one has added are gone. The only snapshots are those of the stops.
#
#   long_life.sh [launcher] [script]
#
# CYCLES sets their number. Every tenth prints the size of DIR and the time of its resume.
in_memory=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/../script/common.sh"

cycles=${CYCLES:-10}
# During the first four launches, the journal of a program without MPI is kept from its start.
settled=$((cycles < 20 ? 6 : 10))
restart_bytes=1000000

# Each day overwrites a restart file and a temporary file, and then waits to be stopped.
cat >"$room/days.sh" <<EOF
name=\${OMPI_COMM_WORLD_RANK-script}
for day in \$(seq $cycles); do
    head -c $restart_bytes /dev/urandom >restart.\$name
    echo \$day >"\$TMPDIR/day.\$name"
    echo \$day && echo \$day >>days.\$name
    until [ -e $room/go.\$day ]; do sleep 0.1; done
done
EOF
chmod a+r "$room/days.sh"
write_job <<EOF
mpirun -n 2 sh $room/days.sh &
sh $room/days.sh
wait
EOF

has_reached() {
    local name
    for name in "${names[@]}"; do
        [ "$(tail -n 1 "$work/days.$name" 2>/dev/null)" = "$1" ] || return 1
    done
}

# Prints the size and the path of each file. The directories of the claims have a fixed number. The
# copies of programs and their lists depend on which of the job's commands a stop happens to meet.
list_dir() {
    find "$dir" \( -name log -o -name mapped -o -name copies \) -prune -o -path '*/claims/???' -o \
        -printf '%s %P\n' | sort -k 2
}

# The snapshots' own sizes depend on what the processes happen to do at the stop.
count_bytes() {
    awk '$2 !~ /snapshots\// { sum += $1 } END { print sum }' "$1"
}

# Prints the numbered files that are new in the second of three lists, and still in the third. A host
# has one file of costs, which it creates on the first day that its journal is slow.
list_survivors() {
    awk 'FNR == 1 { list++ } list < 3 && !($2 in first) { first[$2] = list }
        list == 3 && first[$2] == 2 && $2 ~ /[0-9][^\/]*$/ && $2 !~ /consensus\/|journal\/cost-/ { print $2 }' "$@"
}

live() {
    local subject=$1 command=(mpirun -n 2 sh "$room/days.sh") names=(0 1) day name began seconds
    [ "$subject" = launcher ] || command=("$job") names+=(script)
    fresh
    rm -f "$room"/go.*
    for day in $(seq "$cycles"); do
        began=$EPOCHREALTIME
        begin "${as_user[@]}" "$cairn" --dir "$dir" --interval 1h "${command[@]}"
        await "$subject: day $day" has_reached "$day"
        seconds=$(awk "BEGIN { print $EPOCHREALTIME - $began }")
        "${as_user[@]}" "$cairn" stop "$dir" >/dev/null
        finish
        [ "$code" = 85 ] || give_up "$subject: stop $day has status $code"
        : >"$room/go.$day"
        list_dir >"$room/last"
        [ "$day" != $((settled - 1)) ] || cp "$room/last" "$room/before"
        [ "$day" != "$settled" ] || cp "$room/last" "$room/early"
        ((day % 10)) ||
            echo "$subject, day $day: $(wc -l <"$room/last") files, $(count_bytes "$room/last") bytes, $seconds s"
    done
    diff "$room/early" "$room/last" >"$room/differences"
    list_survivors "$room/before" "$room/early" "$room/last" >"$room/survivors"
    [ ! -s "$room/survivors" ] || show=$room/survivors fail "$subject: day $settled has left files behind"
    # The numbers of claims and segments depend on when the snapshots happen to come.
    [ "$(wc -l <"$room/last")" -le $(($(wc -l <"$room/early") * 5 / 4)) ] ||
        show=$room/differences fail "$subject: DIR has gained files"
    [ "$(count_bytes "$room/last")" -lt $(($(count_bytes "$room/early") + restart_bytes)) ] ||
        show=$room/differences fail "$subject: DIR has gained bytes"

    run "${as_user[@]}" "$cairn" --dir "$dir" --interval 1h "${command[@]}"
    expect_code 0 "$subject: the last resume"
    for name in "${names[@]}"; do
        seq "$cycles" | cmp -s - "$work/days.$name" || show=$work/days.$name fail "$subject: the days of $name"
    done
}

[ $# -gt 0 ] || set -- launcher script
for subject in "$@"; do
    live "$subject"
done
report
