/* Requests that were done already, by client. */
#include "extras/tables/replication/common/clients.h"
#include "extras/tables/replication/common/limits.h"

#include <stdlib.h>
#include <string.h>

enum { ROOM_FIRST = 2 };

static tb_client *find(const tb_clients *clients, uint64_t client)
{
    if (clients->newest != NULL && memcmp(clients->newest->entry.key, &client, sizeof client) == 0) {
        return clients->newest;
    }
    return (tb_client *)tb_map_find(&clients->map, (const char *)&client, sizeof client);
}

tb_known tb_clients_find(const tb_clients *clients, uint64_t client, uint64_t sequence, tb_done *done)
{
    const tb_client *of = find(clients, client);

    if (of == NULL) {
        return TB_UNKNOWN;
    }
    *done = of->done[sequence & (of->room - 1)];
    if (done->sequence == sequence) {
        return TB_KNOWN;
    }
    return sequence + TB_SEQUENCES <= of->highest ? TB_TOO_OLD : TB_UNKNOWN;
}

/* Twice the room, in which no two sequences that are still to be remembered share a place. */
static bool widen(tb_client *of)
{
    uint32_t room = of->room == 0 ? ROOM_FIRST : of->room * 2;
    tb_done *done = calloc(room, sizeof(tb_done));

    if (done == NULL) {
        return false;
    }
    for (uint32_t i = 0; i < of->room; i++) {
        if (of->done[i].sequence != 0) {
            done[of->done[i].sequence & (room - 1)] = of->done[i];
        }
    }
    free(of->done);
    of->done = done;
    of->room = room;
    return true;
}

static int by_last(const void *a, const void *b)
{
    const tb_client *const *one = a;
    const tb_client *const *other = b;

    return ((*one)->last > (*other)->last) - ((*one)->last < (*other)->last);
}

/* Of twice as many clients as are to be kept the older half goes. */
static bool forget_old(tb_clients *clients)
{
    size_t count = 0;
    tb_client **all = NULL;

    if (clients->map.count <= (size_t)2 * TB_CLIENTS) {
        return true;
    }
    all = malloc(clients->map.count * sizeof(tb_client *));
    if (all == NULL) {
        return false;
    }
    for (tb_entry *at = tb_map_next(&clients->map, NULL); at != NULL; at = tb_map_next(&clients->map, at)) {
        all[count++] = (tb_client *)at;
    }
    clients->newest = NULL;
    qsort(all, count, sizeof(tb_client *), by_last);
    for (size_t i = 0; i + TB_CLIENTS < count; i++) {
        free(all[i]->done);
        tb_map_remove(&clients->map, &all[i]->entry);
    }
    free(all);
    return true;
}

bool tb_clients_add(tb_clients *clients, uint64_t client, const tb_done *done)
{
    tb_client *of = NULL;
    tb_done *at = NULL;
    uint64_t when = clients->counts ? ++clients->writes : done->number;

    if (!forget_old(clients)) {
        return false;
    }
    of = find(clients, client);
    if (of == NULL) {
        of = (tb_client *)tb_map_make(&clients->map, (const char *)&client, sizeof client, sizeof(tb_client));
    }
    if (of == NULL || (of->room == 0 && !widen(of))) {
        return false;
    }
    clients->newest = of;
    of->highest = done->sequence > of->highest ? done->sequence : of->highest;
    of->last = when > of->last ? when : of->last;
    at = &of->done[done->sequence & (of->room - 1)];
    while (at->sequence != 0 && at->sequence != done->sequence && of->room < TB_SEQUENCES) {
        if (!widen(of)) {
            return false;
        }
        at = &of->done[done->sequence & (of->room - 1)];
    }
    if (at->sequence <= done->sequence) {
        *at = *done;
    }
    return true;
}

void tb_clients_undo(tb_clients *clients, uint64_t client, uint64_t sequence, uint64_t number)
{
    tb_client *of = find(clients, client);
    tb_done *at = of == NULL ? NULL : &of->done[sequence & (of->room - 1)];

    if (at != NULL && at->sequence == sequence && at->number == number) {
        *at = (tb_done){0};
    }
}

void tb_clients_save(const tb_clients *clients, uint64_t upto, cairn_pack *pack)
{
    cairn_pack_u64(pack, clients->map.count);
    for (tb_entry *at = tb_map_next(&clients->map, NULL); at != NULL; at = tb_map_next(&clients->map, at)) {
        const tb_client *of = (const tb_client *)at;
        uint32_t count = 0;

        for (uint32_t i = 0; i < of->room; i++) {
            count += of->done[i].sequence != 0 && of->done[i].number <= upto;
        }
        cairn_pack_bytes(pack, of->entry.key, sizeof(uint64_t));
        cairn_pack_u32(pack, count);
        for (uint32_t i = 0; i < of->room; i++) {
            if (of->done[i].sequence != 0 && of->done[i].number <= upto) {
                cairn_pack_u64(pack, of->done[i].sequence);
                cairn_pack_u64(pack, of->done[i].number);
                cairn_pack_u32(pack, of->done[i].status);
            }
        }
    }
}

bool tb_clients_load(tb_clients *clients, cairn_unpack *unpack)
{
    uint64_t count = cairn_unpack_u64(unpack);

    for (uint64_t i = 0; i < count && !unpack->bad; i++) {
        uint64_t client = 0;
        const uint8_t *name = cairn_unpack_bytes(unpack, sizeof client);
        uint32_t done_count = cairn_unpack_u32(unpack);

        if (name != NULL) {
            memcpy(&client, name, sizeof client);
        }
        for (uint32_t j = 0; j < done_count && !unpack->bad; j++) {
            tb_done done = {0};

            done.sequence = cairn_unpack_u64(unpack);
            done.number = cairn_unpack_u64(unpack);
            done.status = cairn_unpack_u32(unpack);
            if (!unpack->bad && !tb_clients_add(clients, client, &done)) {
                return false;
            }
        }
    }
    return !unpack->bad;
}

void tb_clients_free(tb_clients *clients)
{
    for (tb_entry *at = tb_map_next(&clients->map, NULL); at != NULL; at = tb_map_next(&clients->map, at)) {
        free(((tb_client *)at)->done);
    }
    tb_map_free(&clients->map);
    clients->newest = NULL;
}
