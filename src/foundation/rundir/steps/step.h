/* The steps of a job script. A launcher that the script calls is replaced by a stand-in, which asks
 * the supervisor for a step and waits. The step is a transparent run of its own, whose DIR is
 * RUNDIR_STEP. docs/internals/steps.md has the order of events.
 *
 * `step` is the path of that directory, and `dir` the script's DIR. */
#ifndef CAIRN_RUNDIR_STEPS_STEP_H
#define CAIRN_RUNDIR_STEPS_STEP_H

#include "foundation/base/string_list.h"
#include "foundation/os/path.h"
#include "foundation/rundir/paths.h"

#include <stdint.h>

/* Whether the stand-in runs the ranks itself (docs/internals/connected-parts.md). */
typedef enum cairn_step_joins {
    CAIRN_JOINS_NEVER,    /* also if it is of an earlier release */
    CAIRN_JOINS_ON_OFFER, /* offers.h */
    CAIRN_JOINS_ITS_DRIVER,
    CAIRN_JOINS_BY_ORDER /* the user is told if it cannot */
} cairn_step_joins;

/* How the script has called the launcher. */
typedef struct cairn_step_request {
    char *launcher;          /* the path of its executable */
    cairn_strings arguments; /* from argv[0] on */
    cairn_strings environment;
    cairn_strings limits; /* "RESOURCE=SOFT", with the numbers of getrlimit */
    char *workdir;
    uint64_t umask;
    uint64_t merges_errors; /* 1: standard output and standard error are one file or pipe */
    uint64_t terminals;     /* bit 0: standard output is one; bit 1: standard error is */
    uint64_t files;         /* the same for regular files, which the stand-in can correct */
    uint64_t time;          /* of the call, in seconds since 1970 */
    uint64_t joins;         /* a cairn_step_joins */
} cairn_step_request;

/* Creates the directory of a new step, which nothing looks at before it has a request. Numbers
 * begin at 1 and have no gaps, so a directory may be emptied, but is never removed. A resume
 * replaces one that something else has removed (supervisor/check/steps.c). */
cairn_status cairn_step_create(const char *dir, uint64_t *number, cairn_error *error);
uint64_t cairn_step_count(const char *dir);
/* Whether `step` is the directory of a step, and then its script's DIR and its number. */
bool cairn_step_locate(const char *step, char dir[CAIRN_PATH_BYTES], uint64_t *number);
/* The same by the text of the path alone, so it costs the file system nothing. */
bool cairn_step_split(const char *step, char dir[CAIRN_PATH_BYTES], uint64_t *number);
/* Writes the path of one of a step's files, and returns `path`. */
const char *cairn_step_path(char path[CAIRN_PATH_BYTES], const char *step, cairn_rundir_entry entry);
bool cairn_step_has(const char *step, cairn_rundir_entry entry);

/* The request is durable, and only its owner can read it. */
cairn_status cairn_step_request_write(const char *step, const cairn_step_request *request, cairn_error *error);
/* CAIRN_E_NOT_FOUND: there is none. Free it after a failure too. */
cairn_status cairn_step_request_read(const char *step, cairn_step_request *request, cairn_error *error);
void cairn_step_request_free(cairn_step_request *request);
/* Whether it is for sbatch, scancel or scontrol, which start no ranks but must not be repeated. */
bool cairn_step_request_is_command(const cairn_step_request *request);
typedef enum cairn_launcher_family {
    LAUNCHER_OPEN_MPI,
    LAUNCHER_SLURM,
    LAUNCHER_HYDRA, /* of MPICH and MVAPICH */
    LAUNCHER_INTEL  /* Intel MPI's version of Hydra */
} cairn_launcher_family;
/* For any other request. */
cairn_launcher_family cairn_step_request_family(const cairn_step_request *request);
/* Whether a launcher ends its ranks on this signal, and its exit status then. */
bool cairn_launcher_ends_on(int signal);
int cairn_launcher_status_on_signal(cairn_launcher_family family, int signal);
/* A launcher's exit status after one more task has failed. */
int cairn_launcher_add_status(cairn_launcher_family family, int so_far, int status);
/* Gives this process the request's working directory, umask and limits. */
cairn_status cairn_step_request_adopt(const cairn_step_request *request, cairn_error *error);

/* The script's signals to the launcher. `index` counts from 1. A signal is durable. */
cairn_status cairn_step_signal_write(const char *step, uint64_t index, int signal, cairn_error *error);
/* CAIRN_E_NOT_FOUND: there are not so many yet. */
cairn_status cairn_step_signal_read(const char *step, uint64_t index, int *signal, cairn_error *error);

/* The result is the launcher's exit status. Before it is written, the step's files and output must
 * be complete and durable; afterwards the step is never run again. */
cairn_status cairn_step_result_write(const char *step, int status, cairn_error *error);
/* CAIRN_E_NOT_FOUND: the step has not ended. CAIRN_E_CORRUPT: it has, but its status is lost. */
cairn_status cairn_step_result_read(const char *step, int *status, cairn_error *error);

#endif
