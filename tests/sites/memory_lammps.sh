#!/usr/bin/env bash
# LAMMPS fills 90 % of a control group's limit. It is saved, killed and restored, by a relaunch and
# on a spare, and prints what it prints under mpirun.
# long
# timeout: 1200
# covers: src/foundation/os/memory src/transparent/image
# shellcheck source=tests/sites/memory_common.sh
. "$(dirname "$0")/memory_common.sh"
needs_commands lmp
export OMP_NUM_THREADS=1
limit=120 dir=$room/dir
cd "$room" || exit

cat >pause <<'PAUSE'
echo "reached $1" >&2
until [ -e "gate-$1" ]; do sleep 0.1; done
PAUSE
cat >melt.in <<'INPUT'
units lj
lattice fcc 0.8442
region box block 0 80 0 80 0 80
create_box 1 box
create_atoms 1 box
mass 1 1.0
velocity all create 3.0 87287 loop geom
pair_style lj/cut 2.5
pair_coeff 1 1 1.0 1.0 2.5
neighbor 0.3 bin
neigh_modify every 5 delay 0 check no
fix 1 all nve
thermo 1
thermo_modify format float %.15g
run 1 post no
shell sh pause 1
run 8 pre no post no
shell sh pause 2
run 2 pre no post no
INPUT
melt=(lmp -log none -in melt.in)

without_times() {
    grep -vE 'CPU = |^Loop time|^Total wall' "$out"
}

what="under mpirun"
new_group 4096
: >gate-1
begin "${limited[@]}" mpirun --oversubscribe -n 2 "${melt[@]}"
await_text "$err" 'reached 2'
needed=$(used_mib)
: >gate-2
finish
expect_code 0 "$what"
without_times >undisturbed

for spares in '' --spares=1; do
    what="$needed MiB in a limit of $((needed * 10 / 9)), ${spares:-relaunched}"
    echo "$what"
    rm -rf "$dir" gate-?
    new_group $((needed * 10 / 9))
    begin "${limited[@]}" "$cairn" run -n 2 --dir "$dir" --interval off --transparent ${spares:+--spares 1} \
        -- "${melt[@]}"
    await_text "$err" 'reached 1'
    : >gate-1
    snapshot_in_group
    must_kill "$(largest lmp)"
    await_text "$err" 'restarted from snapshot|recovered in place'
    snapshot_in_group
    : >gate-2
    finish
    expect_code 0 "$what"
    expect_deaths 1 "$what"
    expect_kills 0
    without_times | diff undisturbed - >difference || show=difference fail "$what: the output differs"
done
report
