#!/bin/bash
# With temporary files, an unfinished step rolls back before its ranks or the script exist.
# wide
# covers: src/transparent/journal/undo src/command/supervisor/check
readme_form=yes
# shellcheck source=tests/mpi/script/scratch.bash
. "$(dirname "$0")/scratch.bash"

site=$room/tmp/site section=${1-}

write_job <<'END'
gates=$1
. "$gates/../pause"
echo script >"$TMPDIR/data"
seq 400000 >old
mpirun -n 1 bash -c 'gates=$0; . "$gates/../pause"; eval "$1"' "$gates" "$2" &
until [ -e "$gates/1" ]; do sleep 0.02; done
eval "$3"
END

launch() {
    TMPDIR=$site begin_transparent --interval off -- "$job" "$gates" "${commands[@]}"
}

# begins WHAT STEP SCRIPT: the script runs its commands after the step's phase 1.
begins() {
    [[ $1 == *$section* ]] || return 1
    afresh "$1"
    rm -rf "$site" && "${as_user[@]}" mkdir -p "$site"
    commands=("${@:2}")
    launch
    reach 1
}

# resumes STATUS
resumes() {
    touch "$gates"/{2,3}
    launch
    finish
    expect_code "$1" "$what"
}

if begins "a step that the script is killing keeps its files" 'trap : TERM; seq 3 >out; pause 1; pause 9' \
    'kill $!; wait; cat out >result'; then
    touch "$gates/1"
    await_text "$(step_dir 1)/signals" end
    lose_job
    resumes 0
    expect_lines "$work/result" "$what" 1 2 3
fi

cat >"$room/mapper.py" <<'END'
import mmap, signal
file = open("old", "r+b")
data = mmap.mmap(file.fileno(), 0)
data[0:1] = b"S"
print("phase 1:", flush=True)
while True:
    signal.pause()
END
chmod a+r "$room/mapper.py"
if [ -x /usr/bin/python3 ] && begins "a refusal for a mapped file comes first" "/usr/bin/python3 $room/mapper.py" \
    'printf X | dd of=old conv=notrunc status=none; mpirun -n 1 true; pause 2; wait'; then
    reach 2 && lose_job
    resumes 66
    expect_text "$err" "was mapped for writing" "$what"
    [ "$(head -1 "$work/old")" = X ] || fail "$what: the script's change is lost"
fi

# reads WHAT STEP FILE LINES [STATUS]: the second step saves the script, but not the first step.
reads() {
    begins "the script reads a file that a step has $1" "$2; pause 1; pause 3" \
        "exec 3<$3; mpirun -n 1 true 3<&-; pause 2; wait; wc -l <&3 >result" || return 0
    reach 2 && lose_job
    resumes "${5:-0}"
    expect_lines "$work/result" "$what" "$4"
}

reads made 'seq 500000 >new' new 500000
reads moved 'mkdir sub; mv old sub/new' sub/new 400000 88 # no bytes can vouch for the old name
reads replaced 'seq 500000 >new; mv new old' old 500000

# Loses a resumed job once the script has made `restored`, which is before the step has ranks.
lose_before_step() {
    touch "$gates/4"
    launch
    for ((end = SECONDS + 20; SECONDS < end; )); do
        [ ! -e "$work/restored" ] || break
    done
    lose_job
}

if begins "a kill between the rollback and the step's launch" \
    'seq 3 >out; pause 1; seq 5 >out; rm old; pause 2' 'pause 4; : >restored; wait'; then
    save_step 1
    reach 2 && save_step 1
    lose_job
    rm -r "$(step_dir 1)/snapshots/000002" # as if it had not been completed
    lose_before_step
    "${as_user[@]}" "$cairn" verify "$dir" >"$err" 2>&1 || fail "$what: verify finds a fault"
    resumes 0
fi

# The step waits in its survey, as in a queue, since its launcher reads this FIFO.
export OMPI_MCA_mca_base_param_files=$room/parameters
: >"$room/parameters"
if begins "the script kills a step that has rolled back" 'seq 3 >out; pause 1; pause 9' 'pause 2; kill $!; wait'; then
    reach 2 && lose_job
    rm "$room/parameters" && mkfifo -m 666 "$room/parameters"
    unset OMPI_MCA_mca_base_param_files
    resumes 88
    expect_text "$err" "step 1 was ended before it could resume" "$what"
fi
unset OMPI_MCA_mca_base_param_files

dir=$work/run
if begins "a copy of the run is killed in its rollback" \
    'mkdir a b; (cd a; seq 1500 | xargs touch); pause 1; mv a/* b; pause 2' 'wait; ls b | wc -l >result'; then
    save_step 1
    reach 2 && lose_job
    mv "$work" "$work.old" && cp -a "$work.old" "$work" && rm -r "$work.old"
    launch
    for ((end = SECONDS + 20; SECONDS < end; )); do
        [[ ! -e $work/a/1 && ! -e $work/a/999 ]] || break
    done
    lose_job
    resumes 0
    expect_lines "$work/result" "$what" 1500
fi
report
