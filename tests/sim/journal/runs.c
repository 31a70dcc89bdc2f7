/* Writes that a tally counts: a rank makes them without the recorder, which learns of them when the
 * tally is closed. After a kill the undo reads the tally instead, to the same effect. */
#include "world.h"

#include <string.h>

void tally_open(tally *t, const jn_recorder *recorder, uint32_t file, uint32_t inode)
{
    const jn_known *known = &recorder->known[file];

    if (the.has_tallies && jn_may_run(known)) {
        *t = (tally){.inode = inode,
                     .file = file,
                     .is_open = true,
                     .appends = (known->last.flags & JN_APPEND) != 0,
                     .from = known->last.offset};
    }
}

void tally_announce(tally *t, uint64_t length)
{
    t->run.pending = length;
    t->run.time = the.now;
}

void tally_count(tally *t, const char *data)
{
    memcpy(t->data + t->run.length, data, t->run.pending);
    t->run.length += t->run.pending;
    t->run.pending = 0;
    t->run.digest = model_files.digest(t->data, jn_min(t->run.length, the.limits.sample));
}

/* A kill cannot come in between, since the tally holds the run until the entry does. */
void tally_close(tally *t, jn_recorder *recorder)
{
    const int64_t steps_left = the.steps_left;

    if (t->is_open) {
        the.steps_left = -1;
        jn_finish_run(recorder, t->file, &t->run);
        if (t->run.pending > 0) {
            jn_finish(recorder, t->file, JN_UNKNOWN);
        }
        the.steps_left = steps_left;
    }
    *t = (tally){0};
}
