/* Programs that race for names. Nothing but the journal's turns keeps their calls apart or carries a
 * clock between them, and the kernel looks a path up only when it makes the call. */
#include "call.h"

#include <string.h>

/* As in a large job, whose turns pass the fewest clocks on (store/cells.h). */
static uint64_t latest_clock; /* of the far-reaching changes */
static uint64_t group_clocks[JN_GROUPS];

void races_begin(void)
{
    latest_clock = 0;
    memset(group_clocks, 0, sizeof group_clocks);
}

static size_t path_count(const call *c)
{
    return c->kind == LINK || c->kind >= RENAME ? 2 : 1;
}

void races_look_up(call *c)
{
    for (size_t i = 0; c->is_by_name && i < path_count(c); i++) {
        char directory[PATH_BYTES];

        memcpy(directory, c->paths[i], sizeof directory);
        *strrchr(directory, '/') = '\0';
        const uint32_t parent = fs_find(directory);

        c->parents[i] = S_ISDIR(the.fs.nodes[parent].mode) ? parent : 0;
        c->nodes[i] = fs_find(c->paths[i]);
    }
}

bool races_pick_loser(call *c)
{
    const bool creates = c->kind >= CREATE && c->kind <= SYMLINK;

    if (c->kind == CREATE && S_ISREG(the.fs.nodes[c->nodes[0]].mode) && one_in(2)) { /* O_TRUNC */
        c->kind = RESIZE;
        c->offset = 0;
        return true;
    }
    if (creates && c->nodes[0] == 0 && one_in(8)) { /* in a directory that is yet to be made */
        (void)snprintf(c->paths[0] + strlen(c->paths[0]), 3, "/%c", c->names[0][0]);
        c->parents[0] = 0;
    }
    c->is_futile = c->parents[0] == 0 || (c->nodes[0] != 0) == creates;
    return c->is_futile;
}

static jn_effect effect_on(const call *c, size_t i)
{
    if (c->kind == RESIZE && c->is_by_name) {
        return JN_EFFECT_RESIZES;
    }
    if (c->kind == CHMOD) {
        return JN_EFFECT_MARKS;
    }
    if (c->kind == LINK && (i == 0 || c->nodes[1] != 0)) {
        return JN_EFFECT_NONE;
    }
    return c->is_futile || c->kind < CREATE ? JN_EFFECT_NONE : JN_EFFECT_REPLACES;
}

static jn_reading reading_of(const call *c, size_t i, jn_recorder *recorder)
{
    jn_entry change = {.flags = c->kind == APPEND ? JN_APPEND : 0, .offset = c->offset, .length = c->length};

    if (c->is_by_name) {
        return jn_reading_by_name(&c->before[i], c->effects[i]);
    }
    if (c->kind == RESIZE) {
        change = (jn_entry){.flags = JN_RESIZE, .offset = c->offset, .length = JN_END};
    }
    return jn_reading_by_change(recorder, &c->before[i], &change);
}

void races_find_needs(call *c, jn_recorder *recorder, uint32_t rank)
{
    c->needs = (jn_needs){0};
    for (size_t i = 0; !c->is_counted && i < path_count(c); i++) {
        jn_spot spot;

        c->before[i] = fs_spot(c->paths[i], &spot)->state;
        c->effects[i] = effect_on(c, i);
        jn_need_file(&c->needs, c->nodes[i], rank, reading_of(c, i, recorder));
        if (c->is_by_name || !jn_knows_id(recorder, &spot.state)) {
            jn_need_name(&c->needs, &model_files, 0, &spot, c->effects[i]);
        }
    }
    if (c->kind >= CREATE && c->kind <= SYMLINK && !c->is_futile) {
        jn_need_creation(&c->needs, c->kind == CREATE ? S_IFREG : 0);
    }
    if (c->is_futile ? c->parents[0] == 0 : moves_directory(c)) {
        jn_need_all(&c->needs, !c->is_futile);
    }
}

void races_receive_clock(const call *c, uint64_t *clock)
{
    if (c->needs.count == 0) {
        return;
    }
    *clock = jn_max(*clock, latest_clock);
    for (uint32_t group = 0; group < JN_GROUPS; group++) {
        if ((c->needs.groups >> group & 1U) != 0) {
            *clock = jn_max(*clock, group_clocks[group]);
        }
    }
}

void races_send_clock(const call *c, uint64_t clock)
{
    for (const jn_need *need = c->needs.items; need < c->needs.items + c->needs.count; need++) {
        uint64_t *latest = c->needs.is_far_reaching ? &latest_clock : &group_clocks[jn_group_of(need->first)];

        if (need->is_exclusive) {
            *latest = jn_max(*latest, clock);
        }
    }
}

void races_note_result(const call *c, jn_recorder *recorder)
{
    for (size_t i = 0; c->kind >= LINK && i < path_count(c); i++) {
        const jn_state *now = &SPOT(c->paths[i])->state;

        if (c->effects[i] == JN_EFFECT_REPLACES && !jn_has_effect(c->effects[i], &c->before[i], now)) {
            (void)jn_note_unchanged(recorder, c->paths[i], &c->before[i]);
        }
    }
}
