/* Writes that a grant counts: a rank makes them without the recorder, which learns of them when the
 * grant is closed. After a kill the undo reads the grant instead, to the same effect. */
#include "world.h"

#include <string.h>

void grant_open(grant *t, const jn_recorder *recorder, uint32_t file, uint32_t inode)
{
    const uint64_t from = recorder->known[file].last.offset;

    jn_find_terms(recorder, file, &t->terms);
    if (the.has_grants && t->terms.kind != JN_GRANT_NONE) {
        t->inode = inode;
        t->file = file;
        t->is_open = true;
        t->next = from;
        t->granted = (jn_granted){.run_count = 1, .runs[0].range = {from, from}};
    }
}

bool grant_pick(grant *t, uint64_t length, uint64_t size)
{
    const uint64_t end = t->granted.runs[t->granted.run_count - 1].range.to;

    t->next = t->terms.kind == JN_GRANT_APPENDS || one_in(2) ? end : below(size + 4);
    for (uint32_t i = 0; i < t->terms.bar_count; i++) {
        if (t->next < t->terms.bars[i].to && t->terms.bars[i].from < t->next + length) {
            return false;
        }
    }
    return t->granted.run_count < JN_GRANT_RUNS && (t->next >= end || t->terms.kind == JN_GRANT_ANYWHERE);
}

void grant_announce(grant *t, uint64_t length)
{
    t->granted.pending = (jn_range){t->next, t->next + length};
    t->granted.time = the.now;
}

void grant_count(grant *t, const char *data)
{
    const jn_range made = t->granted.pending;
    jn_run *run = &t->granted.runs[t->granted.run_count - 1];

    if (made.from != run->range.to) {
        run = &t->granted.runs[t->granted.run_count++];
        run->range.from = made.from;
    }
    memcpy(t->data + (made.from - run->range.from), data, made.to - made.from);
    run->range.to = t->next = made.to;
    run->digest = model_files.digest(t->data, jn_min(made.to - run->range.from, the.limits.sample));
    t->granted.pending = (jn_range){0};
}

/* A kill cannot come in between, since the grant holds the run until the entry does. */
void grant_close(grant *t, jn_recorder *recorder)
{
    const int64_t steps_left = the.steps_left;

    if (t->is_open) {
        the.steps_left = -1;
        jn_note_granted(recorder, t->file, &t->granted);
        if (jn_has_pending(&t->granted)) {
            jn_finish(recorder, t->file, JN_UNKNOWN);
        }
        the.steps_left = steps_left;
    }
    *t = (grant){0};
}
