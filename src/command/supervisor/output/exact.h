/* Joins the ranks' files of a step into one that outlives them. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_EXACT_H
#define CAIRN_SUPERVISOR_OUTPUT_EXACT_H

#include "command/supervisor/output/destination.h"

/* Replaces the file at `path` durably. The lines keep the order in which they were shown. `label`
 * may be NULL. */
cairn_status cairn_exact_write(cairn_destination *d, const char *label, const char *path, cairn_error *error);

#endif
