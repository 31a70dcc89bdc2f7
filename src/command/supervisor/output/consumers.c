#include "command/supervisor/output/consumers.h"

#include "command/supervisor/output/file.h"
#include "command/supervisor/output/neighbours.h"
#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/host/socket_diag.h"
#include "foundation/os/line_log.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"

#include <fcntl.h>
#include <inttypes.h>
#include <linux/sock_diag.h>
#include <linux/unix_diag.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define PIPES_MAX      64                /* that are followed */
#define SEARCHED_BYTES ((size_t)1 << 20) /* at the end of a file */
#define START_SECONDS  5.0               /* a reader that is busy for longer is taken as it is then */
#define PAUSE_SECONDS  0.01
#define JOURNAL_SOCKET "/run/systemd/journal"

/* The standard filters. The first kind gives for two inputs in turn what it gives for both at once. The
 * second needs all lines for its result. */
#define LINE_FILTERS                                                                                                   \
    CAIRN_ARGV("cat", "tee", "grep", "rg", "sed", "cut", "tr", "ts", "pv", "dd", "gzip", "pigz", "bzip2", "xz",        \
               "zstd", "lz4", "less", "more")
#define WHOLE_FILTERS                                                                                                  \
    CAIRN_ARGV("sort", "uniq", "wc", "head", "tail", "tac", "nl", "column", "cmp", "diff", "cksum", "md5sum",          \
               "sha1sum", "sha256sum", "sha512sum", "ninja")

/* One pass over the processes. */
typedef struct survey {
    const cairn_pack *lines;
    double since;
    bool counts_inherited;

    bool is_busy; /* a reader is running, so it may still be starting */
    bool has_unknown;
    bool needs_all;      /* a command is of the second kind, or writes a file from its beginning */
    bool has_lines;      /* a command continues a file that has the given lines near its end */
    bool has_other_text; /* a command appends to a file that has only something else there */
    uint64_t pipes[PIPES_MAX];
    size_t pipe_count;
} survey;

/* ---------------------------------------------------------------- descriptors of other processes */

/* Returns a hash of what the descriptor is called, as "pipe:[7]" or by its path; 0 if it is closed. */
static uint64_t name_of(pid_t pid, int fd)
{
    char path[CAIRN_PATH_BYTES];
    char name[CAIRN_PATH_BYTES];
    const ssize_t length = readlink(cairn_proc_path(path, pid, "fd/%d", fd), name, sizeof name);

    return length > 0 ? cairn_digest_of(name, (size_t)length).low : 0;
}

/* The mode of the link shows how the descriptor was opened. */
static bool is_open_for(pid_t pid, int fd, mode_t permission)
{
    char path[CAIRN_PATH_BYTES];
    struct stat link;

    return lstat(cairn_proc_path(path, pid, "fd/%d", fd), &link) == 0 && (link.st_mode & permission) != 0;
}

static bool appends(pid_t pid, int fd)
{
    char name[CAIRN_PATH_BYTES];

    (void)cairn_path_format(name, NULL, "fdinfo/%d", fd);
    char *const information = cairn_proc_read(pid, name, NULL);
    const char *digit = information != NULL ? strstr(information, "flags:\t") : NULL;
    unsigned flags = 0;

    for ((void)cairn_take_text(&digit, "flags:\t"); digit != NULL && *digit >= '0' && *digit <= '7'; digit++) {
        flags = (8 * flags) + (unsigned)(*digit - '0');
    }
    free(information);
    return (flags & O_APPEND) != 0;
}

static bool reads(pid_t pid, uint64_t pipe)
{
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, cairn_proc_path(path, pid, "fd")) {
        const int fd = (int)cairn_leading_i64(entry.name, -1);

        if (name_of(pid, fd) == pipe && is_open_for(pid, fd, S_IRUSR)) {
            return true;
        }
    }
    return false;
}

/* ---------------------------------------------------------------- their files */

/* Other text may lie between the lines, such as standard error, labels or time stamps. */
static bool has_in_order(const char *text, size_t bytes, const cairn_pack *wanted)
{
    const char *const end = text + bytes;
    cairn_lines lines = {.data = (char *)wanted->data, .bytes = wanted->bytes};

    while (cairn_lines_next(&lines)) {
        const size_t length = lines.end - lines.begin;

        text = memmem(text, (size_t)(end - text), lines.data + lines.begin, length);
        if (text == NULL) {
            return false;
        }
        text += length;
    }
    return wanted->bytes > 0;
}

static void examine_file(survey *s, const char *path, const struct stat *about, bool is_appended)
{
    const uint64_t size = (uint64_t)about->st_size;
    const bool is_recent = (double)about->st_mtim.tv_sec + ((double)about->st_mtim.tv_nsec / 1e9) >= s->since;
    const size_t bytes = size < SEARCHED_BYTES ? (size_t)size : SEARCHED_BYTES;
    char *const text = malloc(bytes + 1);
    int file = open(path, O_RDONLY | O_CLOEXEC);
    const bool is_read = text != NULL && cairn_pread_all(file, text, bytes, size - bytes) == (ssize_t)bytes;
    const bool is_empty = size == 0 || (is_read && cairn_neighbours_are_notices(text, bytes)); /* after `2>&1` */

    if (is_read && is_recent && has_in_order(text, bytes, s->lines)) {
        s->has_lines = true;
    } else if (is_appended && !is_empty) {
        s->has_other_text = true;
    } else {
        s->needs_all = true;
    }
    cairn_close(&file);
    free(text);
}

static void add_pipe(survey *s, uint64_t pipe)
{
    for (size_t i = 0; i < s->pipe_count; i++) {
        if (s->pipes[i] == pipe) {
            return;
        }
    }
    if (s->pipe_count < CAIRN_COUNT_OF(s->pipes)) {
        s->pipes[s->pipe_count++] = pipe;
    } else {
        s->has_unknown = true;
    }
}

/* The shell may have closed it since, or may have become this command. */
static bool has_inherited(pid_t pid, int fd, uint64_t name)
{
    do {
        pid = cairn_proc_parent(pid);
    } while (pid > 0 && name_of(pid, fd) != name);
    return pid > 0 || name_of(getpid(), fd) == name;
}

static void examine_outputs(survey *s, pid_t pid)
{
    char path[CAIRN_PATH_BYTES];
    struct stat about;

    CAIRN_DIR_EACH(entry, cairn_proc_path(path, pid, "fd")) {
        const int fd = (int)cairn_leading_i64(entry.name, -1);
        const uint64_t name = name_of(pid, fd);
        const bool counts = (s->counts_inherited && fd == STDOUT_FILENO) || !has_inherited(pid, fd, name);

        if (fd == STDIN_FILENO || fd == STDERR_FILENO || !counts || !is_open_for(pid, fd, S_IWUSR) ||
            stat(cairn_proc_path(path, pid, "fd/%d", fd), &about) != 0) {
            continue;
        }
        if (S_ISFIFO(about.st_mode)) {
            add_pipe(s, name);
        } else if (S_ISREG(about.st_mode)) {
            examine_file(s, path, &about, appends(pid, fd));
        } else if (S_ISSOCK(about.st_mode)) {
            s->has_unknown = true;
        }
    }
}

/* ---------------------------------------------------------------- the readers */

static bool is_among(const char *name, const char *const *names)
{
    while (*names != NULL && strcmp(*names, name) != 0) {
        names++;
    }
    return *names != NULL;
}

/* It is named as by ps, since many commands may be one executable. A caller that reads the output
 * itself, as ninja does, has its files for other purposes. */
static void examine_reader(survey *s, pid_t pid)
{
    char path[CAIRN_PATH_BYTES];
    char name[32] = "";
    cairn_proc_stat state;

    if (cairn_proc_read_stat(pid, pid, &state) != CAIRN_OK || state.state == 'R' || state.state == 'D') {
        s->is_busy = true;
    }
    (void)cairn_file_read_line(cairn_proc_path(path, pid, "comm"), name, sizeof name);
    if (is_among(name, WHOLE_FILTERS)) {
        s->needs_all = true;
    } else if (!is_among(name, LINE_FILTERS)) {
        s->has_unknown = true;
    }
    if (!cairn_neighbours_is_self_or_ancestor(pid)) {
        examine_outputs(s, pid);
    }
}

static void follow_pipes(survey *s)
{
    for (size_t i = 0; i < s->pipe_count; i++) {
        bool is_seen = false;

        CAIRN_PROC_EACH(pid) {
            if (pid != getpid() && reads(pid, s->pipes[i])) {
                examine_reader(s, pid);
                is_seen = true;
            }
        }
        s->has_unknown = s->has_unknown || !is_seen;
    }
}

/* An output that the pipeline has inherited, such as the log of a batch job, counts only if the
 * pipeline has no result of its own. So it does for `| grep`, but not for `| tee log` or `| wc -l`. */
static survey take_survey(uint64_t pipe, const cairn_pack *lines, double since)
{
    survey s = {.lines = lines, .since = since, .pipes = {pipe}, .pipe_count = 1};

    follow_pipes(&s);
    if (!s.needs_all && !s.has_lines && !s.has_other_text && !s.has_unknown) {
        s.counts_inherited = true;
        follow_pipes(&s);
    }
    return s;
}

static bool take_peer(void *context, cairn_unpack in)
{
    (void)cairn_unpack_bytes(&in, sizeof(struct unix_diag_msg));
    while (cairn_unpack_left(&in) > 0) {
        uint16_t type = 0;
        cairn_unpack value = cairn_socket_diag_attribute(&in, &type);

        if (type == UNIX_DIAG_PEER) {
            *(uint32_t *)context = cairn_unpack_u32(&value);
        }
    }
    return !in.bad;
}

/* Node.js and ksh use a pair of sockets as a pipe. Its other end is socket:[0] if that is unknown. */
static uint64_t name_of_peer(uint64_t inode)
{
    const struct unix_diag_req request = {.sdiag_family = AF_UNIX,
                                          .udiag_states = UINT32_MAX,
                                          .udiag_ino = (uint32_t)inode,
                                          .udiag_show = UDIAG_SHOW_PEER,
                                          .udiag_cookie = {UINT32_MAX, UINT32_MAX}};
    char name[CAIRN_PATH_BYTES];
    uint32_t peer = 0;

    (void)cairn_socket_diag_query(&request, sizeof request, false, take_peer, &peer);
    (void)cairn_path_format(name, NULL, "socket:[%" PRIu32 "]", peer);
    return cairn_digest_of(name, strlen(name)).low;
}

static uint64_t name_of_reading_end(int fd)
{
    struct stat about = {0};

    (void)fstat(fd, &about);
    return S_ISSOCK(about.st_mode) ? name_of_peer(about.st_ino) : name_of(getpid(), fd);
}

static survey await_survey(int fd, const cairn_pack *lines, double since)
{
    struct sockaddr_un server = {0};
    socklen_t bytes = sizeof server - 1;

    /* What a server does with the lines cannot be told from its files. */
    if (getpeername(fd, (struct sockaddr *)&server, &bytes) == 0 && bytes > sizeof server.sun_family) {
        const bool is_journal = cairn_starts_with(server.sun_path, JOURNAL_SOCKET);

        return (survey){.has_lines = is_journal, .has_unknown = !is_journal};
    }
    const uint64_t pipe = name_of_reading_end(fd);
    const double deadline = cairn_attended() + START_SECONDS;
    survey s = take_survey(pipe, lines, since);
    bool was_busy = true;

    /* One pass may miss a process that is forked meanwhile, so two in a row must find all at rest. */
    while ((was_busy || s.is_busy) && cairn_attended() < deadline) {
        was_busy = s.is_busy;
        cairn_sleep(PAUSE_SECONDS);
        s = take_survey(pipe, lines, since);
    }
    return s;
}

cairn_earlier_lines cairn_consumers_find(int fd, const cairn_pack *lines, double since)
{
    const survey s = await_survey(fd, lines, since);

    CAIRN_DEBUG(DEBUG_LAUNCH,
                "the readers of descriptor %d: unknown %d, needing all lines %d, with them %d, with other text %d", fd,
                s.has_unknown, s.needs_all, s.has_lines, s.has_other_text);
    if (s.has_unknown || s.has_other_text || (s.has_lines && s.needs_all)) {
        return CAIRN_LINES_IN_DOUBT;
    }
    return s.has_lines ? CAIRN_LINES_KEPT : CAIRN_LINES_MISSING;
}

bool cairn_consumers_are_known(int fd)
{
    return !cairn_output_fd_is_pipe(fd) || !await_survey(fd, &(cairn_pack){0}, 0).has_unknown;
}

void cairn_consumers_await_rest(int fd)
{
    (void)cairn_consumers_are_known(fd);
}

/* ---------------------------------------------------------------- the writers of a file */

static bool reads_any(pid_t pid, const survey *s)
{
    for (size_t i = 0; i < s->pipe_count; i++) {
        if (reads(pid, s->pipes[i])) {
            return true;
        }
    }
    return false;
}

cairn_file_writers cairn_consumers_find_writers(int pipe, const char *path)
{
    char link[CAIRN_PATH_BYTES];
    survey s = {0};
    bool is_seen = false;
    bool all_append = true;

    if (cairn_output_fd_is_pipe(pipe)) {
        s = take_survey(name_of_reading_end(pipe), &(cairn_pack){0}, 0);
    }
    if (realpath(path, link) == NULL) {
        return CAIRN_WRITERS_MAY_OVERWRITE;
    }
    const uint64_t file = cairn_digest_of(link, strlen(link)).low;

    CAIRN_PROC_EACH(pid) {
        CAIRN_DIR_EACH(entry, cairn_proc_path(link, pid, "fd")) {
            const int fd = (int)cairn_leading_i64(entry.name, -1);

            if (name_of(pid, fd) != file || !is_open_for(pid, fd, S_IWUSR)) {
                continue;
            }
            /* Under `2>>FILE`, a pager has the file as its standard error. */
            if (fd != STDERR_FILENO && appends(pid, fd) && reads_any(pid, &s)) {
                return CAIRN_WRITERS_READ_PIPE;
            }
            is_seen = true;
            all_append = all_append && appends(pid, fd);
        }
    }
    return is_seen && all_append ? CAIRN_WRITERS_APPEND : CAIRN_WRITERS_MAY_OVERWRITE;
}

/* ---------------------------------------------------------------- the same pipe */

/* The start time of the reader that has run longest. */
static uint64_t find_oldest_reader(uint64_t pipe)
{
    uint64_t oldest = UINT64_MAX;
    cairn_proc_stat state;

    CAIRN_PROC_EACH(pid) {
        if (reads(pid, pipe) && cairn_proc_read_stat(pid, pid, &state) == CAIRN_OK && state.started < oldest) {
            oldest = state.started;
        }
    }
    return oldest;
}

uint64_t cairn_consumers_identify(int fd)
{
    char path[CAIRN_PATH_BYTES];
    struct stat about = {0};

    (void)fstat(fd, &about);
    const bool is_named = cairn_proc_fd_path(fd, path) && path[0] == '/';
    const uint64_t facts[] = {cairn_place_host(), about.st_dev, about.st_ino,
                              is_named ? find_oldest_reader(name_of(getpid(), fd)) : 0};

    return (cairn_digest_of(facts, sizeof facts).low >> 1) | 1; /* JSON has no room for the highest bit */
}
