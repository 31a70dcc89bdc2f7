/* What the commands share: reporting errors, printing JSON, and finding the snapshot that is meant. */
#ifndef CAIRN_CLI_COMMON_H
#define CAIRN_CLI_COMMON_H

#include "foundation/base/json.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/path.h"
#include "foundation/usage/usage.h"
#include "protocols/snapshot/store/store.h"

/* Prints "cairn: COMMAND: message" and a pointer to --help on stderr. Returns CAIRN_EXIT_USAGE. */
int cairn_cli_usage_error(const char *command, const char *format, ...) CAIRN_PRINTF(2, 3);
/* Prints "cairn: COMMAND: message" on stderr. Returns the exit status that belongs to the error. */
int cairn_cli_fail(const char *command, const cairn_error *error);

/* Writes a step as text: "12", or "-" if the program counts none. */
void cairn_cli_step(char text[24], uint64_t step);
json_t *cairn_cli_json_step(uint64_t step);
/* Prints and frees `value`. NULL, from a failed allocation, is an error. Returns the exit status. */
int cairn_cli_print_json(const char *command, json_t *value);

/* The directories that a command without a DIR may mean: CAIRN_DIR if that is set, or else each
 * ./cairn-* that holds a run, or else those of `cairn sbatch` in ./.cairn. Free them with cairn_names_free. */
cairn_names cairn_cli_default_dirs(void);
#define CLI_DEFAULT_DIR_HELP "Without DIR, it is CAIRN_DIR, or else the only run in ./cairn-* or ./.cairn."
/* The only one of them. If there is none or several, reports that and returns false; the command
 * then exits with CAIRN_EXIT_USAGE. */
bool cairn_cli_default_dir(const char *command, char dir[CAIRN_PATH_BYTES]);
/* The same, but of several runs only those count that are running, or that can be resumed. */
bool cairn_cli_running_dir(const char *command, char dir[CAIRN_PATH_BYTES]);
bool cairn_cli_resumable_dir(const char *command, char dir[CAIRN_PATH_BYTES]);

/* If the argument is the id of a Slurm job with a DIR, and no directory has that name, returns that
 * DIR, which stays valid. Otherwise returns the argument, which may be NULL. */
char *cairn_cli_job_dir(const char *argument);
/* Whether `cairn sbatch` has prepared DIR for a run that has not begun. If so, `why` explains
 * that. */
bool cairn_cli_is_queued(const char *dir, cairn_error *why);

/* Resolves an argument that is a job's id, DIR, DIR/snapshots or DIR/snapshots/000007. *number is 0
 * if it names no snapshot; with `number` NULL it must name none. On failure, reports it and returns
 * false. */
bool cairn_cli_locate(const char *command, const char *argument, char dir[CAIRN_PATH_BYTES], uint64_t *number);
/* The same for a DIR alone, which is the default one if `argument` is NULL. Returns -1 to continue,
 * or the exit status. */
int cairn_cli_dir_operand(const char *command, const char *argument, char dir[CAIRN_PATH_BYTES]);
/* If the run has files that only its owner can read, and this is another user, says whose it is. */
void cairn_cli_explain_private(const char *command, const char *dir);
/* Parses decimal digits as a number from 1 to `max`. */
bool cairn_cli_number(const char *text, uint64_t max, uint64_t *number);

/* The command line of show and verify: [--json] [DIR] [NUMBER] | DIR/snapshots/NUMBER. */
typedef struct cli_snapshot {
    char dir[CAIRN_PATH_BYTES];
    uint64_t number; /* 0: none was named */
    bool json;
    bool release; /* of keep */
    bool journal; /* of show */
} cli_snapshot;

/* Returns -1 to continue, or the exit status after --help or a reported error. */
int cairn_cli_which(const cairn_usage *usage, int argc, char **argv, cli_snapshot *which);

/* Reads DIR/run.json. If there is none, *record is NULL and the call succeeds. */
cairn_status cairn_cli_run_record(const char *dir, cairn_run_record **record, cairn_error *error);

#endif
