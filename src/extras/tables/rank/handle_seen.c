/* What a job's handle has seen. That belongs to one table: with a new table of the same name the
 * session begins anew, since its numbers would be waited for in vain. */
#include "extras/tables/rank/handle.h"

#include <string.h>

/* A cairn_seen. `table` is where a tb_token has padding. */
typedef struct packed {
    uint64_t epoch;
    uint32_t count;
    uint32_t table; /* cairn_table.seen_of */
    uint64_t seen[TB_REPLICAS_MAX];
} packed;

_Static_assert(sizeof(cairn_seen) == sizeof(packed), "a token fits");

static uint32_t table_now(const cairn_table *t)
{
    const table_copy *c = t->process->tables == NULL ? NULL : tables_find(t->process, t->name);

    return c == NULL ? 0 : (uint32_t)c->created;
}

void handle_forget_dropped(cairn_table *t)
{
    const struct tables *all = t->process->tables;

    if (t->seen_of == 0 || all == NULL || all->changes == t->changes) {
        return;
    }
    /* A token of another process may be of a table that this one has yet to hear of. */
    bool is_newer = all->looked < t->seen_of;

    t->changes = all->changes;
    if (!is_newer && table_now(t) != t->seen_of) {
        t->seen.epoch = t->seen.count = 0;
        t->seen_of = 0;
    }
}

void handle_join(cairn_table *t, const tb_token *token)
{
    tb_token_join(&t->seen, token);
    t->seen_of = t->seen_of == 0 ? table_now(t) : t->seen_of;
}

void handle_see(cairn_table *t, const tb_answer *answer)
{
    if (answer->status == CAIRN_E_ROLLBACK) {
        t->seen = answer->token;
    } else {
        handle_join(t, &answer->token);
    }
}

void cairn_table_seen(const cairn_table *t, cairn_seen *out)
{
    packed token = {.epoch = t->seen.epoch, .count = t->seen.count, .table = t->seen_of};

    memcpy(token.seen, t->seen.seen, t->seen.count * sizeof token.seen[0]);
    memcpy(out, &token, sizeof token);
}

void cairn_table_see(cairn_table *t, const cairn_seen *seen)
{
    packed token;

    memcpy(&token, seen, sizeof token);
    t->seen.epoch = token.epoch;
    t->seen.count = token.count > TB_REPLICAS_MAX ? TB_REPLICAS_MAX : token.count;
    memcpy(t->seen.seen, token.seen, sizeof token.seen);
    t->seen_of = token.table;
    t->changes = 0;
}
