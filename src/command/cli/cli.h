/* The subcommands of `cairn`: one function a command, called with argv[0] = the command's name; it returns the exit
 * code. */
#ifndef CAIRN_CLI_CLI_H
#define CAIRN_CLI_CLI_H

#include "foundation/usage/usage.h"

int cairn_cli_run(int argc, char **argv);
int cairn_cli_resume(int argc, char **argv);
int cairn_cli_status(int argc, char **argv);
int cairn_cli_snapshot(int argc, char **argv);
int cairn_cli_rehearse(int argc, char **argv);
int cairn_cli_list(int argc, char **argv);
int cairn_cli_show(int argc, char **argv);
int cairn_cli_verify(int argc, char **argv);
int cairn_cli_keep(int argc, char **argv);
int cairn_cli_prune(int argc, char **argv);
int cairn_cli_stop(int argc, char **argv);
int cairn_cli_kv(int argc, char **argv);
int cairn_cli_data(int argc, char **argv);
int cairn_cli_trace(int argc, char **argv);
int cairn_cli_scale(int argc, char **argv);
int cairn_cli_serve(int argc, char **argv);
int cairn_cli_lab(int argc, char **argv);

/* What they take. */
extern const cairn_usage cairn_run_usage, cairn_list_usage, cairn_show_usage, cairn_verify_usage, cairn_prune_usage,
    cairn_stop_usage, cairn_data_usage, cairn_kv_usage, cairn_trace_usage, cairn_scale_usage, cairn_serve_usage,
    cairn_lab_usage, cairn_rehearse_usage;
extern const cairn_usage cairn_status_usage;
extern const cairn_usage cairn_resume_usage, cairn_snapshot_usage;
extern const cairn_usage cairn_keep_usage;

#endif
