/* A task is one rank of a step, as the script's launcher would have started it: where, with which
 * environment, and with which program. RUNDIR_TASK_TABLE has those of a step.
 *
 * A task is a list of strings, each a field's letter and its value. A file of tasks has the
 * format's number (u32), their count (u32), the offsets of all tasks and of the end (u64), the
 * strings, each with a NUL, and the checksum of each task (u64). So a rank reads only its own. */
#ifndef CAIRN_RUNDIR_STEPS_TASK_H
#define CAIRN_RUNDIR_STEPS_TASK_H

#include "foundation/base/string_list.h"

#include <sched.h>

#define CAIRN_TASK_TOOL   "cairn-task" /* src/transparent/task */
#define CAIRN_TASK_NOTICE "cairn-task has reported; tasks: "

typedef enum cairn_task_field {
    /* Reported by the tool, which the launcher has started in place of the program. */
    TASK_HOST = 'h',
    TASK_CPUS = 'c', /* their numbers, each followed by a comma */
    TASK_WORKDIR = 'd',
    TASK_UMASK = 'u',
    TASK_LIMIT = 'l',    /* repeated: "RESOURCE=SOFT", as in a request */
    TASK_VARIABLE = 'e', /* repeated */
    TASK_PROGRAM = 'p',  /* its index on the command line */
    TASK_FOUND = 'f',    /* the path of the executable; absent if there is none */
    TASK_TERMINAL = 'T', /* "1" if standard output is a terminal, or "0"; absent before 0.4.0 */
    TASK_HOLDER = 'H',   /* the socket of a reporter that stays, and starts ranks in its job step */

    /* Added by the supervisor. */
    TASK_NODE = 'n',     /* the launcher's name of the host */
    TASK_PART = 'P',     /* the index of its program, which a relaxed srun does not report */
    TASK_ARGUMENT = 'a', /* repeated, from argv[0] on */
    TASK_SEARCH = 's',   /* directories that are searched for the program before PATH */
    TASK_INPUT = '0',    /* files that the task opens as its standard streams */
    TASK_OWN_OUTPUT = '1',
    TASK_OWN_ERRORS = '2',
    TASK_OUTPUT = 'O', /* only in the first task: files to which the supervisor writes for all, */
    TASK_ERRORS = 'E',
    TASK_OUTPUT_LABEL = 'o', /* and what precedes each line */
    TASK_ERRORS_LABEL = 'r',
    TASK_MERGES = 'm',        /* present if standard error goes to standard output */
    TASK_TIME_LIMIT = 't',    /* "SECONDS STATUS": after so long the step ends with that status */
    TASK_SIGNAL_STATUS = 'x', /* the step's if it dies of a signal; "": the signal's number; absent: 128 more */
    TASK_ENDS_ALONE = 'k',    /* present if its own failure leaves the other tasks running */
    TASK_MEMORY_STATUS = 'M', /* the step's if it is killed for lack of memory; absent: as for SIGKILL */

    /* For native.h. */
    TASK_MAY_BE_NATIVE = 'F', /* present if the call may begin again natively */
    TASK_KEEPS_START = 'K',   /* present in the first task if that may be necessary after snapshots */
    TASK_HAS_GPU = 'G',       /* present if it may pass a GPU's memory to MPI */
    TASK_NATIVE = 'N',        /* why this only task is the launcher itself, whose path is TASK_FOUND */
    TASK_LEAVES_HOST = 'L',   /* present if that may start processes elsewhere without a command */

    /* Only in RUNDIR_STEP_JOINED. */
    TASK_READS_INPUT = 'I', /* present if it gets the launcher's standard input */

    /* Only in an allocation (allocations.h). RUNDIR_ENVIRONMENT has the first too, for defaults. */
    TASK_OTHER_VARIABLE = 'v', /* repeated */
    TASK_SUBMISSION = 'S'
} cairn_task_field;

typedef cairn_strings cairn_step_task;

void cairn_task_add(cairn_step_task *task, cairn_task_field field, const char *format, ...) CAIRN_PRINTF(3, 4);
/* The first value of a field, or NULL. */
const char *cairn_task_get(const cairn_step_task *task, cairn_task_field field);
/* Appends all values of a field. */
void cairn_task_list(const cairn_step_task *task, cairn_task_field field, cairn_strings *values);
/* The value of one of its variables, or NULL. */
const char *cairn_task_getenv(const cairn_step_task *task, const char *name);

typedef struct cairn_task_cores {
    cpu_set_t sets[8192 / CPU_SETSIZE];
} cairn_task_cores;

/* Returns false if the task has no cores on this host. */
bool cairn_task_find_cores(const cairn_step_task *task, cairn_task_cores *cores);
/* Appends the call of CAIRN_TASK_TOOL, in the directory `tools`, that runs the task. */
void cairn_task_command(const cairn_step_task *task, const char *tools, cairn_strings *command,
                        cairn_strings *environment);
/* The launcher's exit status if the task dies of this signal. */
int cairn_task_status_on_signal(const cairn_step_task *task, int signal);

/* The contents of a file of tasks. */
void cairn_tasks_pack(cairn_pack *pack, const cairn_step_task *tasks, uint32_t count);
/* Replaces the file durably. Only its owner can read it, since an environment may hold secrets. */
cairn_status cairn_tasks_write(const char *path, const cairn_step_task *tasks, uint32_t count, cairn_error *error);
/* Appends the strings of one task. `count`, the number of all tasks, may be NULL.
 * CAIRN_E_NOT_FOUND: there is no such file. */
cairn_status cairn_task_read(const char *path, uint32_t index, cairn_step_task *task, uint32_t *count,
                             cairn_error *error);

/* Sets the soft limit that a TASK_LIMIT describes, as far as the hard one allows. It is
 * async-signal-safe. */
void cairn_task_set_limit(const char *limit);

#endif
