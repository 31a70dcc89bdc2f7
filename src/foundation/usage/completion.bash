# shellcheck shell=bash disable=SC2034,SC2154,SC2086 # variables of the caller and of the tables; lists of words are to be split
# Completion of `cairn`, and of the programs and jobs behind it, for bash; and for zsh, after
# `autoload bashcompinit && bashcompinit`. The tables at the end are made of those that print
# --help; src/foundation/usage/shell.c describes their lines.

_cairn_jobs=

# What the table $1 says behind the word $2, in $found. False: nothing.
_cairn_find() {
    found=${1#*"
$2 "}
    [ "$found" != "$1" ] || { found= && return 1; }
    found=${found%%"
"*}
}

# The table of the command or job $2, in $table; $1: command or job. Empty: it has none.
_cairn_table() {
    case $2 in
    *[!a-z0-9_]*) table= ;;
    *) eval "table=\${_cairn_$1_$2-}" ;;
    esac
}

# Offer those of the words $2... that begin with $1.
_cairn_offer() {
    local begin=$1 word
    shift
    for word in "$@"; do
        case $word in "$begin"*) COMPREPLY+=("$word") ;; esac
    done
}

# Offer files (-f), folders (-d) or commands (-c) that begin with $2.
_cairn_offer_names() {
    local name
    compopt -o filenames 2>/dev/null
    while IFS= read -r name; do
        COMPREPLY+=("$name")
    done < <(compgen "$1" -- "$2")
}

# Offer what a value or operand can be: $1 is what a table says of it, $2 what it begins with.
_cairn_offer_value() {
    case $1 in
    words*) _cairn_offer "$2" ${1#words } ;;
    file) _cairn_offer_names -f "$2" ;;
    folder) _cairn_offer_names -d "$2" ;;
    job)
        _cairn_offer "$2" $_cairn_jobs
        _cairn_offer_names -f "$2"
        case $2 in '' | */*) ;; *) _cairn_offer_names -c "$2" ;; esac
        ;;
    esac
}

_cairn() {
    local current=${COMP_WORDS[COMP_CWORD]} at=1 word found value='' operand='' operands=yes table=$_cairn_command_
    COMPREPLY=()
    # What the words before the cursor leave to be said. "--dir=D" may be one word, or three.
    while [ "$at" -lt "$COMP_CWORD" ]; do
        word=${COMP_WORDS[at]}
        at=$((at + 1))
        value=
        # An option or a program in the place of a command is completed as for `cairn run`.
        if [ "$at" -eq 2 ] && _cairn_find "$table" commands; then
            case " $found " in *" $word "*) ;; *) table=$_cairn_command_run ;; esac
        fi
        case $word in
        --)
            [ -z "$operands" ] || operands=only
            ;;
        -*=*) ;;
        -*)
            [ "$operands" = only ] || ! _cairn_find "$table" "$word" || value=$found
            [ -z "$value" ] || [ "${COMP_WORDS[at]}" != = ] || at=$((at + 1))
            [ -z "$value" ] || at=$((at + 1))
            ;;
        *)
            if [ "$table" = "$_cairn_command_" ]; then
                [ "$word" = help ] || _cairn_table command "$word"
                [ "$word" != scan ] || _cairn_table job scan
            elif _cairn_find "$table" operands && [ "$found" = job ]; then
                _cairn_table job "${word##*/}"
                table=${table:-"
operands file
"}
                operands=yes
            else
                operand=${operand:-$word}
            fi
            ;;
        esac
    done
    if [ -n "$value" ] && [ "$at" -gt "$COMP_CWORD" ]; then
        [ "$current" != = ] || current=
        _cairn_offer_value "$value" "$current"
        return
    fi
    case $operands$current in
    yes--*=*) # one word in zsh
        _cairn_find "$table" "${current%%=*}" && _cairn_offer_value "$found" "${current#*=}"
        COMPREPLY=("${COMPREPLY[@]/#/${current%%=*}=}")
        ;;
    yes-*)
        _cairn_find "$table" options && _cairn_offer "$current" $found
        ! _cairn_find "$table" "options/$operand" || _cairn_offer "$current" $found
        if [ "$COMP_CWORD" -eq 1 ] && _cairn_find "$_cairn_command_run" options; then
            found=${found/ --help -h/}
            _cairn_offer "$current" $found
        fi
        ;;
    *)
        if [ -z "$operand" ] && _cairn_find "$table" commands; then
            _cairn_offer_value "words $found" "$current"
            [ "$COMP_CWORD" -ne 1 ] || [ "${#COMPREPLY[@]}" -gt 0 ] || _cairn_offer_value job "$current"
        elif _cairn_find "$table" operands; then
            _cairn_offer_value "$found" "$current"
        fi
        ;;
    esac
}

complete -F _cairn cairn

