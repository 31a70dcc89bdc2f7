/* The parts of the translation. A file calls only those above it:
 *
 *   dialect_*.c    the options of each launcher
 *   dialect.c      finds a dialect, and its options
 *   call.c         parses the command line
 *   typed.c        makes a request of a command that the user has typed
 *   moved.c        the paths of a script that was moved, outside its view
 *   present.c      the present allocation, and the names of earlier ones
 *   survey.c       runs the script's launcher, with cairn-task for each program
 *   count.c        how many ranks a request means when hosts are lost
 *   command.c      the command line and the environment of a survey
 *   hosts.c        the hosts that the user has given, and which of them are down
 *   patterns.c     Hydra's options for output
 *   streams.c      the other options for input and output
 *   preview.c      finds refused options in the text of a script
 *   table.c        completes what the tasks have reported
 *   pool.c         the hosts that the supervisor gets
 *   carrier.c      the options of the run that starts the companions
 *   native.c       those of a run whose only rank is the launcher
 *   translation.c  which surveys are tried, and what their failure means */
#ifndef CAIRN_SUPERVISOR_TRANSLATION_PARTS_H
#define CAIRN_SUPERVISOR_TRANSLATION_PARTS_H

#include "command/supervisor/launcher/inspect.h"
#include "command/supervisor/launcher/layout.h"
#include "command/supervisor/translation/call.h"
#include "command/supervisor/translation/present.h"
#include "command/supervisor/translation/survey.h"
#include "command/supervisor/translation/translation.h"
#include "foundation/rundir/run_record.h"
#include "foundation/rundir/steps/native.h"

struct cairn_translation {
    const cairn_step_request *request;
    cairn_caller caller;
    char dir[CAIRN_PATH_BYTES];  /* of the whole run */
    char tool[CAIRN_PATH_BYTES]; /* cairn-task */
    cairn_workdir workdir;       /* the script may know it under an old path */
    char view[CAIRN_PATH_BYTES]; /* what precedes the tool then, or "" */
    int files;                   /* RUNDIR_TASKS, or -1 */
    cairn_call call;
    cairn_present present;
    const char *container;    /* Cairn's --container, or NULL */
    const char *own_hostfile; /* Cairn's --hostfile, or NULL */
    cairn_allocation named;   /* the hosts in the call's options, as the script knows them */
    cairn_allocation given;   /* those that the ranks may use, also the lost ones; empty: unknown */
    uint32_t *counts;         /* of each program's ranks, if they are known before the survey */
    cairn_launcher_survey survey;
    bool is_relaxed;         /* the survey has ignored the options that place ranks */
    bool overlaps;           /* the survey does not wait for other job steps */
    bool supplies;           /* the tool is cairn-supplier */
    cairn_step_task *stored; /* the table of an earlier start of this step */
    uint32_t stored_count;
    bool may_be_native;
    char native[CAIRN_NATIVE_REASON_BYTES]; /* why the call runs natively, or "" */
    bool has_launched;
    bool is_stored_carried; /* the run's options point into `stored` */

    /* The run's options point to these. */
    cairn_layout layout;
    cairn_strings job, texts;
    cairn_run_record *record; /* of an earlier start, if the call runs natively; or NULL */
    char hostfile[CAIRN_PATH_BYTES];
};

/* --- moved.c --- */
/* Reads t->workdir, and sets t->view. */
cairn_status translation_find_workdir(cairn_translation *t, cairn_error *error);
/* The same as cairn_workdir_outside for a file of cairn_stream_options, which may be NULL. */
const char *translation_pattern_outside(cairn_translation *t, const char *pattern);

/* --- count.c --- */
/* The ranks that a program would get on the whole allocation; 0: only its launcher can tell. */
uint32_t translation_count(const cairn_translation *t, uint32_t program);
/* Fills an empty list with the hosts that a program's options name, as the script knows them.
 * Returns false without memory. */
bool translation_named_hosts(const cairn_translation *t, uint32_t program, cairn_allocation *hosts);
/* The same for the text of a hostfile or rankfile. */
bool translation_hosts_in_file(const cairn_translation *t, const char *text, cairn_allocation *hosts);
/* Whether a host is lost. If all given ones are, they are tried again, since they may be back. */
bool translation_avoids(const cairn_translation *t, const char *name);
/* Appends the words for a task from the file of --multi-prog, if it has any. Returns the number of
 * tasks that the file names. */
uint32_t translation_configured(const char *configuration, uint32_t task, cairn_strings *words);

/* --- command.c --- */
#define TRANSLATION_NO_PROGRAM UINT32_MAX
/* The script's environment, as that of a command. */
void translation_environment(const cairn_translation *t, cairn_command *command);
/* The survey's command. A relaxed one needs t->counts. The program `itself` is not replaced. */
cairn_status translation_command(const cairn_translation *t, uint32_t itself, cairn_command *command,
                                 cairn_error *error);
/* The command for cairn_reach_find_silent. It needs t->is_relaxed. */
cairn_status translation_reach_command(const cairn_translation *t, cairn_command *command);
/* The dialect's survey_defaults that apply to this step, as a list that ends with NULL. */
const char *const *translation_defaults(const cairn_translation *t);
/* Whether tasks get the script's value of a variable that the survey has not had. */
bool translation_restores(const cairn_translation *t, const char *variable);

/* --- hosts.c --- */
/* Sets t->named and t->given. */
cairn_status translation_find_hosts(cairn_translation *t, cairn_error *error);
/* The same before a relaunch. Returns whether t->given has changed. */
bool translation_renew_hosts(cairn_translation *t);
/* Returns whether a given host that was not avoided fails to respond. The lost hosts are then
 * those that do not respond. */
bool translation_find_silent(cairn_translation *t);

/* --- patterns.c --- */
/* Adds the fields for output to the surveyed tasks. CAIRN_E_INVALID: an option is refused. */
cairn_status translation_add_patterns(cairn_translation *t, cairn_error *error);

/* --- streams.c --- */
/* Adds the fields for streams to the surveyed tasks. CAIRN_E_INVALID: an option is refused. */
cairn_status translation_add_streams(cairn_translation *t, cairn_error *error);
/* The same refusals of srun's output, as far as its words show them. */
cairn_status translation_preview_output(const cairn_call *call, cairn_error *error);
void translation_set_streams(cairn_translation *t, const cairn_step_task *first, cairn_run_options *options);
/* Whether the files of its options for output keep their contents. */
bool translation_appends(const cairn_call *call);
/* Whether the launcher of a task is Open MPI 4's. */
bool translation_is_orte(const cairn_step_task *task);

/* --- table.c --- */
/* Makes the surveyed tasks complete. CAIRN_E_INVALID: an option is refused. */
cairn_status translation_complete(cairn_translation *t, cairn_error *error);

/* --- pool.c --- */
/* Sets the layout's hosts for the options' number of tasks, and the options that list them. */
cairn_status translation_set_hosts(cairn_translation *t, const cairn_step_task *tasks, cairn_run_options *options,
                                   cairn_error *error);

/* --- carrier.c --- */
/* Sets the run's options and this process's environment. */
cairn_status translation_carry(cairn_translation *t, const cairn_step_task *tasks, uint32_t count,
                               cairn_run_options *options, cairn_error *error);

/* --- native.c --- */
bool translation_may_be_native(const cairn_translation *t, const cairn_run_options *options);
/* Sets t->native if the request or an earlier start demands that. CAIRN_E_INVALID: the run forbids it. */
cairn_status translation_find_native(cairn_translation *t, const cairn_run_options *options, cairn_error *error);
/* Sets t->native if a task's program demands that, and otherwise lets the task fall back later. */
void translation_judge_task(cairn_translation *t, cairn_step_task *task, const cairn_inspection *found);
/* Writes the table, and sets the run's options apart from its job. */
cairn_status translation_go_native(cairn_translation *t, cairn_run_options *options, cairn_error *error);
/* For cairn_layout.fall_back. */
cairn_status translation_fall_back(void *context, cairn_run_options *options, cairn_error *error);

#endif
