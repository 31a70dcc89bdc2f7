/* Goal: direct writes give the bytes that plain ones would, leave no pages, and report their errors.
 * Method: ranges are written in pieces of seeded sizes, with jumps into the middle of steps. */
#include "foundation/os/durable.h"
#include "foundation/sealed/uncached.h"
#include "support/unit.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#define STEP  CAIRN_UNCACHED_STEP_BYTES
#define BYTES ((12 * STEP) + 777)

static char data[BYTES];
static char path[] = "/var/tmp/cairn-uncached-XXXXXX";
static int fd;
static uint64_t seed = 1;

static uint64_t next_number(void)
{
    seed = (seed * 6364136223846793005U) + 1;
    return seed >> 33;
}

/* Returns nullptr on a file system that is written through the cache. */
static cairn_uncached *begin(void)
{
    memset(path + strlen(path) - 6, 'X', 6);
    fd = mkstemp(path);
    CU_ASSERT_FATAL(fd >= 0);
    cairn_uncached *const file = cairn_uncached_open(fd, path);

    unlink(path);
    for (size_t i = 0; i < BYTES; i++) {
        data[i] = (char)next_number();
    }
    return file;
}

static cairn_status write_range(cairn_uncached *file, size_t at, size_t end, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (size_t bytes = 0; at < end && status == CAIRN_OK; at += bytes) {
        const size_t in_step = STEP - (at % STEP);

        bytes = 1 + (next_number() % STEP);
        bytes = bytes < in_step ? bytes : in_step;
        bytes = bytes < end - at ? bytes : end - at;
        status = cairn_uncached_takes(file, at) ? cairn_uncached_write(file, data + at, bytes, at, error)
                                                : cairn_write_at(fd, data + at, bytes, at, path, error);
    }
    return status;
}

static void ranges_in_any_order(void)
{
    static const size_t ranges[][2] = {
        {(7 * STEP) + 5, BYTES}, {100, STEP + 4096}, {2 * STEP, (7 * STEP) + 5}, {STEP + 4096, 2 * STEP}, {0, 100}};
    cairn_uncached *const file = begin();
    unsigned char is_cached = 0;

    for (size_t i = 0; i < sizeof ranges / sizeof *ranges; i++) {
        CU_ASSERT_EQUAL(write_range(file, ranges[i][0], ranges[i][1], nullptr), CAIRN_OK);
    }
    CU_ASSERT_EQUAL(cairn_uncached_flush(file, nullptr), CAIRN_OK);
    CU_ASSERT_EQUAL_FATAL(lseek(fd, 0, SEEK_END), BYTES);
    char *const written = mmap(nullptr, BYTES, PROT_READ, MAP_SHARED, fd, 0);

    CU_ASSERT_EQUAL_FATAL(mincore(written + (4 * STEP), 1, &is_cached), 0);
    CU_ASSERT_EQUAL(is_cached & 1, file == nullptr);
    CU_ASSERT_EQUAL(memcmp(written, data, BYTES), 0);
    munmap(written, BYTES);
    cairn_uncached_close(file);
    close(fd);
}

static void the_last_step_fails(void)
{
    cairn_uncached *const file = begin();
    cairn_error error = {};
    struct rlimit before;

    getrlimit(RLIMIT_FSIZE, &before);
    (void)signal(SIGXFSZ, SIG_IGN);
    setrlimit(RLIMIT_FSIZE, &(struct rlimit){2 * STEP, before.rlim_max});
    cairn_status status = write_range(file, 0, 3 * STEP, &error);

    if (status == CAIRN_OK) {
        status = cairn_uncached_flush(file, &error);
    }
    setrlimit(RLIMIT_FSIZE, &before);
    CU_ASSERT_NOT_EQUAL(status, CAIRN_OK);
    CU_ASSERT_PTR_NOT_NULL(strstr(error.text, "too large"));
    cairn_uncached_close(file);
    close(fd);
}

UNIT_MAIN("uncached", {"ranges in any order", ranges_in_any_order}, {"the last step fails", the_last_step_fails})
