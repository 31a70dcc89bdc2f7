#!/usr/bin/env bash
# `cairn rehearse COMMAND` gives its verdicts, and leaves an ordinary user's files as they were.
# shellcheck disable=SC2016 # for the inner shells
# shellcheck source=tests/mpi/snapshots/rehearse_command.bash
. "$(dirname "$0")/rehearse_command.bash"

mkdir -p old/deep gone ../outside
for file in result log input moved old/deep/file gone/file ../outside/{absolute,target,file}; do
    echo "mine: $file" >"$file"
done
ln -s ../outside/target link
ln -s result pointer
ln result twin
cat >job.sh <<END
set -e
. ../gate.sh
[ "\$OMPI_COMM_WORLD_RANK" = 0 ] || { gate; echo other rank; exit; }
date
echo new >result
cat >twin
echo new >link
echo new >$room/user/outside/absolute
mv old older
echo new >older/deep/file
gate
echo line >>log
rm -r gone
ln -s ../outside gone
ln -sf log pointer
mv moved elsewhere
echo more >>elsewhere
ln input alias
echo more >>alias
chmod 400 input
mkdir -p new/closed
echo new >"new/closed/\$(date +%s%N)"
chmod 500 new/closed
echo "elapsed \$(date +%N) s"
grep deck result
END
echo deck >deck
input=deck rehearses 0 'all kinds of changes' mpirun --oversubscribe -n 2 sh job.sh -h
says '^the resumed job gives the same results$'
says 'killed and resumed twice'
says 'equal: standard output \(but for timings in [12] line'
says 'compared: [0-9]+ .*, without [12] timings? \(\^\)'
says '^ +\^+$'
says 'equal: .*/outside/absolute, .*/outside/target'

rehearses 1 'a wrong result' sh -c '. ../gate.sh; gate; e=1; is_killed_run && e=2
    echo "energy $e, elapsed $(date +%N) s" >result'
says 'DIFFERS: result \(1 line\)'
says 'killed run, line 1: energy 2,'

rehearses 4 'a serial job that swaps two lines' sh -c '. ../gate.sh; gate
    if is_killed_run; then printf "2\n1\n"; else printf "1\n2\n"; fi'
says 'the same lines in another order'

rehearses 5 'a job that fails' sh -c 'rm result; exit 3'
says 'no result: the job has failed with exit status 3'

for signal in TERM KILL; do
    begin_rehearsal "SIG$signal" sh -c 'echo new >result; rm log; touch ready; sleep 1000'
    until_true "$limit" test -e ready || give_up "$what: the job does not begin"
    kill -"$signal" "$pid"
    finish
    expect_code $((128 + $(kill -l "$signal"))) "$what"
    [ "$signal" = TERM ] || until_true "$limit" grep -q interrupted "$out"
    expect_no_harm
done
report
