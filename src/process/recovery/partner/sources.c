/* What a READY says of copies: which host a rank is on, and where its process got its state. */
#include "base/text.h"
#include "process/recovery/partner/parts.h"
#include "process/recovery/recover_parts.h"

#include <stdio.h>
#include <string.h>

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
    c->sources[p->ranks[p->self]] = c->source;
}

void cairn_copies_resumed(cairn_process *p)
{
    if (p->copies != NULL) {
        p->copies->brought = 0;
    }
}

void cairn_copies_tell(const cairn_process *p, ready_report *report)
{
    const copies *c = p->copies;

    if (c != NULL) {
        report->host = c->host[p->ranks[p->self]];
        report->source = c->source;
    }
}

void cairn_copies_heard(cairn_process *p, uint32_t rank, const ready_report *report)
{
    copies *c = p->copies;

    if (c != NULL && report->host != 0) {
        c->host[rank] = report->host;
        c->sources[rank] = report->source;
    }
}

static void append_source(char *text, size_t bytes, uint32_t source)
{
    if (source == CAIRN_FROM_GROUP) {
        (void)cairn_text_append(text, bytes, "from the memory of its group");
    } else if (source >= CAIRN_FROM_MEMORY) {
        (void)cairn_text_append(text, bytes, "from the memory of process %u", source - CAIRN_FROM_MEMORY);
    } else {
        (void)cairn_text_append(text, bytes, "from its %s", source == CAIRN_FROM_FILE ? "file" : "own memory");
    }
}

void cairn_copies_sources(const cairn_process *p, const uint32_t *before, char *text, size_t bytes)
{
    const copies *c = p->copies;
    const rc_view *view = rc_current(p->recovery->core);
    uint32_t total = 0;

    text[0] = '\0';
    for (uint32_t k = 0; c != NULL && k < p->count; k++) {
        total += view->carrier[k] != before[k];
    }
    for (uint32_t k = 0; total > 0 && k < p->count && bytes - strlen(text) > 80; k++) {
        if (view->carrier[k] == before[k]) {
            continue;
        }
        (void)cairn_text_append(text, bytes, "%s", text[0] == '\0' ? " (" : "; ");
        if (total > 1) {
            (void)cairn_text_append(text, bytes, "%u ", k);
        }
        append_source(text, bytes, c->sources[view->carrier[k]]);
    }
    if (text[0] != '\0') {
        (void)cairn_text_append(text, bytes, ")");
    }
}
