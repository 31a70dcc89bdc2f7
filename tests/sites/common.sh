# shellcheck shell=bash
# Read by the tests of this directory. They have the checks and the clean-up of tests/mpi.
# shellcheck source=../mpi/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../mpi/common.sh"
PATH=$PATH:/usr/sbin:/sbin

# needs_root WHAT: skips the test for an ordinary user.
needs_root() {
    [ "$(id -u)" -eq 0 ] || skip "only root can $1"
}

# needs_commands COMMAND...: skips the test unless all are installed.
needs_commands() {
    local command
    for command; do
        command -v "$command" >/dev/null || skip "$command is not installed (.ci/install sites)"
    done
}

# await_gate NUMBER: the job prints "gate NUMBER" on its standard error, and waits there.
await_gate() {
    await_text "$err" "^gate $1"
}
