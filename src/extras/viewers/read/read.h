/* Reading the traces of a run (trace/file.h). Ranks only write them, so this is not in libcairn. */
#ifndef CAIRN_TRACE_READ_READ_H
#define CAIRN_TRACE_READ_READ_H

#include "extras/viewers/analysis/past.h"
#include "protocols/trace/file.h"

/* One file. *labels: [TRACE_LABELS], free it; also free what the line points to, on error as
 * well. */
CAIRN_MUST_CHECK cairn_status cairn_trace_read_line(const char *path, const char *run, cairn_trace_line *line,
                                                    cairn_trace_label_text **labels, bool *wanted, cairn_error *error);

/* Moves the events of a role from a line that was read to *part, which may be empty. Take the
 * clients before the consensus. false: no memory. */
bool cairn_trace_take_role(cairn_trace_line *whole, cairn_trace_role role, cairn_trace_line *part);

/* All that is left of a run's traces. */
typedef struct cairn_trace_set {
    cairn_trace_line *lines;         /* by role, process and incarnation */
    cairn_trace_label_text **labels; /* [line_count] tables of TRACE_LABELS, owned by the programs' lines */
    uint32_t *keys;                  /* of all lines */
    uint32_t line_count;
} cairn_trace_set;

/* run: its id; files of other runs are left out. NULL: any. CAIRN_E_NOT_FOUND: there are none. */
CAIRN_MUST_CHECK cairn_status cairn_trace_read(cairn_trace_set *set, const char *dir, const char *run,
                                               cairn_error *error);
void cairn_trace_set_free(cairn_trace_set *set); /* safe on zeros */
/* Adds the messages that cross the cuts of a transparent run, before the roles are separated. false:
 * no memory. */
bool cairn_trace_add_crossing(cairn_trace_set *set);
/* Sets the `keys` of the set and of its lines. false: no memory. */
bool cairn_trace_find_keys(cairn_trace_set *set);

#endif
