/* The library that scheduler/submit.h describes. It does nothing in programs but sbatch, such as
 * the shell that runs a site's wrapper of that name. */
#include "foundation/scheduler/submit.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define SELF   "/proc/self/exe"
#define SUBMIT "slurm_submit_batch_job"

typedef int main_function(int argc, char **argv, char **variables);
typedef int start_function(main_function *program, int argc, char **argv, void *init, void *fini, void *loader_fini,
                           void *stack_end);
typedef int open_function(const char *path, int flags, ...);
typedef int submit_function(void *job, void *response);

#pragma GCC visibility push(default)
start_function wrap_start __asm__("__libc_start_main");
open_function wrap_open __asm__("open");
open_function wrap_open64 __asm__("open64");
submit_function slurm_submit_batch_job;
#pragma GCC visibility pop

static main_function *real_main;
static char **given_arguments;
static const char *unopened_script; /* the path that was added to them, until sbatch opens it */

/* ISO C has no cast from the result of dlsym to a function. */
#define FIND_NEXT(function, name)                                                                                      \
    (void)memcpy((void *)&(function), (void *)(void *[]){dlsym(RTLD_NEXT, name)}, sizeof(function))

/* A site may have renamed it, such as to sbatch.real. */
static bool is_sbatch(void)
{
    char path[PATH_MAX] = "";

    return readlink(SELF, path, sizeof path - 1) > 0 && strstr(basename(path), "sbatch") != NULL;
}

static void leave_environment(void)
{
    const char *const preloads = getenv("LD_PRELOAD");
    char *const rest = preloads != NULL ? strdup(preloads) : NULL;
    char *const name = rest != NULL ? strstr(rest, "/" CAIRN_SUBMIT_NAME) : NULL;

    if (name != NULL) {
        const char *const after = name + strlen("/" CAIRN_SUBMIT_NAME);
        char *const separator = memrchr(rest, ':', (size_t)(name - rest));

        memmove(separator != NULL ? separator : rest, after, strlen(after) + 1);
        (void)(rest[0] != '\0' ? setenv("LD_PRELOAD", rest, 1) : unsetenv("LD_PRELOAD"));
    }
    free(rest);
    (void)unsetenv(CAIRN_SUBMIT_PATH);
    (void)unsetenv(CAIRN_SUBMIT_ARGUMENTS);
}

/* This runs after all constructors. In a job script the agent has replaced sbatch by then, with its
 * arguments as they were given. */
static int main_of_sbatch(int argc, char **argv, char **variables)
{
    char *const path = getenv(CAIRN_SUBMIT_PATH);
    char *const arguments = getenv(CAIRN_SUBMIT_ARGUMENTS);
    char **const words = (char **)calloc((size_t)argc + 3, sizeof *words);

    (void)variables;
    leave_environment();
    if (path != NULL && words != NULL && dlsym(RTLD_NEXT, SUBMIT) != NULL) {
        given_arguments = argv;
        unopened_script = path;
        argv = (char **)memcpy((void *)words, (void *)argv, (size_t)argc * sizeof *words);
        argv[argc++] = path;
        argv[argc] = arguments;
        argc += arguments != NULL;
    }
    const int status = real_main(argc, argv, environ);

    free((void *)words);
    return status;
}

int wrap_start(main_function *program, int argc, char **argv, void *init, void *fini, void *loader_fini,
               void *stack_end)
{
    start_function *start;

    FIND_NEXT(start, "__libc_start_main");
    real_main = program;
    return start(is_sbatch() ? main_of_sbatch : program, argc, argv, init, fini, loader_fini, stack_end);
}

static int open_by(const char *name, const char *path, int flags, va_list arguments)
{
    const bool has_mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE;
    open_function *next;

    if (unopened_script != NULL && flags == O_RDONLY && strcmp(path, unopened_script) == 0) {
        unopened_script = NULL;
        return dup(STDIN_FILENO);
    }
    FIND_NEXT(next, name);
    return next(path, flags, has_mode ? va_arg(arguments, mode_t) : 0);
}

int wrap_open(const char *path, int flags, ...)
{
    va_list arguments;

    va_start(arguments, flags);
    const int fd = open_by("open", path, flags, arguments);
    va_end(arguments);
    return fd;
}

int wrap_open64(const char *path, int flags, ...)
{
    va_list arguments;

    va_start(arguments, flags);
    const int fd = open_by("open64", path, flags, arguments);
    va_end(arguments);
    return fd;
}

/* An sbatch that has read the user's script in another way starts again, without this library. */
int slurm_submit_batch_job(void *job, void *response)
{
    submit_function *submit;

    if (unopened_script != NULL) {
        (void)syscall(SYS_execve, SELF, given_arguments, environ);
        _exit(EXIT_FAILURE);
    }
    FIND_NEXT(submit, SUBMIT);
    return submit(job, response);
}
