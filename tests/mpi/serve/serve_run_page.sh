#!/usr/bin/env bash
# timeout: 180
# wide
# covers: src/extras/serve src/command/client tests/support/browser.mjs
# The web UI in a browser: for a run of `cairn run`, for the record of a run of weeks, for the
# steps of a job script, and for a finished run of `cairn mpirun`.
# PICTURES=DIRECTORY saves screenshots, of which weeks-light-wide.png is docs/extras/page.png.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"
. "$(dirname "$0")/serve_common.bash"
has_serve || skip "built without libmicrohttpd"
if ! command -v node >/dev/null || ! command -v chromium >/dev/null; then
    skip "no node, or no browser"
fi
cd "$room" || exit 1
dir=$room/cairn-heat address='' server=''
clean_up_more() { end_resumed "$dir"; }

begin "$cairn" run -n 2 --interval 0.5 -- "$jobs/heat" --size 24 --steps 20000 --work 20000
until_true 30 has_committed "$dir" 1 || give_up "no snapshot"
mkdir cairn-ocean
serve_for_browser cairn-ocean
weeks=$address weeks_server=$server
scripts='' scripts_server='' finished='' finished_server=''
if [ -x "$build/libexec/cairn/cairn-companion" ]; then
    "$cairn" run --script --dir cairn-script --interval 2 -- sh -c 'mpirun -n 2 --oversubscribe true
        mpirun -n 1 false; mpirun -n 1 sh -c "until [ -e done ]; do sleep 0.2; done"' >script.log 2>&1 &
    started+=($!)
    until_true 30 has_committed cairn-script/steps/000003 || show=script.log give_up "no snapshot of a step"
    serve_for_browser cairn-script
    scripts=$address scripts_server=$server
    "$cairn" --dir cairn-over --interval 0.5 mpirun -n 1 sh -c 'until [ -e over ]; do sleep 0.2; done' >over.log 2>&1 &
    started+=($!)
    until_true 30 has_committed cairn-over || show=over.log give_up "no snapshot of the run that is to finish"
    : >over
    wait "${started[-1]}" || show=over.log fail "the run has not finished"
    serve_for_browser cairn-over
    finished=$address finished_server=$server
fi
serve_for_browser "$dir"
web=$build/openapi # with these tools, responses are checked against the OpenAPI document
[ -e "$web/node_modules/openapi-fetch" ] || web=
WEB=$web ONE=${address%/*}/v1 run node "$top/tests/mpi/serve/serve_run_page.mjs" \
    "$address" "$dir" "$weeks" "$room/cairn-ocean" "$scripts" "$room" "$finished"
expect_code 0 "the page"
cat "$out"
: >"$room/done"
end_server "$server"
end_server "$weeks_server"
[ -z "$scripts" ] || end_server "$scripts_server"
[ -z "$finished" ] || end_server "$finished_server"
report
