# shellcheck shell=bash
# Faults on emulated hosts that share the kernel's NFS. `scenarios WORD...` takes its words in order:
#
#   vers=3[,OPTION...]   mounts anew with these options; must come first
#   MODE:FAULT,FAULT...  one run that meets these faults. It must end as an undisturbed run does.
#   array:ROUNDS         eight tasks share files and meet random faults (array_common.sh)
#   stale                a run resumes on a host that still shows names which the job has removed
#   busy                 from here on, faults strike in mid-step and during a snapshot
#   hosts=N, ranks=N     2 or 3 hosts (default 2); default 3 ranks, all of which are acceptors
#   seed=N               chooses the workload
#
# MODE is named, undo, transparent, races or store. With "+" after it, the job recovers in place.
# mpi_io_common.sh has the modes for MPI-IO. The list of faults may be empty.
#
#   kill     a rank is killed: the last, and the next time the first
#   host     the last host loses power, and stays off until the job has recovered
#   head     the same for the host of `cairn run`; the run is resumed on the others
#   cut      that host is only cut off, and comes back when the run has been resumed
#   swap     `cairn run` is killed, and the run is resumed with the hosts in another order
#   server   the server loses power, and boots again
#   none     only the snapshot that precedes each fault
# shellcheck source=tests/sites/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
# shellcheck source=tests/sites/vm/cluster.sh
. "$(dirname "${BASH_SOURCE[0]}")/vm/cluster.sh"
# shellcheck source=tests/sites/mpi_io_common.sh
. "$(dirname "${BASH_SOURCE[0]}")/mpi_io_common.sh"

limit=120
# With the same addresses in every launch, qemu translates the code of a program only once.
# Coarse timers make the polling of idle ranks cheap.
vm_kernel_options="norandmaps highres=off"
gates=$shared/gates
hosts=(a b) # `cairn run` and rank 0 are on the first that is on
ranks=3 seed=1 is_busy='' runs=0 clients=0 messages=()

# shellcheck source=tests/sites/array_common.sh
. "$(dirname "${BASH_SOURCE[0]}")/array_common.sh"

# --- hosts ---

power_on() {
    local host off=()
    for host; do
        vm_is_on "$host" || off+=("$host")
    done
    [ ${#off[@]} -gt 0 ] || return 0
    vm_boot "${off[@]}"
    vm_mount "$mount" "${off[@]}"
}

mount_all() {
    mount=$1
    if ! vm_is_on server; then
        vm_boot server "${hosts[@]}"
        vm_serve
        install -m 755 "$top/tests/heartbeats" "$shared"
    fi
    power_on "${hosts[@]}"
    vm_mount "$mount" "${hosts[@]}"
}

# on_server COMMAND: in the run's working directory. It leaves the caches of the clients alone.
on_server() {
    vm_on server "cd /disk/export/$runs && $1"
}

# find_rank RANK: sets $rank_pid and $rank_host.
find_rank() {
    read -r rank_pid rank_host < <(on_server "$shared/heartbeats D $1" |
        sed -n 's/.* pid \([0-9]*\) host \([a-z]*\) .*/\1 \2/p') || give_up "$case: no rank $1"
}

# --- the job ---

# Rank 0 is alone on its host if possible, and spares are on the last.
write_hostfile() {
    local host left=$ranks
    for host in "${@:1:$#-1}"; do
        echo "$host slots=1"
        left=$((left - 1))
    done
    echo "${*: -1} slots=$((left + spares))"
}

# launch HOST...
launch() {
    used=("$@")
    write_hostfile "$@" >"$shared/hosts"
    vm_begin "$1" "cd /nfs/$runs && echo \$\$ >/tmp/supervisor &&
        exec cairn run -n $ranks --dir D --hostfile $shared/hosts ${options[*]} -- ${program[*]}"
    outputs+=("$out") messages+=("$err")
}

show_messages() {
    grep -hvE '^(step|gate|cairn: run: step) ' /dev/null "${messages[@]}" | sed 's/^/    /'
    messages=()
}

clean_up_more() {
    show_messages
    vm_end
}

# An undo removes the entries that it has used, so advance_churn has noted them before the fault.
describe_hang() {
    echo "This is fault $((${turn-0} + 1)) of ${case-the test}."
    if [ ! -s "$room/before" ] || ! vm_is_on server; then
        return
    fi
    echo "Before the last fault, the server had:" && cat "$room/before"
    echo "Now it has:" && describe_files
}

describe_files() {
    on_server 'ls -lAiR out && cairn show --journal D' 2>&1
}

# --- churn: before fault N it waits at gate 8 N + 3 for a snapshot, and at 8 N + 8 for the fault ---

prepare_churn() {
    local steps=$((8 * ${#faults[@]} + 4)) workload=$seed turn
    [ "$mode" != named ] || workload=0
    program=(site_churn_named "$steps" 0 "$workload" "$gates")
    [ "$mode" != transparent ] || program[0]=site_churn options+=(--transparent)
    local plain=("$tools/site_churn" "$steps" 0 "$workload")
    if [ "$mode" = races ]; then
        program=(site_races "$steps" 1 "$workload" "$gates") options+=(--transparent)
        plain=("$tools/site_races" "$steps" 1 "$workload")
    fi
    [ "$mode" != undo ] || options+=(--undo-files)
    [ "$mode" != named ] || options+=(--no-undo-files)
    [ -z "$in_place" ] || spares=${#faults[@]} options+=(--spares ${#faults[@]})
    [ -n "$is_busy" ] || options+=(--interval off) # a later snapshot would leave nothing to undo
    rm -rf "$shared/plain" "$gates"
    install -d -m 755 "$shared/plain" "$gates"
    run env -C "$shared/plain" mpirun "${raw[@]}" --allow-run-as-root --oversubscribe -n "$ranks" "${plain[@]}"
    expect_code 0 "$case: the undisturbed run"
    cp "$out" "$room/expected"
    chmod -R a+rX "$shared/plain"
    for turn in "${!faults[@]}"; do
        touch "$gates/$((8 * turn + 3))" "$gates/$((8 * turn + 8))"
    done
    touch "$gates/$((steps - 1))"
}

churn_works() {
    await_text "$err" "^gate $((8 * turn + 3))\$"
}

advance_churn() {
    local request="cairn snapshot /nfs/$runs/D"
    vm_on "${used[0]}" "$request" >"$room/snapshot" 2>&1 || give_up "$case: $(<"$room/snapshot")"
    find_rank "$victim"
    rm "$gates/$((8 * turn + 3))"
    if [ -n "$is_busy" ]; then
        await_text "$err" "^step $((8 * turn + 3 + RANDOM % 2))\$"
        vm_on "${used[0]}" "$request --timeout 0" >/dev/null
        nap "0.$((RANDOM % 10))"
    else
        await_text "$err" "^gate $((8 * turn + 8))\$"
        describe_files >"$room/before" || true # a job with named state alone has no files
    fi
}

# Named state repeats lines. Otherwise the last start prints all of the output, each line once.
conclude_churn() {
    local filter=(cat)
    rm "$gates"/*
    finish
    expect_code 0 "$case"
    if [[ $case =~ named ]]; then
        filter=(awk '!seen[$0]++')
    else
        outputs=("${outputs[-1]}")
    fi
    "${filter[@]}" "${outputs[@]}" | diff "$room/expected" - || fail "$case: the output differs"
    on_server "diff -rq $shared/plain/out out" || fail "$case: the files differ"
}

# --- the store: a client writes the keys 1, 2, 3... through all faults, each until it succeeds ---

prepare_store() {
    program=(coord --quiet)
    [ -z "$in_place" ] || options+=(--survive)
    install -m 666 /dev/null "$shared/acknowledged"
}

start_client() {
    local vm_job
    echo "$((++clients))" >"$shared/client"
    vm_submit "${used[0]}" "$vm_user" "while [ \$(<$shared/client) = $clients ]; do
        key=\$((\$(wc -l <$shared/acknowledged) + 1))
        revision=\$(cairn kv --dir /nfs/$runs/D put key/\$key \$key) &&
            echo \$revision >>$shared/acknowledged || sleep 1
    done"
    client=("${used[0]}" "$vm_job")
}

stop_client() {
    echo 0 >"$shared/client"
    vm_wait "${client[@]}"
}

has_keys() {
    [ "$(wc -l <"$shared/acknowledged")" -ge "$1" ]
}

store_works() {
    [ "$turn" -eq 0 ] || stop_client
    start_client
    await "three more keys" has_keys $(($(wc -l <"$shared/acknowledged") + 3))
}

advance_store() {
    find_rank "$victim"
}

conclude_store() {
    stop_client
    sort -cnu "$shared/acknowledged" || fail "$case: revisions have gone back"
    vm_on "${used[0]}" "cairn kv --dir /nfs/$runs/D --timeout $patience list key/" >"$room/keys"
    seq "$(wc -l <"$shared/acknowledged")" | sed 's|.*|key/&\t&|' | grep -vxFf "$room/keys" &&
        fail "$case: these acknowledged keys are missing"
    vm_on "${used[0]}" "cairn stop /nfs/$runs/D --timeout $patience" >/dev/null 2>&1
    finish
    expect_code 0 "$case"
}

# --- faults ---

strike() {
    local head=${used[0]}
    case $fault in
    kill) vm_on "$rank_host" "kill -KILL $rank_pid" || give_up "$case: rank $victim has ended" ;;
    host) vm_power_off "${used[-1]}" ;;
    head) vm_power_off "$head" ;;
    cut) vm_cut "$head" ;;
    swap) vm_on "$head" 'kill -KILL $(</tmp/supervisor)' && finish ;;
    server) vm_power_off server ;;
    none) ;;
    *) give_up "no such fault: $fault" ;;
    esac
    rm -f "$gates/$((8 * turn + 8))"
}

has_got_over() {
    [ "$(got_over)" -gt "$1" ]
}

# A host that the job has lost is not used again before the next `cairn run`.
meet_fault() {
    local head=${used[0]} old=$pid deaths others
    deaths=$(got_over)
    read -ra others <<<"$(printf '%s\n' "${hosts[@]}" | grep -vx "$head" | xargs)"
    [[ $fault != @(head|cut|swap) ]] || power_on "${others[@]}"
    strike
    case $fault in
    kill | host) await "the recovery" has_got_over "$deaths" ;;
    head | cut) launch "${others[@]}" ;;
    swap) launch "${others[@]}" "$head" ;;
    server) vm_serve ;;
    esac
    # Until then, ranks that the fault has spared may still answer for the store.
    [ "$pid" = "$old" ] || await_text "$err" 'resuming the unfinished run'
    turn=$((turn + 1))
    "${kind}_works"
    case $fault in
    kill)
        victim=$((ranks - 1 - victim))
        [ -z "$in_place" ] || expect_text "$err" 'recovered in place|others continue' "$case"
        ;;
    host) unset 'used[-1]' ;;
    cut)
        vm_heal "$head"
        until_true "$limit" is_dead "$old" || fail "$case: the run that was cut off continues"
        ;;
    esac
}

scenario() {
    local mode=${case%:*} kind=churn in_place='' options=() spares=0 outputs=()
    local turn=0 victim=$((ranks - 1)) begun=$SECONDS fault faults
    [[ $mode != *+ ]] || mode=${mode%+} in_place=yes
    [ "$mode" != store ] || kind=store
    [[ $mode != io-* ]] || kind=io
    IFS=, read -ra faults <<<"${case#*:}"
    echo "- $mount, ${#hosts[@]} hosts, $ranks ranks, seed $seed${is_busy:+, busy}: $case"
    power_on "${hosts[@]}"
    vm_on "${hosts[0]}" "mkdir /nfs/$((++runs))"
    rm -f "$room/before"
    "prepare_$kind"
    launch "${hosts[@]}"
    "${kind}_works"
    for fault in "${faults[@]}"; do
        "advance_$kind"
        echo "  $((SECONDS - begun)) s: $fault"
        meet_fault
    done
    "conclude_$kind"
    show_messages
    echo "  $((SECONDS - begun)) s; processor time since the boots: $(vm_cost)"
}

# --- stale names ---

# Linux leaves a word of a cached name uninitialised if the lookup finds the directory changed, and
# the guests do not clear new memory. If that word is odd, the client later confirms the name
# without asking the server. The journal's link keeps the file alive, so no error gives that away.
#
# Host b fills its free memory with odd words, and looks the files up while the server keeps
# changing their directory. Other names in between spread them over that memory. Not all get stale.
make_names_stale() {
    local vm_job
    on_server 'mkdir out && for name in out/{1..60}; do echo $name >$name; done'
    vm_on b 'yes aaaaaaaaaaaaaaa | head -c 550M | tail -c 550M >/dev/null'
    vm_submit server "$vm_user" "until [ -e $shared/seen ]; do
        yes /disk/export/$runs/out | head -n 3000 | xargs touch
    done"
    vm_on b "cd /nfs/$runs && for number in {1..60}; do
        for name in /disk/\$number-{1..500}; do test -e \$name; done
        test -e out/absent; test -e out/absent # the next lookup is then the first to see a change
        sleep 0.02
        test -e out/\$number
    done"
    touch "$shared/seen"
    vm_wait server "$vm_job"
}

stale_scenario() {
    local begun=$SECONDS stale
    local changes="cat out/{1..60} && rm out/{1..59..2} && mv out/{2..60..2} . && echo changed >&2"
    local protected="cairn run --transparent --script --interval off --dir D -- bash -c"
    protected+=" '$changes && until [ -e $shared/resumed ]; do sleep 1; done'"
    echo "- $mount: stale names"
    power_on a b
    vm_on a "mkdir /nfs/$((++runs))"
    make_names_stale
    vm_begin a "cd /nfs/$runs && echo \$\$ >/tmp/supervisor && exec $protected"
    await_text "$err" '^changed$'
    vm_on a 'kill -KILL $(</tmp/supervisor)' && finish
    # A look makes the word even, but the name stays. The undo meets names of both kinds.
    stale=$(vm_on b "cd /nfs/$runs && ls out && ls -d out/{3..60..3} 2>/dev/null" | wc -l)
    touch "$shared/resumed"
    vm_run b "cd /nfs/$runs && exec $protected"
    expect_code 0 "$case"
    printf 'out/%s\n' {1..60} | diff - "$out" || fail "$case: the rollback has lost files"
    rm "$shared"/{seen,resumed}
    echo "  $((SECONDS - begun)) s; $stale of 20 names were stale"
}

scenarios() {
    local names=(a b c)
    for case; do
        case $case in
        vers=*) mount_all "$case" ;;
        array:*) array_scenario ;;
        stale) stale_scenario ;;
        busy) is_busy=yes ;;
        hosts=*) hosts=("${names[@]:0:${case#*=}}") ;;
        ranks=*) ranks=${case#*=} ;;
        seed=*) seed=${case#*=} RANDOM=$seed ;;
        *) scenario ;;
        esac
    done
    report
}
