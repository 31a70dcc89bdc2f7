/* The table of grants, as a file of the journal.
 *
 * With a *grant*, the agent in the program writes to a file without being stopped, and notes each
 * write in a table that it shares with the journal (image/grants.h, docs/internals/writes.md). The
 * writes reach the segment only when the grant ends. So after a kill, the table has the last
 * writes, and an undo needs it. It exists only while its segment is written, or after such a kill.
 *
 *   table.c    creates and removes it, and fetches it from a host
 *   grants.c   reads it */
#ifndef CAIRN_JOURNAL_STORE_GRANTS_H
#define CAIRN_JOURNAL_STORE_GRANTS_H

#include "transparent/image/grants.h"
#include "transparent/journal/core/grants.h"
#include "transparent/journal/store/segment.h"

#define JN_COLLECTED_KIND "granted" /* the copy of a table that was on a host */

typedef struct jn_grant_table {
    cairn_grants *shared; /* NULL: there is none */
    char on_host[128];    /* its path if the journal has only a link to it, and else "" */
} jn_grant_table;

/* The path of a segment's file of another kind. Returns `path`. */
const char *jn_sibling_path(char path[static CAIRN_PATH_BYTES], const char *directory, jn_name segment,
                            const char *kind);

/* Returns false if that fails. The segment then gets no grants. */
bool jn_create_grant_table(jn_grant_table *table, const char *directory, jn_name segment);
void jn_remove_grant_table(jn_grant_table *table, const char *directory, jn_name segment);
/* Before an undo, on each host: moves the tables that killed ranks have left there into the
 * journal. It takes those whose rank is `share` modulo `shares`. */
void jn_collect_grants(const char *directory, uint32_t share, uint32_t shares);
/* Processes with the same number find the same tables on their host. */
uint64_t jn_grants_domain(void);
/* Whether the segment has had a table that this host cannot read. */
bool jn_has_lost_grants(const char *directory, jn_name segment, const jn_header *header);

/* Reads what had been written under a grant when its field `state` had this value. */
void jn_read_grant(const cairn_grant *grant, uint64_t state, jn_granted *granted);
/* Works like jn_read_entries, but adds the writes that only the table has. */
cairn_status jn_read_completed(const char *directory, jn_name name, const jn_header *header, bool may_be_torn,
                               jn_each each, void *context, cairn_error *error);

/* For grants.c: opens a segment's table for reading, or returns -1 with errno set. */
int jn_open_grant_table(char path[static CAIRN_PATH_BYTES], const char *directory, jn_name segment);

#endif
