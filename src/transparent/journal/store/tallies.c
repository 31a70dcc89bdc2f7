#include "transparent/journal/store/tallies.h"

#include "foundation/base/fail.h"
#include "foundation/os/file.h"

#include <errno.h>
#include <fcntl.h>

typedef struct reader {
    cairn_tallies table;
    jn_each each;
    void *context;
} reader;

const char *jn_tallies_path(char path[static CAIRN_PATH_BYTES], const char *directory, jn_name segment)
{
    segment.kind = CAIRN_TALLIES_KIND;
    return jn_path(path, directory, segment);
}

/* The program can overwrite the table, so the lengths are limited. */
jn_run jn_run_of(const cairn_tally *tally, uint64_t state)
{
    const cairn_tally_run *counted = &tally->runs[cairn_tally_side(state)];

    return (jn_run){.length = jn_min(counted->to - tally->from, CAIRN_TALLY_BYTES),
                    .digest = counted->digest,
                    .pending = jn_min(cairn_tally_pending(state), CAIRN_TALLY_BYTES),
                    .time = (state & CAIRN_TALLY_SHORT) != 0 ? JN_RUN_FELL_SHORT : tally->time};
}

/* After a power cut the table may be older than the entry. */
static bool completes(const cairn_tally *tally, const jn_run *run, const jn_entry *entry)
{
    return tally->stamp == entry->stamp && tally->from == entry->offset && entry->kind == JN_CHANGE &&
           entry->offset <= JN_RUN_OFFSET_MAX && (entry->flags & JN_SETTLED) == 0 &&
           ((entry->flags & JN_DONE) == 0 || run->length >= entry->length);
}

static cairn_status complete(void *context, const jn_entry *entry, const char *payload, uint64_t place,
                             cairn_error *error)
{
    const reader *r = context;

    for (unsigned i = 0; i < CAIRN_TALLIES; i++) {
        const cairn_tally *tally = &r->table.items[i];

        if (tally->place != place) {
            continue;
        }
        const jn_run run = jn_run_of(tally, tally->state);

        if (completes(tally, &run, entry)) {
            const jn_entry counted = jn_run_counted(entry, &run);
            const jn_entry pending = jn_run_pending(&counted, &run);
            const cairn_status status = r->each(r->context, &counted, payload, place, error);

            /* Items with one stamp are ordered by their places. */
            return status != CAIRN_OK || run.pending == 0 ? status
                                                          : r->each(r->context, &pending, payload, place + 1, error);
        }
    }
    return r->each(r->context, entry, payload, place, error);
}

/* The table is never synced. Without it a file only differs from the entries, as it does when the
 * last of them are lost. */
cairn_status jn_read_tallied(const char *directory, jn_name name, const jn_header *header, bool may_be_torn,
                             jn_each each, void *context, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    reader r = {.each = each, .context = context};
    bool is_whole = false;

    if (jn_is(name, "segment") && (header->flags & JN_ENDED) == 0) {
        int fd = open(jn_tallies_path(path, directory, name), O_RDONLY | O_CLOEXEC);
        const ssize_t got = fd < 0 ? -1 : cairn_pread_all(fd, &r.table, sizeof r.table, 0);
        const int failure = got < 0 ? errno : 0;

        cairn_close(&fd);
        if (failure != 0 && failure != ENOENT) {
            return cairn_fail_errno(error, failure, path, "read");
        }
        is_whole = got == sizeof r.table && r.table.version == CAIRN_TALLIES_VERSION;
    }
    return jn_read_entries(directory, name, header, may_be_torn, is_whole ? complete : each, is_whole ? &r : context,
                           error);
}
