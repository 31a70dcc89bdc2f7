# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with common.sh and the tests
# Runs a test of the front of MPI (src/mpi/front) over each of its backs. Read it after common.sh or
# transparent/common.sh.
#
#   transparent   src/transparent/remote, which an unchanged program gets under `cairn mpirun`
#   libcairnmpi   src/mpi/back, which a program gets if it is linked with that library
#
# A test loops over $backs with the variable $back, and calls run_on_back. BACKS=NAME runs only one.

read -ra backs <<<"${BACKS:-transparent libcairnmpi}"
if [ ! -x "$build/libexec/cairn/cairn-companion" ]; then
    left_out "cairn mpirun: this build has no --transparent"
    backs=(libcairnmpi)
fi

: "${work:=$room/work}" "${dir:=$room/dir}"
mkdir -p "$work"
before_cairn=() # a command that starts `cairn` for either back, such as setpriv
mpirun_options=() # such as a placement; no word may have a space

# run_on_back RANKS OPTION... -- PROGRAM ARG...: as `run`, over the back $back, in the emptied
# directory $work and with a new $dir. The options are Cairn's.
#
# A program layer_NAME is linked with libcairnmpi, so `cairn mpirun` gets the plain build of its
# source, plain_NAME. Any other program is plain, and libcairnmpi is preloaded into it.
run_on_back() {
    local ranks=$1 options=(--dir "$dir") prefix=() program
    while shift && [ "$1" != -- ]; do
        options+=("$1")
    done
    program=$2
    shift 2
    rm -rf "$dir"
    find "$work" -mindepth 1 -delete
    case $back in
    transparent)
        [[ $program != "$tools"/layer_* ]] || program=$tools/plain_${program#"$tools"/layer_}
        # Without --no-native, a program that Cairn cannot serve would pass on Open MPI alone.
        run "${before_cairn[@]}" "${as_user[@]}" env -C "$work" "$cairn" --no-native "${long_grace[@]}" \
            "${options[@]}" mpirun --oversubscribe "${mpirun_options[@]}" -n "$ranks" "$program" "$@"
        ;;
    libcairnmpi)
        [[ $program == "$tools"/layer_* ]] || prefix=("${on_libcairnmpi[@]}")
        [ "${#mpirun_options[@]}" -eq 0 ] || options+=(--mpirun-args "${mpirun_options[*]}")
        # The ordinary user of transparent/common.sh may be unable to reach the library.
        run "${before_cairn[@]}" env -C "$work" "$build/bin/cairn" run --named-state --quiet "${options[@]}" \
            -n "$ranks" -- "${prefix[@]}" "$program" "$@"
        ;;
    *) give_up "there is no back $back" ;;
    esac
}

# expect_one_launch WHAT: the run in $dir was not restarted.
expect_one_launch() {
    local launches
    launches=$(grep -c '"event":"launch"' "$dir/log/events.jsonl")
    [ "$launches" = 1 ] || fail "$1: $launches launches instead of one"
}
