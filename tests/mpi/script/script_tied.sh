#!/bin/bash
# Parts that talk to each other, and cannot be saved together, go back together. Each of them takes the
# end of its peer for the end of its input, and that must not count. A labelled step cannot join.
# wide
# covers: src/foundation/rundir/steps/ties.c src/transparent/journal/contacts.c src/command/supervisor/steps/revoke.c
# shellcheck source=tests/mpi/script/connected.bash
. "$(dirname "$0")/connected.bash"

has_engine_begun_again() {
    [ "$(grep -sc total "$work/log")" = 1 ]
}

has_begun_again_or_ended() {
    has_engine_begun_again || is_dead "$pid"
}

kill_part() {
    must_kill "$(find_named "$1")"
}

# interrupt COMMAND...: after the second number. The log counts as finished, so the rollback is
# refused if the tie has lasted long enough to be known as an obstacle.
interrupt() {
    await_sum 2 && rm "$gates/2"
    "$@"
    await "the new beginning or a refusal" has_begun_again_or_ended
    if ! has_engine_begun_again; then
        finish
        expect_code 66 "$what"
        expect_text "$err" 'has finished .* while it could not be saved' "$what"
        resume_by_force
    fi
    await "the new beginning" has_engine_begun_again
}

begins_again_after_kills_and_stop() {
    await_text "$err" 'warning: .*talks to the script or to another step.*CAIRN_JOIN=1'
    interrupt kill_part plain_engine
    interrupt kill_part driver.py
    interrupt stop_and_repeat
    ends_as_without_cairn
}

begins "a FIFO from the script" <<'END' && begins_again_after_kills_and_stop
mkfifo channel
"$driver" fifo &
mpirun --tag-output -n 2 "$engine" fifo channel | sed 's/.*: *//'
rm channel
END

begins "a step is the script's server" <<'END' && begins_again_after_kills_and_stop
mpirun -n 1 "$driver" socket | { read -r && "$engine" socket channel; }
END

begins "two steps" <<'END' && begins_again_after_kills_and_stop
mpirun -n 1 "$driver" socket | { read -r && mpirun -n 2 "$engine" socket channel; }
END

# The supervisor is held up, so that the step has all the time to end with a wrong total.
if begins "a result after the script's death" <<'END'; then
mkfifo channel
"$driver" fifo &
CAIRN_JOIN=0 mpirun -n 1 sh -c '"$engine" fifo channel | tee part; mv part result' >output &
until [ -e result ]; do sleep 0.1; done
cat result
wait
END
    await_sum 2
    kill -STOP "$(supervisor_of 0)"
    must_kill "$(find_named driver.py)"
    until_true "$limit" step_has_ended 1 || fail "$what: the step does not end"
    expect_text "$(step_dir 1)/stdout" 'the total is 3$' "$what"
    kill -CONT "$(supervisor_of 0)"
    ends_as_without_cairn
fi

if begins "files whose names go through the channel" <<'END'; then
mkfifo channel names
"$driver" fifo &
CAIRN_JOIN=0 mpirun -n 1 sh -c 'while read -r name; do cat "$name" >>log; done <names' &
while read -r number; do echo "total $number" >"in$number" && echo "in$number"; done <channel >names
wait
END
    await_sum 2 && stop_and_repeat
    ends_as_without_cairn
    expect_no_text "$err" 'may be wrong|cannot be resumed' "$what"
fi

# The engine keeps the script from being saved, so the other step is ended for a second time.
for signal in TERM KILL; do
    begins "SIG$signal ends a tied step" <<END || continue
export CAIRN_JOIN=0
mkfifo channel greeting
"$driver" fifo &
mpirun -n 1 "$engine" fifo channel >result &
mpirun -n 1 flock lock sh -c 'echo hello >greeting; while echo runs; do sleep 0.2; done' >/dev/null &
until [ -e "$gates/1" ]; do sleep 0.1; done
cat greeting && kill -$signal \$! && flock lock echo ended
wait
END
    await_sum 2 && touch "$gates/1" && await_text "$out" ended
    stop_and_repeat
    ends_as_without_cairn
done

if begins "a confirmed result stays" <<'END'; then
"$driver" socket mpirun --tag-output -n 1 "$engine" >/dev/null
echo ended
until [ -e "$gates/1" ]; do sleep 0.1; done
END
    touch "$gates"/{2..5}
    await_text "$out" ended
    kill_script
    ends_as_without_cairn
    [ "$(step_events 1 launch)" -eq 1 ] || fail "$what: the step has run again"
fi

report
