/* Who keeps whose copy. Partners follow from the hosts, each time that all processes are there.
 *
 * Groups stay as they are for a launch. The key "cairn/groups/RUN/LAUNCH" has the group of each
 * process. Process 0 proposes it when the hosts of all are known. */
#include "base/parse.h"
#include "process/coord/keys.h"
#include "process/recovery/partner/parts.h"
#include "process/recovery/recover_parts.h"
#include "recovery/partner/placement.h"

#include <stdlib.h>
#include <string.h>

static void groups_key(const cairn_process *p, char key[CAIRN_LOST_KEY_BYTES])
{
    (void)snprintf(key, CAIRN_LOST_KEY_BYTES, "cairn/groups/%s/%u", p->run, p->launch);
}

/* "0 1 0 1 ...": the group of each process. */
static bool take_groups(cairn_process *p, const cairn_kv *kv)
{
    copies *c = p->copies;
    pc_event event = {.kind = PC_GROUPED, .group = c->group};
    char *text = strndup(kv->value, kv->bytes);
    uint32_t *group = calloc(p->count, sizeof *group);
    uint32_t known = 0;
    const char *at = text;

    while (group != NULL && known < p->count && cairn_take_spaces(&at) && cairn_take_u32(&at, &group[known])) {
        known++;
    }
    c->members = 0;
    for (uint32_t i = 0; known == p->count && i < p->count; i++) {
        if (group[i] == group[p->self] && c->members < PC_GROUP_MAX) {
            c->group[c->members++] = i;
        }
    }
    event.ranks = c->members;
    free(text);
    free(group);
    if (event.ranks != 0) {
        (void)copies_step(p, &event);
    }
    return event.ranks != 0;
}

bool place_read_groups(cairn_process *p)
{
    char key[CAIRN_LOST_KEY_BYTES];

    groups_key(p, key);
    const cairn_kv *kv = cairn_peek_key(p, key);
    return kv != NULL && take_groups(p, kv);
}

static void on_proposed(void *context, const cairn_response *response)
{
    cairn_process *p = context;

    if (response->status != CAIRN_OK && p->copies != NULL) {
        p->copies->proposed = false; /* once more */
    }
}

static void propose_groups(cairn_process *p, const uint64_t *host)
{
    copies *c = p->copies;
    char key[CAIRN_LOST_KEY_BYTES];
    uint32_t *group = calloc(p->count, 2 * sizeof *group);
    size_t capacity = (size_t)p->count * 12;
    char *text = malloc(capacity);
    cairn_compare none = {.kind = CAIRN_COMPARE_CREATED, .key = key, .number = 0};
    cairn_do put = {.kind = CAIRN_DO_PUT, .key = key, .value = text};
    const cairn_txn txn = {.compares = &none, .compare_count = 1, .then = &put, .then_count = 1};

    if (group != NULL && text != NULL) {
        groups_key(p, key);
        pl_groups(p->count, host, c->group_size, group, group + p->count);
        for (uint32_t i = 0; i < p->count; i++) {
            put.bytes += (size_t)snprintf(text + put.bytes, capacity - put.bytes, "%u ", group[i]);
        }
        c->proposed = cairn_submit_txn(p, &txn, on_proposed, p) == CAIRN_OK;
    }
    free(group);
    free(text);
}

static void place_in_group(cairn_process *p, const uint64_t *host)
{
    copies *c = p->copies;
    uint32_t carriers[PC_GROUP_MAX];
    pc_event event = {.kind = PC_PLACED, .carriers = carriers};

    if (!place_read_groups(p)) {
        if (p->self == COORDINATOR && !c->proposed) {
            propose_groups(p, host);
        }
        return;
    }
    for (uint32_t h = 0; h + 1 < c->members; h++) {
        carriers[h] = p->ranks[pc_holder(c->core, h)];
    }
    c->placed = true;
    (void)copies_step(p, &event);
}

static void place_at_partner(cairn_process *p, const uint64_t *host)
{
    copies *c = p->copies;
    uint32_t *holder = calloc(p->count, 2 * sizeof *holder);
    pc_event event = {.kind = PC_PLACED};

    if (holder != NULL) {
        pl_partners(p->count, host, holder, holder + p->count);
        event.peer = holder[p->self];
        event.rank = p->ranks[event.peer];
        c->placed = true;
        (void)copies_step(p, &event);
    }
    free(holder);
}

void place_copies(cairn_process *p)
{
    copies *c = p->copies;
    uint64_t *host;

    for (uint32_t i = 0; i < p->count; i++) {
        if (c->host[p->ranks[i]] == 0) {
            return;
        }
    }
    host = calloc(p->count, sizeof *host);
    if (host == NULL) {
        return;
    }
    for (uint32_t i = 0; i < p->count; i++) {
        host[i] = c->host[p->ranks[i]];
    }
    if (c->group_size != 0) {
        place_in_group(p, host);
    } else {
        place_at_partner(p, host);
    }
    if (cairn_cut_kept(p) != NULL && pc_is_held(c->core, cairn_cut_kept(p)->head.number)) {
        cairn_beat_set_held(p, cairn_cut_kept(p)->head.number);
    }
    free(host);
}
