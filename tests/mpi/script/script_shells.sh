#!/bin/bash
# Job scripts in several languages do what they do without Cairn, across kills and stops.
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/script/phases.bash
. "$(dirname "$0")/phases.bash"

has() {
    command -v "$1" >/dev/null || ! left_out "$1 is not installed"
}

# A loss of power restores a script as a stop does, so only the first language meets one.
continues() {
    kill_and_stop "$@"
    expect_reference
}

write job.bash <<'SCRIPT'
#!/bin/bash
set -euo pipefail
trap 'echo "the end, with $?" | tee -a "$top/exits"' EXIT
top=$PWD own=$$
exec > >(tee log)
declare -A squares
note() { squares[$1]=$(($1 * $1)) && echo "$1" >>"$top/notes"; }
coproc DOUBLE { while read -r n; do echo $((2 * n)); done; }
(until [ -e released ]; do sleep 0.1; done; exit 7) &
waiting=$!
while read -r phase; do
    mkdir "dir$phase" && cd "dir$phase"
    note "$phase"
    gate "$phase" </dev/null
    echo "$phase" >&"${DOUBLE[1]}" && read -r twice <&"${DOUBLE[0]}" && echo "twice: $twice"
    set -x
    [ "$phase" -ne 2 ] || mpirun -n 2 solver </dev/null
    { set +x; } 2>/dev/null
done < <(cat <<LIST
1
2
3
4
LIST
)
: >"$top/released"
wait -n -p ended "$waiting" || echo "status $?"
[ "$ended" = "$waiting" ] && [ "$(sh -c 'echo $PPID')" = "$own" ] && kill -0 $$
echo "${squares[3]} in ${PWD#"$top"} with $*"
false | cat
echo "not reached"
SCRIPT
survives bash 1 job.bash a : 'b c'

write job.sh <<'SCRIPT'
trap 'echo end >>exits' EXIT
sum=0
sleep 1000 &
while read -r phase; do
    gate "$phase" </dev/null
    sum=$((sum + phase)) && echo "$sum" >>sums
done <<LIST
1
2
3
4
LIST
kill $! && wait $! 2>/dev/null
echo "status $?"
mpirun -n 1 solver | tr a-f A-F
exit 85
SCRIPT
has dash && continues dash 85 dash "$room/bin/job.sh"

write job.zsh <<'SCRIPT'
TRAPEXIT() { print end >>exits }
typeset -a seen
coproc cat
for phase in {1..4}; do
    gate $phase
    print -p $phase && read -p echo && seen+=$echo
    print $seen >>one >>two
    (( phase != 2 )) || { mpirun -n 1 solver & wait $! }
done
cat =(print $seen)
SCRIPT
has zsh && continues zsh 0 zsh -f "$room/bin/job.zsh"

write job.csh <<'SCRIPT'
@ sum = 0
foreach phase (1 2 3 4)
    gate $phase
    @ sum += $phase
    setenv SUM $sum
    cat <<LINE >>sums
$phase `printenv SUM`
LINE
    if ($phase == 1) mpirun -n 1 solver >& solver.log
end
goto last
echo skipped
last:
exit $sum
SCRIPT
has tcsh && continues tcsh 10 tcsh -f "$room/bin/job.csh"

write job.py <<'SCRIPT'
import atexit, os, subprocess
atexit.register(lambda: open("exits", "a").write("end\n"))
with open("results", "w") as results:
    for phase in "1234":
        subprocess.run(["gate", phase], check=True)
        results.write(phase + "\n")
        if phase == "2":
            results.write(subprocess.check_output(["mpirun", "-n", "1", "solver"], text=True))
        os.system("echo " + phase + " >>system")
SCRIPT
has python3 && continues Python 0 python3 "$room/bin/job.py"

write job.mk <<'SCRIPT'
.RECIPEPREFIX = >
all: 4.done beside
2.done: 1.done
3.done: 2.done
4.done: 3.done
%.done:
> @gate $*
> @echo $* >>made && touch $@
beside: 1.done
> @mpirun -n 1 solver >$@
SCRIPT
continues make 0 make -j2 -f "$room/bin/job.mk"

# MODULES_INIT may name the init/bash of Lmod.
export MODULES_INIT=${MODULES_INIT:-/usr/share/modules/init/bash}
mkdir -p "$room/modules/solver" "$room/version"
printf '#%%Module\nprepend-path PATH %s\nsetenv SOLVER_HOME here\n' "$room/version" >"$room/modules/solver/1"
cp "$room/bin/solver" "$room/version/new-solver"
write modules.bash <<SCRIPT
#!/bin/bash
. "\$MODULES_INIT" && module use "$room/modules"
gate 1 && module load solver/1
gate 2 && echo "\$LOADEDMODULES \$SOLVER_HOME"
gate 3 && mpirun -n 1 new-solver && module purge
gate 4 && ! command -v new-solver
SCRIPT
if [ -f "$MODULES_INIT" ]; then
    continues modules 0 modules.bash
else
    left_out "Environment Modules is not installed"
fi
report
