/* What the tables add to the cairn command. */
#include "extras/tables/cli/commands.h"
#include "extras/tables/client/txn/log.h"
#include "foundation/os/child.h"

/* Ends the transactions of coordinators that have died. A table may be slow to respond, so a child
 * does the work. */
static void resolve_transactions(const char *dir, pid_t *child)
{
    const cairn_child resolver = {.program = "/proc/self/exe",
                                  .argv = CAIRN_ARGV("cairn", "kv", "transactions", "--dir", dir, "--timeout", "10"),
                                  .fds = {{0, CAIRN_CHILD_NULL}, {1, CAIRN_CHILD_NULL}, {2, CAIRN_CHILD_NULL}}};

    if (cairn_txn_has_orphans(dir)) {
        (void)cairn_child_start(&resolver, child, NULL);
    }
}

const cairn_command_module cairn_command_module_tables = {
    .commands = {{&cairn_kv_usage, cairn_cli_kv}, {&cairn_lab_usage, cairn_cli_lab}}, .maintain = resolve_transactions};
