/* The program that the ranks run, and how it is found: as mpirun would find it, in PATH and then in
 * the working directory, and last among Cairn's own jobs. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_PROGRAM_H
#define CAIRN_SUPERVISOR_LAUNCHER_PROGRAM_H

#include "command/supervisor/launcher/inspect.h"
#include "command/supervisor/options.h"

/* What the executable shows about its use of Cairn. */
typedef enum cairn_program_kind {
    CAIRN_PROGRAM_UNKNOWN,    /* a script, or a program without MPI */
    CAIRN_PROGRAM_UNMODIFIED, /* an MPI program that protects no state */
    CAIRN_PROGRAM_LINKED,     /* linked with libcairnmpi */
    CAIRN_PROGRAM_NATIVE,     /* linked with libcairn */
    CAIRN_PROGRAM_TRANSPARENT /* run by the companion, which is linked with libcairn */
} cairn_program_kind;

typedef struct cairn_program {
    const char *name;            /* as the user wrote it */
    char path[CAIRN_PATH_BYTES]; /* for the launcher; a name in PATH stays a name */
    bool is_bundled;             /* one of Cairn's own jobs */

    /* Set by preload.h. */
    cairn_program_kind kind;
    bool may_be_serial; /* nothing shows that it uses MPI */
    bool uses_gpu;      /* it is linked with the library of one */
    bool has_guard;     /* src/transparent/guard is preloaded */
    bool notes_opens;   /* so is src/transparent/opens */
    char *preload_list; /* LD_PRELOAD of the ranks, or NULL for the user's; owned */

    char companion[CAIRN_PATH_BYTES]; /* set by supervisor/companion.h */
    cairn_inspection found;           /* in its executable */
    bool uses_open_mpi;               /* its executable shows that */
    const char *static_cure;          /* --transparent cannot save it, since it is static; or NULL */
} cairn_program;

/* Sets `name`, `path` and `is_bundled`. If the program cannot be started, prints why and returns
 * false. */
bool cairn_program_find(cairn_program *program, const cairn_run_options *options, cairn_console *console);

/* Looks through `env NAME=VALUE... PROGRAM`. Returns "" if env has options or sets LD_*. */
const char *cairn_program_behind_env(const cairn_program *program, const char *const *job);

/* Whether a command of this name, without a directory, is mpirun, srun or one of their kind. */
bool cairn_is_launcher_name(const char *name);

/* Whether the launcher's ranks are jobs of libcairn, and not of MPI. */
static inline bool cairn_program_is_native(const cairn_program *program)
{
    return program->kind == CAIRN_PROGRAM_NATIVE || program->kind == CAIRN_PROGRAM_TRANSPARENT;
}

/* Finds the executable that a shell would start for `name`. */
bool cairn_find_in_path(const char *name, char path[CAIRN_PATH_BYTES]);
/* Finds one of Cairn's own jobs, such as "scan", in the installation or in the build tree. */
bool cairn_find_own_job(const char *name, char path[CAIRN_PATH_BYTES]);
bool cairn_is_own_job(const char *path);
/* Unlike `is_bundled`, this also holds if the user has put their directory into PATH. */
bool cairn_program_is_own_job(const cairn_program *program);
/* Finds the directory of the programs that `cairn check` launches. */
bool cairn_find_check_programs(char directory[CAIRN_PATH_BYTES]);
/* Finds cairn-rank (src/command/rank). */
cairn_status cairn_find_rank_program(char path[CAIRN_PATH_BYTES], cairn_error *error);
/* The path of the batch script that resumes a run, or just its name if it is not installed. */
const char *cairn_find_resume_script(char path[CAIRN_PATH_BYTES]);
/* Resolves an existing path that is relative to the directory of the running `cairn`. */
bool cairn_resolve_installed(const char *relative, char path[CAIRN_PATH_BYTES]);

#endif
