/* The DIR of a start. A command resumes its own unfinished run, wherever that is. If it has none, it
 * takes the usual DIR (run/default_dir.h), unless another command runs there or has saved work
 * there. Then it takes that name with a hash of the command appended. */
#ifndef CAIRN_CLI_RUNS_CHOICE_H
#define CAIRN_CLI_RUNS_CHOICE_H

#include "command/cli/run/settings.h"
#include "command/cli/runs/command.h"
#include "foundation/os/path.h"

typedef struct runs_choice {
    run_settings *settings;
    runs_command command;
    char usual[CAIRN_PATH_BYTES]; /* "": the user has given a DIR */
    char dir[CAIRN_PATH_BYTES];
    cairn_lock *lock; /* keeps other commands from choosing DIR until it shows whose it is */
    bool has_made_dir;
    cairn_likeness answer;     /* of the user, about a run that may be the command's; RUNS_DOUBTFUL: none */
    cairn_strings job;         /* the command in the spelling of the run that it continues, if that differs */
    char run[CAIRN_RUN_BYTES]; /* that has been launched, or "" */
    bool may_overwrite;        /* the files of stopped runs; a requeued job has nobody to ask */
} runs_choice;

/* Gives the settings their DIR, or checks the one that they have. They point into the choice
 * afterwards. Returns RUN_CONTINUE or an exit status; call runs_choice_end in either case. */
int runs_choice_begin(runs_choice *choice, run_settings *settings);
/* Removes a DIR that is of no further use, and frees the choice. */
void runs_choice_end(runs_choice *choice, int exit_status);

#endif
