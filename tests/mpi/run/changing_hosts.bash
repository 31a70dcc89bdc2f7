# shellcheck shell=bash disable=SC2034,SC2154
# What the seeded tests of placement share: ranks that tell their host, and the judgement of that.
# A test keeps the hosts that the user has given in `slots`, and those that are down in `down`.
declare -A slots=() down=()
declare -A avoided=() # hosts that are up again, but that the run may still leave out
seed=${SEED:-$RANDOM} question=0
echo "SEED=$seed"

# pick WORD...: sets $picked. A subshell would not advance the seed.
pick() {
    local words=("$@")
    picked=${words[RANDOM % $#]}
}

# Sets the array $usable to the given hosts that are up, in the order of $all.
find_usable() {
    local host
    usable=()
    for host in "${all[@]}"; do
        [ -z "${slots[$host]-}" ] || [ -n "${down[$host]-}" ] || usable+=("$host")
    done
}

# A rank answers the question with its host, until there is none. The question is the size of a file,
# whose contents would be an input.
write_rank() {
    cat >"$work/rank.sh" <<'RANK'
rank=${OMPI_COMM_WORLD_RANK:-${PMI_RANK:-$SLURM_PROCID}}
while question=$(stat -c %s question 2>/dev/null); do
    echo "$question $(uname -n)" >"answer-$rank"
    sleep 0.5
done
echo "rank $rank ends"
RANK
    ask 0
}

# ask NUMBER, or ask end
ask() {
    if [ "$1" = end ]; then
        rm -f "$work/question"
    else
        truncate -s "$1" "$work/question"
    fi
}

# Sets the array $placed, if all ranks have answered.
have_answered() {
    local rank asked host
    placed=()
    for ((rank = 0; rank < ranks; rank++)); do
        read -r asked host <"$work/answer-$rank" && [ "$asked" = "$question" ] || return 1
        placed+=("$host")
    done
}

has_news() {
    have_answered || has_ended
}

# The ranks of a launch that is failing may still answer the first question.
find_ranks() {
    for _ in 1 2; do
        ask $((question += 1))
        until_true 90 has_news && have_answered || give_up "$what: the ranks do not run"
    done
}

# check_placement MESSAGES: the file has what the present supervisor has told the user.
check_placement() {
    local host free='' overfilled=''
    local -A load=()
    find_ranks
    find_usable
    echo "  given: $(for host in "${usable[@]}"; do printf '%s:%s ' "$host" "${slots[$host]}"; done)ranks: ${placed[*]}"
    for host in "${placed[@]}"; do
        [[ " ${usable[*]} " == *" $host "* ]] || give_up "$what: a rank runs on $host"
        load[$host]=$((${load[$host]-0} + 1))
    done
    for host in "${usable[@]}"; do
        [ "${load[$host]-0}" -le "${slots[$host]}" ] || overfilled=$host
        [ "${load[$host]-0}" -ge "${slots[$host]}" ] || [ -n "${avoided[$host]-}" ] || free=$host
    done
    [ -z "$overfilled" ] || [ -z "$free" ] || give_up "$what: $overfilled is overfilled, and $free has a free slot"
    [ -z "$overfilled" ] || expect_text "$1" 'warning: the hosts are overfilled' "$what"
}

expect_ended_ranks() {
    [ "$(grep -c '^rank . ends$' "$1")" = "$ranks" ] || fail "$what: not every rank has ended once"
}
