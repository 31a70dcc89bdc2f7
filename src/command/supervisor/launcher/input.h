/* Standard input for rank 0. Every launch reads it from the beginning, and so does a replacement of
 * rank 0. It is a file, which is reopened and so never consumed, or a copy in DIR that grows
 * (supervisor/stdin/stream.h). supervisor/stdin/choice.h decides which. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_INPUT_H
#define CAIRN_SUPERVISOR_LAUNCHER_INPUT_H

#include "command/supervisor/launcher/program.h"
#include "command/supervisor/stdin/stream.h"
#include "foundation/base/checksum.h"
#include "foundation/rundir/invocation.h"
#include "foundation/rundir/stdin/reference.h"

#include <sys/types.h>

typedef struct cairn_job_input {
    int file;                                    /* -1: the input is empty, or a stream */
    off_t offset;                                /* where the input begins in the file */
    cairn_input_stream *stream;                  /* or NULL */
    char copy[CAIRN_PATH_BYTES];                 /* a copy of the file in DIR, or "" */
    char reference[CAIRN_INPUT_REFERENCE_BYTES]; /* CONFIG_INPUT, or "" */
    char digest[CAIRN_DIGEST_TEXT_BYTES];        /* stands for a stream in run.json; "": the file's */
    bool is_unknown;                             /* it has not been compared with the run's */
    bool is_edited;                              /* the job reads the run's copy instead (stdin/edited.h) */
    cairn_input_copy earlier;                    /* has what was consumed before the run was chosen */
} cairn_job_input;

/* The checksum of the input as it is now, for the run's identity; "": unknown. */
void cairn_job_input_digest(const cairn_job_input *input, char digest[static CAIRN_DIGEST_TEXT_BYTES]);
/* Writes a durable copy, which may be torn after a failure. */
cairn_status cairn_job_input_keep(const cairn_job_input *input, const char *path, cairn_error *error);
/* Makes a link in place of such a copy if the disk has no space for one. Returns whether it has. */
bool cairn_job_input_link(const cairn_job_input *input, const char *path);
/* Enters the input in the invocation: its path, or if it has none and `may_copy`, a copy in DIR. */
cairn_status cairn_job_input_remember(const cairn_job_input *input, const char *dir, bool may_copy,
                                      cairn_invocation *invocation, cairn_error *error);
/* Makes the input available to a replacement of rank 0. Call it with the lock on DIR. */
void cairn_job_input_share(cairn_job_input *input, const char *dir, cairn_console *console);
/* The same for cairn-rank, on this host or on any. */
cairn_status cairn_job_input_publish(cairn_job_input *input, const char *dir, bool is_local, cairn_error *error);
/* Returns a new descriptor at the beginning of the input, or -1 if the input is empty. */
int cairn_job_input_open(const cairn_job_input *input);
void cairn_job_input_release(cairn_job_input *input);

#endif
