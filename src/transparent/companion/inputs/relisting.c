/* Makes a repeated listing of a directory equal to the first one. It compares the present entries with
 * the copy of the first listing, and tells the journal which to omit because they are new, and which
 * to add because they are gone. Entries that the job itself has created or removed stay as they are,
 * since it may choose other names this time. The manifest tells which those are. */
#include "foundation/os/dir.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/input_files/listings.h"
#include "foundation/rundir/input_files/manifest.h"
#include "foundation/rundir/paths.h"
#include "transparent/companion/inputs/parts.h"

#include <fcntl.h>

/* The values of `changed_by`, which caches who has created or removed each entry. */
enum { BY_UNKNOWN, BY_JOB, BY_OTHERS };

/* The manifest is large, so it is read only for an entry that is not in that cache. */
typedef struct lazy_manifest {
    cairn_input_list rows;
    bool is_read;
} lazy_manifest;

static bool has_other_hosts(const cairn_input_notes *notes)
{
    CAIRN_DIR_EACH(entry, notes->directory) {
        if (cairn_rundir_match(entry.name, RUNDIR_HOST_INPUT_NOTES, NULL) &&
            strcmp(entry.name, cairn_path_base(notes->path)) != 0) {
            return true;
        }
    }
    return false;
}

/* The rows of another host may come late, so the job may have made whatever is younger than the rollback. */
static bool may_be_of_other_host(const cairn_relisting *l, const char *entry)
{
    const cairn_input_notes *const notes = l->notes;
    char path[CAIRN_PATH_BYTES];
    struct stat about;
    struct stat rollback;

    if (lstat(cairn_path_join(path, l->directory, entry), &about) != 0) {
        return false;
    }
    (void)cairn_rundir_child(path, notes->directory, RUNDIR_REPEATED_NOTES, l->step, NULL);
    return stat(path, &rollback) == 0 && about.st_ctime >= rollback.st_mtime && has_other_hosts(notes);
}

static bool is_of_job(const cairn_relisting *l, lazy_manifest *manifest, const char *entry, const char *name)
{
    cairn_input_list *const rows = &manifest->rows;

    if (!manifest->is_read) {
        cairn_fs_refresh(AT_FDCWD, l->notes->directory);
        (void)cairn_input_list_read(l->notes->dir, l->notes->run, rows, NULL);
        manifest->is_read = true;
    }
    return rows->is_dropped || cairn_manifest_is_written(rows, name) ||
           cairn_manifest_has(rows, name, CAIRN_NOTED_MARK) || may_be_of_other_host(l, entry);
}

static bool is_of_others(const cairn_relisting *l, lazy_manifest *manifest, const char *entry)
{
    char buffer[CAIRN_PATH_BYTES];
    const char *const name = cairn_listing_name_in(l->first->name, entry, buffer);
    uint32_t by = names_get(l->changed_by, name);

    if (by == BY_UNKNOWN) {
        by = is_of_job(l, manifest, entry, name) ? BY_JOB : BY_OTHERS;
        names_set(l->changed_by, name, by);
    }
    return by == BY_OTHERS;
}

/* A name may be missing from `present` only because the rank has changed it since. */
static bool is_gone(const cairn_relisting *l, const char *entry)
{
    char path[CAIRN_PATH_BYTES];
    struct stat about;

    return !cairn_listing_has(l->present, entry) && lstat(cairn_path_join(path, l->directory, entry), &about) != 0;
}

bool cairn_relisting_edit(const cairn_relisting *relisting, cairn_listing_edit *edit)
{
    const cairn_strings *const present = relisting->present;
    lazy_manifest manifest = {0};
    cairn_strings earlier = {0};
    const bool has_copy = !present->has_failed && cairn_listing_recall(relisting->notes, relisting->first, &earlier);

    for (size_t i = 0; has_copy && i < present->count; i++) {
        if (!cairn_listing_has(&earlier, present->items[i]) && is_of_others(relisting, &manifest, present->items[i])) {
            cairn_strings_add(&edit->omitted, "%s", present->items[i]);
        }
    }
    for (size_t i = 0; has_copy && i < earlier.count; i++) {
        if (is_gone(relisting, earlier.items[i]) && is_of_others(relisting, &manifest, earlier.items[i])) {
            cairn_strings_add(&edit->added, "%s", earlier.items[i]);
        }
    }
    cairn_strings_free(&earlier);
    cairn_input_list_free(&manifest.rows);
    return has_copy;
}
