#!/usr/bin/env bash
# `cairn rehearse` on a program with each planted omission, with none, and with a clock.
in_memory=yes
# shellcheck source=tests/mpi/snapshots/rehearse.bash
. "$(dirname "$0")/rehearse.bash"

# It never ends by itself, and --dir names a real run.
mkdir real && echo mine >real/run.json
rehearses 0 'no omission' --dir real --interval 600 --undo-files -- "$walk" 1000000000000 history in-flight careless
expect_text "$out" '^the restart is exact$' 'no omission'
expect_text "$out" 'from step [0-9]+ and from step [0-9]+; compared up to step [0-9]{1,3}$' 'no omission'
expect_text "$out" 'equal: carried, history, position, random, step, velocity$' 'no omission'
expect_text "$err" 'not used in a rehearsal: --interval --undo-files$' 'no omission'
[ "$(cat real/*)" = mine ] || fail 'DIR was touched'
rm -r real

# shellcheck disable=SC2016 # for the inner shell
rehearses 5 'an I/O error in the restart' -- \
    sh -c 'case $CAIRN_DIR in */restart-*) exit 74 ;; esac; exec "$0" 10' "$walk"
expect_text "$err" 'no result: the restarted run has failed with exit status 74' 'an I/O error in the restart'

# The wrapper writes before the program has joined the job, and after its end.
echo mine | tee before >after
# shellcheck disable=SC2016 # for the inner shell
rehearses 0 'files' -- sh -c 'echo lost | tee before >new; "$0" 10; s=$?; rm -f after; exit $s' "$walk"
rehearses 5 'files of a job without named state' -- sh -c 'echo lost >>before'
[ "$(cat before after)" = $'mine\nmine' ] && [ ! -e new ] || fail "the files were not put back: $(head ./*)"
rm -f before after new

rehearses 1 'a forgotten array' -- "$walk" 10 no-velocity
expect_text "$out" '^  position, at step . after a restart from step .: 12 of 12 elements, on 2 of 2 ranks$' 'an array'
expect_text "$out" '^    rank 0: position\[0\] is [0-9]+ instead of [0-9]+$' 'an array'
expect_no_text "$out" 'exact|^  random|^  step' 'an array'

# The snapshot of step 4 is right by chance. With --time, the steps do not depend on the machine.
rehearses 1 'a swapped buffer' --time 1h -- "$walk" 10 no-move
expect_text "$out" '^  position, at step 6 after a restart from step 5:' 'a swapped buffer'

rehearses 1 'a random generator' --time 1h --json -- "$walk" 10 no-random
tr -d ' \n' <"$out" >"$room/json"
expect_text "$room/json" '"result":"differs".*"name":"velocity","step":5,"from_step":4,"elements":12' 'a generator'

rehearses 4 'a clock' -- "$walk" 10 clock
expect_text "$out" '^two undisturbed runs differ already$' 'a clock'
expect_text "$out" '^  clock, at step .: 2 of 2 elements' 'a clock'

rehearses 5 'no cairn_restore' -- "$walk" 1000000000000 no-restore
expect_text "$err" 'no result: no snapshot was taken' 'no cairn_restore'

rehearses 2 '--transparent' --transparent -- "$walk" 10
rehearses 2 'steps in the wrong order' --at 5 --until 5 -- "$walk" 10
report
