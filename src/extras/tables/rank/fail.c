/* A process that cannot keep its copies goes on without them. */
#include "extras/tables/rank/tables_parts.h"

#include "foundation/base/invariant.h"

#include <stdio.h>

void tables_fail(cairn_process *p, const char *why)
{
    struct tables *t = p->tables;

    if (t->failed) {
        return;
    }
    t->failed = true;
    fprintf(stderr, "cairn: rank %u no longer holds replicas of tables: %s\n", p->self, why);
}

bool tables_check(table_copy *c, bool went_well)
{
    const char *broken = "";

    if (!went_well) {
        tables_fail(c->process, "out of memory");
    } else if (cairn_cores_are_checked && !c->core->check(c->replica, &broken)) {
        cairn_broken("table %s: %s", c->name, broken);
    }
    return went_well;
}
