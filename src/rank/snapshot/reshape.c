/* Regions that change after cairn_restore, and whether a restart can still load their snapshots.
 *
 * The next launch will protect what this one had protected when it called cairn_restore. So these
 * initial regions are remembered when they are dropped, and every snapshot is compared with them. A
 * program that looks at the stored layouts may adapt in any way, and gets no warning. */
#include "rank/snapshot/checkpoint_parts.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/notify.h"

#include <inttypes.h>
#include <string.h>

/* ---------------------------------------------------------------- layouts */

cairn_layout cairn_layout_of(const cairn_state *s, uint32_t old_count)
{
    cairn_layout layout = {.kind = s->kind, .type = s->type, .rank = s->rank, .old_count = old_count};

    memcpy(layout.name, s->name, sizeof layout.name);
    memcpy(layout.shape, s->shape, s->rank * sizeof *s->shape);
    if (s->kind == CAIRN_STATE_SLAB) {
        memcpy(layout.global_shape, s->global_shape, s->rank * sizeof *s->shape);
        memcpy(layout.offset, s->offset, s->rank * sizeof *s->shape);
    }
    return layout;
}

static void append_numbers(char text[CAIRN_LAYOUT_TEXT_BYTES], const char *before, const uint64_t *numbers,
                           uint32_t rank)
{
    for (uint32_t i = 0; i < rank; i++) {
        (void)cairn_text_append(text, CAIRN_LAYOUT_TEXT_BYTES, "%s%s%" PRIu64 "%s", i == 0 ? before : "",
                                i == 0 ? "[" : ", ", numbers[i], i + 1 == rank ? "]" : "");
    }
}

const char *cairn_layout_text(char text[CAIRN_LAYOUT_TEXT_BYTES], const cairn_state *s)
{
    static const char *const kinds[] = {"array", "replicated", "slab", "the bytes of callbacks", "a process image"};

    (void)snprintf(text, CAIRN_LAYOUT_TEXT_BYTES, "%s", kinds[s->kind]);
    if (s->kind <= CAIRN_STATE_SLAB) {
        (void)cairn_text_append(text, CAIRN_LAYOUT_TEXT_BYTES, " %s", cairn_type_text(s->type));
        append_numbers(text, "", s->shape, s->rank);
    }
    if (s->kind == CAIRN_STATE_SLAB) {
        append_numbers(text, " at ", s->offset, s->rank);
        append_numbers(text, " of ", s->global_shape, s->rank);
    }
    return text;
}

/* ---------------------------------------------------------------- resizing and tracking */

static bool is_array(const cairn_region *r)
{
    return r->state.kind == CAIRN_STATE_ARRAY || r->state.kind == CAIRN_STATE_REPLICATED;
}

cairn_status cairn_region_resize(cairn_region *region, const uint64_t *shape, void *data)
{
    cairn_process *p = region->process;

    cairn_enter(p);
    if (!is_array(region) || (shape == NULL && region->state.rank > 0)) {
        return cairn_say(p, CAIRN_E_INVALID, "cairn_region_resize: %s: needs a private or replicated array and a shape",
                         region->state.name);
    }
    const cairn_status status = cairn_region_place(region, NULL, NULL, shape, data);

    if (!p->checkpoint->restored_once) {
        memcpy(region->initial.shape, region->state.shape, sizeof region->initial.shape);
    }
    cairn_exit_call(p);
    return status;
}

cairn_status cairn_region_track(cairn_region *region, cairn_locate locate, void *context)
{
    cairn_process *p = region->process;

    cairn_enter(p);
    if (locate == NULL || (!is_array(region) && region->state.kind != CAIRN_STATE_SLAB)) {
        return cairn_say(p, CAIRN_E_INVALID, "cairn_region_track: %s: needs an array or a slab, and a function",
                         region->state.name);
    }
    region->locate = locate;
    region->context = context;
    region->initial.is_tracked = region->initial.is_tracked || !p->checkpoint->restored_once;
    cairn_exit_call(p);
    return CAIRN_OK;
}

cairn_status cairn_region_locate(cairn_region *r, const cairn_layout *wanted)
{
    if (r->locate == NULL) {
        return CAIRN_OK;
    }
    cairn_layout layout = wanted != NULL ? *wanted : cairn_layout_of(&r->state, r->process->count);
    void *data = r->data;

    cairn_registers_clean();
    const cairn_status status = r->locate(r->context, wanted != NULL, &layout, &data);

    if (status != CAIRN_OK) {
        return cairn_fail(&r->process->error, status, "state %s: the program cannot %s it: %s", r->state.name,
                          wanted != NULL ? "resize" : "locate", cairn_status_text(status));
    }
    return cairn_region_place(r, layout.global_shape, layout.offset, layout.shape, data);
}

/* ---------------------------------------------------------------- states that come and go */

void cairn_region_optional(cairn_region *region)
{
    region->is_optional = true;
    region->initial.is_optional = region->initial.is_optional || !region->process->checkpoint->restored_once;
}

bool cairn_region_loaded(const cairn_region *region)
{
    return region->is_loaded;
}

bool cairn_state_is_ignored(const cairn_process *p, const char *name)
{
    const region_index *index = &p->checkpoint->index;
    size_t i = 0;

    while (i < index->ignored_count && strcmp(index->ignored[i].text, name) != 0) {
        i++;
    }
    return i < index->ignored_count;
}

cairn_status cairn_ignore_stored(cairn_process *p, const char *name)
{
    region_index *index = &p->checkpoint->index;

    cairn_enter(p);
    if (name == NULL || strlen(name) > CAIRN_NAME_MAX) {
        return cairn_say(p, CAIRN_E_INVALID, "cairn_ignore_stored: not the name of a state");
    }
    if (!cairn_state_is_ignored(p, name)) {
        state_name *added = CAIRN_APPEND(index->ignored, index->ignored_count, index->ignored_capacity);

        if (added == NULL) {
            return cairn_say(p, CAIRN_E_NOMEM, "cairn_ignore_stored: %s", name);
        }
        (void)snprintf(added->text, sizeof added->text, "%s", name);
    }
    cairn_exit_call(p);
    return CAIRN_OK;
}

void cairn_on_restore(cairn_process *p, cairn_prepare prepare, void *context)
{
    cairn_enter(p);
    p->checkpoint->index.prepare = prepare;
    p->checkpoint->index.prepare_context = context;
    cairn_exit_call(p);
}

/* ---------------------------------------------------------------- what a restart can load */

/* How a protected region keeps the next launch from loading a snapshot; NULL: it does not. */
static const char *change_of(const cairn_process *p, const cairn_region *r)
{
    static const char reshaped[] = "has another type or shape than at";

    if (r->is_initial) {
        return r->initial.is_tracked || memcmp(r->initial.shape, r->state.shape, sizeof r->state.shape) == 0 ? NULL
                                                                                                             : reshaped;
    }
    if (cairn_region_find_dropped(p, r->state.name) != NULL) {
        return reshaped;
    }
    return cairn_state_is_ignored(p, r->state.name) ? NULL : "was protected after";
}

static void warn(cairn_process *p, uint64_t attempt, const cairn_region *r, const char *change)
{
    if (change != NULL && !p->checkpoint->index.warned) {
        p->checkpoint->index.warned = true;
        cairn_notify(CAIRN_WARNING,
                     "rank %" PRIu32 ": snapshot %" PRIu64 " cannot be loaded by a restart: state %s %s "
                     "cairn_restore; state that changes needs cairn_region_track or cairn_on_restore",
                     p->self, attempt, r->state.name, change);
    }
}

void cairn_regions_check(cairn_process *p, uint64_t attempt)
{
    const region_index *index = &p->checkpoint->index;

    if (index->has_asked || index->prepare != NULL) {
        return;
    }
    for (const cairn_region *r = p->checkpoint->regions; r != NULL; r = r->next) {
        warn(p, attempt, r, change_of(p, r));
    }
    for (const cairn_region *r = index->dropped; r != NULL; r = r->next) {
        warn(p, attempt, r, r->initial.is_optional ? NULL : "was dropped after");
    }
}
