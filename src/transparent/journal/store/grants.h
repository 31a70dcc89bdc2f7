/* The table of grants (image/grants.h) as a file of the journal. It exists only while its segment
 * is written, or after that was ended by a kill. It then completes the segment's entries.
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

/* Returns false if the segment must do without. */
bool jn_create_grant_table(jn_grant_table *table, const char *directory, jn_name segment);
void jn_remove_grant_table(jn_grant_table *table, const char *directory, jn_name segment);
/* Before an undo, on each host: moves the tables that killed ranks have left there into the
 * journal. It takes those whose rank is `share` modulo `shares`. */
void jn_collect_grants(const char *directory, uint32_t share, uint32_t shares);
/* Processes with the same number find the same tables on their host. */
uint64_t jn_grants_domain(void);
/* Whether the segment has had a table that this host cannot read. */
bool jn_has_lost_grants(const char *directory, jn_name segment, const jn_header *header);

/* What had been written under a grant when it was in this state. */
void jn_read_grant(const cairn_grant *grant, uint64_t state, jn_granted *granted);
/* jn_read_entries, with the writes that only the table has. */
cairn_status jn_read_completed(const char *directory, jn_name name, const jn_header *header, bool may_be_torn,
                               jn_each each, void *context, cairn_error *error);

/* Between the two files: opens a segment's table for reading, or returns -1 with errno set. */
int jn_open_grant_table(char path[static CAIRN_PATH_BYTES], const char *directory, jn_name segment);

#endif
