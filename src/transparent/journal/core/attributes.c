/* Gives a node the attributes and the reserved blocks that it had at the snapshot, in phase 4 of an
 * undo (apply.c).
 *
 * Both are payloads, which only the driver understands. A JN_MODE has the old values of the
 * attributes that a call was about to change, or of all before a removal. The oldest value of each
 * is the snapshot's, so the driver gets all payloads in their order. The oldest JN_FILE has the
 * reserved blocks. Journals before version 4 have neither payload. */
#include "transparent/journal/core/plan.h"

#include "foundation/os/host/attributes.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static bool has_attributes(const jn_item *item)
{
    return item->entry.kind == JN_MODE && item->entry.payload_bytes > 0;
}

size_t jn_attribute_bytes(const jn_plan *plan, const jn_node *node)
{
    size_t bytes = 0;

    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        bytes += has_attributes(&plan->items[at]) ? plan->items[at].entry.payload_bytes : 0;
    }
    return plan->files->set_attributes != NULL ? bytes : 0;
}

int jn_restore_attributes(const jn_plan *plan, const jn_node *node, const char *path)
{
    char *joined = malloc(jn_attribute_bytes(plan, node) + 1);
    size_t bytes = 0;

    if (joined == NULL) {
        return ENOMEM;
    }
    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        const jn_item *item = &plan->items[at];

        if (has_attributes(item)) {
            memcpy(joined + bytes, item->text, item->entry.payload_bytes);
            bytes += item->entry.payload_bytes;
        }
    }
    const int failure = plan->files->set_attributes(plan->files->context, path, joined, bytes);

    free(joined);
    return failure;
}

/* Nothing is released of a file to which other jobs may be appending. */
int jn_restore_reserved(const jn_plan *plan, const jn_node *node, const char *path)
{
    const jn_files *files = plan->files;

    for (uint32_t at = node->first_item; files->set_reserved != NULL && at != 0; at = plan->items[at].next) {
        const jn_item *item = &plan->items[at];

        if (item->entry.kind == JN_FILE && item->entry.payload_bytes > 0) {
            return files->set_reserved(files->context, path, item->text, item->entry.payload_bytes,
                                       !jn_is_appended(node));
        }
    }
    return 0;
}

/* The copy keeps the flags that its directory has given it. With the quota project of the original,
 * it could not be renamed there. */
int jn_copy_attributes(const jn_plan *plan, const char *from, const char *to)
{
    const jn_files *files = plan->files;
    size_t own = 0;
    size_t bytes = 0;

    if (files->read_attributes == NULL) {
        return 0;
    }
    int failure = files->read_attributes(files->context, to, CAIRN_ATTRIBUTE_FLAGS, plan->buffer, plan->sample, &own);

    if (failure == 0) {
        failure = files->read_attributes(files->context, from, NULL, plan->buffer + own, plan->sample - own, &bytes);
    }
    if (failure == 0) {
        failure = files->set_attributes(files->context, to, plan->buffer, own + bytes);
    }
    bytes = failure == 0 ? files->read_reserved(files->context, from, plan->buffer, plan->sample) : 0;
    return bytes > 0 ? files->set_reserved(files->context, to, plan->buffer, bytes, false) : failure;
}
