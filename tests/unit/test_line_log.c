#include "foundation/os/file.h"
#include "foundation/os/line_log.h"
#include "foundation/os/proc.h"
#include "support/unit.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define WRITERS 4
#define ROUNDS  200

static char path[CAIRN_PATH_BYTES];

static int file_with(const char *text)
{
    const int fd = memfd_create("lines", 0);

    CU_ASSERT_FATAL(fcntl(fd, F_SETFL, O_APPEND) == 0 && cairn_write_all(fd, text, strlen(text)));
    (void)cairn_proc_path(path, getpid(), "fd/%d", fd);
    return fd;
}

/* Appends a line to a file that cannot grow beyond `limit` bytes (0: no limit). */
static void check(const char *before, const char *mark, rlim_t limit, const char *after)
{
    int fd = file_with(before);
    struct rlimit usual;
    char text[64];

    (void)signal(SIGXFSZ, SIG_IGN);
    CU_ASSERT_FATAL(getrlimit(RLIMIT_FSIZE, &usual) == 0);
    (void)setrlimit(RLIMIT_FSIZE, &(struct rlimit){limit > 0 ? limit : usual.rlim_cur, usual.rlim_max});
    const int failure = cairn_line_log_append(fd, mark, "new\n", 4) ? 0 : errno;
    (void)setrlimit(RLIMIT_FSIZE, &usual);
    CU_ASSERT_EQUAL(failure, limit > 0 ? EFBIG : 0);
    (void)cairn_file_read_start(path, text, sizeof text);
    CU_ASSERT_STRING_EQUAL(text, after);
    cairn_close(&fd);
}

static void torn_end(void)
{
    char long_line[2000] = "a\n";

    check("", "#\n", 0, "new\n");
    check("a\n", "#\n", 0, "a\nnew\n");
    check("a\nb", "#\n", 0, "a\nb#\nnew\n");
    check("a\nb", NULL, 0, "a\nnew\n");
    check("b", NULL, 0, "new\n");
    memset(long_line + 2, 'b', sizeof long_line - 3);
    check(long_line, NULL, 0, "a\nnew\n");
}

static void full_disk(void)
{
    check("a\n", NULL, 4, "a\n");
    check("a\nb", NULL, 4, "a\n");
    check("a\nb", "#\n", 4, "a\nb");
    check("a\nb", "#\n", 7, "a\nb");
}

/* Each writer leaves a torn line after each whole one, as if it were killed. */
static void several_writers(void)
{
    int fd = file_with("");
    cairn_lines lines = {0};
    int whole = 0;
    int torn = 0;

    for (int i = 0; i < WRITERS; i++) {
        if (fork() == 0) {
            const int own = open(path, O_RDWR | O_APPEND);

            for (int round = 0; round < ROUNDS; round++) {
                (void)(cairn_flock(own, LOCK_EX) && cairn_line_log_append(own, NULL, "whole\n", 6) &&
                       cairn_write_all(own, "to", 2) && cairn_flock(own, LOCK_UN));
            }
            _exit(0);
        }
    }
    while (wait(NULL) > 0) {
    }
    CU_ASSERT_EQUAL(cairn_file_read(path, SIZE_MAX, &lines.data, &lines.bytes, NULL), CAIRN_OK);
    while (cairn_lines_next(&lines)) {
        whole += lines.end - lines.begin == 6 && memcmp(lines.data + lines.begin, "whole\n", 6) == 0;
        torn += lines.is_torn;
    }
    CU_ASSERT(whole == WRITERS * ROUNDS && torn == 1);
    free(lines.data);
    cairn_close(&fd);
}

UNIT_MAIN("line_log", {"a torn end", torn_end}, {"a full disk", full_disk}, {"several writers", several_writers})
