#!/usr/bin/env bash
# Counts the requests that reach a GlusterFS server for each small file that a program creates:
# while it runs, and when the files are made durable, as at a snapshot. Those of a run with one file
# are subtracted. `./dev bench files` shows the figures.
#
# timeout: 300
# long
# covers: src/transparent/journal
# shellcheck source=clients_common.sh
. "$(dirname "$0")/clients_common.sh"

files=300
start_hosts glusterfs
on server gluster volume profile v start >/dev/null

# Prints the requests of each kind since the last call.
list_requests() {
    cwd=$room on server gluster volume profile v info incremental |
        awk '$NF ~ /^[A-Z]+$/ && $(NF - 1) ~ /^[0-9]+$/ && $NF !~ /RELEASE|FORGET/ { print $NF, $(NF - 1) }'
}

# count cairn|plain old|new FILES. The job makes calls while it waits, since the journal examines
# its files after a pause.
count() {
    local launcher=(mpirun "${raw[@]}" -n 1) cwd=$mnt/$1-$2-$3/project/case
    [ "$1" = plain ] || launcher=("$cairn" run --quiet -n 1 --interval off --transparent --)
    go_via a
    cwd=$room on a mkdir -p "$mnt/$1-$2-$3/project/case/old"
    touch "$room/gate"
    list_requests >/dev/null
    # shellcheck disable=SC2016 # the inner shell expands them
    begin "${via[@]}" "${launcher[@]}" \
        sh -c '"$@" && echo made >&2 && while [ -e "$0" ]; do sleep 0.1 >/dev/null; done' \
        "$room/gate" "$build/bin/mpi_files" -n "$3" "create-$2"
    until_true 120 grep -q '^made' "$err" || give_up "$*: the files are not made"
    list_requests >"$room/running-$3"
    rm "$room/gate"
    finish
    expect_code 0 "$*"
    list_requests >"$room/syncing-$3"
}

# summarize CASE running|syncing: sets $requests and $syncs.
summarize() {
    local kinds
    read -r requests syncs kinds < <(awk -v files=$files '
        { each[$1] += (FILENAME ~ /-1$/ ? -$2 : $2) / files }
        END {
            for (kind in each) {
                all += each[kind]
                syncs += kind ~ /SYNC/ ? each[kind] : 0
                if (each[kind] >= 0.05) kinds = kinds sprintf(" %s %.2f", kind, each[kind])
            }
            printf "%.2f %.2f%s\n", all, syncs, kinds
        }' "$room/$2-1" "$room/$2-$((files + 1))")
    echo "$1, $2: $kinds"
    printf 'SAMPLE\t%s\t%s\n' "$1:$2" "$requests" "$1:$2:syncs" "$syncs"
}

for case in plain:old cairn:old cairn:new; do
    count "${case%:*}" "${case#*:}" 1
    count "${case%:*}" "${case#*:}" $((files + 1))
    summarize "$case" syncing
    summarize "$case" running
    [ "${syncs/./}" -le 110 ] || fail "$case: $syncs syncs for each file"
    [ "${requests%.*}" -lt 12 ] || fail "$case: $requests requests for each file"
done
report
