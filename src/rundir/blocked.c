#include "rundir/blocked.h"
#include "base/checksum.h"
#include "os/durable.h"
#include "os/file.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The file: a cairn_blocked, both counts, and the checksum of all that. */
static size_t bytes_of(uint32_t count)
{
    return sizeof(cairn_blocked) + 2 * sizeof(uint64_t) * BLOCKED_STREAMS * count + sizeof(cairn_digest);
}

uint64_t cairn_blocked_lock(const char *key)
{
    cairn_digest digest = cairn_digest_of(key, strlen(key));
    uint64_t lock;

    memcpy(&lock, &digest, sizeof lock);
    return lock;
}

size_t cairn_blocked_text(const cairn_blocked *b, char *text, size_t bytes)
{
    static const char *const words[] = {[BLOCKED_BY_LOCK] = "for the lock",
                                        [BLOCKED_BY_BARRIER] = "in the barrier",
                                        [BLOCKED_BY_KEY] = "for a change of the key",
                                        [BLOCKED_BY_CONDITION] = "for the condition"};

    switch ((cairn_blocked_by)b->by) {
    case BLOCKED_BY_LOCK:
    case BLOCKED_BY_BARRIER:
    case BLOCKED_BY_KEY:
    case BLOCKED_BY_CONDITION:
        return (size_t)snprintf(text, bytes, "waits %s `%.*s`",
                                b->by == BLOCKED_BY_LOCK && b->permits > 0 ? "for the semaphore" : words[b->by],
                                BLOCKED_KEY_BYTES - 1, b->key);
    case BLOCKED_BY_ANY:
        return (size_t)snprintf(text, bytes, "waits for a message from any process");
    case BLOCKED_BY_END:
        return (size_t)snprintf(text, bytes, "is done and waits");
    default:
        return (size_t)snprintf(text, bytes, "waits for a %s from %" PRIu32,
                                b->stream == 1 ? "collective call" : "message", b->peer);
    }
}

bool cairn_blocked_write(const char *path, const cairn_blocked *blocked, const cairn_blocked_counts *counts)
{
    size_t bytes = bytes_of(blocked->count);
    size_t each = sizeof(uint64_t) * BLOCKED_STREAMS * blocked->count;
    char *all = malloc(bytes);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    bool good = all != NULL && fd >= 0;

    if (good) {
        cairn_digest digest;

        memcpy(all, blocked, sizeof *blocked);
        memcpy(all + sizeof *blocked, counts->sent, each);
        memcpy(all + sizeof *blocked + each, counts->consumed, each);
        digest = cairn_digest_of(all, bytes - sizeof digest);
        memcpy(all + bytes - sizeof digest, &digest, sizeof digest);
        good = cairn_write_at(fd, all, bytes, 0, path, NULL) == CAIRN_OK;
    }
    free(all);
    return (fd < 0 || close(fd) == 0) && good;
}

void cairn_blocked_clear(const char *path)
{
    const uint64_t none = 0;
    int fd = open(path, O_WRONLY | O_CLOEXEC);

    if (fd >= 0) {
        bool good = cairn_write_at(fd, &none, sizeof none, 0, path, NULL) == CAIRN_OK;

        if (close(fd) == 0 && good) {
            return;
        }
    }
    (void)unlink(path); /* the disk may be full */
}

bool cairn_blocked_read(const char *path, uint32_t launch, uint32_t count, cairn_blocked *blocked,
                        const cairn_blocked_counts *counts)
{
    size_t bytes = bytes_of(count);
    size_t each = sizeof(uint64_t) * BLOCKED_STREAMS * count;
    char *all = malloc(bytes);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool good = all != NULL && fd >= 0 && cairn_read_at(fd, all, bytes, 0, path, NULL) == CAIRN_OK;

    if (good) {
        cairn_digest digest = cairn_digest_of(all, bytes - sizeof digest);

        memcpy(blocked, all, sizeof *blocked);
        memcpy(counts->sent, all + sizeof *blocked, each);
        memcpy(counts->consumed, all + sizeof *blocked + each, each);
        good = memcmp(&digest, all + bytes - sizeof digest, sizeof digest) == 0 && blocked->serial != 0 &&
               blocked->launch == launch && blocked->count == count;
    }
    free(all);
    cairn_close(&fd);
    return good;
}
