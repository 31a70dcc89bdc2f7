/* For tests of the file journal on real processes. The test stands for a rank's companion. Its
 * program is a child under the journal's filter, which runs functions and shell commands on
 * request. All of it runs as an ordinary user, in a working directory of its own. */
#ifndef CAIRN_TESTS_SUPPORT_JOURNAL_BED_H
#define CAIRN_TESTS_SUPPORT_JOURNAL_BED_H

#include "foundation/base/checksum.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "support/unit.h"
#include "transparent/journal/journal.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <inttypes.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define NOBODY 65534

/* For child processes, where CUnit counts nothing. */
#define MUST(condition)                                                                                                \
    ((condition) ? (void)0                                                                                             \
                 : (fprintf(stderr, "%s:%d: %s (%s)\n", __FILE__, __LINE__, #condition, strerror(errno)), _exit(9)))

enum {
    BED_TRACER = 1, /* the kernel has no listener */
    BED_APART = 2   /* the journal is on another file system, so it cannot keep files by hard links */
};

static struct {
    char top[64], apart[64], directory[128];
    unsigned flags;
    cairn_journal *journal;
    cairn_journal_options options;
    _Atomic uint64_t clock;
    cairn_error error;
    char warning[800];
    pid_t program;
    int socket;
    uint64_t attempt;
} bed;

typedef struct bed_request {
    void (*function)(void);
    const char *command; /* a literal, which the child has at the same address */
} bed_request;

static inline int bed_system(const char *command)
{
    pid_t pid;

    return cairn_child_start(&(cairn_child){.argv = CAIRN_ARGV("sh", "-ec", command)}, &pid, NULL) == CAIRN_OK
               ? cairn_child_wait(pid)
               : -1;
}

/* Runs a command as the user, outside the job. */
#define USER(command) CU_ASSERT_EQUAL(bed_system(command), 0)

static inline cairn_status bed_alone(void *context, uint64_t *values, size_t count, cairn_error *error)
{
    (void)context, (void)values, (void)count, (void)error;
    return CAIRN_OK;
}

static inline void bed_warn(void *context, const char *text)
{
    (void)context;
    (void)snprintf(bed.warning, sizeof bed.warning, "%s", text);
}

static inline void bed_open(void)
{
    MUST(cairn_journal_open(&bed.journal, &bed.options, &bed.error) == CAIRN_OK);
}

static inline void bed_close(void)
{
    cairn_journal_close(bed.journal);
    bed.journal = NULL;
}

/* The build tree may be closed to the ordinary user, so the tracer is read before. */
static inline void bed_copy_tracer(const char *to)
{
    static char *program;
    static size_t bytes;

    if (program == NULL) {
        MUST(cairn_file_read(CAIRN_TOOLS "/cairn-tracer", SIZE_MAX, &program, &bytes, NULL) == CAIRN_OK);
        MUST(geteuid() != 0 || (setgroups(0, NULL) == 0 && setgid(NOBODY) == 0 && setuid(NOBODY) == 0));
        MUST(prctl(PR_SET_DUMPABLE, 1) == 0 && prctl(PR_SET_CHILD_SUBREAPER, 1) == 0);
    }
    const int fd = to == NULL ? -1 : open(to, O_WRONLY | O_CREAT | O_CLOEXEC, 0755);
    MUST(to == NULL || (cairn_write_all(fd, program, bytes) && close(fd) == 0));
}

/* Enters a new working directory, and runs the user's `setup` in it. */
static inline void bed_begin(unsigned flags, const char *setup)
{
    bed_copy_tracer(NULL);
    memset(&bed, 0, sizeof bed);
    bed.flags = flags;
    MUST(mkdtemp(strcpy(bed.top, "/tmp/cairn-journal-XXXXXX")) != NULL && chdir(bed.top) == 0);
    MUST((flags & BED_APART) == 0 || mkdtemp(strcpy(bed.apart, "/dev/shm/cairn-journal-XXXXXX")) != NULL);
    (void)snprintf(bed.directory, sizeof bed.directory, "%s/journal", (flags & BED_APART) != 0 ? bed.apart : bed.top);
    bed_copy_tracer("cairn-tracer");
    MUST(mkdir("work", 0755) == 0 && chdir("work") == 0 && setenv("JOURNAL", bed.directory, 1) == 0);
    bed.options = (cairn_journal_options){.directory = bed.directory,
                                          .tools = bed.top,
                                          .ranks = 1,
                                          .clock = &bed.clock,
                                          .maximum = bed_alone,
                                          .warn = bed_warn};
    USER(setup);
    bed_open();
}

/* Makes the calls with this number fail in this process and its children, if an argument has these
 * bits. */
static inline void bed_forbid(uint32_t call, uint32_t argument, uint32_t bits, uint32_t error)
{
    struct sock_filter rules[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 3),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)offsetof(struct seccomp_data, args) + (8 * argument)),
        BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, bits, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | error),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};

    MUST(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0);
    MUST(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &(struct sock_fprog){6, rules}) == 0);
}

static inline _Noreturn void bed_obey(int socket)
{
    bed_request request;

    bed.socket = socket;
    if ((bed.flags & BED_TRACER) != 0) {
        bed_forbid(SYS_seccomp, 1, 1U << 3, EINVAL); /* as Linux 4.18 answers the flag for a listener */
    }
    MUST((errno = cairn_journal_attach(bed.journal)) == 0);
    for (int fd = 3; fd < 64; fd++) {
        (void)(fd != socket && close(fd));
    }
    while (send(socket, "", 1, MSG_NOSIGNAL) == 1 &&
           TEMP_FAILURE_RETRY(recv(socket, &request, sizeof request, 0)) > 0) {
        if (request.function != NULL) {
            request.function();
        } else {
            MUST(bed_system(request.command) == 0);
        }
    }
    _exit(0);
}

static inline void bed_send(void (*function)(void), const char *command)
{
    (void)send(bed.socket, &(bed_request){function, command}, sizeof(bed_request), MSG_NOSIGNAL);
}

/* False if the program has died. */
static inline bool bed_await(void)
{
    char done;

    return recv(bed.socket, &done, 1, 0) == 1;
}

#define CALL(function) CU_ASSERT_TRUE((bed_send(function, NULL), bed_await()))
#define SHELL(command) CU_ASSERT_TRUE((bed_send(NULL, command), bed_await()))

static inline void bed_start(void)
{
    int ends[2];

    MUST(cairn_journal_watch(bed.journal, &bed.error) == CAIRN_OK);
    MUST(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) == 0 && (bed.program = cairn_fork(SIGKILL)) >= 0);
    if (bed.program == 0) {
        bed_obey(ends[1]);
    }
    cairn_close(&ends[1]);
    bed.socket = ends[0];
    MUST(bed_await());
}

static inline void bed_kill(void)
{
    if (bed.program > 0) {
        (void)kill(bed.program, SIGKILL);
        (void)cairn_child_wait(bed.program);
        cairn_close(&bed.socket);
        bed.program = 0;
    }
}

static inline cairn_status bed_undo(cairn_journal_position position)
{
    bed_kill();
    bed.error.text[0] = '\0';
    return cairn_journal_undo(bed.journal, position, &bed.error);
}

/* Rolls back, and starts a new program. */
static inline void bed_resume(cairn_journal_position position)
{
    if (bed_undo(position) != CAIRN_OK) {
        fprintf(stderr, "the undo has failed: %s\n", bed.error.text);
        exit(1);
    }
    bed_start();
}

#define START ((cairn_journal_position){0})

static inline cairn_journal_position bed_snapshot(void)
{
    cairn_journal_position position;

    MUST(cairn_journal_cut(bed.journal, ++bed.attempt, &position, &bed.error) == CAIRN_OK);
    cairn_journal_release(bed.journal);
    MUST(cairn_journal_sync(bed.journal, &bed.error) == CAIRN_OK);
    return position;
}

static inline void bed_end(void)
{
    bed_kill();
    bed_close();
    MUST(chdir(bed.top) == 0 && bed_system("chmod -R u+rwx .; rm -rf work") == 0 && chdir("/") == 0);
    (void)cairn_remove_tree(bed.top, NULL);
    (void)(bed.apart[0] != '\0' && cairn_remove_tree(bed.apart, NULL));
}

static inline void bed_describe(cairn_pack *text, int depth)
{
    cairn_names list;

    MUST(cairn_dir_list(".", NULL, &list, NULL) == CAIRN_OK);
    for (size_t i = 0; i < list.count; i++) {
        const char *name = list.names[i];
        char target[200] = "";
        cairn_digest digest = {0};
        struct stat about;

        MUST(lstat(name, &about) == 0);
        cairn_pack_printf(text, "%*s%.40s %o", depth, "", name, about.st_mode);
        if (S_ISREG(about.st_mode)) {
            int fd = open(name, O_RDONLY | O_CLOEXEC);

            MUST(cairn_digest_fd(fd, 0, &digest, NULL, name, NULL) == CAIRN_OK && close(fd) == 0);
            cairn_pack_printf(text, " %ld %" PRIx64 " %ld.%09ld", about.st_size, digest.low, about.st_mtim.tv_sec,
                              about.st_mtim.tv_nsec);
        }
        MUST(!S_ISLNK(about.st_mode) || readlink(name, target, sizeof target - 1) > 0);
        cairn_pack_printf(text, " %s\n", target);
        if (S_ISDIR(about.st_mode)) {
            MUST(chdir(name) == 0);
            bed_describe(text, depth + 1);
            MUST(chdir("..") == 0);
        }
    }
    cairn_names_free(&list);
}

/* The names, modes, contents and times below the working directory. To be freed. */
static inline char *bed_picture(void)
{
    cairn_pack text = {0};

    bed_describe(&text, 0);
    return cairn_pack_string(&text);
}

static inline bool bed_shows(const char *picture)
{
    char *now = bed_picture();
    const bool is_same = strcmp(now, picture) == 0;

    if (!is_same) {
        fprintf(stderr, "\nexpected:\n%sfound:\n%s", picture, now);
    }
    free(now);
    return is_same;
}

static inline bool bed_contains(const char *text, const char *part)
{
    if (strstr(text, part) == NULL) {
        fprintf(stderr, "\nexpected \"%s\" in \"%s\"\n", part, text);
    }
    return strstr(text, part) != NULL;
}

/* The undo stops with a message that has this part, and leaves all files as they are. */
static inline bool bed_refuses(cairn_journal_position position, cairn_status status, const char *part)
{
    bed_kill();
    char *before = bed_picture();
    const bool is_refused = bed_undo(position) == status;
    const bool is_right = bed_contains(bed.error.text, part) && bed_shows(before);

    free(before);
    return is_refused && is_right;
}

/* Runs a job in a process of its own, and kills it and its program with SIGKILL when `job` has
 * returned. */
static inline void bed_kill_job(void (*job)(void))
{
    bed_close();
    const pid_t pid = cairn_fork(SIGKILL);

    if (pid == 0) {
        (void)setpgid(0, 0);
        const unsigned failures = CU_get_number_of_failures();

        bed_open();
        job();
        MUST(CU_get_number_of_failures() == failures && kill(0, SIGKILL) == 0);
    }
    CU_ASSERT_EQUAL(cairn_child_wait(pid), 128 + SIGKILL);
    while (wait(NULL) > 0) { /* its orphans */
    }
    bed_open();
}

#endif
