# shellcheck shell=bash disable=SC2154 # the variables are shared with the tests
# What the tests of snapshots in memory share. Each function takes the number of processes.

running() {
    ranks_show "$dir" "$1" 'phase running activity [1-9]'
}

# They say that the same snapshot is committed, and that the others have their copies or parities.
held() {
    [ "$(heartbeats "$dir" | sed -n 's/.* attempt \([1-9][0-9]*\) .* held \([0-9]*\) .*/\1 \2/p' | sort | uniq -c |
        awk '$2 == $3 { print $1 }' | head -n 1)" = "$1" ]
}

# Requests a snapshot, and succeeds if one is held soon.
wished() {
    kill -USR1 "$pid"
    until_true 2 held "$1"
}

# Waits until `held` is true again after a recovery. A survivor's heartbeat may still be one from
# before the failure, so each must first be written anew.
await_held_again() {
    local earlier
    earlier=$(heartbeats "$dir")
    until_true 30 has_none_of "$earlier" && until_true 30 held "$1"
}

# has_none_of HEARTBEATS
has_none_of() {
    ! heartbeats "$dir" | grep -qxF -- "$1"
}
