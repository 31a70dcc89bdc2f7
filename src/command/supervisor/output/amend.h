/* A file that others append to cannot be shortened. So that it loses no line when a repeat comes out
 * differently, the lines that it lacks are appended, and their first versions stay. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_AMEND_H
#define CAIRN_SUPERVISOR_OUTPUT_AMEND_H

#include "command/supervisor/output/destination.h"

/* Call it when the rank's reader has read the whole repeat. `label` may be NULL. It does nothing if
 * the file lacks the first versions, or they are very long. A failure to write lasts in `d`. */
void cairn_amend(cairn_destination *d, uint32_t rank, const char *label);

#endif
