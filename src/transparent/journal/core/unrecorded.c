/* Finds the names that the job has made in its new directories, and whose entries were lost.
 *
 * A rank syncs only the first new name in a directory that it has made (note_names.c). That JN_NAME has
 * JN_OMITTED, and is the directory's *opener*. If the rank's host has failed, the entries of later
 * names may be missing. Every name that can be one of them then gets a changed slot without a target,
 * as if its entry were there. No entry explains what such a slot holds, so the undo saves that for the
 * user before it removes the name (unclaimed.c).
 *
 * A name is another job's, and stays, if its times show that it is older than the rank's last entry or
 * younger than its lease, or if something is still writing to it. */
#include "transparent/journal/core/plan.h"

#include <errno.h>
#include <stdlib.h>

/* The directory must have an opener. */
static const jn_source *maker_of(const jn_plan *plan, uint32_t directory)
{
    return &plan->sources[plan->items[plan->nodes[directory].opener].source];
}

/* A lost entry follows the last one that the journal has, but the clocks of hosts differ. */
static bool is_after_entries(const jn_source *maker, int64_t time)
{
    return time >= maker->last_stamp - JN_SLACK;
}

static void take_for_new(jn_plan *plan, uint32_t at)
{
    jn_slot *slot = &plan->slots[at];
    jn_node *directory = &plan->nodes[slot->parent];

    slot->is_changed = directory->has_changed_slot = true;
    slot->first_name = directory->opener;
    slot->last_item = slot->last_item != 0 ? slot->last_item : directory->opener;
    slot->lost_until = jn_later(slot->lost_until, jn_deadline(maker_of(plan, slot->parent)));
}

void jn_follow_omissions(jn_plan *plan, const jn_item *item)
{
    const jn_entry *entry = &item->entry;
    const jn_source *source = &plan->sources[item->source];
    const jn_slot *slot = &plan->slots[item->slot];
    const jn_source *maker = plan->nodes[slot->parent].opener != 0 ? maker_of(plan, slot->parent) : source;

    if (maker != source && !slot->is_changed && entry->node.volume != 0 &&
        is_after_entries(maker, (int64_t)jn_min(entry->stamp, JN_END))) {
        take_for_new(plan, item->slot);
    }
    if (entry->kind == JN_NAME && (entry->flags & JN_OMITTED) != 0 && source->is_distant && !source->is_ended) {
        plan->nodes[slot->parent].opener = (uint32_t)(item - plan->items);
    }
}

typedef struct search {
    jn_plan *plan;
    uint32_t directory;
    const char *path;
    int failure;
} search;

/* The program may have set any time of modification, and a copy has a new time of change. */
static bool may_be_makers(const search *s, const char *path, const jn_state *state)
{
    const jn_plan *plan = s->plan;
    const jn_source *maker = maker_of(plan, s->directory);
    const jn_id id = jn_id_of(plan->nodes[s->directory].id, state);
    /* A rename need not set the time of change. */
    const bool is_late_enough =
        plan->nodes[jn_table_get(&plan->by_id, id.volume, id.inode)].is_born || is_after_entries(maker, state->ctime);
    const bool is_in_time =
        is_late_enough && (state->ctime <= jn_deadline(maker) || state->mtime <= jn_deadline(maker));

    return is_in_time && (plan->is_in_flux == NULL || !plan->is_in_flux(plan->context, path, state));
}

/* Returns 0 or an errno. */
static int add_slot(const search *s, const char *name)
{
    jn_plan *plan = s->plan;
    char *own_name = jn_copy(name);
    const uint32_t at = own_name != NULL ? jn_slot_of(plan, s->directory, own_name, true) : 0;

    if (at != 0 && plan->slots[at].name == own_name) {
        plan->slots[at].own_name = own_name;
    } else {
        free(own_name);
    }
    if (at != 0) {
        take_for_new(plan, at);
    }
    return at != 0 ? 0 : ENOMEM;
}

static bool examine_name(void *argument, const char *name)
{
    search *s = argument;
    const jn_files *files = s->plan->files;
    const jn_slot *slot = &s->plan->slots[jn_slot_of(s->plan, s->directory, name, false)];

    if (slot->is_changed || slot->seen != 0) { /* the entries say whose it is */
        return true;
    }
    char *path = jn_join(s->path, name);
    jn_state state = {0};

    s->failure = path == NULL ? ENOMEM : files->look(files->context, path, true, &state);
    if (s->failure == 0 && state.mode != 0 && may_be_makers(s, path, &state)) {
        s->failure = add_slot(s, name);
    }
    free(path);
    return s->failure == 0;
}

bool jn_find_unrecorded(jn_plan *plan, uint32_t directory)
{
    if (plan->nodes[directory].opener == 0) {
        return true;
    }
    char *path = jn_node_path(plan, directory);
    search s = {.plan = plan, .directory = directory, .path = path};
    const int failure = path == NULL ? ENOMEM : plan->files->list(plan->files->context, path, examine_name, &s);

    return jn_end_step(plan, failure != 0 ? failure : s.failure, "list", path);
}
