#include "foundation/rundir/input_files/listings.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/rundir/input_files/kept.h"
#include "foundation/rundir/input_files/manifest.h"

#include <unistd.h>

#define SCRIPT_BYTES ((size_t)1 << 20)

const char *cairn_listing_name(const cairn_input_notes *notes, const char *path, char buffer[static CAIRN_PATH_BYTES])
{
    const char *const name = cairn_input_name_of(notes, path, buffer);

    return name[0] != '\0' ? name : CAIRN_LISTING_OF_WORKDIR;
}

const char *cairn_listing_name_in(const char *listing, const char *entry, char buffer[static CAIRN_PATH_BYTES])
{
    (void)cairn_path_format(buffer, NULL, "%s%s", strcmp(listing, CAIRN_LISTING_OF_WORKDIR) != 0 ? listing : "", entry);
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

static const char *suffix_of(const char *entry)
{
    const char *const dot = strrchr(entry, '.');

    return dot != NULL ? dot : "";
}

bool cairn_listing_is_code(const char *name)
{
    static const char *const suffixes[] = {".py", ".so", ".sh", ".bash", ".pl", ".R", ".jl", ".m", ".lua", ".tcl"};

    for (size_t i = 0; i < CAIRN_COUNT_OF(suffixes); i++) {
        if (strcmp(suffix_of(name), suffixes[i]) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_below_workdir(const cairn_input_note *row)
{
    return row->name[0] != '/' && strcmp(row->name, CAIRN_LISTING_OF_WORKDIR) != 0;
}

/* No pattern finds a hidden file. The working directory has programs and notes without a suffix. */
static bool may_be_data(const cairn_input_note *row, const char *entry)
{
    return entry[0] != '.' && !cairn_listing_is_code(entry) && (suffix_of(entry)[0] != '\0' || is_below_workdir(row));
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

static bool has_kind(const cairn_strings *kinds, const char *suffix)
{
    for (size_t i = 0; i < kinds->count; i++) {
        if (strcmp(kinds->items[i], suffix) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_quoted_in(const cairn_pack *code, const char *entry)
{
    char quoted[CAIRN_PATH_BYTES];
    bool is_found = false;

    for (const char *quote = "'\""; *quote != '\0' && code->bytes > 0 && !is_found; quote++) {
        (void)cairn_path_format(quoted, NULL, "%c%s%c", *quote, entry, *quote);
        is_found = memmem(code->data, code->bytes, quoted, strlen(quoted)) != NULL;
    }
    return is_found;
}

static bool has_pattern_for(const cairn_pack *code, const char *suffix)
{
    char pattern[CAIRN_PATH_BYTES];

    (void)cairn_path_format(pattern, nullptr, "*%s", suffix);
    return is_quoted_in(code, pattern);
}

/* The supervisor's rows have no date. */
static bool is_argument(const cairn_input_list *list, const char *name)
{
    for (cairn_manifest_rows rows = cairn_manifest_find(list, name); rows.begin != rows.end; rows.begin++) {
        if (rows.begin->kind == CAIRN_NOTED_READ && !cairn_manifest_is_dated_read(rows.begin)) {
            return true;
        }
    }
    return false;
}

/* Adds the suffixes of the data that the job has read after this listing. Python lists the directory
 * of its script for each import. So unless the script has a pattern such as "*.csv", neither a single file
 * there nor one that the script or the command names shows that the job has chosen by the listing.
 * `python` is NULL without such a script. */
static void find_kinds(const cairn_input_list *list, const cairn_input_note *row, const cairn_names *present,
                       const cairn_pack *python, cairn_strings *kinds)
{
    char name[CAIRN_PATH_BYTES];
    cairn_strings seen = {0};

    for (size_t i = 0; i < present->count; i++) {
        const char *const suffix = suffix_of(present->names[i]);

        if (!may_be_data(row, present->names[i]) || has_kind(kinds, suffix) ||
            !is_read_after(list, cairn_listing_name_in(row->name, present->names[i], name), row->origin.time_ns)) {
            continue;
        }
        if (python == NULL || has_pattern_for(python, suffix)) {
            cairn_strings_add(kinds, "%s", suffix);
        } else if (!is_quoted_in(python, present->names[i]) && !is_argument(list, name)) {
            cairn_strings_add(has_kind(&seen, suffix) ? kinds : &seen, "%s", suffix);
        }
    }
    cairn_strings_free(&seen);
}

/* The job may have listed its inputs without having read one yet. That shows only in a directory that has
 * files of a single kind. */
static void add_only_kind(const cairn_input_note *row, const cairn_strings *listed, cairn_strings *kinds)
{
    bool is_uniform = listed->count > 0 && is_below_workdir(row);

    for (size_t i = 0; is_uniform && i < listed->count; i++) {
        is_uniform = may_be_data(row, listed->items[i]) && suffix_of(listed->items[i])[0] != '\0' &&
                     strcmp(suffix_of(listed->items[i]), suffix_of(listed->items[0])) == 0;
    }
    if (is_uniform) {
        cairn_strings_add(kinds, "%s", suffix_of(listed->items[0]));
    }
}

static bool is_known(const cairn_input_list *list, const char *name)
{
    const cairn_manifest_rows rows = cairn_manifest_find(list, name);

    return rows.begin != rows.end || cairn_manifest_is_written(list, name);
}

/* Returns the type of an entry that the listing has not had, or 0. `listed` is NULL without a copy, and
 * the entry's time must tell then. */
static mode_t type_if_new(const cairn_input_note *row, const cairn_strings *listed, const char *path, const char *entry)
{
    char file[CAIRN_PATH_BYTES];
    struct stat about;

    if ((listed != NULL && cairn_listing_has(listed, entry)) || stat(cairn_path_join(file, path, entry), &about) != 0) {
        return 0;
    }
    const uint64_t changed_ns = ((uint64_t)about.st_ctim.tv_sec * 1000000000) + (uint64_t)about.st_ctim.tv_nsec;

    return listed != NULL || changed_ns > row->origin.time_ns ? about.st_mode & S_IFMT : 0;
}

/* A new directory is a case if it has a file that the job has read in one of the listed directories. Beside
 * a Python script it takes two of those, as in find_kinds. Returns the name of the file, as seen from the
 * listing, or NULL. */
static char *find_in_new_case(const cairn_input_list *list, const cairn_input_note *row, const cairn_strings *listed,
                              const cairn_pack *python, const char *path, const char *entry)
{
    char prefix[CAIRN_PATH_BYTES];
    char name[CAIRN_PATH_BYTES];
    char file[CAIRN_PATH_BYTES];
    char found[CAIRN_PATH_BYTES];
    char first[CAIRN_PATH_BYTES] = ""; /* the first directory that has such a file */

    (void)cairn_listing_name_in(row->name, "", prefix);
    for (cairn_manifest_rows rows = {0}; cairn_manifest_next(list, &rows);) {
        const char *sibling = rows.begin->name;
        const char *const rest = cairn_take_text(&sibling, prefix) ? strchr(sibling, '/') : NULL;

        if (rest == NULL || rest[1] == '\0' || !may_be_data(row, cairn_path_base(rest))) {
            continue;
        }
        (void)cairn_path_format(name, NULL, "%.*s", (int)(rest - sibling), sibling);
        if (!cairn_listing_has(listed, name) || !is_read_after(list, rows.begin->name, row->origin.time_ns)) {
            continue;
        }
        if (python != nullptr &&
            (is_quoted_in(python, name) || is_quoted_in(python, sibling) || is_argument(list, rows.begin->name))) {
            continue;
        }
        (void)cairn_path_format(found, NULL, "%s%s", entry, rest);
        if (is_known(list, cairn_listing_name_in(row->name, found, file)) ||
            access(cairn_path_join(file, path, found), F_OK) != 0) {
            continue;
        }
        if (python == nullptr || (first[0] != '\0' && strcmp(first, name) != 0)) {
            return strdup(found);
        }
        memcpy(first, name, sizeof first);
    }
    return NULL;
}

/* Appends the text of each Python file that the job has read in this directory. Returns whether there is one. */
static bool read_python(const cairn_input_list *list, const cairn_input_note *row, const char *path,
                        const cairn_names *present, cairn_pack *code)
{
    char name[CAIRN_PATH_BYTES];
    bool has = false;

    for (size_t i = 0; i < present->count; i++) {
        char *text = NULL;
        size_t bytes = 0;

        if (strcmp(suffix_of(present->names[i]), ".py") != 0 ||
            !is_read_after(list, cairn_listing_name_in(row->name, present->names[i], name), 0)) {
            continue;
        }
        has = true;
        if (cairn_file_read(cairn_path_join(name, path, present->names[i]), SCRIPT_BYTES, &text, &bytes, NULL) ==
            CAIRN_OK) {
            cairn_pack_bytes(code, text, bytes);
        }
        free(text);
    }
    return has;
}

char *cairn_listing_find_new_input(const cairn_input_notes *notes, const cairn_input_list *list,
                                   const cairn_input_note *row, const char *path)
{
    char name[CAIRN_PATH_BYTES];
    cairn_names present = {0};
    cairn_strings kinds = {0};
    cairn_strings listed = {0};
    cairn_pack code = {0};
    char *found = NULL;

    (void)cairn_dir_list(path, NULL, &present, NULL);
    const cairn_pack *const python = read_python(list, row, path, &present, &code) ? &code : nullptr;
    const bool has_copy = notes != nullptr && cairn_listing_recall(notes, row, &listed);

    find_kinds(list, row, &present, python, &kinds);
    if (has_copy && kinds.count == 0) {
        add_only_kind(row, &listed, &kinds);
    }
    for (size_t i = 0; (has_copy || kinds.count > 0) && i < present.count && found == NULL; i++) {
        const char *const entry = present.names[i];

        if (entry[0] == '.' || is_known(list, cairn_listing_name_in(row->name, entry, name))) {
            continue;
        }
        const mode_t type = type_if_new(row, has_copy ? &listed : NULL, path, entry);

        if (S_ISREG(type) && has_kind(&kinds, suffix_of(entry))) {
            found = strdup(entry);
        } else if (S_ISDIR(type) && has_copy) {
            found = find_in_new_case(list, row, &listed, python, path, entry);
        }
    }
    free(code.data);
    cairn_strings_free(&listed);
    cairn_strings_free(&kinds);
    cairn_names_free(&present);
    return found;
}
