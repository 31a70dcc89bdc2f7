/* Making plans: see plan.h for how files are cut. */
#include "extras/scan/plan/plan_parts.h"
#include "extras/scan/table/shard.h"
#include "foundation/os/dir.h"
#include "foundation/os/path.h"

#include <errno.h>
#include <glob.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

static bool is_data_name(const char *name)
{
    static const char *const endings[] = {".csv", ".tsv", ".txt", ".h5", ".hdf5"};
    size_t length = strlen(name);

    length -= plan_ends_with(name, length, ".gz") ? 3 : plan_ends_with(name, length, ".zst") ? 4 : 0;
    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++) {
        if (name[0] != '.' && plan_ends_with(name, length, endings[i])) {
            return true;
        }
    }
    return false;
}

/* Somebody's data, but nothing that is read here: archives, spreadsheets, and texts with an
 * ending that says little. */
static bool is_other_data(const char *name)
{
    static const char *const endings[] = {".bz2", ".xz",  ".zip",     ".7z",      ".lz4",   ".lzma", ".z",   ".xlsx",
                                          ".xls", ".ods", ".parquet", ".feather", ".arrow", ".tab",  ".psv", ".dat",
                                          ".he5", ".nc",  ".nc4",     ".h4",      ".mat",   ".hdf"};
    size_t length = strlen(name);

    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++) {
        if (name[0] != '.' && plan_ends_with(name, length, endings[i])) {
            return !is_data_name(name);
        }
    }
    return false;
}

static int by_name_of_path(const void *a, const void *b)
{
    return strcmp(cairn_path_base(((const cairn_plan_file *)a)->path),
                  cairn_path_base(((const cairn_plan_file *)b)->path));
}

/* With replicas: what they have and the folder has not. A folder that cannot be read has
 * nothing. */
static cairn_status add_missing(cairn_plan *plan, const char *folder, uint32_t first, cairn_error *error)
{
    cairn_status status = CAIRN_OK;
    char path[PATH_BYTES_MAX];

    for (uint32_t i = 0; i < plan->replica_count; i++) {
        const char *place = plan_folder_here(plan, i);
        cairn_names files = {0};

        if (place != NULL) {
            (void)cairn_dir_list(place, is_data_name, &files, NULL);
        }
        for (size_t k = 0; k < files.count && status == CAIRN_OK; k++) {
            bool known = false;
            for (uint32_t f = first; f < plan->file_count && !known; f++) {
                known = strcmp(cairn_path_base(plan->files[f].path), files.names[k]) == 0;
            }
            if (!known && (status = plan_join(path, folder, files.names[k], error)) == CAIRN_OK) {
                status = plan_add_path(plan, path);
            }
        }
        cairn_names_free(&files);
    }
    qsort(plan->files + first, plan->file_count - first, sizeof *plan->files, by_name_of_path);
    return status;
}

/* In this folder, or in one of it: not deeper, where runs of Cairn have their snapshots. */
static bool has_data_files(const char *folder, int depth)
{
    char path[PATH_BYTES_MAX];

    CAIRN_DIR_EACH(entry, folder) {
        if (is_data_name(entry.name) || (depth > 0 && entry.name[0] != '.' &&
                                         has_data_files(cairn_path_join(path, folder, entry.name), depth - 1))) {
            return true;
        }
    }
    return false;
}

static void say_which_folders(cairn_plan *plan, const char *folder)
{
    char path[PATH_BYTES_MAX];
    cairn_names all;

    (void)cairn_dir_list(folder, NULL, &all, NULL);
    for (size_t i = 0; i < all.count && plan->remarks[PLAN_SUBFOLDER] == NULL; i++) {
        if (all.names[i][0] != '.' && has_data_files(cairn_path_join(path, folder, all.names[i]), 1)) {
            plan_say(plan, PLAN_SUBFOLDER,
                     "%s: subdirectories are not read, such as %s: name them too, or use a pattern", folder,
                     all.names[i]);
        }
    }
    cairn_names_free(&all);
}

static void say_what_is_left_out(cairn_plan *plan, const char *folder)
{
    cairn_names others;

    say_which_folders(plan, folder);
    (void)cairn_dir_list(folder, is_other_data, &others, NULL);
    if (others.count > 0) {
        plan_say(plan, PLAN_FOLDER,
                 "%s: %zu file%s left out, such as %s: only .csv, .tsv, .txt and .h5 files of a directory are read; "
                 "name others explicitly",
                 folder, others.count, others.count == 1 ? " is" : "s are", others.names[0]);
    }
    cairn_names_free(&others);
}

static cairn_status add_folder(cairn_plan *plan, const char *folder, cairn_error *error)
{
    cairn_names files;
    const int gone = cairn_dir_list(folder, is_data_name, &files, NULL) == CAIRN_OK ? 0 : errno;
    const uint32_t before = plan->file_count;
    char path[PATH_BYTES_MAX];
    struct stat about;
    bool taken = false;

    if (gone != 0 && plan->replica_count == 0) {
        return cairn_fail(error, cairn_errno_status(gone), "%s: %s", folder, strerror(gone));
    }
    cairn_status status = plan_add_table(plan, folder, &taken, error);
    if (status != CAIRN_OK || taken) {
        cairn_names_free(&files);
        return status;
    }
    for (size_t i = 0; i < files.count && status == CAIRN_OK; i++) {
        status = plan_join(path, folder, files.names[i], error);
        if (status == CAIRN_OK && (stat(path, &about) != 0 || S_ISREG(about.st_mode))) {
            status = plan_add_path(plan, path); /* a file that cannot be looked at is named later */
        }
    }
    cairn_names_free(&files);
    say_what_is_left_out(plan, folder);
    if (status == CAIRN_OK && plan->replica_count > 0) {
        status = add_missing(plan, folder, before, error);
    }
    if (status == CAIRN_OK && plan->file_count == before && gone != 0) {
        status = cairn_fail(error, cairn_errno_status(gone), "%s: %s, and no replica has a file of it", folder,
                            strerror(gone));
    } else if (status == CAIRN_OK && plan->file_count == before &&
               (plan->remarks[PLAN_FOLDER] != NULL || plan->remarks[PLAN_SUBFOLDER] != NULL)) {
        plan_remark why = plan->remarks[PLAN_FOLDER] != NULL ? PLAN_FOLDER : PLAN_SUBFOLDER;

        status = cairn_fail(error, CAIRN_E_INVALID, "%s", plan->remarks[why]);
        free(plan->remarks[why]);
        plan->remarks[why] = NULL;
    } else if (status == CAIRN_OK && plan->file_count == before) {
        status = cairn_fail(error, CAIRN_E_INVALID,
                            "%s: the directory has no .csv, .tsv or .txt file, compressed or not, and no .h5; name "
                            "other files explicitly, or use a pattern",
                            folder);
    }
    return status;
}

static cairn_status add_pattern(cairn_plan *plan, const char *pattern, cairn_error *error)
{
    glob_t found;
    int code = glob(pattern, GLOB_ERR, NULL, &found); /* in the order of names */
    cairn_status status = CAIRN_OK;
    struct stat about;

    if (code != 0) {
        return code == GLOB_NOSPACE ? CAIRN_E_NOMEM
               : code == GLOB_NOMATCH
                   ? cairn_fail(error, CAIRN_E_NOT_FOUND, "%s: no file matches this pattern", pattern)
                   : cairn_fail(error, cairn_errno_status(errno), "%s: %s", pattern, strerror(errno));
    }
    for (size_t i = 0; i < found.gl_pathc && status == CAIRN_OK; i++) {
        bool folder = stat(found.gl_pathv[i], &about) == 0 && S_ISDIR(about.st_mode);

        status = folder ? add_folder(plan, found.gl_pathv[i], error) : plan_add_path(plan, found.gl_pathv[i]);
    }
    globfree(&found);
    return status;
}

/* Replicas are found by names. */
static cairn_status check_names(const cairn_plan *plan, char *const *paths, size_t path_count, cairn_error *error)
{
    struct stat about;
    size_t folders = 0;

    for (size_t i = 0; i < path_count; i++) {
        folders += stat(paths[i], &about) != 0 || S_ISDIR(about.st_mode);
    }
    if (folders > 0 && path_count > 1 && plan->replica_count > 0) {
        return cairn_fail(error, CAIRN_E_INVALID, "with --replica the input must be one directory, or only files");
    }
    for (uint32_t i = 0; i < plan->file_count && plan->replica_count > 0; i++) {
        for (uint32_t k = 0; k < i; k++) {
            if (strcmp(cairn_path_base(plan->files[i].path), cairn_path_base(plan->files[k].path)) == 0) {
                return cairn_fail(error, CAIRN_E_INVALID,
                                  "%s and %s: with replicas, input files must have different names",
                                  plan->files[k].path, plan->files[i].path);
            }
        }
    }
    return CAIRN_OK;
}

/* A folder that is gone, of which a replica has something. */
static bool is_replicated_folder(const cairn_plan *plan, const char *path)
{
    struct stat about;
    char place[PATH_BYTES_MAX];

    for (uint32_t i = 0; cairn_path_base(path)[0] != '\0' && i < plan->replica_count; i++) {
        const char *folder = plan_folder_here(plan, i);

        if (folder != NULL && stat(cairn_path_join(place, folder, cairn_path_base(path)), &about) == 0) {
            return false;
        }
    }
    return strpbrk(path, "*?[") == NULL && !is_data_name(cairn_path_base(path));
}

static cairn_status take_replicas(cairn_plan *plan, const cairn_plan_options *options, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    plan->inside = strdup(options->inside == NULL ? "" : options->inside);
    plan->encoding = strdup(options->text.encoding == NULL ? "" : options->text.encoding);
    plan->edits = options->text.edits;
    plan->edits.missing = strdup(plan->edits.missing == NULL ? "" : plan->edits.missing);
    plan->replica = calloc(1, sizeof *plan->replica);
    if (plan->inside == NULL || plan->encoding == NULL || plan->edits.missing == NULL || plan->replica == NULL) {
        return CAIRN_E_NOMEM;
    }
    for (size_t i = 0; i < options->replica_count && status == CAIRN_OK; i++) {
        status = plan_add_replica(plan, options->replica[i], error);
    }
    return status;
}

static cairn_status take_names(cairn_plan *plan, plan_sampled *s, const char *names, cairn_error *error)
{
    size_t behind;

    if (names == NULL) {
        return CAIRN_OK;
    }
    s->headless = true;
    cairn_status status = cairn_csv_header(names, strlen(names), true, ',', &plan->columns, &behind, error);
    return status == CAIRN_OK && behind == strlen(names)
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_INVALID, "'%s': not a comma-separated list of column names", names);
}

/* Of block k of so many of an HDF5 file; of a shard it begins a run. */
static uint64_t first_row(const cairn_plan_file *file, uint64_t pieces, uint64_t k)
{
    uint64_t row = file->rows / pieces * k + (k < file->rows % pieces ? k : file->rows % pieces);

    return file->is_shard && k < pieces ? row / CAIRN_SHARD_RUN * CAIRN_SHARD_RUN : row;
}

/* Cut all files; with blocks NULL only count. Returns the number of blocks. */
static uint64_t cut(cairn_plan *plan, cairn_block *blocks)
{
    uint64_t count = 0, passed = 0;
    uint64_t fine = plan->block_bytes / 4 < CAIRN_BLOCK_BYTES_MIN ? CAIRN_BLOCK_BYTES_MIN : plan->block_bytes / 4;

    fine = fine < plan->block_bytes ? fine : plan->block_bytes;
    for (uint32_t i = 0; i < plan->file_count; i++) {
        cairn_plan_file *file = &plan->files[i];
        file->first_block = (uint32_t)count;
        if (cairn_plan_is_stream(file)) {
            uint64_t pieces = file->compression == CAIRN_HDF5 ? file->bytes / plan->block_bytes + 1 : 1;
            uint64_t most = file->is_shard ? (file->rows + CAIRN_SHARD_RUN - 1) / CAIRN_SHARD_RUN : file->rows;
            pieces = pieces > most && file->compression == CAIRN_HDF5 ? (most > 0 ? most : 1) : pieces;
            for (uint64_t k = 0; k < pieces; k++) {
                if (blocks != NULL) {
                    uint64_t row = first_row(file, pieces, k);
                    uint64_t rows = first_row(file, pieces, k + 1) - row;
                    blocks[count] = (cairn_block){i, file->data_start, CAIRN_BLOCK_OPEN_END, row, rows};
                }
                count++;
            }
            passed += file->bytes;
            file->block_count = (uint32_t)pieces;
            continue;
        }
        for (uint64_t at = file->data_start; at < file->bytes;) {
            uint64_t size = passed >= plan->bytes - plan->bytes / 10 ? fine : plan->block_bytes;
            uint64_t end = file->bytes - at <= size ? file->bytes : at + size;
            if (blocks != NULL) {
                blocks[count] = (cairn_block){.file = i, .start = at, .end = end};
            }
            count++;
            passed += end - at;
            at = end;
        }
        file->block_count = (uint32_t)count - file->first_block;
    }
    return count;
}

cairn_status plan_make_blocks(cairn_plan *plan, cairn_error *error)
{
    plan->bytes = 0;
    for (uint32_t i = 0; i < plan->file_count; i++) {
        plan->bytes += plan->files[i].bytes - (cairn_plan_is_stream(&plan->files[i]) ? 0 : plan->files[i].data_start);
    }
    if (plan->block_bytes == 0) {
        uint64_t size = plan->bytes / 256;
        size = size < CAIRN_BLOCK_BYTES_MIN ? CAIRN_BLOCK_BYTES_MIN : size;
        plan->block_bytes = size > CAIRN_BLOCK_BYTES_MAX ? CAIRN_BLOCK_BYTES_MAX : size;
    }
    if (plan->bytes / plan->block_bytes > (1u << 28) || plan->file_count > 1u << 26) {
        return cairn_fail(error, CAIRN_E_INVALID, "more data than one run can read");
    }
    uint64_t count = cut(plan, NULL);
    plan->blocks = malloc((count + 1) * sizeof *plan->blocks);
    if (plan->blocks == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "the plan's blocks");
    }
    plan->block_count = (uint32_t)cut(plan, plan->blocks);
    return CAIRN_OK;
}

cairn_status cairn_plan_make(cairn_plan *plan, char *const *paths, size_t path_count, const cairn_plan_options *options,
                             cairn_error *error)
{
    cairn_status status;
    plan_sampled s = {.options = options,
                      .bytes = malloc(CAIRN_SAMPLE_BYTES + CAIRN_CSV_SLACK),
                      .room = CAIRN_SAMPLE_BYTES,
                      .quotes = options->text.quotes,
                      .aligned = options->text.aligned,
                      .quotes_known = options->text.quotes_said};
    struct stat about;

    memset(plan, 0, sizeof *plan);
    plan->delimiter = options->delimiter;
    plan->block_bytes = options->block_bytes;
    if (s.bytes == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "sample");
    }
    status = take_replicas(plan, options, error);
    status = status == CAIRN_OK ? take_names(plan, &s, options->columns, error) : status;
    for (size_t i = 0; i < path_count && status == CAIRN_OK; i++) {
        if (stat(paths[i], &about) == 0 && S_ISDIR(about.st_mode)) {
            status = add_folder(plan, paths[i], error);
        } else if (plan->replica_count > 0 && stat(paths[i], &about) != 0 && is_replicated_folder(plan, paths[i])) {
            status = add_folder(plan, paths[i], error);
        } else if (errno == ENOENT && strpbrk(paths[i], "*?[") != NULL && lstat(paths[i], &about) != 0) {
            status = add_pattern(plan, paths[i], error);
        } else {
            status = plan_add_path(plan, paths[i]);
        }
    }
    if (status == CAIRN_OK) {
        status = check_names(plan, paths, path_count, error);
    }
    if (status == CAIRN_OK) {
        status = plan_look_at_files(plan, &s, error);
    }
    if (status == CAIRN_OK) {
        plan->delimiter = plan->delimiter == 0 ? ',' : plan->delimiter; /* all files are empty */
        status = plan_judge_columns(plan, &s);
    }
    if (status == CAIRN_OK) {
        status = plan_make_blocks(plan, error);
    }
    if (status == CAIRN_E_NOMEM) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "the plan");
    }
    if (status != CAIRN_OK) {
        cairn_plan_free(plan);
    }
    free(s.bytes);
    free(s.kinds);
    return status;
}

void cairn_plan_free(cairn_plan *plan)
{
    for (uint32_t i = 0; i < plan->file_count; i++) {
        free(plan->files[i].path);
        free(plan->files[i].units);
    }
    for (uint32_t i = 0; i < plan->replica_count; i++) {
        free(plan->replica[i]);
    }
    plan_free_layouts(plan);
    free(plan->replica);
    free(plan->inside);
    free(plan->encoding);
    for (int i = 0; i < PLAN_REMARKS; i++) {
        free(plan->remarks[i]);
    }
    free(plan->files);
    free(plan->blocks);
    free(plan->holds);
    free(plan->disorder);
    free(plan->doubt);
    free((void *)(uintptr_t)plan->edits.missing);
    cairn_columns_free(&plan->grids);
    cairn_columns_free(&plan->columns);
    memset(plan, 0, sizeof *plan);
}

uint32_t cairn_plan_empty(const cairn_plan *plan, const char **first)
{
    uint32_t count = 0;

    for (uint32_t i = plan->file_count; i-- > 0;) {
        if (plan->files[i].data_start == 0) {
            *first = plan->files[i].path;
            count++;
        }
    }
    return count;
}

cairn_source_what cairn_plan_source(const cairn_plan *plan, uint32_t block)
{
    const cairn_plan_file *file = &plan->files[plan->blocks[block].file];

    return (cairn_source_what){.compression = (cairn_compression)file->compression,
                               .form = file->form,
                               .encoding = plan->encoding,
                               .edits = plan->edits,
                               .data_start = file->data_start,
                               .delimiter = plan->delimiter,
                               .part = {.inside = plan->inside,
                                        .delimiter = plan->delimiter,
                                        .first = plan->blocks[block].row,
                                        .rows = plan->blocks[block].rows}};
}

bool cairn_plan_is_apart(const cairn_plan *plan, uint32_t block)
{
    return plan->replica_count > 0 && cairn_plan_is_stream(&plan->files[plan->blocks[block].file]);
}

uint64_t cairn_plan_block_bytes(const cairn_plan *plan, uint32_t block)
{
    const cairn_block *range = &plan->blocks[block];
    const cairn_plan_file *file = &plan->files[range->file];

    return cairn_plan_is_stream(file) ? file->bytes / file->block_count : range->end - range->start;
}
