/* The subcommands of `cairn`: one function a command, called with argv[0] = the command's name; it returns the exit
 * code. */
#ifndef CAIRN_CLI_CLI_H
#define CAIRN_CLI_CLI_H

#include "foundation/usage/usage.h"

int cairn_cli_run(int argc, char **argv);
/* `cairn [OPTIONS] COMMAND`, with all of the program's arguments. `commands` are the names of
 * Cairn's own, and end with NULL. */
int cairn_cli_front(int argc, char **argv, const char *const *commands);
int cairn_cli_run_step(int argc, char **argv); /* not in the help */
int cairn_cli_resume(int argc, char **argv);
int cairn_cli_sbatch(int argc, char **argv);
int cairn_cli_qsub(int argc, char **argv);
int cairn_cli_slurm_job(int argc, char **argv); /* not in the help */
int cairn_cli_status(int argc, char **argv);
int cairn_cli_snapshot(int argc, char **argv);
/* Within a job: asks for a snapshot of it, waits for up to `timeout` seconds, and prints nothing.
 * Returns true if that time has passed, or if a hold has prevented the snapshot. */
bool cairn_cli_snapshot_is_put_off(double timeout);
/* Asks for a snapshot of the run in `dir` and of its steps, waits for that, and prints nothing. */
bool cairn_cli_snapshot_succeeds(const char *dir, double timeout);
int cairn_cli_rehearse(int argc, char **argv);
int cairn_cli_check(int argc, char **argv);
int cairn_cli_report(int argc, char **argv);
int cairn_cli_debug(int argc, char **argv);
int cairn_cli_list(int argc, char **argv);
int cairn_cli_show(int argc, char **argv);
int cairn_cli_verify(int argc, char **argv);
int cairn_cli_keep(int argc, char **argv);
int cairn_cli_prune(int argc, char **argv);
int cairn_cli_stop(int argc, char **argv);
int cairn_cli_hold(int argc, char **argv);
int cairn_cli_ls(int argc, char **argv);
int cairn_cli_rm(int argc, char **argv);
int cairn_cli_tail(int argc, char **argv);

/* What they take. */
extern const cairn_usage cairn_run_usage, cairn_resume_usage, cairn_status_usage, cairn_snapshot_usage,
    cairn_list_usage, cairn_show_usage, cairn_verify_usage, cairn_keep_usage, cairn_prune_usage, cairn_stop_usage,
    cairn_rehearse_usage, cairn_check_usage, cairn_report_usage, cairn_sbatch_usage, cairn_qsub_usage, cairn_ls_usage,
    cairn_rm_usage, cairn_tail_usage, cairn_hold_usage, cairn_debug_usage;

#endif
