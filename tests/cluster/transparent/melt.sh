# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with the tests
# LAMMPS, led through its phases by a test. Read after tests/mpi/transparent/common.sh. A run's
# files are in $work, and its gates in $work.gates.

command -v lmp >/dev/null || skip "there is no lmp here (./dev test wide installs it)"
export OMP_NUM_THREADS=1
phases=12
melt=(lmp -var phases "$phases" -in melt.in)

# A new $work with the input. No phase may end yet.
prepare_melt() {
    rm -rf "$work" "$work.gates" && mkdir -p "$work" "$work.gates"
    cp "$top/tests/cluster/transparent/melt.in" "$work"
    # It waits without `sleep`: Slurm's SIGTERM ends a process that is just being executed.
    cat >"$work/pace" <<'PACE'
open(my $paces, '>>', 'paces') or die;
syswrite($paces, "reached $ARGV[0]\n");
select(undef, undef, undef, 0.1) until -e "$ENV{PWD}.gates/$ARGV[0]";
syswrite($paces, "passed $ARGV[0]\n");
PACE
    # A wrapper script, which on rank 2 also notes each gate that opens, without any message. The
    # follower starts no process, so its write is the only call of it that the journal can hold.
    cat >"$work/follower" <<'FOLLOWER'
for my $gate (1 .. $ARGV[0]) {
    select(undef, undef, undef, 0.1) until -e "$ENV{PWD}.gates/$gate";
    syswrite(STDOUT, "$gate\n");
}
FOLLOWER
    cat >"$work/follow" <<FOLLOW
[ "\$OMPI_COMM_WORLD_RANK" != 2 ] || exec perl follower $phases >>followed &
"\$@" && wait
FOLLOW
    give "$work"
    opened=0
}

is_at_gate() {
    [ "$(tail -n 1 "$work/paces")" = "reached $((opened + 1))" ]
}

# The program may compute one more phase.
open_next_gate() {
    opened=$((opened + 1)) && : >"$work.gates/$opened"
}

open_all_gates() {
    while [ "$opened" -lt "$phases" ]; do
        open_next_gate
    done
}

# What LAMMPS prints, without the lines that have times.
without_times() {
    grep -vE 'CPU = |^Loop time|^Total wall' "$1"
}

# The files and the output of an undisturbed run on 3 ranks, in $room/undisturbed.
run_undisturbed() {
    prepare_melt && open_all_gates
    run_transparent -n 3 --interval off -- "${melt[@]}"
    [ "$code" -eq 0 ] && [ "$(wc -l <"$work/melt.table")" -eq "$phases" ] || give_up "the undisturbed run: status $code"
    cp -r "$work" "$room/undisturbed" && cp "$out" "$room/undisturbed.out"
}

# expect_undisturbed WHAT OUTPUT
expect_undisturbed() {
    diff -r --exclude=log.lammps "$room/undisturbed" "$work" >"$work.diff" ||
        show=$work.diff fail "$1: the files differ from an undisturbed run's"
    diff <(without_times "$room/undisturbed/log.lammps") <(without_times "$work/log.lammps") >"$work.diff" ||
        show=$work.diff fail "$1: the log differs from an undisturbed run's"
    diff <(without_times "$room/undisturbed.out") <(without_times "$2") >"$work.diff" ||
        show=$work.diff fail "$1: the output differs from an undisturbed run's"
}
