#!/usr/bin/env bash
# covers: src/transparent src/foundation/os tests/sites/preload
# All modes recover without a warning where a seccomp filter gives the answers of RHEL 8 and RHEL 9.
# shellcheck source=tests/sites/confined_common.sh
. "$(dirname "$0")/confined_common.sh"

cc -static -x c -o "$room/static" - <<'END' || left_out "there is no static C library"
#include <stdio.h>
#include <unistd.h>
int main(void) {
    FILE *log = fopen("log", "a");
    fputs("begun\n", log);
    fflush(log);
    while (access("gate", F_OK) != 0) usleep(10000);
    return fputs("ended\n", log) < 0;
}
END

# stop_and_resume FILE PATTERN COMMAND...: the stop comes when the command has written that.
stop_and_resume() {
    local line=("${as_user[@]}" "${outer[@]}" "$cairn" --dir "$dir" --interval off --grace "$patience" "${@:3}")
    begin "${line[@]}"
    await "$1" grep -qs "$2" "$work/$1"
    "${as_user[@]}" "$cairn" stop "$dir" >/dev/null 2>&1
    finish
    expect_code 85 "$what"
    expect_no_text "$err" 'warning' "$what"
    has_snapshot_above 0 || fail "$what: there is no snapshot"
    open_gates && : >"$work/gate"
    run "${line[@]}"
    expect_code 0 "$what"
    expect_no_text "$err" 'warning' "$what"
    [ "$(xargs <"$work/log")" = 'begun ended' ] || fail "$what: the log has $(xargs <"$work/log")"
}

can_save_static() {
    [ -x "$room/static" ] && [ "$(uname -m)" = x86_64 ] &&
        "${ordinary[@]}" unshare --map-root-user --pid --time --fork --mount-proc true 2>/dev/null
}

for release in 8 9; do
    outer=(env "LD_PRELOAD=$(reachable "$tools/preload_rhel_$release.so")")
    for mode in named undo-files mpirun; do
        if [ $mode = named ]; then writer=; else writer='rank child spawned orphan'; fi
        survives "RHEL $release, $mode" $mode "$writer"
        expect_no_text "$err" 'warning' "$what"
    done
    expect_count "$dir/log/site.json" 'no seccomp listener' $((release == 8))

    afresh "RHEL $release, a script with a step is stopped and resumed"
    writers=(rank child)
    stop_and_resume child.1 1 sh -c \
        "echo begun >>log; ${typed_launcher[*]} -n $ranks $plain $gates $phases ${writers[*]} && echo ended >>log"
    expect_writers_files

    can_save_static || { left_out "static programs cannot be saved here" && continue; }
    afresh "RHEL $release, a static program is stopped and resumed"
    stop_and_resume log begun "$room/static"
done
report
