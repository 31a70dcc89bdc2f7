/* A script's steps and background commands repeat their lines in another order after a rollback, so
 * a count cannot tell which are new. The lines that were shown beyond the reader's position are a
 * pool instead, from which each repeated line takes its equal.
 *
 * The recent lines up to `read` are kept in the order of the rank's file, and those from there to
 * `shown` are the pool. So the reader stays valid for a supervisor that can only count. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_POOL_H
#define CAIRN_SUPERVISOR_OUTPUT_POOL_H

#include "command/supervisor/output/recent.h"

typedef struct cairn_pool {
    bool is_on;
    bool has_looked_ahead; /* since the caller last cleared this */
    double hold_until;     /* for the other commands to repeat their lines too; 0: not yet */
    double new_since;      /* of the first new line after the last repeated one; 0: there is none */
} cairn_pool;

/* After a rollback. It is on if all of its lines are known, and are text. */
cairn_pool cairn_pool_begin(const cairn_recent_lines *recent, const cairn_output_reader *reader);

typedef enum cairn_pool_verdict {
    CAIRN_POOL_REPEATED, /* the reader has passed the line */
    CAIRN_POOL_NEW,      /* the same, and it is to be shown */
    CAIRN_POOL_UNDECIDED /* offer it again at hold_until */
} cairn_pool_verdict;

/* `line` is the next one of the file at `path`, with its newline. */
cairn_pool_verdict cairn_pool_offer(cairn_pool *pool, cairn_recent_lines *recent, cairn_output_reader *reader,
                                    const char *path, const char *line, size_t bytes, double now, bool may_hold);
/* Whether what is left is unlikely to come again, such as a failure's own lines. */
bool cairn_pool_is_stale(const cairn_pool *pool, double now);

#endif
