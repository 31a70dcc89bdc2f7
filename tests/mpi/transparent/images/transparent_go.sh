#!/usr/bin/env bash
# timeout: 300
# wide
# covers: src/transparent
# A dynamically linked Go program under `cairn mpirun`, with kills at random moments.
in_memory=yes
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source-path=SCRIPTDIR source=../kills.bash
. "$(dirname "$0")/../kills.bash"

if command -v go >/dev/null; then
    run env GOCACHE="$room/cache" go build -o "$room/goroutines" "$top/tests/mpi/transparent/images/plain_goroutines.go"
    [ "$code" -eq 0 ] || give_up "go build"
    program go 1 "$room/goroutines"
    under_mpirun
    survives "${KILLS:-2}"
else
    left_out "there is no go"
fi
report_kills
