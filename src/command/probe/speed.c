/* The free space of DIR, and how fast all hosts together write and sync there, as in a snapshot. */
#include "command/probe/probe.h"

#include "foundation/base/fail.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <stdlib.h>
#include <unistd.h>

#define BLOCK_BYTES  (UINT64_C(1) << 20)
#define HOST_BYTES   (512 * BLOCK_BYTES)
#define SECONDS_MAX  2.0
#define SPACE_SHARES 10 /* the test takes one, since a job may be writing beside it */

static uint64_t least(uint64_t one, uint64_t other)
{
    return one < other ? one : other;
}

/* Returns the bytes that this host may write. */
static uint64_t probe_space(probe *p)
{
    const uint64_t snapshot = (uint64_t)fmin((double)p->wanted * p->count, 0x1p62);
    const uint64_t usable = p->self == 0 ? cairn_probe_try_space(p->results, p->dir, snapshot) : 0;
    json_t *const all = probe_exchange(p, json_integer((json_int_t)least(usable, INT64_MAX)));

    const uint64_t share = (uint64_t)json_integer_value(json_array_get(all, 0)) / SPACE_SHARES / (uint64_t)p->count;

    json_decref(all);
    return share;
}

/* Doubles the file between syncs, so that a slow disk ends the test early and a fast one is not
 * measured by its latency. Each block differs, for file systems that compress or deduplicate. */
static cairn_status write_file(probe *p, int fd, uint64_t limit, uint64_t *block, cairn_error *error)
{
    const double began = cairn_monotonic();
    uint64_t written = 0;
    cairn_status status = CAIRN_OK;

    while (status == CAIRN_OK && written < limit && cairn_monotonic() - began < fmin(SECONDS_MAX, p->timeout) / 2) {
        const uint64_t end = least(limit, written > 0 ? 2 * written : BLOCK_BYTES);

        while (status == CAIRN_OK && written < end) {
            const uint64_t bytes = least(BLOCK_BYTES, end - written);

            for (size_t i = 0; i < BLOCK_BYTES / sizeof *block; i += 512) {
                block[i]++;
            }
            status = cairn_write_at(fd, block, bytes, written, "a file in DIR", error);
            written += bytes;
        }
        if (status == CAIRN_OK && fdatasync(fd) != 0) {
            status = cairn_fail_errno(error, errno, "a file in DIR", "sync");
        }
    }
    if (status == CAIRN_OK) {
        (void)json_object_set_new(p->facts, "written_bytes", json_integer((json_int_t)written));
        (void)json_object_set_new(p->facts, "written_seconds", json_real(cairn_monotonic() - began));
    }
    return status;
}

void probe_space_and_speed(probe *p)
{
    char path[CAIRN_PATH_BYTES];
    cairn_error error;

    probe_step(p, "space");
    const uint64_t limit = least(probe_space(p), p->wanted > 0 && p->wanted < HOST_BYTES ? p->wanted : HOST_BYTES);

    if (limit == 0) {
        return;
    }
    probe_step(p, "speed");
    (void)cairn_path_format(path, NULL, "%s/speed-%d", p->dir, p->self);
    uint64_t *const block = malloc(BLOCK_BYTES);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    cairn_status status = fd >= 0 && block != NULL ? cairn_random(block, BLOCK_BYTES, &error)
                                                   : cairn_fail_errno(&error, errno, "a file in DIR", "create");

    (void)probe_agree(p, true); /* all begin together */
    status = status == CAIRN_OK && block != NULL ? write_file(p, fd, limit, block, &error) : status;
    if (status != CAIRN_OK) {
        SITE_ADD_IMPOSSIBLE(p->results, "speed", "look at your quota, or choose another DIR", "%s", error.text);
    }
    cairn_close(&fd);
    (void)unlink(path);
    free(block);
    (void)probe_agree(p, true);
}
