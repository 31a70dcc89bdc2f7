# shellcheck shell=bash disable=SC2034
# What the tests of `cairn rehearse COMMAND` share.
plain_environment=yes
in_memory=yes
# shellcheck source=tests/mpi/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../common.sh"
mkdir -p "$room/user/work" && cd "$room/user/work" || exit 1
own=$PWD/.cairn.rehearsal

# A job reads this file, and calls `gate` to last until it has been killed and resumed twice.
cat >../gate.sh <<END
is_killed_run() { [ -d $own/killed ] && [ ! -d $own/second ]; }
gate() { while is_killed_run && [ ! -e $room/go ]; do sleep 0.1; done; }
END

describe_files() {
    find "$room/user" \( -type d -printf '%p %m\n' \) -o -printf '%p %y %m %i %n %T@ %l\n' | sort
    find "$room/user" -type f -exec cksum {} + | sort
}

is_resumed_or_over() {
    is_dead "$pid" || [ "$(grep -c '"event":"computing"' "$own/run/log/events.jsonl")" -ge 3 ]
}

# begin_rehearsal WHAT ARGUMENTS...: standard input is the file $input.
begin_rehearsal() {
    what=$1
    rm -f "$room/go"
    [ "${#ordinary[@]}" -eq 0 ] || chown -hR 65534:65534 "$room/user"
    describe_files >"$room/before"
    # shellcheck disable=SC2016 # for the inner shell
    begin sh -c 'exec "$@" <"$0" 2>&1' "${input:-/dev/null}" "${ordinary[@]}" "$cairn" rehearse "${@:2}"
    show=$out
}

expect_no_harm() {
    describe_files | diff "$room/before" - >"$room/harm" || show=$room/harm fail "$what: the user's files have changed"
}

end_rehearsal() {
    until_true "$limit" is_resumed_or_over || fail "$what: the job is not resumed twice"
    touch "$room/go"
    finish
    expect_code "$1" "$what"
}

# rehearses STATUS WHAT ARGUMENTS...
rehearses() {
    begin_rehearsal "${@:2}"
    end_rehearsal "$1"
    expect_no_harm
}

says() {
    expect_text "$out" "$1" "$what"
}

has_ordinary_user "$cairn" || ordinary=()
