/* `cairn run` is started in the folder of a job, and goes on when the server does not.
 *
 *   command  its options and the program, each ended by a NUL: the job can go on with the same
 *   keeper   locked from before the start until the exit status is written. `cairn run` takes its
 *            own lock some moments after the start, and a job must not count as ended until then
 *   begun    whoever makes it starts the job: a POST that is sent again starts no second one
 *   begun-*  the same of a POST with an Idempotency-Key that has the job go on
 *   exit     the exit status
 *   format   "cairn job 1": the version of these files, and of `ready` and `slot` */
#include "rundir/paths.h"
#include "rundir/heartbeat.h"
#include "serve/jobs/folder.h"
#include "serve/jobs/process.h"
#include "serve/jobs/start.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define KEEPER_FD  3 /* of the shell */
#define MARK_BYTES 24

#define ONLY_ONCE "set -C; (: >\"$1/$0\") 2>/dev/null || exit 0; set +C\n"
#define RUN       "dir=$1; shift; (\"$@\" 3>&-; echo $? >\"$dir/exit.new\"; mv \"$dir/exit.new\" \"$dir/exit\") &"

static char once_script[] = ONLY_ONCE RUN;
static char plain_script[] = RUN;

/* An errno, or 0. */
static int spawn_shell(const char *folder, int keeper, char **arguments)
{
    char output[CAIRN_PATH_BYTES];
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none;
    pid_t shell = 0;
    int failed;

    (void)sigemptyset(&none);
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setsigmask(&attributes, &none);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSID);
    (void)posix_spawn_file_actions_init(&files);
    (void)posix_spawn_file_actions_adddup2(&files, keeper, KEEPER_FD);
    (void)posix_spawn_file_actions_addopen(&files, 0, "/dev/null", O_RDONLY, 0);
    (void)posix_spawn_file_actions_addopen(&files, 1, serve_folder_file(output, folder, "output"),
                                           O_WRONLY | O_CREAT | O_APPEND, 0666);
    (void)posix_spawn_file_actions_adddup2(&files, 1, 2);
    failed = posix_spawn(&shell, "/bin/sh", &files, &attributes, arguments, environ);
    (void)posix_spawn_file_actions_destroy(&files);
    (void)posix_spawnattr_destroy(&attributes);
    if (failed == 0) {
        (void)waitpid(shell, NULL, 0); /* the job is in the background of it */
    }
    return failed;
}

/* A request to stop may come before `cairn run` has begun, and counts. mark: the file that says
 * that this was done; NULL: none. false: refused. */
static bool launch(serve_request *r, char *mark, char *folder, int keeper, char *const *options, size_t count)
{
    char shell[] = "sh";
    char flag[] = "-c";
    char run[] = "run";
    char quiet[] = "--quiet";
    char obey[] = "--obey-stop";
    char dir[] = "--dir";
    char self[CAIRN_PATH_BYTES] = "";
    char *const begin[] = {shell,
                           flag,
                           mark != NULL ? once_script : plain_script,
                           mark != NULL ? mark : shell,
                           folder,
                           self,
                           run,
                           quiet,
                           obey,
                           dir,
                           folder};
    size_t used = sizeof begin / sizeof begin[0];
    char **arguments = serve_room(r, (used + count + 1) * sizeof *arguments);
    int failed = serve_command(self) ? 0 : ENOENT;

    if (arguments == NULL) {
        return false;
    }
    memcpy(arguments, begin, sizeof begin);
    memcpy(arguments + used, options, count * sizeof *options);
    failed = failed == 0 ? spawn_shell(folder, keeper, arguments) : failed;
    if (failed != 0) {
        serve_refuse(r, "internal", NULL, "the job cannot be started: %s", strerror(failed));
    }
    return failed == 0;
}

/* The lock belongs to the open file, so the shell inherits it. type: F_RDLCK or F_WRLCK. -1: refused. */
static int take_keeper(serve_request *r, const char *folder, short type)
{
    char path[CAIRN_PATH_BYTES];
    struct flock all = {.l_type = type, .l_whence = SEEK_SET};
    int fd = open(serve_folder_file(path, folder, SERVE_KEEPER), O_RDWR | O_CREAT | O_CLOEXEC, 0666);

    if (fd >= 0 && fcntl(fd, F_OFD_SETLK, &all) == 0) {
        return fd;
    }
    if (fd >= 0 && errno == EAGAIN) {
        serve_refuse(r, "conflict", NULL, "the job is running");
    } else {
        serve_refuse(r, "internal", NULL, "the job cannot be started: %s", strerror(errno));
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    return -1;
}

/* Two servers may write it at once: both write the same bytes. */
static bool write_command(serve_request *r, const char *folder, char *const *options, size_t count)
{
    char path[CAIRN_PATH_BYTES];
    int fd = open(serve_folder_file(path, folder, "command"), O_WRONLY | O_CREAT | O_CLOEXEC, 0666);
    cairn_error error = {.status = CAIRN_OK};
    uint64_t at = 0;

    if (fd < 0) {
        (void)cairn_fail_errno(&error, errno, path, "create");
    }
    for (size_t i = 0; i < count && error.status == CAIRN_OK; i++) {
        (void)cairn_write_at(fd, options[i], strlen(options[i]) + 1, at, path, &error);
        at += strlen(options[i]) + 1;
    }
    if (error.status == CAIRN_OK && fdatasync(fd) != 0) {
        (void)cairn_fail_errno(&error, errno, path, "sync");
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    if (error.status != CAIRN_OK) {
        serve_folder_hide(r->server, error.text);
        serve_refuse(r, "internal", NULL, "the job cannot be started: %s", error.text);
    }
    return error.status == CAIRN_OK;
}

/* The words that write_command has left; NULL: refused. */
static char **read_command(serve_request *r, const char *folder, size_t *count)
{
    char path[CAIRN_PATH_BYTES];
    struct stat about;
    int fd = open(serve_folder_file(path, folder, "command"), O_RDONLY | O_CLOEXEC);
    size_t bytes = fd >= 0 && fstat(fd, &about) == 0 ? (size_t)about.st_size : 0;
    char *text = serve_room(r, bytes + 1);
    bool whole = text != NULL && bytes > 0 && cairn_read_at(fd, text, bytes, 0, path, NULL) == CAIRN_OK;

    if (fd >= 0) {
        (void)close(fd);
    }
    if (!whole) {
        serve_refuse(r, "conflict", NULL, "no server has started this job: give its `cairn run` command again");
        return NULL;
    }
    char **words = serve_room(r, bytes * sizeof *words);
    *count = 0;
    for (size_t at = 0; words != NULL && at < bytes; at += strlen(text + at) + 1) {
        words[(*count)++] = text + at;
    }
    return words;
}

bool serve_launch(serve_request *r, char *folder, char *const *options, size_t count)
{
    char mark[] = "begun";
    int keeper = take_keeper(r, folder, F_RDLCK); /* two servers may have the same POST */
    bool launched =
        keeper >= 0 && write_command(r, folder, options, count) && launch(r, mark, folder, keeper, options, count);

    if (keeper >= 0) {
        (void)close(keeper);
    }
    return launched;
}

/* NULL: the request has no Idempotency-Key. */
static char *mark_of(const serve_request *r, char mark[MARK_BYTES])
{
    (void)snprintf(mark, MARK_BYTES, "begun-%016" PRIx64, serve_once_time(r));
    return serve_once_time(r) == 0 ? NULL : mark;
}

bool serve_launched_again(const serve_request *r, const char *folder)
{
    char mark[MARK_BYTES];

    return mark_of(r, mark) != NULL && serve_folder_has(folder, mark);
}

bool serve_launch_again(serve_request *r, char *folder)
{
    char mark[MARK_BYTES];
    static const char *const of_the_last[] = {"stop", "exit", SERVE_WAS_READY};
    char path[CAIRN_PATH_BYTES];
    size_t count = 0;
    char **options = read_command(r, folder, &count);
    int keeper = options == NULL ? -1 : take_keeper(r, folder, F_WRLCK);

    if (keeper < 0) {
        return false;
    }
    for (size_t i = 0; i < sizeof of_the_last / sizeof of_the_last[0]; i++) {
        (void)unlink(serve_folder_file(path, folder, of_the_last[i]));
    }
    (void)cairn_rundir_numbered(path, folder, RUNDIR_HEARTBEAT, 0, NULL); /* else the job would seem to be ready */
    (void)unlink(path);
    bool launched = launch(r, mark_of(r, mark), folder, keeper, options, count);
    (void)close(keeper);
    return launched;
}
