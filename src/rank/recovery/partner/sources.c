/* Where this process got its state in a recovery, for the message to the user. */
#include "foundation/base/text.h"
#include "rank/recovery/partner/parts.h"

void cairn_copies_from(cairn_process *p, uint64_t number, uint32_t source)
{
    copies *c = p->copies;

    if (c == NULL) {
        return;
    }
    if (source != CAIRN_FROM_OWN) {
        c->brought = number;
        c->brought_from = source;
    }
    c->source = c->brought == number ? c->brought_from : source;
}

uint32_t cairn_copies_source(const cairn_process *p)
{
    return p->copies == NULL ? CAIRN_FROM_FILE : p->copies->source;
}

void cairn_copies_resumed(cairn_process *p)
{
    if (p->copies != NULL) {
        p->copies->brought = 0;
    }
}

void cairn_copies_describe(uint32_t source, char *text, size_t capacity)
{
    if (source == CAIRN_FROM_GROUP) {
        (void)cairn_text_append(text, capacity, "from the memory of its group");
    } else if (source >= CAIRN_FROM_MEMORY) {
        (void)cairn_text_append(text, capacity, "from the memory of rank %u", source - CAIRN_FROM_MEMORY);
    } else {
        (void)cairn_text_append(text, capacity, "from its %s", source == CAIRN_FROM_FILE ? "file" : "own memory");
    }
}
