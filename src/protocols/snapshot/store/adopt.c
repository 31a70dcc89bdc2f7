/* A run that begins with a snapshot of another one.
 *
 * The files are collected in RUNDIR_INCOMING, checked there, and then set aside in one step. So a
 * kill leaves either leftovers that the next attempt removes, or a whole snapshot that it reuses.
 * The caller brings that into place once the new run has its record. */
#include "protocols/snapshot/store/aside.h"
#include "protocols/snapshot/store/files.h"

#include "foundation/os/dir.h"
#include "foundation/rundir/claim/contents.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define TRIES 5 /* the other run may remove a snapshot while it is read; then it has a newer one */

cairn_status cairn_store_check(const char *dir, uint64_t number, const char *run, cairn_depth depth, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_entry entry;

    cairn_store_examine(dir, number, run, depth, &entry);
    cairn_store_free(entry.commit);
    if (entry.use == CAIRN_USE_YES) {
        return CAIRN_OK;
    }
    if (entry.use == CAIRN_USE_UNCOMMITTED && access(cairn_store_snapshot_path(path, dir, number), F_OK) != 0) {
        return cairn_fail(error, CAIRN_E_NOT_FOUND, "%.400s has no snapshot %" PRIu64, dir, number);
    }
    const cairn_status status = entry.use == CAIRN_USE_UNCOMMITTED  ? CAIRN_E_NOT_FOUND
                                : entry.use == CAIRN_USE_OTHER_RUN  ? CAIRN_E_MISMATCH
                                : entry.use == CAIRN_USE_NEWER      ? CAIRN_E_VERSION
                                : entry.use == CAIRN_USE_UNREADABLE ? CAIRN_E_ACCESS
                                                                    : CAIRN_E_CORRUPT;
    return cairn_fail(error, status, "snapshot %" PRIu64 " cannot be used: %s", number, entry.why);
}

/* A snapshot cannot get another number, since its files hold it. *is_there: `dir` has this very one. */
static cairn_status check_place(const char *dir, const char *source, uint64_t number, bool *is_there,
                                cairn_error *error)
{
    char home[CAIRN_PATH_BYTES];
    cairn_part_seal ours;
    cairn_part_seal theirs;
    bool any;

    (void)cairn_store_home(home, dir, number);
    *is_there = cairn_store_seal(home, number, &ours, NULL) == CAIRN_OK &&
                cairn_store_seal(source, number, &theirs, NULL) == CAIRN_OK &&
                cairn_digest_equal(ours.digest, theirs.digest);
    if (*is_there) {
        return cairn_store_check(home, number, NULL, CAIRN_DEPTH_SEALS, error);
    }
    if (cairn_store_stands(home, number) || cairn_store_is_proposed(home, number)) {
        return cairn_fail(error, CAIRN_E_STATE, "%.400s has another snapshot %" PRIu64 " already: use a new directory",
                          dir, number);
    }
    return cairn_store_remove(home, number, &any, error);
}

static cairn_status collect(const char *dir, const char *source, uint64_t number, cairn_error *error)
{
    char incoming[CAIRN_PATH_BYTES];
    char from[CAIRN_PATH_BYTES];
    char to[CAIRN_PATH_BYTES];
    char snapshots[CAIRN_PATH_BYTES];
    bool has_copied = false;

    (void)cairn_rundir_path(incoming, dir, RUNDIR_INCOMING, NULL);
    (void)cairn_rundir_path(snapshots, incoming, RUNDIR_SNAPSHOTS, NULL);
    cairn_status status = cairn_rundir_remove(snapshots, RUNDIR_SNAPSHOTS, error);
    if (status == CAIRN_OK) {
        status = cairn_store_transfer(cairn_store_snapshot_path(from, source, number),
                                      cairn_store_snapshot_path(to, incoming, number), &has_copied, error);
    }
    if (status == CAIRN_OK) {
        status = cairn_store_check(incoming, number, NULL, has_copied ? CAIRN_DEPTH_FULL : CAIRN_DEPTH_SEALS, error);
    }
    if (status == CAIRN_OK) {
        status = cairn_store_move(incoming, cairn_store_aside(to, dir), number, error);
    } else if (!cairn_store_stands(source, number)) {
        status = cairn_fail(error, CAIRN_E_NOT_FOUND, "%.400s was pruned while it was read; `cairn keep` prevents that",
                            from);
    } else if (status == CAIRN_E_CORRUPT) { /* the user needs the name of the original */
        (void)cairn_store_check(source, number, NULL, CAIRN_DEPTH_FULL, error);
    }
    (void)cairn_rundir_remove(snapshots, RUNDIR_SNAPSHOTS, NULL);
    (void)rmdir(incoming);
    return status;
}

static cairn_status fetch_one(const char *dir, const char *from, const char *from_run, uint64_t number,
                              cairn_error *error)
{
    char source[CAIRN_PATH_BYTES];
    bool is_there = false;

    (void)cairn_store_home(source, from, number);
    cairn_status status = cairn_store_check(source, number, from_run, CAIRN_DEPTH_SEALS, error);
    status = status == CAIRN_OK ? check_place(dir, source, number, &is_there, error) : status;
    return status == CAIRN_OK && !is_there ? collect(dir, source, number, error) : status;
}

/* Like a restart, this passes over a damaged snapshot, but not over one that it merely cannot read. */
static cairn_status fetch_newest(const char *dir, const char *from, const cairn_run_record *record,
                                 cairn_fetched *fetched, cairn_error *error)
{
    cairn_entry *entries = NULL;
    size_t count = 0;
    cairn_status status = cairn_store_list_all(from, record, CAIRN_DEPTH_SEALS, &entries, &count, error);
    bool is_open = status == CAIRN_OK;

    for (size_t i = 0; i < count && is_open; i++) {
        if (!entries[i].is_aside) {
            fetched->number = entries[i].number;
            status = fetch_one(dir, from, record != NULL ? record->run : NULL, fetched->number, error);
            is_open = status == CAIRN_E_NOT_FOUND || status == CAIRN_E_MISMATCH || status == CAIRN_E_CORRUPT;
            fetched->damaged = status == CAIRN_E_CORRUPT && fetched->damaged == 0 ? fetched->number : fetched->damaged;
        }
    }
    cairn_store_list_free(entries, count);
    return is_open ? cairn_fail(error, CAIRN_E_NOT_FOUND, "%.400s has no usable snapshot", from) : status;
}

cairn_status cairn_store_fetch(const char *dir, const char *run, const char *from, uint64_t number,
                               cairn_fetched *fetched, cairn_error *error)
{
    char home[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;
    cairn_status status =
        number != 0 ? fetch_one(dir, from, NULL, number, error) : cairn_run_record_read(from, &record, error);

    *fetched = (cairn_fetched){.number = number};
    if (number == 0 && (status == CAIRN_OK || status == CAIRN_E_NOT_FOUND)) {
        status = CAIRN_E_NOT_FOUND;
        for (unsigned i = 0; i < TRIES && status == CAIRN_E_NOT_FOUND; i++) {
            fetched->damaged = 0;
            status = fetch_newest(dir, from, record, fetched, error);
        }
    }
    cairn_run_record_free(record);
    (void)cairn_store_home(home, dir, fetched->number);
    return status == CAIRN_OK ? cairn_store_adopt_here(home, run, fetched->number, error) : status;
}

cairn_status cairn_store_adopt(const char *dir, const char *run, const char *from, cairn_error *error)
{
    cairn_fetched fetched;
    const cairn_status status = cairn_store_fetch(dir, run, from, 0, &fetched, error);

    return status == CAIRN_OK ? cairn_store_bring_back(dir, fetched.number, error) : status;
}

uint64_t cairn_run_record_previous(const char *dir, const cairn_run_record *old)
{
    cairn_entry *entries = NULL;
    size_t count = 0;
    uint64_t newest = 0;

    if (old->finished && cairn_store_list(dir, old->run, CAIRN_DEPTH_SEALS, &entries, &count, NULL) == CAIRN_OK) {
        for (size_t i = 0; i < count && newest == 0; i++) {
            newest = entries[i].use == CAIRN_USE_YES ? entries[i].number : 0;
        }
        cairn_store_list_free(entries, count);
    }
    return newest == 0 && old->previous > 0 && cairn_store_stands(dir, old->previous) ? old->previous : newest;
}

cairn_status cairn_store_adopt_here(const char *dir, const char *run, uint64_t number, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    return cairn_replace_file(cairn_store_file_path(path, dir, number, RUNDIR_ADOPTED), run, strlen(run), error);
}
