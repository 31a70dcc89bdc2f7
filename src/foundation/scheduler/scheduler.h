/* What is known of a batch system without asking it: its variables, signals and commands. Each system
 * is a row, in a file of systems/. That is only data, so that ranks and the agent can have it too.
 * What needs the system's commands is in command/scheduler/driver.h. */
#ifndef CAIRN_SCHEDULER_SCHEDULER_H
#define CAIRN_SCHEDULER_SCHEDULER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* What the variables of a job mean. */
typedef enum cairn_scheduler_variable {
    SCHEDULER_JOB_ID,
    SCHEDULER_RESTARTS, /* how often the job has been requeued */
    SCHEDULER_CLUSTER,
    SCHEDULER_ARRAY_ID,
    SCHEDULER_ARRAY_TASK,
    SCHEDULER_SUBMIT_DIR,
    SCHEDULER_END_TIME,  /* in seconds since 1970 */
    SCHEDULER_HOSTS,     /* in the system's own notation; it changes if the hosts do */
    SCHEDULER_HOST_FILE, /* a line is "HOST" for one slot, or begins with "HOST SLOTS" */
    SCHEDULER_THIS_HOST, /* the system's name for it */
    SCHEDULER_TASKS,     /* how many the user has asked for */
    SCHEDULER_CPUS_PER_TASK,
    SCHEDULER_CPUS_ON_HOST,
    SCHEDULER_MIB_PER_CPU,
    SCHEDULER_MIB_PER_HOST,
    SCHEDULER_OVERLAP,   /* set to 1, it lets a launch share its cores with another one */
    SCHEDULER_PLACEMENT, /* set by a script, it names the hosts of its next launch */
    SCHEDULER_VARIABLE_COUNT
} cairn_scheduler_variable;

/* A list ends with NULL, and is empty if a row leaves it out. */
#define CAIRN_SCHEDULER_LIST 16
typedef const char *cairn_scheduler_list[CAIRN_SCHEDULER_LIST];

/* A command that changes jobs. No rollback of a script repeats it (supervisor/steps/command.h). */
typedef struct cairn_scheduler_command {
    const char *name;
    /* If there are any, only these subcommands change jobs, and only before the word `query`. Both
     * may be abbreviated, and have any case. */
    const char *const *subcommands;
    const char *query;
    /* How Cairn learns that it takes the job's script from standard input. Either it prints this
     * error if it gets none, and does nothing else; */
    const char *without_input;
    /* or it has no operand, where these are the letters of its options without a value. */
    const char *flags;
} cairn_scheduler_command;

typedef struct cairn_scheduler {
    const char *name;                                /* for messages */
    const char *key;                                 /* for files in DIR */
    const char *variables[SCHEDULER_VARIABLE_COUNT]; /* NULL: it has none with that meaning */
    uint64_t first_task;                             /* a lower SCHEDULER_ARRAY_TASK means that there is no array */
    const char *task_brackets[2];                    /* with SCHEDULER_ARRAY_ID: around a task in its id */

    cairn_scheduler_list signs;       /* any of these variables shows that a process is in a job */
    const char *rival_sign;           /* this one shows another system with the same signs */
    cairn_scheduler_list job_files;   /* variables that name a file which is removed with the job */
    cairn_scheduler_list seen_by_mpi; /* prefixes of the variables from which mpirun learns the job's hosts */
    cairn_scheduler_list of_job;      /* prefixes of the variables that a resumed script's steps get anew */
    cairn_scheduler_list ids;         /* those of them that the steps' tasks keep, since paths have them */
    cairn_scheduler_list gpus;        /* those of them that show that the job has a GPU on some host */
    /* Those of them that change when a host is lost: lists of names, their lengths, and lists with a
     * number for each host. */
    cairn_scheduler_list host_lists, host_counts, slot_lists;

    /* The signals that every process of a job may get before its end, as bits 1 << SIGNAL. Programs are
     * shielded from them, which is possible for SIGTERM, SIGUSR1 and SIGUSR2. */
    uint32_t warning_signals;
    bool signals_ssh; /* they also reach the ssh that mpirun uses if it is not built for the system */
    /* The usual seconds from the signal at the time limit to SIGKILL. With 0, a run relies on no
     * signal, and stops before the limit. */
    double kill_wait;

    cairn_scheduler_list temporary_parents; /* where sites make a directory that is named by the job's id */
    cairn_scheduler_list notices;           /* parts of the lines that it adds to a job's log */
    cairn_scheduler_command run_once[CAIRN_SCHEDULER_LIST];
    cairn_scheduler_list clients; /* its other commands that call its servers */
    /* Its launchers that cannot start steps, as "EXECUTABLE" or "EXECUTABLE SUBCOMMAND". */
    cairn_scheduler_list refused_launchers;
    const struct cairn_scheduler *commands_of; /* it has that system's commands, and so its driver */
} cairn_scheduler;

extern const cairn_scheduler cairn_slurm;
/* The build lists the row cairn_NAME of each systems/NAME.c, with Slurm first. Ends with NULL. */
extern const cairn_scheduler *const cairn_schedulers[];

/* The first system whose SCHEDULER_JOB_ID and one of whose signs are set. Outside a job it is the
 * first of all. The next functions are about this system. */
const cairn_scheduler *cairn_scheduler_current(void);
/* The name of a variable, or "", which no environment has. */
const char *cairn_scheduler_variable_name(cairn_scheduler_variable variable);
/* Its value, or NULL. Those of an array are NULL in a job that is no task of one. */
const char *cairn_scheduler_getenv(cairn_scheduler_variable variable);
/* The number with which its value begins, or 0. */
uint64_t cairn_scheduler_number(cairn_scheduler_variable variable);
/* Whether this process is in a job whose id Cairn knows. */
bool cairn_scheduler_has_job(void);
bool cairn_scheduler_was_requeued(void);
/* The bytes of memory that the job has on this host, or 0 if its variables do not tell. */
uint64_t cairn_scheduler_host_memory(void);
/* A text that tells the job's allocation from another one, or NULL. */
const char *cairn_scheduler_allocation_name(void);
/* Whether "NAME=VALUE" belongs to one job. */
bool cairn_scheduler_is_of_job(const char *variable);
/* Whether a list of a row has the name of "NAME=VALUE". */
bool cairn_scheduler_lists(const char *const *names, const char *variable);

/* Whether this process is in a job of any system, even one whose row has only `signs`. */
bool cairn_in_batch_job(void);
/* Returns false unless this process is in a task of an array, of any system. */
bool cairn_scheduler_array_task(uint64_t *task);
/* Whether mpirun may learn the hosts of any system's job from "NAME=VALUE". */
bool cairn_scheduler_is_seen_by_mpi(const char *variable);
/* Whether a command of any system, whose executable has this name, takes its job's script from
 * standard input. `errors` is what it has printed without any, or NULL before it has been run. */
bool cairn_scheduler_needs_input(const char *name, const char *const *argv, const char *errors);

/* Whether an executable with this name is a command of any system. */
bool cairn_scheduler_is_client(const char *name);

/* Finds a command of any system by its executable's name, or returns NULL. It is inline for the agent,
 * which links only the table. */
static inline const cairn_scheduler_command *cairn_scheduler_find_command(const char *name)
{
    for (const cairn_scheduler *const *system = cairn_schedulers; *system != NULL; system++) {
        for (const cairn_scheduler_command *command = (*system)->run_once; command->name != NULL; command++) {
            if (strcmp(command->name, name) == 0) {
                return command;
            }
        }
    }
    return NULL;
}

#endif
