/* The mistakes that libcairnmpi finds in a program's use of MPI, on their way to `cairn run`.
 *
 * RUNDIR_FINDINGS has a line for each, whose fields are separated by tabs:
 *   mistake|warning|error KIND TEXT RANK FUNCTION SITE RANK FUNCTION SITE
 * The supervisor creates the file before each launch, because on NFS it would see a new name late.
 * Ranks append to it under a lock. */
#ifndef CAIRN_RUNDIR_FINDINGS_H
#define CAIRN_RUNDIR_FINDINGS_H

#include <stdbool.h>
#include <stdint.h>

typedef struct cairn_finding_call {
    uint32_t rank;
    const char *function; /* "": there is no such call */
    const char *site;     /* os/rank/site.h; "": unknown */
} cairn_finding_call;

typedef struct cairn_finding {
    bool is_warning;
    bool keeps_status; /* "error": the process has ended with a status of its own, which stands */
    const char *kind, *text;
    cairn_finding_call calls[2];
} cairn_finding;

void cairn_findings_clear(const char *dir);
/* Returns false if no supervisor has created the file, or it cannot be written. */
bool cairn_findings_append(const char *dir, const cairn_finding *finding);
/* Parses the next line of the file's contents in place, and moves *at past it. It skips lines that
 * are torn, and returns false at the end. */
bool cairn_findings_next(char **at, cairn_finding *finding);

#endif
