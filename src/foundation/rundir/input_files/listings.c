#include "foundation/rundir/input_files/listings.h"

#include "foundation/base/array.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/rundir/input_files/kept.h"
#include "foundation/rundir/input_files/manifest.h"

#define OF_WORKDIR "./"

const char *cairn_listing_name(const cairn_input_notes *notes, const char *path, char buffer[static CAIRN_PATH_BYTES])
{
    const char *const name = cairn_input_name_of(notes, path, buffer);

    return name[0] != '\0' ? name : OF_WORKDIR;
}

const char *cairn_listing_name_in(const char *listing, const char *entry, char buffer[static CAIRN_PATH_BYTES])
{
    (void)cairn_path_format(buffer, NULL, "%s%s", strcmp(listing, OF_WORKDIR) != 0 ? listing : "", entry);
    return buffer;
}

/* ---------------------------------------------------------------- copies */

static int by_text(const void *key, const void *item)
{
    return strcmp(key, *(char *const *)item);
}

bool cairn_listing_has(const cairn_strings *entries, const char *entry)
{
    return entries->count > 0 &&
           bsearch(entry, (const void *)entries->items, entries->count, sizeof *entries->items, by_text) != NULL;
}

/* Each entry of a copy ends with a NUL. */
void cairn_listing_keep(const cairn_input_notes *notes, cairn_input_note *row, const cairn_strings *entries)
{
    cairn_pack copy = {0};

    for (size_t i = 0; i < entries->count; i++) {
        cairn_pack_bytes(&copy, entries->items[i], strlen(entries->items[i]) + 1);
    }
    if (cairn_pack_ok(&copy) && !entries->has_failed) {
        const char *const data = copy.bytes > 0 ? (const char *)copy.data : "";

        row->facts = (cairn_file_facts){.size = copy.bytes, .digest = cairn_digest_of(data, copy.bytes)};
        row->origin.mode = S_IRUSR | S_IWUSR;
        cairn_kept_add_listing(notes, row, data);
    }
    free(copy.data);
}

bool cairn_listing_recall(const cairn_input_notes *notes, const cairn_input_note *row, cairn_strings *entries)
{
    char copy[CAIRN_PATH_BYTES];
    char *data = NULL;
    size_t bytes = 0;
    const bool is_intact =
        cairn_file_read(cairn_kept_path(notes, row, copy), row->facts.size + 1, &data, &bytes, NULL) == CAIRN_OK &&
        cairn_digest_equal(cairn_digest_of(data, bytes), row->facts.digest);

    *entries = (cairn_strings){0};
    for (size_t at = 0; is_intact && at < bytes; at += strlen(data + at) + 1) {
        cairn_strings_add(entries, "%s", data + at);
    }
    free(data);
    return is_intact && !entries->has_failed;
}

/* ---------------------------------------------------------------- new inputs */

/* A hidden file has none, since no pattern finds it. */
static const char *suffix_of(const char *entry)
{
    const char *const dot = strrchr(entry, '.');

    return dot != NULL && entry[0] != '.' ? dot : "";
}

static bool is_of_data(const char *suffix)
{
    static const char *const others[] = {"", ".py", ".so", ".sh", ".bash", ".pl", ".R", ".jl", ".m", ".lua", ".tcl"};

    for (size_t i = 0; i < CAIRN_COUNT_OF(others); i++) {
        if (strcmp(suffix, others[i]) == 0) {
            return false;
        }
    }
    return true;
}

static bool is_read_after(const cairn_input_list *list, const char *name, uint64_t time_ns)
{
    for (cairn_manifest_rows rows = cairn_manifest_find(list, name); rows.begin != rows.end; rows.begin++) {
        const cairn_note_origin *const origin = &rows.begin->origin;

        if (cairn_manifest_is_dated_read(rows.begin) && origin->time_ns > time_ns &&
            (origin->way & CAIRN_WAY_EXECUTED) == 0) {
            return !cairn_manifest_is_written(list, name);
        }
    }
    return false;
}

/* Adds the suffixes of the data that the job has read after this listing. Python lists the directory
 * of its script for each import, so a single file there does not show that the job has chosen by it. */
static void find_kinds(const cairn_input_list *list, const cairn_input_note *row, const cairn_names *present,
                       cairn_strings *kinds)
{
    char name[CAIRN_PATH_BYTES];
    cairn_strings seen = {0};
    bool has_python = false;

    for (size_t i = 0; i < present->count && !has_python; i++) {
        has_python = strcmp(suffix_of(present->names[i]), ".py") == 0 &&
                     is_read_after(list, cairn_listing_name_in(row->name, present->names[i], name), 0);
    }
    for (size_t i = 0; i < present->count; i++) {
        const char *const suffix = suffix_of(present->names[i]);

        if (!is_of_data(suffix) || cairn_strings_find(kinds, suffix) != NULL ||
            !is_read_after(list, cairn_listing_name_in(row->name, present->names[i], name), row->origin.time_ns)) {
            continue;
        }
        cairn_strings_add(has_python && cairn_strings_find(&seen, suffix) == NULL ? &seen : kinds, "%s", suffix);
    }
    cairn_strings_free(&seen);
}

static bool is_known(const cairn_input_list *list, const char *name)
{
    const cairn_manifest_rows rows = cairn_manifest_find(list, name);

    return rows.begin != rows.end || cairn_manifest_is_written(list, name);
}

/* `listed` is NULL without a copy, and the file's time must tell then. */
static bool is_new_file(const cairn_input_note *row, const cairn_strings *listed, const char *path, const char *entry)
{
    char file[CAIRN_PATH_BYTES];
    struct stat about;

    if (listed != NULL && cairn_listing_has(listed, entry)) {
        return false;
    }
    if (stat(cairn_path_join(file, path, entry), &about) != 0 || !S_ISREG(about.st_mode)) {
        return false;
    }
    return listed != NULL ||
           ((uint64_t)about.st_ctim.tv_sec * 1000000000) + (uint64_t)about.st_ctim.tv_nsec > row->origin.time_ns;
}

char *cairn_listing_find_new_input(const cairn_input_notes *notes, const cairn_input_list *list,
                                   const cairn_input_note *row, const char *path)
{
    char name[CAIRN_PATH_BYTES];
    cairn_names present = {0};
    cairn_strings kinds = {0};
    cairn_strings listed = {0};
    char *found = NULL;

    (void)cairn_dir_list(path, NULL, &present, NULL);
    find_kinds(list, row, &present, &kinds);
    const bool has_copy = kinds.count > 0 && cairn_listing_recall(notes, row, &listed);

    for (size_t i = 0; kinds.count > 0 && i < present.count && found == NULL; i++) {
        const char *const entry = present.names[i];

        if (cairn_strings_find(&kinds, suffix_of(entry)) != NULL &&
            !is_known(list, cairn_listing_name_in(row->name, entry, name)) &&
            is_new_file(row, has_copy ? &listed : NULL, path, entry)) {
            found = strdup(entry);
        }
    }
    cairn_strings_free(&listed);
    cairn_strings_free(&kinds);
    cairn_names_free(&present);
    return found;
}
