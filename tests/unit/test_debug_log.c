/* The debug log's file: its bound, its early lines, and a disk that refuses it. A process opens the
 * log only once, so each writer is a child. */
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/line_log.h"
#include "foundation/os/path.h"
#include "support/unit.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define WRITERS 4
#define LINES   500
#define LIMIT   8192
#define ON      (1U << DEBUG_JOURNAL)

static char dir[CAIRN_PATH_BYTES], path[CAIRN_PATH_BYTES], old[CAIRN_PATH_BYTES];

static void make_dir(void)
{
    (void)cairn_path_join(dir, getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp", "cairn-debug-XXXXXX");
    CU_ASSERT_FATAL(mkdtemp(dir) != NULL);
    (void)cairn_path_join(path, dir, "host.log");
    (void)cairn_path_join(old, dir, "host.log.old");
}

/* Runs `count` writers at once. Each must end by itself, and must find errno unchanged. */
static void run_writers(uint32_t count, void (*write_lines)(void))
{
    int status = 0;

    for (uint32_t i = 0; i < count; i++) {
        if (fork() == 0) {
            cairn_debug_start(ON, "host", "step2/");
            cairn_debug_set_rank(i, false);
            write_lines();
            errno = EDOM;
            CAIRN_DEBUG(DEBUG_JOURNAL, "last");
            _exit(errno != EDOM);
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        CU_ASSERT(wait(&status) > 0 && status == 0);
    }
}

static cairn_lines read_lines(const char *name)
{
    cairn_lines lines = {0};

    (void)cairn_file_read(name, SIZE_MAX, &lines.data, &lines.bytes, NULL);
    return lines;
}

static void write_many(void)
{
    cairn_debug_open(path, LIMIT);
    for (int i = 0; i < LINES; i++) {
        CAIRN_DEBUG(DEBUG_JOURNAL, "line %04d", i);
    }
}

static void bound(void)
{
    make_dir();
    run_writers(1, write_many);
    cairn_lines older = read_lines(old);
    cairn_lines newer = read_lines(path);

    CU_ASSERT_FATAL(older.bytes >= LIMIT && older.bytes < LIMIT + 100 && newer.bytes > 0 && newer.bytes < LIMIT);
    const uint64_t last = cairn_leading_u64(older.data + older.bytes - strlen("0000\n"), 0);

    CU_ASSERT_EQUAL(cairn_leading_u64(strstr(newer.data, "line ") + strlen("line "), 0), last + 1);
    CU_ASSERT(strstr(newer.data, "journal: last\n") != NULL);
    free(older.data);
    free(newer.data);
    (void)cairn_remove_tree(dir, NULL);
}

/* The older file is never replaced by a fresh one, and no two lines are mixed. */
static void several_writers(void)
{
    make_dir();
    run_writers(WRITERS, write_many);
    cairn_lines older = read_lines(old);

    CU_ASSERT(older.bytes >= LIMIT);
    while (cairn_lines_next(&older)) {
        const char *const line = older.data + older.begin;

        CU_ASSERT(!older.is_torn &&
                  cairn_starts_with(line + strlen("2026-01-01T00:00:00.000000"), "Z host step2/rank"));
    }
    free(older.data);
    (void)cairn_remove_tree(dir, NULL);
}

static void write_early(void)
{
    CAIRN_DEBUG(DEBUG_JOURNAL, "two\nlines");
    CAIRN_DEBUG(DEBUG_RESTORE, "%d", raise(SIGKILL));
    cairn_debug_open(path, LIMIT);
}

static void early_lines(void)
{
    make_dir();
    run_writers(1, write_early);
    const cairn_lines lines = read_lines(path);

    CU_ASSERT(lines.data != NULL && strstr(lines.data, " host step2/rank0 journal: two?lines\n") != NULL);
    free(lines.data);
    (void)cairn_remove_tree(dir, NULL);
}

static void write_under_ulimit(void)
{
    (void)setrlimit(RLIMIT_FSIZE, &(struct rlimit){LIMIT / 2, LIMIT / 2});
    write_many();
}

static void write_to_directory(void)
{
    cairn_debug_open(dir, LIMIT);
}

static void refusing_disk(void)
{
    make_dir();
    run_writers(1, write_under_ulimit);
    run_writers(1, write_to_directory);
    (void)cairn_remove_tree(dir, NULL);
    run_writers(1, write_many);
    CU_ASSERT(access(dir, F_OK) != 0);
}

UNIT_MAIN("debug_log", {"a host keeps its newest lines within the bound", bound}, {"several writers", several_writers},
          {"lines from before the file are kept", early_lines}, {"a disk that refuses the lines", refusing_disk})
