# shellcheck shell=bash disable=SC2154 # the variables are those of common.sh
# A script with a step, for the tests of short notices and new containers. Rank 0 appends a line to
# the file `lines` for each round that the test allows. It fails if it has to begin a second time.
cat >"$room/rounds.sh" <<RANK
[ "\${OMPI_COMM_WORLD_RANK:-\$PMI_RANK}" = 0 ] || exit 0
[ ! -e '$room/round-1' ] || exit 9
trap 'echo signalled >>lines; exit' TERM
echo 0 >>lines
for round in 1 2 3; do
    until [ -e '$room'/round-\$round ]; do sleep 0.1; done
    echo \$round >>lines
done
RANK
write_job <<JOB
echo before | tee -a lines
mpirun -n 2 bash '$room/rounds.sh' || exit
echo after | tee -a lines
JOB

# allow_round NUMBER
allow_round() {
    : >"$room/round-$1"
    await "round $1" grep -qx "$1" "$work/lines"
}

expect_all_rounds() {
    touch "$room"/round-{1,2,3}
    finish
    expect_code 0 "$what"
    [ "$(xargs <"$work/lines")" = 'before 0 1 2 3 after' ] || show=$work/lines fail "$what: the file is wrong"
    expect_no_text "$err" warning "$what"
    rm "$room"/round-*
}
