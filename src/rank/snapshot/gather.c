#include "rank/snapshot/gather.h"

#include <inttypes.h>

#define SLOTS (1 + SPANNING_FANOUT)

static void free_entries(gathering *g, uint32_t first)
{
    for (uint32_t slot = first; slot < SLOTS; slot++) {
        free(g->entries[slot].data);
        g->entries[slot] = (cairn_pack){0};
    }
}

void cairn_gather_clear(gathering *g)
{
    free_entries(g, 0);
    *g = (gathering){0};
}

static void check_memory(cairn_process *p, const gathering *g, const cairn_pack *pack)
{
    if (!cairn_pack_ok(pack)) {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "the ranks' reports of snapshot %" PRIu64, g->number);
    }
}

static spanning_range own_subtree(const cairn_process *p)
{
    const spanning_tree tree = spanning_of(p->count);

    return (spanning_range){p->self, spanning_end(&tree, p->self)};
}

/* Adds the totals. Returns false if the round is an old one, or has this slot already. */
static bool claim(gathering *g, uint64_t number, uint32_t slot, gather_totals totals)
{
    if (number > g->number) {
        cairn_gather_clear(g);
        g->number = number;
    }
    if (number < g->number || (g->present >> slot & 1U) != 0) {
        return false;
    }
    g->present |= 1U << slot;
    g->totals.checksum += totals.checksum;
    g->totals.bytes += totals.bytes;
    g->totals.copied_bytes += totals.copied_bytes;
    g->totals.lent_bytes += totals.lent_bytes;
    g->totals.blocked = totals.blocked > g->totals.blocked ? totals.blocked : g->totals.blocked;
    return true;
}

void cairn_gather_own(cairn_process *p, gathering *g, uint64_t number, const void *entry, size_t bytes,
                      gather_totals totals)
{
    if (claim(g, number, 0, totals)) {
        cairn_pack_text(&g->entries[0], entry, bytes);
        check_memory(p, g, &g->entries[0]);
    }
}

void cairn_gather_child(cairn_process *p, gathering *g, uint64_t number, uint32_t from, const void *message,
                        size_t bytes)
{
    const spanning_range subtree = own_subtree(p);
    gather_totals totals;

    if (bytes < sizeof totals) {
        return;
    }
    memcpy(&totals, message, sizeof totals);
    for (uint32_t i = 0; i < SPANNING_FANOUT; i++) {
        const spanning_range branch = spanning_branch(subtree, SPANNING_FANOUT, i);

        if (branch.begin == from && branch.begin < branch.end && claim(g, number, 1 + i, totals)) {
            cairn_pack_bytes(&g->entries[1 + i], (const char *)message + sizeof totals, bytes - sizeof totals);
            check_memory(p, g, &g->entries[1 + i]);
        }
    }
}

bool cairn_gather_is_complete(const cairn_process *p, const gathering *g, uint64_t number)
{
    const spanning_range subtree = own_subtree(p);
    uint32_t expected = 1;

    for (uint32_t i = 0; i < SPANNING_FANOUT; i++) {
        const spanning_range branch = spanning_branch(subtree, SPANNING_FANOUT, i);

        expected |= branch.begin < branch.end ? 2U << i : 0;
    }
    return g->number == number && g->present == expected;
}

/* The tree is numbered in preorder, so the slots are in the order of the ranks. */
static void move_entries(gathering *g, uint32_t first, cairn_pack *to)
{
    for (uint32_t slot = first; slot < SLOTS; slot++) {
        cairn_pack_bytes(to, g->entries[slot].data, g->entries[slot].bytes);
        to->failed = to->failed || g->entries[slot].failed;
    }
    free_entries(g, first);
}

void cairn_gather_pack(gathering *g, cairn_pack *message)
{
    cairn_pack_bytes(message, &g->totals, sizeof g->totals);
    move_entries(g, 0, message);
}

void cairn_gather_send(cairn_process *p, gathering *g, uint32_t control)
{
    const spanning_tree tree = spanning_of(p->count);
    cairn_pack message = {0};

    cairn_gather_pack(g, &message);
    check_memory(p, g, &message);
    if (cairn_pack_ok(&message)) {
        cairn_send_control_bytes(p, spanning_parent(&tree, p->self), control, g->number, message.data, message.bytes);
    }
    free(message.data);
}

cairn_unpack cairn_gather_entries(cairn_process *p, gathering *g)
{
    cairn_pack *all = &g->entries[0];

    move_entries(g, 1, all);
    check_memory(p, g, all);
    return (cairn_unpack){.data = all->data, .bytes = all->bytes, .bad = all->failed};
}
