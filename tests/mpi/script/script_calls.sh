#!/usr/bin/env bash
# timeout: 240
# wide
# covers: src/command/supervisor/steps src/transparent/task src/command/supervisor/translation
# A launcher becomes a step however the script calls it, and is refused where it cannot.
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

mpirun=$(command -v mpirun)
mkdir "$room/site"
ln -s "$mpirun" "$room/site/launch"
printf '#!/bin/sh\n%s "$@"\n' "$mpirun" >"$room/site/mpirun"
# shellcheck disable=SC2016 # for make
printf 'all: make1 make2\nmake1 make2:\n\t@mpiexec -n 1 sh -c "$$gated" $@ >$@.out\n' >"$room/site/Makefile"
chmod -R a+rx "$room/site"
export site=$room/site mpirun

what="all ways at once, across a kill and a stop of the script"
ways=(wrapper link cleared system make1 make2 xargs)
! command -v python3 >/dev/null || ways+=(python)
write_job <<'EOF'
PATH=$site:$PATH mpirun -n 1 sh -c "$gated" wrapper >wrapper.out &
(exec "$site/launch" -n 1 sh -c "$gated" link) >link.out &
{ time timeout 900 nohup env -i PATH="$PATH" TMPDIR="$TMPDIR" "$mpirun" -n 1 sh -c "$gated" cleared; } \
    >cleared.out 2>&- &
awk 'BEGIN { system("mpirun -n 1 sh -c \"$gated\" system") }' >system.out &
make -s -j2 -f "$site/Makefile" &
echo xargs | xargs -P2 mpirun -n 1 sh -c "$gated" >xargs.out &
python3 -c 'import os, subprocess
subprocess.run([os.environ["mpirun"], "-n", "1", "sh", "-c", os.environ["gated"], "python"], close_fds=False)' \
    >python.out &
wait
cat ./*.out
export LD_LIBRARY_PATH=/none; umask 027; mkdir sub; cd sub
mpirun --version | grep -c 'Open MPI'
mpirun -n 1 sh -c 'echo "${LD_PRELOAD##*/} $LD_LIBRARY_PATH $(umask) ${PWD##*/}"; exit 7' 2>/dev/null &
wait $!
echo "status $?"
exec mpirun -n 1 sh -c 'exit 5'
EOF
begin_transparent --script --interval off -- "$job"
for way in "${ways[@]}"; do
    await_text "$work/$way.out" begins
done
kill_script
stop_and_resume
open_ranks
finish
expect_code 5 "$what"
expect_lines "$out" "$what" "${ways[@]/%/ begins}" "${ways[@]/%/ ends}" 1 "status 7" \
    "libcairn-agent.so /none 0027 sub"
[ "$(count_steps)" -eq $((${#ways[@]} + 2)) ] || fail "$what: $(count_steps) steps"
grep -rq --include=request.json 'libcairn\|cairn-hidden' "$dir/steps" && fail "a request has Cairn's variables"
expect_none_left "$what"

what="a launcher in a rank"
fresh
readme_form='' run_transparent -n 2 -- sh -c 'mpi""run -n 1 true; touch continued'
expect_code 2 "$what"
expect_text "$err" 'job script runs once.*without `run` and -n' "$what"
[ ! -e "$work/continued" ] || fail "$what: the rank has continued"

# refused WHAT PATTERN COMMAND
refused() {
    fresh
    write_job <<<"$3; touch continued"
    run_transparent --no-native --script -- "$job"
    expect_code 2 "$1"
    expect_text "$err" "$2" "$1"
    [ ! -e "$work/continued" ] || fail "$1: the script has continued"
}
refused "a launcher in a step" 'mpirun was called by a rank of another launcher' \
    "mpirun -n 1 sh -c 'mpirun -n 1 true; true'"
mkdir "$site/pals"
for launcher in mpirun_rsh pals/mpiexec; do
    cp /bin/true "$site/$launcher"
    refused "$launcher" "$launcher is a launcher that Cairn does not support" "$site/$launcher -n 1 true"
done

what="a script that cannot be saved, with a step that can"
fresh
write_job <<'EOF'
mpirun -n 1 sh -c "$gated" first >first.out &
until [ -s first.out ]; do sleep 0.1; done
"$site/static" &
until [ /proc/$!/exe -ef "$site/static" ]; do sleep 0.1; done
mpirun -n 1 sh -c "$gated" second
EOF
if cc -static -xc -o "$site/static" - <<<'int pause(void); int main(void) { return pause(); }' 2>/dev/null; then
    rm "$room/open"
    CAIRN_PID_NAMESPACE=0 begin_transparent --script --interval off -- "$job"
    await_text "$out" "second begins"
    [ "$(grep -c 'the job script cannot be saved' "$err")" -eq 1 ] || fail "$what: not one warning"
    kill_program 0
    finish
    expect_code 66 "$what"
    [ "$(count_steps)" -eq 2 ] || fail "$what: a step has run twice"
else
    left_out "$what: no static C library"
fi
report
