/* The copy of standard input that grows, and its checksums. */
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/stdin/check.h"
#include "foundation/rundir/stdin/feed.h"
#include "support/unit.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LINES 14000 /* of `seq`, as in the sample: a block and a part of another */

static char dir[CAIRN_PATH_BYTES];
static char sums[CAIRN_PATH_BYTES];
static char text[2 * CAIRN_INPUT_BLOCK_BYTES];
static size_t length;
static cairn_input_copy copy;

static void begin(void)
{
    (void)cairn_path_join(dir, getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp", "cairn-input-XXXXXX");
    CU_ASSERT_PTR_NOT_NULL_FATAL(mkdtemp(dir));
    (void)cairn_rundir_child(sums, dir, RUNDIR_STEP_INPUT_SUMS, 0, NULL);
    cairn_input_copy_init(&copy, dir);
    length = 0;
    for (int i = 1; i <= LINES; i++) {
        length += (size_t)snprintf(text + length, sizeof text - length, "%d\n", i);
    }
}

static void end(void)
{
    cairn_input_copy_close(&copy);
    CU_ASSERT_EQUAL(cairn_remove_tree(dir, NULL), CAIRN_OK);
}

static cairn_status store(size_t from, size_t to)
{
    return cairn_input_copy_store(&copy, text + from, to - from, from, false, NULL);
}

static void flip(const char *path, uint64_t offset)
{
    int fd = open(path, O_RDWR | O_CLOEXEC);
    unsigned char byte = 0;

    CU_ASSERT_EQUAL(cairn_read_at(fd, &byte, 1, offset, path, NULL), CAIRN_OK);
    byte ^= 1;
    CU_ASSERT_EQUAL(cairn_write_at(fd, &byte, 1, offset, path, NULL), CAIRN_OK);
    cairn_close(&fd);
}

static void expect_fed(void)
{
    static char fed[sizeof text];
    int pipe = cairn_input_feed_start(dir);

    CU_ASSERT_EQUAL(cairn_read_all(pipe, fed, sizeof fed), (ssize_t)length);
    CU_ASSERT_EQUAL(memcmp(fed, text, length), 0);
    cairn_close(&pipe);
}

static void reads_the_sample(void)
{
    char sample[200];

    begin();
    const ssize_t bytes = cairn_file_read_start(CAIRN_SAMPLES "/input/stdin-sums", sample, sizeof sample);
    CU_ASSERT_FATAL(bytes > 0);
    CU_ASSERT_EQUAL(cairn_replace_file(sums, sample, (size_t)bytes, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_replace_file(copy.path, text, length, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_input_copy_end(&copy, NULL), CAIRN_OK);
    expect_fed();
    sample[strlen("cairn-input ")] = '2';
    CU_ASSERT_EQUAL(cairn_replace_file(sums, sample, (size_t)bytes, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_input_check_step(dir, NULL), CAIRN_E_VERSION);
    end();
}

static void continues_a_copy_without_checksums(void)
{
    begin();
    CU_ASSERT_EQUAL(cairn_replace_file(copy.path, text, 100, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_input_copy_refresh(&copy, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(store(50, length), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_input_copy_end(&copy, NULL), CAIRN_OK);
    expect_fed();
    end();
}

static void compares_what_comes_again(void)
{
    begin();
    CU_ASSERT_EQUAL(store(0, 10), CAIRN_OK);
    CU_ASSERT_EQUAL(store(5, CAIRN_INPUT_BLOCK_BYTES), CAIRN_OK);
    CU_ASSERT_EQUAL(store(CAIRN_INPUT_BLOCK_BYTES + 1, length), CAIRN_E_CORRUPT);
    CU_ASSERT_EQUAL(store(0, length), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_input_copy_store(&copy, "x", 1, length - 1, false, NULL), CAIRN_E_STATE);
    CU_ASSERT_EQUAL(cairn_input_copy_end(&copy, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(store(length, length + 1), CAIRN_E_STATE);
    expect_fed();
    end();
}

static void notices_damage(void)
{
    static const size_t in_sums[] = {0, 39, 47, 60, 90, 100};

    begin();
    CU_ASSERT_EQUAL(store(0, length), CAIRN_OK);
    for (size_t i = 0; i < sizeof in_sums / sizeof in_sums[0]; i++) {
        flip(sums, in_sums[i]);
        CU_ASSERT_EQUAL(cairn_input_check_step(dir, NULL), CAIRN_E_CORRUPT);
        flip(sums, in_sums[i]);
    }
    CU_ASSERT_EQUAL(cairn_input_check_step(dir, NULL), CAIRN_OK);

    /* More input gives the damaged block no new checksum, but the same input mends it. */
    flip(copy.path, length - 1);
    CU_ASSERT_EQUAL(store(length, length + 1), CAIRN_E_CORRUPT);
    CU_ASSERT_EQUAL(truncate(copy.path, CAIRN_INPUT_BLOCK_BYTES), 0);
    CU_ASSERT_EQUAL(cairn_input_check_step(dir, NULL), CAIRN_E_CORRUPT);
    CU_ASSERT_EQUAL(unlink(copy.path), 0);
    cairn_input_copy_close(&copy);
    cairn_input_copy_init(&copy, dir);
    CU_ASSERT_EQUAL(cairn_input_copy_refresh(&copy, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_input_check_step(dir, NULL), CAIRN_E_CORRUPT);
    CU_ASSERT_EQUAL(store(0, 1000), CAIRN_OK);
    CU_ASSERT_EQUAL(store(1000, length), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_input_check_step(dir, NULL), CAIRN_OK);
    end();
}

UNIT_MAIN("input copy", {"reads the sample", reads_the_sample},
          {"continues a copy without checksums", continues_a_copy_without_checksums},
          {"compares what comes again", compares_what_comes_again}, {"notices damage", notices_damage})
