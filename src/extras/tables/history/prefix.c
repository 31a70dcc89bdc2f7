/* Consistent prefix: each answer names a revision, and shows the store as it was then, with all
 * changes up to it and none after it. It may be old. */
#include "extras/tables/history/parts.h"

#include <stdio.h>

static void judge(history *h, const access *one, history_answer *answer)
{
    const action *by = &h->actions[one->action];
    const char *key = h->keys.texts[one->key];
    uint64_t then = by->writes ? by->revision - 1 : by->revision; /* before it wrote */
    size_t at = history_version(h, one->key, then);
    const version *newest = history_has_version(h, one->key, at) ? &h->versions[at - 1] : NULL;
    char texts[2][STAMP_TEXT];

    if (by->revision == HISTORY_UNDATED) {
        answer->verdict = HISTORY_UNDECIDED;
        (void)snprintf(answer->why, sizeof answer->why, "key %.200s is of a table whose changes have no common order",
                       key);
        return;
    }

    if (one->found && one->seen > then) {
        history_break(answer, "key %.200s was found as of revision %s in an answer that is of revision %s", key,
                      history_stamp(h, one->seen, texts[0]), history_stamp(h, then, texts[1]));
        history_blame(h, answer, one->action);
    } else if (newest != NULL && (one->found ? newest->revision > one->seen : !newest->deleted)) {
        history_break(answer, "an answer of revision %s lacks what became of key %.200s at revision %s",
                      history_stamp(h, then, texts[0]), key, history_stamp(h, newest->revision, texts[1]));
        history_blame(h, answer, newest->shown);
        history_blame(h, answer, one->action);
    }
}

void history_prefix(history *h, history_answer *answer)
{
    for (size_t i = 0; i < h->access_count && answer->verdict == HISTORY_KEPT; i++) {
        const access *one = &h->accesses[i];

        const action *by = &h->actions[one->action];

        if (one->reads && by->end != HISTORY_UNKNOWN && (!one->vague || by->revision == HISTORY_UNDATED)) {
            judge(h, one, answer);
        }
    }
}
