# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the variables are shared with the other parts
# Each script has at most one hazard: something that a rollback cannot simply repeat. Its files are in
# the directory `hazard`, which the comparison with the plain run leaves out.
#
#   random     It prints random numbers. The output must agree with the script's own record of them,
#              unless the run says that it is not exact.
#   edit       The user changes an input that it has read. The result must be the plain one.
#   large      The same with an input of which Cairn keeps no copy.
#   obstacle   It finishes a file while it cannot be saved.
#
# The last two may be refused. Nothing may be lost then: the user does what the message says, and must
# still get the plain result.

hazard=      # one of these four, or `none`
hazard_gate= # the gate at which it is met
edited=      # what the user has left as the input

write_hazard_files() {
    mkdir "$1/hazard"
    echo 'value="the first case"' >"$1/hazard/deck"
    [ "$hazard" != large ] || truncate -s 17M "$1/hazard/deck"
}

# --- the script's lines ---

op_random() {
    local source='od -An -N8 -tx8 /dev/urandom' line
    ! one_in 3 || source="mpirun -n 1 $source </dev/null"
    line="echo \"random\$($source)\" | tee -a \"\$top/hazard/random\""
    make_pause
    emit "$line" "$pause$line"
}

op_read_deck() {
    local form deck='"$top/hazard/deck"'
    choose form read source command step
    [ "$hazard" != large ] || form='command'
    case $form in
    read) emit "read -r value <$deck" ;;
    source) emit ". $deck" ;;
    command) emit "value=\$(head -n 1 $deck)" ;;
    step)
        runs+=' step'
        place_gate pause 'gate ' '; '
        emit "value=\$(mpirun -n 1 bash -c '. \"\$0/functions.sh\"; . \"\$1\"; ${pause}echo \"\$value\"' \"\$top\" $deck </dev/null)"
        ;;
    esac
    make_pause
    emit "${pause}echo \"the deck says \$value\""
}

op_obstacle() {
    make_pause
    emit 'exec 7</dev/ptmx' 'echo finished >"$top/hazard/result"' "${pause}exec 7<&-"
}

op_gate() {
    make_pause
    emit "${pause}true"
}

# Where a refusal is allowed, a second gate shows that there was none. Nothing runs in the background
# meanwhile, so that the next snapshot can end the obstacle's effect.
add_hazard() {
    [ "$hazard" != none ] || return 0
    op_wait
    hazard_gate=$((gate_count + 1))
    case $hazard in
    random) add_operation gated random ;;
    edit) add_operation gated read_deck ;;
    large) add_operation gated read_deck && add_operation gated gate ;;
    obstacle) add_operation gated obstacle && add_operation gated gate ;;
    esac
}

# --- the plan ---

# Returns false for a gate that is planned like any other.
plan_hazard() {
    local how way
    choose how overwrite replace remove
    choose way shell companion everything
    case $hazard:$(($1 - ${hazard_gate:-0})) in
    edit:0)
        plan+=("await_gate $1" "edit_deck $how")
        return 1
        ;;
    large:0) plan+=("await_gate $1" "edit_deck $how" "risk_refusal $way $1") ;;
    obstacle:0) plan+=("await_gate $1" try_snapshot "risk_refusal $way $1") ;;
    obstacle:1) plan+=("await_gate $1" snapshot "release $1") ;;
    *) return 1 ;;
    esac
}

# --- the actions ---

describe_deck() {
    cksum <"$work/hazard/deck" || echo gone
} 2>/dev/null

# A large input that is replaced before Cairn has read it too cannot be recognised when it is put back.
has_digested_deck() {
    grep -Eqs '^[0-9] r .* [0-9a-f]{32} .*hazard/deck #' "$dir"/transparent/*/input-notes/host-*
}

# edit_deck overwrite|replace|remove
edit_deck() {
    local deck=$work/hazard/deck
    [ "$hazard" != large ] || await "the digest of the deck" has_digested_deck
    cp -p "$deck" "$room/deck"
    case $1 in
    overwrite) echo 'value="the next case"' >"$deck" ;;
    replace) "${ordinary[@]}" sed -i 1s/first/other/ "$deck" ;;
    remove) rm "$deck" ;;
    esac
    edited=$(describe_deck)
}

# This makes the obstacle a lasting one. It may succeed if an earlier kill is still being recovered from.
try_snapshot() {
    "${as_user[@]}" "$cairn" snapshot --timeout "$patience" >/dev/null 2>&1
}

# kill_script_by shell|companion|everything: unless the recovery from an earlier kill has been refused.
kill_script_by() {
    local shell has_held=
    until_true "$limit" holds_or_ended program_of 0
    shell=$(program_of 0) || return 0
    case $1 in
    shell) kill -KILL "$shell" ;;
    companion) kill -KILL "$(companion_of 0)" ;;
    everything) kill_run everything && resume pipe ;;
    esac
    until_true "$limit" is_dead "$shell"
} 2>/dev/null

# risk_refusal shell|companion|everything GATE: kills that, opens the gate, and waits for the next one or
# for a refusal.
risk_refusal() {
    local has_held=
    kill_script_by "$1"
    release "$2"
    until_true "$limit" holds_or_ended test -e "$gates/$(($2 + 1)).reached"
    [ -z "$has_held" ] || return 0
    finish
    [ "$code" -eq 66 ] || give_up "seed $seed: status $code in place of a recovery or a refusal"
    outcome=refused
    if [ "$hazard" = obstacle ]; then
        expect_lines "$work/hazard/result" "seed $seed: the file that was finished" finished
        resume pipe --force
    else
        expect_deck_untouched
        cp -p "$room/deck" "$work/hazard/deck" && edited=$(describe_deck)
        resume pipe
    fi
}

# --- the outcome ---

expect_deck_untouched() {
    [ -z "$edited" ] || [ "$(describe_deck)" = "$edited" ] || fail "seed $seed: the user's new input was changed"
}

mask_random() {
    sed -E 's/random [0-9a-f]{16}$/random/'
}

# A script that fails keeps its own status.
is_inexact() {
    [ "$hazard" = random ] && [ "$code" -eq $((script_status == 0 ? 88 : script_status)) ] &&
        grep -qa 'NOT EXACT' "$err" "$work/$output_name"
}

expect_one_computation() {
    [ "$hazard" != random ] ||
        expect_same "the random numbers" "$work/hazard/random" <(grep -aEo 'random [0-9a-f]{16}$' "$work/$output_name")
}
