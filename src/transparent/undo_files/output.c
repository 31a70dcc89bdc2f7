/* Standard output goes to the rank's file in DIR, which `cairn run` shows (rundir/output.h). The
 * program writes to that file itself, so a crash loses nothing that it has printed. The launcher's
 * end of standard output carries the notices.
 *
 * The output of a repeated setup is set aside in memory. It is dropped when the program reaches the
 * snapshot's place, and goes to standard error if the program exits before that. */
#include "transparent/undo_files/parts.h"

#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio_ext.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define CHUNK_BYTES 16384
#define UNKNOWN     (-1)

static struct {
    const cairn_process *process;
    pid_t pid;
    cairn_output_file file;
    int launcher, aside;
    cairn_output_position counted;
    pthread_mutex_t mutex;     /* for `cut`, which the writer's thread reads */
    cairn_output_position cut; /* of the newest snapshot */
    _Atomic off_t notified;    /* the end of the file at the last notice */
    _Atomic off_t synced;      /* the same at the last sync */
} output = {.launcher = -1, .file.fd = -1, .aside = -1, .mutex = PTHREAD_MUTEX_INITIALIZER};

_Noreturn static void fail(const char *what)
{
    cairn_error error;

    (void)cairn_fail_errno(&error, errno, output.file.path, what);
    files_fail(output.process, &error);
}

/* It reads no attributes, which would cost a request to the file server. */
static off_t end_of(int fd)
{
    return lseek(fd, 0, SEEK_CUR);
}

/* The program may have copied standard output, or have replaced it with a file of its own. */
static void redirect(int from, int to)
{
    char descriptors[CAIRN_PATH_BYTES];
    struct stat wanted;
    struct stat found;

    if (fstat(from, &wanted) != 0) {
        return;
    }
    CAIRN_DIR_EACH(entry, cairn_proc_path(descriptors, output.pid, "fd")) {
        const int fd = (int)cairn_leading_i64(entry.name, -1);

        if (fd != from && fstat(fd, &found) == 0 && found.st_dev == wanted.st_dev && found.st_ino == wanted.st_ino &&
            dup3(to, fd, (fcntl(fd, F_GETFD) & FD_CLOEXEC) != 0 ? O_CLOEXEC : 0) < 0) {
            fail("redirect standard output");
        }
    }
}

static bool copy_aside(int to)
{
    char chunk[CHUNK_BYTES];
    ssize_t got = 0;

    for (uint64_t at = 0; (got = cairn_pread_all(output.aside, chunk, sizeof chunk, at)) > 0; at += (uint64_t)got) {
        if (!cairn_write_all(to, chunk, (size_t)got)) {
            return false;
        }
    }
    return got == 0;
}

/* The output may say why the setup has failed. */
__attribute__((destructor)) static void show_aside(void)
{
    if (output.aside >= 0 && getpid() == output.pid) {
        output_divert();
    }
}

void output_open(cairn_process *p, bool is_repeated)
{
    struct stat given;

    output.process = p;
    output.pid = getpid();
    cairn_output_name(&output.file, p->dir, p->run, p->self);
    if (fstat(STDOUT_FILENO, &given) == 0 && S_ISREG(given.st_mode)) {
        files_end(p, CAIRN_EXIT_JOB_USAGE,
                  "the standard output of rank %u was redirected to a file before the rank joined the job, so it "
                  "cannot roll back: redirect that of `cairn run` instead. " FILES_WITHOUT_JOURNAL,
                  p->self);
    }
    const int file = open(output.file.path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);

    if (file < 0 || (is_repeated && (output.aside = memfd_create("cairn-setup-output", MFD_CLOEXEC)) < 0)) {
        fail("open");
    }
    output.file.fd = file;
    const bool is_terminal = isatty(STDOUT_FILENO);

    if (!is_terminal && S_ISCHR(given.st_mode)) { /* /dev/null */
        return;
    }
    if (is_terminal && __fbufsize(stdout) == 0) { /* as stdio would have chosen */
        (void)setvbuf(stdout, NULL, _IOLBF, 0);
    }
    output.launcher = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    if (output.launcher < 0 || dup2(is_repeated ? output.aside : output.file.fd, STDOUT_FILENO) < 0) {
        fail("redirect standard output");
    }
    (void)cairn_write_all(output.launcher, CAIRN_OUTPUT_JOINED, strlen(CAIRN_OUTPUT_JOINED));
}

static void count_to_end(void)
{
    char chunk[CHUNK_BYTES];
    ssize_t got = 0;

    while ((got = cairn_pread_all(output.file.fd, chunk, sizeof chunk, output.counted.bytes)) > 0) {
        cairn_output_advance(&output.counted, chunk, (size_t)got);
    }
    if (got < 0) {
        fail("read");
    }
}

static void drop_aside(void)
{
    if (output.aside >= 0 && (ftruncate(output.aside, 0) != 0 || lseek(output.aside, 0, SEEK_SET) != 0)) {
        fail("drop the output of the setup");
    }
}

static void set_cut(void)
{
    (void)pthread_mutex_lock(&output.mutex);
    output.cut = output.counted;
    (void)pthread_mutex_unlock(&output.mutex);
}

void output_roll_back(const cairn_output_position *to)
{
    cairn_error error;

    drop_aside();
    output.counted = to != NULL ? *to : (cairn_output_position){0};
    if (to == NULL) {
        count_to_end();
    }
    if (cairn_output_roll_back(&output.file, &output.counted, &error) != CAIRN_OK) {
        files_fail(output.process, &error);
    }
    set_cut();
    output.synced = UNKNOWN;
    output.notified = output.counted.bytes > 0 ? UNKNOWN : 0;
}

bool output_has_grown(void)
{
    return output.aside >= 0 ? end_of(output.aside) > 0 : end_of(output.file.fd) > (off_t)output.counted.bytes;
}

void output_resume(bool keeps)
{
    if (output.aside < 0) {
        return;
    }
    if (keeps && !copy_aside(output.file.fd)) {
        fail("write");
    }
    redirect(output.aside, output.file.fd);
    cairn_close(&output.aside);
}

void output_divert(void)
{
    if (output.aside >= 0) {
        (void)copy_aside(STDERR_FILENO);
    }
    redirect(output.aside >= 0 ? output.aside : output.file.fd, STDERR_FILENO);
    cairn_close(&output.aside);
}

cairn_output_position output_cut(void)
{
    const cairn_process *p = output.process;
    struct stat file;

    /* Programs do not check their printf. */
    if (ferror(stdout) && output.launcher >= 0) {
        files_end(p, CAIRN_EXIT_CANNOT_WRITE, "%s: rank %u could not write its standard output; is the disk full?",
                  output.file.path, p->self);
    }
    const off_t end = end_of(output.file.fd);

    if (fstat(output.file.fd, &file) != 0) {
        fail("examine");
    }
    if (file.st_size != end && end == end_of(output.file.fd)) { /* a child may be printing */
        files_end(p, CAIRN_EXIT_JOB_USAGE,
                  "%s was changed other than through standard output: rank %u must not open /dev/stdout",
                  output.file.path, p->self);
    }
    count_to_end();
    set_cut();
    return output.counted;
}

void output_notify(void)
{
    const off_t end = end_of(output.file.fd);

    if (end == output.notified || output.launcher < 0) {
        return;
    }
    if (!cairn_output_flush(&output.file) && errno != EMFILE) { /* the program may use all descriptors */
        fail("write");
    }
    if (cairn_output_notify(&output.file, output.launcher)) {
        output.notified = end;
    }
}

/* A failure ends the run, because the kernel reports lost data only once. */
cairn_status output_sync(cairn_error *error)
{
    (void)pthread_mutex_lock(&output.mutex);
    const cairn_output_position saved = output.cut;
    (void)pthread_mutex_unlock(&output.mutex);
    const off_t end = end_of(output.file.fd);
    const bool is_first = output.synced <= 0;

    if (end == output.synced) {
        return CAIRN_OK;
    }
    if (fdatasync(output.file.fd) != 0) {
        fail("sync");
    }
    const cairn_status status = is_first ? cairn_sync_directory(output.file.directory, error) : CAIRN_OK;

    if (status == CAIRN_OK) {
        output.synced = end;
        cairn_output_note_synced(&output.file, saved);
    }
    return status;
}
