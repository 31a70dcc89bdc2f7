#include "command/supervisor/launcher/program.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/usage/usage.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

/* Relative to PREFIX/bin and to build/bin. */
static const char *const job_directories[] = {CAIRN_LIBEXEC, "../jobs"};

static bool is_executable(const char *path)
{
    struct stat file;

    return stat(path, &file) == 0 && S_ISREG(file.st_mode) && access(path, X_OK) == 0;
}

bool cairn_find_in_path(const char *name, char path[CAIRN_PATH_BYTES])
{
    if (strchr(name, '/') != NULL) {
        return cairn_path_format(path, NULL, "%s", name) == CAIRN_OK && is_executable(path);
    }
    const char *const given = getenv("PATH");

    /* The default is that of execvp. */
    for (const char *at = given != NULL ? given : "/bin:/usr/bin"; *at != '\0';) {
        const int length = (int)strcspn(at, ":");

        /* An empty entry is the working directory. */
        (void)cairn_path_format(path, NULL, "%.*s/%s", length > 0 ? length : 1, length > 0 ? at : ".", name);
        if (is_executable(path)) {
            return true;
        }
        at += length + (at[length] == ':');
    }
    return false;
}

bool cairn_resolve_installed(const char *relative, char path[CAIRN_PATH_BYTES])
{
    char self[CAIRN_PATH_BYTES];
    char joined[CAIRN_PATH_BYTES];

    return cairn_proc_program(0, self) &&
           realpath(cairn_path_join(joined, cairn_path_parent(path, self), relative), path) != NULL;
}

const char *cairn_find_resume_script(char path[CAIRN_PATH_BYTES])
{
    return cairn_resolve_installed("../share/cairn/slurm/resume.sbatch", path) ||
                   cairn_resolve_installed("../../slurm/resume.sbatch", path)
               ? path
               : "resume.sbatch";
}

bool cairn_find_check_programs(char directory[CAIRN_PATH_BYTES])
{
    return cairn_resolve_installed(CAIRN_LIBEXEC "/check", directory) ||
           cairn_resolve_installed("../libexec/check", directory);
}

cairn_status cairn_find_rank_program(char path[CAIRN_PATH_BYTES], cairn_error *error)
{
    if (cairn_resolve_installed(CAIRN_LIBEXEC "/cairn-rank", path)) {
        return CAIRN_OK;
    }
    return cairn_resolve_installed("../libexec/cairn/cairn-rank", path) /* in the build tree */
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_NOT_FOUND, "this installation of Cairn has no cairn-rank");
}

/* In the build tree, the tools of --transparent lie where installed jobs would. */
static bool is_job_name(const char *name)
{
    return strstr(name, "cairn-") == NULL;
}

bool cairn_find_own_job(const char *name, char path[CAIRN_PATH_BYTES])
{
    char directory[CAIRN_PATH_BYTES];

    for (size_t i = 0; is_job_name(name) && i < CAIRN_COUNT_OF(job_directories); i++) {
        if (cairn_resolve_installed(job_directories[i], directory) &&
            is_executable(cairn_path_join(path, directory, name))) {
            return true;
        }
    }
    return false;
}

const char *cairn_program_behind_env(const cairn_program *program, const char *const *job)
{
    if (strcmp(cairn_path_base(job[0]), "env") != 0) {
        return program->path;
    }
    for (job++; *job != NULL && **job != '-'; job++) {
        if (strchr(*job, '=') == NULL) {
            return *job;
        }
        if (cairn_starts_with(*job, "LD_")) {
            break;
        }
    }
    return "";
}

bool cairn_is_launcher_name(const char *name)
{
    static const char *const names[] = {"mpirun",       "mpiexec",       "mpirun.openmpi", "mpiexec.openmpi",
                                        "mpirun.mpich", "mpiexec.mpich", "mpiexec.hydra",  "orterun",
                                        "prterun",      "srun"};
    bool found = false;

    for (size_t i = 0; i < CAIRN_COUNT_OF(names); i++) {
        found = found || strcmp(name, names[i]) == 0;
    }
    return found;
}

/* ---------------------------------------------------------------- diagnosis */

/* Suggests a job in `directory` whose name is close to `name`, unless there is a hint already. */
static void suggest_job(const char *directory, const char *name, char *hint, size_t capacity)
{
    char path[CAIRN_PATH_BYTES];
    const char *jobs[64];
    size_t count = 0;
    cairn_names entries;

    (void)cairn_dir_list(directory, is_job_name, &entries, NULL);
    for (size_t i = 0; i < entries.count && count < CAIRN_COUNT_OF(jobs); i++) {
        if (is_executable(cairn_path_join(path, directory, entries.names[i]))) {
            jobs[count++] = entries.names[i];
        }
    }
    const char *const nearest = cairn_usage_nearest(name, jobs, count);
    if (nearest != NULL && hint[0] == '\0') {
        (void)snprintf(hint, capacity, "; did you mean %s?", nearest);
    }
    cairn_names_free(&entries);
}

static void print_not_found(const char *name, cairn_console *console)
{
    char directory[CAIRN_PATH_BYTES];
    char searched[CAIRN_PATH_BYTES] = "";
    char hint[400] = "";

    if (access(name, F_OK) == 0) {
        (void)snprintf(hint, sizeof hint, "; to run the file in this directory, write ./%.255s", name);
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(job_directories); i++) {
        if (cairn_resolve_installed(job_directories[i], directory)) {
            (void)cairn_text_append(searched, sizeof searched, ", nor in %s", directory);
            suggest_job(directory, name, hint, sizeof hint);
        }
    }
    cairn_console_print(console, CAIRN_ERROR, "%s: not found in PATH%s%s", name, searched, hint);
}

static bool is_text(const char *data, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        if (data[i] == '\0' || ((unsigned char)data[i] < ' ' && strchr("\t\n\r\f\033", data[i]) == NULL)) {
            return false;
        }
    }
    return true;
}

/* Returns why the kernel would refuse an executable text file, or NULL. A file without #! is run by
 * /bin/sh if there is no launcher, as execvp does it. mpirun reports only that it failed to
 * start. */
static const char *diagnose_script(const char *path, bool has_launcher)
{
    char head[256];
    const ssize_t bytes = cairn_file_read_start(path, head, sizeof head);

    if (bytes < 2) {
        return bytes == 0 && has_launcher ? "is empty" : NULL;
    }
    if (!cairn_starts_with(head, "#!")) {
        /* The kernel may know a binary format that is not ELF. */
        return has_launcher && is_text(head, (size_t)bytes) ? "is a text file without a first line such as #!/bin/sh"
                                                            : NULL;
    }
    char *const interpreter = head + 2 + strspn(head + 2, " \t");
    const size_t length = strcspn(interpreter, " \t\n");
    interpreter[length] = '\0';
    if (length > 0 && interpreter[length - 1] == '\r') {
        return "has Windows line endings, which break its #! line (dos2unix fixes that)";
    }
    return access(interpreter, X_OK) == 0 ? NULL : "the interpreter in its #! line does not exist";
}

/* Returns why a file cannot be started, or NULL. */
static const char *diagnose(const char *path, bool has_launcher)
{
    struct stat file;

    if (path[0] == '\0') {
        return "the name is empty";
    }
    if (stat(path, &file) != 0) {
        return strerror(errno);
    }
    if (S_ISDIR(file.st_mode)) {
        return "is a directory";
    }
    return access(path, X_OK) != 0 ? "is not executable (chmod +x fixes that)" : diagnose_script(path, has_launcher);
}

bool cairn_is_own_job(const char *path)
{
    char own[CAIRN_PATH_BYTES];
    char real[CAIRN_PATH_BYTES];

    return cairn_find_own_job(cairn_path_base(path), own) && realpath(path, real) != NULL && strcmp(real, own) == 0;
}

bool cairn_program_is_own_job(const cairn_program *program)
{
    char path[CAIRN_PATH_BYTES];

    return cairn_find_in_path(program->path, path) && cairn_is_own_job(path);
}

static bool find(cairn_program *program, const cairn_run_options *options, cairn_console *console)
{
    const char *name = options->job[0];
    char here[CAIRN_PATH_BYTES];

    program->name = name;
    if (options->program != NULL) {
        return cairn_path_format(program->path, NULL, "%s", options->program) == CAIRN_OK;
    }
    const bool is_in_path = strchr(name, '/') == NULL && cairn_find_in_path(name, program->path);
    if (!is_in_path && strchr(name, '/') == NULL && is_executable(cairn_path_join(here, ".", name))) {
        name = here;
    }
    const bool is_path = name[0] == '\0' || strchr(name, '/') != NULL;
    if (!is_path && !is_in_path && cairn_find_own_job(name, program->path)) {
        return true;
    }
    /* The path may differ on other hosts. With a hostfile only they need the program. */
    (void)cairn_path_format(program->path, NULL, "%s", name);
    if (is_in_path || options->hostfile != NULL) {
        return true;
    }
    if (!is_path) {
        print_not_found(name, console);
        return false;
    }
    const char *const fault = diagnose(name, !options->kind.is_script);
    if (fault != NULL) {
        cairn_console_print(console, CAIRN_ERROR, "%s: %s", name[0] == '\0' ? "''" : name, fault);
    }
    return fault == NULL;
}

bool cairn_program_find(cairn_program *program, const cairn_run_options *options, cairn_console *console)
{
    const bool is_found = find(program, options, console);

    program->is_bundled = is_found && cairn_is_own_job(program->path);
    return is_found;
}
