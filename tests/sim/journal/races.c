/* Programs that race for names. Nothing but the journal's turns keeps their calls apart or carries a
 * clock between them, and the kernel looks a path up only when it makes the call. */
#include "call.h"

#include <string.h>

#define CHANGES_KEPT 64

/* What a call has done to a name in its turn. */
typedef struct past_change {
    char path[PATH_BYTES];
    uint64_t clock;
    bool frees_node;
} past_change;

/* As in store/cells.h. */
static uint64_t latest_clock; /* of the far-reaching changes */
static uint64_t group_clocks[JN_GROUPS];

static past_change changes[CHANGES_KEPT]; /* the latest ones */
static size_t change_count;

void races_begin(void)
{
    latest_clock = 0;
    change_count = 0;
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

static bool is_below(const char *path, const char *directory)
{
    return strncmp(path, directory, strlen(directory)) == 0 && path[strlen(directory)] == '/';
}

/* The properties `order` and `turn` go by paths alone, and so are independent of core/needs.c. */
static bool depends_on(const call *c, const past_change *past)
{
    bool depends = past->frees_node && c->kind >= CREATE && c->kind <= SYMLINK;

    for (size_t i = 0; i < path_count(c); i++) {
        const bool is_on_way = is_below(c->paths[i], past->path);
        const bool is_moved = moves_directory(c) && is_below(past->path, c->paths[i]);

        depends |= strcmp(c->paths[i], past->path) == 0 || (!c->is_futile && (is_on_way || is_moved));
    }
    return depends;
}

static bool changes_name_or_directory_of(const call *c, const call *other)
{
    bool does = false;

    for (size_t i = 0; i < path_count(c); i++) {
        for (size_t j = 0; c->effects[i] != JN_EFFECT_NONE && j < path_count(other); j++) {
            const char *path = other->paths[j];

            does |= strcmp(path, c->paths[i]) == 0 ||
                    (is_below(path, c->paths[i]) && strrchr(path, '/') == path + strlen(c->paths[i]));
        }
    }
    return does;
}

static bool has_turn_by_name(const call *c)
{
    return c->is_by_name && c->needs.count > 0;
}

void races_check_apart(const call *a, const call *b)
{
    if (has_turn_by_name(a) && has_turn_by_name(b) &&
        (changes_name_or_directory_of(a, b) || changes_name_or_directory_of(b, a))) {
        fail("turn", "calls on %s and %s have their turns at once", a->paths[0], b->paths[0]);
    }
}

void races_receive_clock(const call *c, uint64_t *clock)
{
    uint64_t received = latest_clock;

    if (c->needs.count == 0) {
        return;
    }
    for (uint32_t group = 0; group < JN_GROUPS; group++) {
        if ((c->needs.groups >> group & 1U) != 0) {
            received = jn_max(received, group_clocks[group]);
        }
    }
    for (size_t i = 0; c->is_by_name && i < jn_min(change_count, CHANGES_KEPT); i++) {
        if (changes[i].clock > received && depends_on(c, &changes[i])) {
            fail("order", "the call on %s does not follow the change of %s", c->paths[0], changes[i].path);
        }
    }
    *clock = jn_max(*clock, received);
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

void races_end_turn(call *c, uint64_t clock)
{
    races_send_clock(c, clock);
    for (size_t i = 0; has_turn_by_name(c) && i < path_count(c); i++) {
        if (c->effects[i] != JN_EFFECT_NONE && jn_has_effect(c->effects[i], &c->before[i], &SPOT(c->paths[i])->state)) {
            past_change *past = &changes[change_count++ % CHANGES_KEPT];

            memcpy(past->path, c->paths[i], sizeof past->path);
            past->clock = clock;
            past->frees_node = c->effects[i] == JN_EFFECT_REPLACES && c->before[i].mode != 0;
        }
    }
    c->needs.count = 0;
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
