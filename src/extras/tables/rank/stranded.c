/* A table that no copy can serve in this launch. Its view stays as it is (steward.h), so a question
 * would wait until its deadline. It is refused at once instead, with the reason. */
#include "extras/tables/rank/tables_parts.h"

#include <stdio.h>

/* Why a full member cannot serve; CAIRN_OK: it can, or may come back. */
static cairn_status hindrance(const table_copy *c, const tb_member *m)
{
    cairn_process *p = c->process;
    char key[SIGN_BYTES];
    table_sign sign;

    if (m->id >= p->count) {
        return CAIRN_E_STATE;
    }
    if (m->id < TB_REPLICAS_MAX && (p->tables->failures >> m->id & 1) != 0) {
        return CAIRN_E_FULL;
    }
    tables_sign_key(key, c, m->id);
    const cairn_kv *found = cairn_peek_key(p, key);

    if (found != NULL && tables_sign_decode(found, &sign) && sign.generation > m->generation) {
        return CAIRN_E_CORRUPT;
    }
    return CAIRN_OK;
}

/* Of several reasons the one counts that is easiest to mend. */
static table_stranding find_stranding(const table_copy *c)
{
    table_stranding found = {.status = CAIRN_OK};

    for (uint32_t i = 0; i < c->record.view.count; i++) {
        const tb_member *m = &c->record.view.members[i];

        if (m->joining) {
            continue;
        }
        const cairn_status status = hindrance(c, m);
        if (status == CAIRN_OK) {
            return (table_stranding){.status = CAIRN_OK};
        }
        if (found.status == CAIRN_OK || found.status == CAIRN_E_CORRUPT) {
            found = (table_stranding){.status = status, .process = m->id};
        }
    }
    return found;
}

void tables_why_stranded(const table_copy *c, char why[STRANDED_BYTES])
{
    const uint32_t process = c->stranded.process;

    if (c->stranded.status == CAIRN_E_STATE) {
        (void)snprintf(why, STRANDED_BYTES, "its newest writes are with rank %u: start at least %u ranks", process,
                       process + 1);
    } else if (c->stranded.status == CAIRN_E_FULL) {
        (void)snprintf(why, STRANDED_BYTES,
                       "the disks of its replicas are full or have failed: free some space, and start the job again");
    } else {
        (void)snprintf(why, STRANDED_BYTES,
                       "all of its complete replicas are missing or damaged: restore one, or drop the table");
    }
}

bool tables_gets_stranded(table_copy *c)
{
    const struct tables *t = c->process->tables;
    const cairn_status before = c->stranded.status;
    char why[STRANDED_BYTES];

    if (t->caught_up == 0 || t->looked < t->caught_up || c->stranded_at == t->changes) {
        return false; /* the view may be an old one, or nothing has changed */
    }
    c->stranded_at = t->changes;
    c->stranded = find_stranding(c);
    if (c->stranded.status == CAIRN_OK || c->stranded.status == before) {
        return false;
    }
    if (c->stranded.status == CAIRN_E_CORRUPT) {
        tables_note_gone(c);
    }
    if (c->process->self == 0) {
        tables_why_stranded(c, why);
        fprintf(stderr, "cairn: table %s cannot be used: %s\n", c->name, why);
    }
    return true;
}

void tables_note_failure(cairn_process *p, uint32_t process, bool failed)
{
    const uint64_t bit = process < TB_REPLICAS_MAX ? UINT64_C(1) << process : 0;

    p->tables->failures = failed ? p->tables->failures | bit : p->tables->failures & ~bit;
    p->tables->changes++;
}
