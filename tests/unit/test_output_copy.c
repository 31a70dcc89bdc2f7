#include "command/supervisor/output_copy.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"
#include "support/snapshots.h"
#include "support/unit.h"

#include <fcntl.h>

static char dir[PATH_ROOM];
static char path[CAIRN_PATH_BYTES];
static cairn_output_copy copy;
static uint64_t printed;
static double now;

static char byte_at(uint64_t position)
{
    return (char)('a' + (position % 23));
}

static void begin(void)
{
    sample_folder(dir);
    (void)cairn_rundir_path(path, dir, RUNDIR_LOG, NULL);
    (void)mkdir(path, 0777);
    (void)cairn_rundir_path(path, dir, RUNDIR_OUTPUT_COPY, NULL);
    copy = (cairn_output_copy){.dir = dir};
    cairn_output_copy_begin(&copy, true);
    printed = 0;
}

static void end(void)
{
    cairn_output_copy_end(&copy);
    sample_remove(dir);
}

static void print(size_t bytes)
{
    char chunk[4096];

    while (bytes > 0) {
        const size_t count = bytes < sizeof chunk ? bytes : sizeof chunk;

        for (size_t i = 0; i < count; i++) {
            chunk[i] = byte_at(printed++);
        }
        cairn_output_copy_add(&copy, chunk, count);
        bytes -= count;
    }
}

static void save(void)
{
    now += 1;
    cairn_output_copy_save(&copy, now);
}

/* Whether the file is bounded, and has the end of the first `total` bytes at their offsets. */
static bool has_end_of(uint64_t total)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    const cairn_output_copy_start start = cairn_output_copy_read_start(fd);
    char *text = NULL;
    size_t bytes = 0;
    bool good = cairn_file_read_fd(fd, path, CAIRN_OUTPUT_COPY_BYTES_MAX, &text, &bytes, NULL) == CAIRN_OK &&
                start.dropped + bytes - start.notice_bytes == total &&
                (start.dropped == 0 || total - start.dropped >= CAIRN_OUTPUT_COPY_BYTES_KEPT);

    for (size_t i = start.notice_bytes; good && i < bytes; i++) {
        good = text[i] == byte_at(start.dropped + i - start.notice_bytes);
    }
    free(text);
    cairn_close(&fd);
    return good;
}

static void keeps_the_end(void)
{
    static const size_t sizes[] = {10, 700000, 300000, 50000, 1, 3000000, 500000, 1000};

    begin();
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        print(sizes[i]);
        save();
        CU_ASSERT_TRUE(has_end_of(printed));
    }
    end();
}

static void saves_once_a_second(void)
{
    begin();
    print(5);
    save();
    print(5);
    cairn_output_copy_save(&copy, now + 0.5);
    CU_ASSERT_TRUE(has_end_of(5));
    cairn_output_copy_end(&copy);
    CU_ASSERT_TRUE(has_end_of(10));
    end();
}

static void belongs_to_one_run(void)
{
    begin();
    print(5);
    cairn_output_copy_end(&copy);
    copy.dir = dir;
    print(5);
    cairn_output_copy_begin(&copy, false);
    save();
    CU_ASSERT_TRUE(has_end_of(10));
    cairn_output_copy_begin(&copy, true);
    CU_ASSERT_NOT_EQUAL(access(path, F_OK), 0);
    end();
}

static void waits_for_space(void)
{
    begin();
    CU_ASSERT_EQUAL(symlink("/dev/full", path), 0);
    print(100);
    save();
    CU_ASSERT_EQUAL(unlink(path), 0);
    print(100);
    save();
    CU_ASSERT_TRUE(has_end_of(200));
    end();
}

UNIT_MAIN("output_copy", {"keeps the end", keeps_the_end}, {"saves once a second", saves_once_a_second},
          {"belongs to one run", belongs_to_one_run}, {"waits for space", waits_for_space})
