#!/bin/bash
# A job is killed after it has created temporary files, and before the journal has learnt of that.
# The resume knows them as the job's, but not the user's file that gets such a name back.
readme_form=yes
# shellcheck source=tests/mpi/script/scratch.bash
. "$(dirname "$0")/scratch.bash"

scratch=$room/state/tmp
command=(--interval off -- "$job" "$gates" "$scratch" "$(reachable "$tools/plain_replace")")

begin_with_file_of_user() {
    mkdir "$scratch" && : >"$scratch/user" && give "$scratch"
    begin_transparent "${command[@]}"
}

# kill_and_resume NAME...
kill_and_resume() {
    local name
    : >"$gates/1"
    for name; do
        [ "$name" != "${*: -1}" ] || : >"$gates/last"
        await "the new $name" test -e "$scratch/$name.old" -a -e "$scratch/$name"
    done
    job_processes | xargs kill -STOP 2>/dev/null # so that no journal sees its program end
    kill_job
    : >"$gates/2"
    run_transparent "${command[@]}"
    expect_code 0 "$what"
    expect_no_text "$err" "warning.*$scratch" "$what"
}

afresh "in a step"
write_job <<'EOF'
mkdir -p "$2/directory/part" && chmod 750 "$2/directory" && echo first >"$2/file"
mpirun --oversubscribe -n 3 sh -c 'gates=$1 last=$2; shift "$OMPI_COMM_WORLD_RANK"; exec "$0" "$gates" "$2" "$last"' \
    "$3" "$1" "$2"/{directory,file,user} || exit
(cd "$2" && find . -mindepth 1 | LC_ALL=C sort && cat file.old && stat -c %a directory.old) >result
EOF
begin_with_file_of_user
await_text "$out" '^ready' 3 && save_step 1
kill_and_resume file user directory
expect_lines "$work/result" "$what" ./directory{,.old,.old/part} ./{file,user}{,.old} first 750

afresh "in the script"
write_job <<'EOF'
"$3" "$1" "$2/user" "$2/user"
EOF
begin_with_file_of_user
await_text "$out" '^ready' && take_snapshot
kill_and_resume user
report
