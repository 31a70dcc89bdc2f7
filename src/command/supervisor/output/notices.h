/* Slurm appends a line to a job's log when it interrupts the job. One long job would have no such
 * line, so it is removed while it is at the log's end, where no other byte has to move. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_NOTICES_H
#define CAIRN_SUPERVISOR_OUTPUT_NOTICES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The offset of the notices about job `id` with which a text ends, or else the text's length. With
 * `needs_cause`, the notice of a plain scancel does not count. */
size_t cairn_notices_find(const char *text, const char *id, bool needs_cause);
/* Removes them from a file, but nothing before `from`, and only if no other job can append
 * meanwhile. `id` may be NULL. The caller must hold no lock of the file. */
void cairn_notices_remove(int fd, const char *id, bool needs_cause, uint64_t from);

#endif
