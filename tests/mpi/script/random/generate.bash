# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with seed.sh and model.bash
# Generates a job script whose result does not depend on time. Each op_NAME adds a few lines to it.
#
# The script waits at gates, mostly in the middle of an operation, and the test disturbs it there.
# `gate N` creates $gates/N.reached, and sleeps until $gates/N.open exists.
# shellcheck source=tests/mpi/script/random/model.bash
. "$(dirname "${BASH_SOURCE[0]}")/model.bash"

script=()     # its lines
gate_order=() # the order in which the gates can be opened
gate_runs=()  # for each gate, what runs while the script waits there: `pipeline`, `step` or both
gate_count=0
has_hard_links=
has_input= # the script's standard input is a file
held=      # the identity of the file that descriptor 3 appends to

# The current operation: its number, the gate that it has yet to place, and what it runs.
number=0 gate='' runs=''
# The same for the background job, if one is running.
background='' background_gate='' background_runs=''

emit() {
    script+=("$@")
}

# place_gate VARIABLE BEFORE AFTER [OTHERWISE]: the operation's gate between these two texts.
place_gate() {
    if [ -n "$gate" ]; then
        printf -v "$1" %s "$2$gate$3"
    else
        printf -v "$1" %s "${4-}"
    fi
    gate=
}

# Sets $pause to a command that waits, and $hold to a stage of a pipeline that does.
make_pause() {
    place_gate pause 'gate ' '; '
}

make_hold() {
    draw 40
    runs+=' pipeline'
    place_gate hold ' | hold ' " $drawn"
}

# Sets $sink to the end of a command: its output is printed, or goes to a file.
make_sink() {
    local summary operator
    if one_in 2; then
        choose summary 'wc -l' 'sort | cksum' cksum 'tail -n 2' 'wc -c' 'sed -n 1,3p'
        sink=" | $summary"
    else
        pick_target "$@" && open_file "$target_path"
        choose operator '>' '>>' '| cat >' '| tee -a >/dev/null '
        sink=" $operator$target"
    fi
}

# --- files ---

op_write() {
    local operator
    pick_source && pick_target && open_file "$target_path" && make_pause
    choose operator '>' '>>' '1<>'
    draw 200
    emit "{ seq $drawn; ${pause}echo \"$number: \$value\"; } $operator$target"
}

op_here_document() {
    local operator
    pick_source && pick_target && open_file "$target_path" && make_pause
    choose operator '>' '>>'
    emit "{ IFS= read -r line; echo \"\$line\"; ${pause}cat; } $operator$target <<END" \
        "document $number" "\$value \$(wc -c <$source)" END
}

op_copy() {
    pick_source && pick_target && open_file "$target_path"
    if one_in 2; then emit "cp $source $target"; else emit "cat $source >>$target"; fi
}

op_edit() {
    local command
    pick_source
    choose command "s/1/<$number>/" 1d "\$a end $number" '2~3d'
    emit "sed -i '$command' $source"
    add_file "$source_path"
}

op_replace() {
    pick_source && make_hold
    emit "sort -r $source$hold >new && mv new $source"
    add_file "$source_path"
}

op_truncate() {
    pick_source && draw 60
    emit "truncate -s '<$drawn' $source"
}

op_rename() {
    pick_source && pick_target
    emit "mv $source $target"
    add_file "$target_path" "${identity[$source_path]}" && remove_tree "$source_path"
}

op_remove() {
    [ ${#files[@]} -gt 2 ] || return
    pick_source && make_pause
    emit "{ rm $source; ${pause}cksum; } <$source"
    remove_tree "$source_path"
}

# Snapshots are refused while a removed file is written that has a name in another directory.
op_hard_link() {
    pick_source && pick_target
    [ "${identity[$source_path]}" != "$held" ] || return
    emit "ln -f $source $target"
    add_file "$target_path" "${identity[$source_path]}"
    has_hard_links=yes
}

op_symbolic_link() {
    pick_source && make_pause
    emit "ln -sfn $source link" "{ echo before; ${pause}echo 'through a link'; } >>link"
}

op_attributes() {
    local mode
    pick_source && make_pause
    choose mode 600 640 664 755
    emit "chmod $mode $source" "touch -d @$((1000000000 + number)) $source" "${pause}stat -c '%a %s %Y' $source"
}

op_descriptor() {
    if [ -z "$held" ]; then
        target_path=$cwd/log$number
        add_file "$target_path" && held=${identity[$target_path]}
        emit "exec 3>>log$number"
    fi
    emit "echo \"$number: \$value\" >&3"
}

op_temporary() {
    pick_source && make_pause
    emit 'scratch=$(mktemp -d)' "sort $source >\"\$scratch/sorted\"" "${pause}cksum <\"\$scratch/sorted\"" \
        'rm -r "$scratch"'
}

# --- directories ---

op_make_directory() {
    pick_new_directory none
    directories+=("$target_path")
    emit "mkdir $target"
    ! one_in 2 || { emit "cd $target" && cwd=$target_path; }
}

op_change_directory() {
    choose target_path "${directories[@]}"
    spell target "$target_path"
    emit "cd $target"
    cwd=$target_path
}

op_rename_directory() {
    pick_directory && pick_new_directory "$source_path" || return
    emit "mv $source $target"
    copy_tree "$source_path" "$target_path" linked && remove_tree "$source_path"
}

op_copy_directory() {
    pick_directory && pick_new_directory "$source_path" || return
    emit "cp -R $source $target"
    copy_tree "$source_path" "$target_path"
}

op_remove_directory() {
    pick_directory && ! is_within "${files[0]}" "$source_path" || return
    emit "rm -r $source"
    remove_tree "$source_path"
}

op_list() {
    [ -z "$background" ] && make_hold || return
    emit "find . -name hazard -prune -o -printf '%p %y\\n'$hold | sort | cksum"
}

# --- the shell ---

op_pipeline() {
    local filter
    choose filter 'tr 1-5 a-e' "awk '{ print NR, \$0 }'" 'cut -c 1-4' tac 'sed s/0/o/g'
    pick_source && make_hold && make_sink
    emit "cat $source$hold | $filter$sink"
}

op_count() {
    make_hold && draw 30000
    emit "seq $((drawn + 40))$hold | wc -l"
}

op_print() {
    local lines
    choose lines 3 50 20000
    make_hold
    emit "seq -f '$number: %g' $lines$hold"
}

op_incomplete_line() {
    make_pause
    emit "printf '$number: begun, '; ${pause}echo \"ended with \$value\"" "echo 'note $number' >&2"
}

op_substitution() {
    pick_source && make_hold
    emit "value=\$(cat $source$hold | cksum)" 'echo "value $value"'
}

op_loop() {
    pick_source && pick_target && open_file "$target_path"
    place_gate pause '[ $i != 2 ] || gate ' '; '
    emit "for i in 1 2 3; do read -r line || true; ${pause}echo \"\$i \$line\" >>$target; done <$source"
}

op_source() {
    make_pause
    emit "echo 'value=\"set by $number\"; ${pause}echo \"\$value\"' >settings" '. ./settings'
}

op_read_input() {
    [ -n "$has_input" ] && make_pause || return
    emit "read -r line; ${pause}read -r value; echo \"read \$line and \$value\""
}

# --- steps ---

# make_launch STREAM FILE STATUS: sets $launch to a step that holds the gate, if that is left.
make_launch() {
    local ranks at
    choose ranks 1 2
    [ "$3" = 0 ] || ranks=1 # mpirun would kill the other rank at some moment
    place_gate at '"$gates/' '"' -
    launch="mpirun -n $ranks \"\$digest\" $1 $2 $at $3"
    runs+=' step'
}

# mpirun does not keep the order between the two streams, so a step prints to only one of them.
op_step() {
    local form stream=1 redirection='' own=- own_path='' hold=''
    pick_source
    if one_in 2; then
        pick_target && open_file "$target_path"
        own=$target own_path=$target_path
    fi
    choose form file file pipe pipe held document
    [ "$form" != held ] || make_hold
    if one_in 4; then
        choose stream 1 2
        redirection=' 2>&1'
    fi
    make_launch "$stream" "$own" 0
    sink=
    if [ -n "$redirection" ] || ! one_in 4; then make_sink "$own_path"; fi
    case $sink in
    ' >'*) sink+=$redirection ;;
    *) sink=$redirection$sink ;;
    esac
    case $form in
    file) emit "$launch <$source$sink" ;;
    document) emit "$launch <<END$sink" "\$value" END ;;
    *) emit "cat $source$hold | $launch$sink" ;;
    esac
}

op_failing_step() {
    pick_source && pick_target && open_file "$target_path" && make_launch 1 "$target" 7
    emit "$launch <$source >/dev/null 2>&1 || echo \"step $number: status \$?\""
}

# A program that does not use MPI.
op_serial_step() {
    pick_source && make_hold && make_sink
    emit "mpirun -n 1 sort -r <$source$hold$sink"
    runs+=' step'
}

# --- background jobs: each has files of its own, and its gate stays shut until the script waits ---

# start_background COMMAND: it is a filter.
start_background() {
    pick_source
    emit "cp $source \"\$top/job$number.in\"" "(cd \"\$top\" && $1 <job$number.in >job$number.out) &" 'job=$!'
    background=$number background_runs=$runs
}

op_background() {
    [ -z "$background" ] || return
    background_gate=$gate
    make_hold
    start_background "{ tac$hold | cat -n; }"
}

op_background_step() {
    [ -z "$background" ] || return
    background_gate=$gate
    make_launch 1 "job$number.own" 0
    start_background "$launch"
}

op_wait() {
    [ -n "$background" ] || return
    emit 'wait $job' "cksum <\"\$top/job$background.out\""
    add_file "./job$background.in" && add_file "./job$background.out"
    [ -z "$background_gate" ] || gate_order+=("$background_gate")
    background='' background_gate='' background_runs=''
}

# --- the whole script ---

# Operations that are named twice are twice as likely. The first kind can wait half way through.
pausing_operations=(write write here_document replace remove symbolic_link attributes temporary list pipeline pipeline
    pipeline count count print incomplete_line substitution loop source read_input background)
other_operations=(copy edit edit truncate rename rename hard_link descriptor descriptor make_directory make_directory
    make_directory change_directory rename_directory copy_directory remove_directory wait)
step_operations=(step step step step step background_step background_step serial_step failing_step)

# add_operation GATED NAME...: one of those that are possible now.
add_operation() {
    local name own_gate=${1:+$((++gate_count))}
    number=$((number + 1))
    until gate=$own_gate runs='' && choose name "${@:2}" && "op_$name"; do :; done
    [ -n "$own_gate" ] || return 0
    gate_runs[own_gate]=$runs$background_runs
    [ "$own_gate" = "$background_gate" ] || gate_order+=("$own_gate")
}

add_plain_operations() {
    local left
    draw 4
    for ((left = drawn + 1; left > 0; left--)); do
        add_operation '' "${pausing_operations[@]}" "${other_operations[@]}" "${other_operations[@]}"
    done
}

# Sets $script, $gate_order and $script_status. The last gate, `end`, is not in $gate_order: it
# keeps the script from finishing during a disturbance.
generate_script() {
    local options steps_left gates_left hazard_at
    choose options 'set -u' 'set -u' 'set -euo pipefail'
    choose script_status 0 0 0 3
    choose steps_left 0 1 1 1 2
    choose gates_left 3 4 5
    ! one_in 3 || has_input=yes
    choose hazard none random edit edit large obstacle
    choose hazard_at 1 2 3
    emit '#!/bin/bash' "$options" 'top=$PWD' '. ./functions.sh'
    for (( ; gates_left > 0; gates_left--)); do
        [ "$gates_left" -ne "$hazard_at" ] || add_hazard
        add_plain_operations
        draw "$gates_left"
        if [ "$drawn" -lt "$steps_left" ]; then
            steps_left=$((steps_left - 1))
            add_operation gated "${step_operations[@]}"
        else
            add_operation gated "${pausing_operations[@]}"
        fi
    done
    add_plain_operations
    op_wait
    emit 'gate end' 'echo "the end: $value"' "exit $script_status"
}

# write_case DIRECTORY: the script, and the files that it begins with.
write_case() {
    printf '%s\n' "${script[@]}" >"$1/job.sh" && chmod +x "$1/job.sh"
    write_hazard_files "$1"
    seq 100 >"$1/input"
    seq -f 'row %g' 12000 >"$1/table" # more than a pipe holds
    seq -f 'word%g' 100 >"$1/words"
    printf 'gates=%q digest=%q\n' "$gates" "$digest" >"$1/functions.sh"
    cat >>"$1/functions.sh" <<'END'
value=none
exec {never}<> <(:)

gate() {
    : >"$gates/$1.reached"
    until [ -e "$gates/$1.open" ]; do read -rt 0.02 -u "$never" || true; done
}

# hold GATE COUNT: a filter that waits after so many lines.
hold() {
    local line left
    for ((left = $2; left > 0; left--)); do
        if IFS= read -r line; then printf '%s\n' "$line"; else printf %s "$line"; fi
    done
    gate "$1"
    cat
}
END
}
