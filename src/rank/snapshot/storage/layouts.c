/* The states of the snapshot that is about to be loaded, as the program may ask for them. */
#include "rank/snapshot/storage/storage.h"

#include <stdlib.h>
#include <string.h>

/* The name is the first field of a layout, so this compares a name with a layout too. */
static int by_name(const void *left, const void *right)
{
    return strcmp(left, right);
}

void cairn_layouts_forget(cairn_process *p)
{
    stored_layouts *own = &p->checkpoint->storage->layouts;

    free(own->items);
    *own = (stored_layouts){0};
}

cairn_status cairn_layouts_note(cairn_process *p, const cairn_state *states, size_t count, uint32_t old_count)
{
    stored_layouts *own = &p->checkpoint->storage->layouts;

    cairn_layouts_forget(p);
    own->items = calloc(count + 1, sizeof *own->items);
    if (own->items == NULL) {
        return cairn_fail(&p->error, CAIRN_E_NOMEM, "the layouts of %zu states", count);
    }
    for (size_t i = 0; i < count; i++) {
        if (cairn_is_layer_state(p, states[i].name) || strcmp(states[i].name, CAIRN_FILE_STATE_NAME) == 0) {
            continue;
        }
        cairn_layout *layout = &own->items[own->count++];

        *layout = cairn_layout_of(&states[i], old_count);
        if (layout->kind == CAIRN_STATE_SLAB && old_count != p->count) {
            memset(layout->shape, 0, sizeof layout->shape);
            memset(layout->offset, 0, sizeof layout->offset);
        }
    }
    qsort(own->items, own->count, sizeof *own->items, by_name);
    return CAIRN_OK;
}

bool cairn_layouts_are_known(const cairn_process *p)
{
    return p->checkpoint->storage->layouts.items != NULL;
}

cairn_status cairn_layouts_ask(cairn_process *p)
{
    checkpoint *own = p->checkpoint;

    if (own->restored_once && !cairn_layouts_are_known(p)) {
        return cairn_fail(&p->error, CAIRN_E_STATE,
                          "cairn_stored_layout: call it before cairn_restore, or from a function of cairn_on_restore");
    }
    own->index.has_asked = true;
    return CAIRN_OK;
}

cairn_status cairn_layouts_get(cairn_process *p, const char *name, size_t index, cairn_layout *out)
{
    const stored_layouts *own = &p->checkpoint->storage->layouts;

    if (name == NULL && index >= own->count) {
        return cairn_fail(&p->error, CAIRN_E_NOT_FOUND, "only %zu states are stored", own->count);
    }
    const cairn_layout *found =
        name != NULL ? bsearch(name, own->items, own->count, sizeof *own->items, by_name) : &own->items[index];

    if (found == NULL) {
        return cairn_fail(&p->error, CAIRN_E_NOT_FOUND, "state %s is not stored", name);
    }
    *out = *found;
    return CAIRN_OK;
}
