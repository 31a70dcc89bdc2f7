/* What a run is computed from: its arguments, its standard input and its program. DIR/run.json has
 * the arguments, and checksums of the other two. A snapshot that is resumed with different input
 * gives an answer that belongs to neither input, so that is refused. A rebuilt program is usually
 * intended (a bug was fixed), and gets a warning. input_files/ has the files that a job reads.
 *
 * A transparent run has copies of its input and its program, and needs neither to be resumed. Its
 * identity includes the number of ranks. */
#ifndef CAIRN_SUPERVISOR_IDENTITY_H
#define CAIRN_SUPERVISOR_IDENTITY_H

#include "command/supervisor/launcher/input.h"
#include "foundation/base/checksum.h"
#include "foundation/base/pack.h"
#include "foundation/rundir/run_record.h"

typedef struct cairn_identity {
    const char *const *job;
    char input[CAIRN_DIGEST_TEXT_BYTES], program[CAIRN_DIGEST_TEXT_BYTES]; /* "": unknown */
    bool is_relaunch; /* the supervisor has launched the job before */
} cairn_identity;

/* Reads the program and the input as they are now. */
cairn_identity cairn_identity_of(const char *const *job, const cairn_program *program, const cairn_job_input *input);

/* Whether the start continues a job of `cairn sbatch`, slurm/cairn.sh or the server. */
bool cairn_identity_is_resubmitted(const cairn_run_options *options);
/* Whether the start is meant to continue the run in DIR, even if input files have changed. */
bool cairn_identity_means_to_resume(const cairn_run_options *options);

bool cairn_identity_same_arguments(const cairn_identity *identity, const cairn_run_record *record);
/* Prints that DIR, as `state` has it, has a run with other arguments, and all of those. */
void cairn_identity_print_other(const cairn_run_record *record, const char *dir, const char *state,
                                cairn_console *console);
/* Appends advice for a run whose invocation cannot be used: the `cairn run` that resumes it. */
void cairn_identity_advise_repeat(cairn_pack *text, const cairn_run_record *record, const char *dir);
/* Describes how the input differs from the record's, or returns NULL. */
const char *cairn_identity_input_difference(const cairn_identity *identity, const cairn_run_record *record);

/* CAIRN_E_STATE: the options cannot resume the record's run, because of --transparent or -n. */
cairn_status cairn_identity_check_mode(const cairn_run_record *record, const cairn_run_options *options,
                                       cairn_error *error);
/* Whether the input forbids resuming the record's run. */
bool cairn_identity_refuses_input(const cairn_identity *identity, const cairn_run_record *record,
                                  const cairn_run_options *options);

/* Enters the checksums in the record, and warns of differences. `has_state`: the next launch
 * resumes saved state. CAIRN_E_STATE: that state was computed from different input. */
cairn_status cairn_identity_enter(const cairn_identity *identity, cairn_run_record *record, bool has_state,
                                  const cairn_run_options *options, cairn_console *console, cairn_error *error);

#endif
