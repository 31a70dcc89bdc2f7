/* The whole command to which a run belongs: its arguments, its standard input and the user's
 * variables. Nothing here consumes input, or writes to a DIR. */
#ifndef CAIRN_CLI_RUNS_COMMAND_H
#define CAIRN_CLI_RUNS_COMMAND_H

#include "command/cli/runs/variables.h"
#include "foundation/base/checksum.h"
#include "foundation/rundir/run_record.h"

/* Set the first four fields, and leave the others zero. */
typedef struct runs_command {
    const char *const *job;
    uint32_t ranks; /* of `cairn -n N`; otherwise 0 */
    bool takes_any_input;
    runs_variables variables;
    char input[CAIRN_DIGEST_TEXT_BYTES]; /* the checksum of a file, once it was needed */
    double silent_at;                    /* when the wait for a pipe ends */
    bool has_said_wait;
} runs_command;

/* Hashes of the arguments, and of as much of the rest as is known without waiting. */
uint64_t runs_command_hash_arguments(const runs_command *command);
uint64_t runs_command_hash_rest(runs_command *command);

/* These compare the command with that of the run in DIR, whose record this is. */
runs_difference runs_command_compare(runs_command *command, const char *dir, const cairn_run_record *record);
runs_difference runs_command_compare_arguments(const runs_command *command, const cairn_run_record *record);
runs_difference runs_command_compare_variables(const runs_command *command, const char *dir,
                                               const cairn_run_record *record);

/* For a command that is the record's, this adds its words to `job` in the spelling of the record.
 * Returns whether that differs, as sim.py does from ./sim.py. */
bool runs_command_spell_as(const runs_command *command, const cairn_run_record *record, cairn_strings *job);

#endif
