#!/bin/bash
# wide
# covers: src/command/supervisor/output src/transparent/companion/streams
# A program that prints all the time, and may patch a header, is disturbed at random moments. It must
# always have the user's file itself. SEED=n repeats the choices, and ROUNDS=n makes more.
# shellcheck disable=SC2016 # the lines are for inner shells
in_memory=yes
# shellcheck source=tests/mpi/script/direct.bash
. "$(dirname "$0")/direct.bash"
RANDOM=${SEED:=$$}
echo "SEED=$SEED"
interval=0.3

write counter <<END
#!/usr/bin/python3 -S
import os, sys, time
os.write(1, b"     0\n")
for number in range(1, 4001):
    os.write(1, b"line %d\n" % number)
    if not os.path.samestat(os.fstat(1), os.stat("f")):
        sys.exit("descriptor 1 is another file")
    if number % int(sys.argv[1]) == 0:
        os.pwrite(1, b"%6d" % number, 0)
    while not os.path.exists("$gates/1"):
        time.sleep(0.001)
        if number < 4000:
            break
END

periods=(7 1500 4000 9999)
redirections=('>f' '>>f' '1<>f')
for ((round = 0; round < ${ROUNDS:-3}; round++)); do
    command="exec env --default-signal=INT \$c counter ${periods[RANDOM % 4]}"
    compare "$command" "$command >f"
    for from in 1 1300 2600; do
        await_text "$work/f" "^line $((from + RANDOM % 600))\$"
        case $((RANDOM % 4)) in
        0) echo kill && kill_program 0 && continue ;;
        1) echo crash && kill_job ;;
        2) echo Ctrl-C && kill -INT "$pid" && finish && expect_code 85 "$what" ;;
        3) echo companion && must_kill "$(companion_of 0)" && continue ;;
        esac
        life=$(next_life)
        begin_line "$command ${redirections[RANDOM % 3]}"
        await "the resume" has_computed "$life"
    done
    expect_file f
    ! grep warning "$err" | grep -v 'is kept in .*/unclaimed/' || fail "$what: Cairn warns"
done
expect_none_left "the end"
report
