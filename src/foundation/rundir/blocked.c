#include "foundation/rundir/blocked.h"

#include "foundation/base/checksum.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The file: the packed record, and its checksum. The rest of an earlier, longer version may follow. */
#define FILE_MAX ((size_t)1 << 30)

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
        return (size_t)snprintf(text, bytes, "waits for a message from any rank");
    case BLOCKED_BY_MPI:
        if (b->waits.items[0].terms.count == 1 && b->terms.items[0].need == BLOCKED_RECEIVE &&
            b->terms.items[0].peer != BLOCKED_ANY) {
            return (size_t)snprintf(text, bytes, "waits for a message from %" PRIu32, b->terms.items[0].peer);
        }
        return (size_t)snprintf(text, bytes, "waits in %s", b->waits.items[0].call);
    case BLOCKED_BY_END:
        return (size_t)snprintf(text, bytes, "is done and waits");
    default:
        return (size_t)snprintf(text, bytes, "waits for a %s from %" PRIu32,
                                b->stream == 1 ? "collective call" : "message", b->peer);
    }
}

bool cairn_blocked_write(const char *path, const cairn_blocked *blocked)
{
    cairn_pack all = {0};

    cairn_blocked_pack(blocked, &all);
    if (cairn_pack_ok(&all)) {
        const cairn_digest digest = cairn_digest_of(all.data, all.bytes);

        cairn_pack_bytes(&all, &digest, sizeof digest);
    }
    const int fd = cairn_fs_create(path, O_WRONLY, CAIRN_FILE_MODE);
    const bool good =
        cairn_pack_ok(&all) && fd >= 0 && cairn_write_at(fd, all.data, all.bytes, 0, path, NULL) == CAIRN_OK;

    free(all.data);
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

static bool unpack(const char *all, size_t bytes, cairn_blocked *b)
{
    cairn_unpack from = {.data = (const uint8_t *)all, .bytes = bytes};

    if (!cairn_blocked_unpack(&from, b)) {
        return false;
    }
    const cairn_digest digest = cairn_digest_of(all, from.at);
    const uint8_t *const stored = cairn_unpack_bytes(&from, sizeof digest);

    return stored != NULL && memcmp(&digest, stored, sizeof digest) == 0;
}

static bool is_within(cairn_blocked_span span, uint32_t count)
{
    return (uint64_t)span.first + span.count <= count;
}

#define HAS_END(text) (memchr(text, '\0', sizeof(text)) != NULL)

static bool waits_are_valid(const cairn_blocked *b)
{
    bool good = b->waits.count > 0 && is_within(b->posted, b->terms.count);

    for (uint32_t i = 0; good && i < b->waits.count; i++) {
        const cairn_blocked_wait *w = &b->waits.items[i];

        good = is_within(w->terms, b->terms.count) && HAS_END(w->call) && HAS_END(w->site);
    }
    for (uint32_t i = 0; good && i < b->terms.count; i++) {
        const cairn_blocked_term *t = &b->terms.items[i];

        good = t->need <= BLOCKED_GENERALIZED && t->communicator < b->communicators.count &&
               (t->peer < b->count || t->peer == BLOCKED_ANY);
    }
    for (uint32_t i = 0; good && i < b->unmatched.count; i++) {
        const cairn_blocked_message *m = &b->unmatched.items[i];

        good = m->from < b->count && (m->communicator < b->communicators.count || m->communicator == BLOCKED_NONE);
    }
    return good;
}

static bool ranks_are_valid(const cairn_blocked *b)
{
    bool good = true;

    for (uint32_t i = 0; good && i < b->communicators.count; i++) {
        good = is_within(b->communicators.items[i].members, b->runs.count) && HAS_END(b->communicators.items[i].name);
    }
    for (uint32_t i = 0; good && i < b->runs.count; i++) {
        const cairn_blocked_run *run = &b->runs.items[i];
        const int64_t last = run->first + (((int64_t)run->count - 1) * run->stride);

        good = run->count > 0 && run->count <= b->count && run->first < b->count && last >= 0 && last < b->count;
    }
    for (uint32_t i = 0; good && i < b->window_locks.count; i++) {
        good = b->window_locks.items[i].target < b->count;
    }
    for (uint32_t i = 0; good && i < b->channels.count; i++) {
        good = b->channels.items[i].peer < b->count;
    }
    return good;
}

bool cairn_blocked_read(const char *path, uint32_t launch, uint32_t count, cairn_blocked *blocked)
{
    char *all;
    size_t bytes;

    cairn_blocked_free(blocked);
    const bool good = cairn_file_read(path, FILE_MAX, &all, &bytes, NULL) == CAIRN_OK && unpack(all, bytes, blocked) &&
                      blocked->launch == launch && blocked->count == count && blocked->by <= BLOCKED_BY_MPI &&
                      blocked->peer < count && blocked->stream < BLOCKED_STREAMS &&
                      blocked->held_count <= BLOCKED_HELD_MAX && HAS_END(blocked->key) && waits_are_valid(blocked) &&
                      ranks_are_valid(blocked);

    free(all);
    if (!good) {
        cairn_blocked_free(blocked);
    }
    return good;
}
