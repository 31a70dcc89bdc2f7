/* The tag of an imported data set is a checksum of its catalogue, which has the checksums of all
 * shards. That of other files is a checksum of their names, sizes, inodes and times. */
#include "extras/serve/data/dataset.h"

#include "extras/scan/plan/plan.h"
#include "extras/scan/table/catalogue.h"
#include "extras/serve/data/handlers.h"
#include "extras/serve/jobs/job.h"
#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"

#include <inttypes.h>
#include <stdio.h>
#include <strings.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define SETTLE_SECONDS 2 /* a file system may give two writes within this time the same timestamp */
#define LISTED_MAX     1000

/* If the first `*length` bytes of the name end so, and have more before that, shortens *length. */
static bool strip_suffix(const char *name, size_t *length, const char *suffix)
{
    const size_t bytes = strlen(suffix);
    const bool found = *length > bytes && strncasecmp(name + *length - bytes, suffix, bytes) == 0;

    *length -= found ? bytes : 0;
    return found;
}

/* Whether scan would read it in a directory: "a.csv", "A.CSV.gz". */
static bool is_data_file(const char *name)
{
    static const char *const suffixes[] = {".csv", ".tsv", ".txt", ".h5", ".hdf5"};
    size_t length = strlen(name);
    bool found = false;

    (void)(strip_suffix(name, &length, ".gz") || strip_suffix(name, &length, ".zst"));
    for (size_t i = 0; i < CAIRN_COUNT_OF(suffixes) && !found; i++) {
        found = strip_suffix(name, &length, suffixes[i]);
    }
    return found && name[0] != '.';
}

void serve_data_tag(char tag[SERVE_DATA_TAG_BYTES], cairn_pack *pack)
{
    const cairn_digest digest = cairn_digest_of(pack->data, pack->bytes);

    (void)snprintf(tag, SERVE_DATA_TAG_BYTES, "%016" PRIx64 "%016" PRIx64, digest.high, digest.low);
    if (pack->failed) {
        tag[0] = '\0';
    }
    free(pack->data);
}

static void add_file(serve_dataset *dataset, cairn_pack *identity, const char *name, const char *path)
{
    struct stat file;

    if (stat(path, &file) != 0 || !S_ISREG(file.st_mode)) {
        return;
    }
    const int64_t numbers[] = {file.st_size,         (int64_t)file.st_ino, file.st_mtim.tv_sec,
                               file.st_mtim.tv_nsec, file.st_ctim.tv_sec,  file.st_ctim.tv_nsec};

    cairn_pack_bytes(identity, name, strlen(name) + 1);
    for (size_t i = 0; i < CAIRN_COUNT_OF(numbers); i++) {
        cairn_pack_u64(identity, (uint64_t)numbers[i]);
    }
    identity->failed = identity->failed || time(NULL) - file.st_ctim.tv_sec < SETTLE_SECONDS;
    dataset->bytes += (uint64_t)file.st_size;
    dataset->files++;
}

/* Fills in all but the path. Returns false if that is no data set. */
static bool inspect(serve_dataset *dataset, bool imported_only)
{
    char path[CAIRN_PATH_BYTES];
    cairn_pack identity = {0};
    cairn_names files = {0};

    dataset->bytes = dataset->files = 0;
    dataset->imported = access(cairn_path_join(path, dataset->path, CAIRN_CATALOGUE_NAME), R_OK) == 0;
    if (dataset->imported) {
        char *catalogue = NULL;

        identity.failed = cairn_file_read(path, SIZE_MAX / 8, &catalogue, &identity.bytes, NULL) != CAIRN_OK;
        identity.data = (uint8_t *)catalogue;
        identity.bytes = identity.failed ? 0 : identity.bytes;
    } else if (imported_only) {
        return false;
    } else if (cairn_dir_list(dataset->path, is_data_file, &files, NULL) == CAIRN_OK) {
        for (size_t i = 0; i < files.count; i++) {
            add_file(dataset, &identity, files.names[i], cairn_path_join(path, dataset->path, files.names[i]));
        }
        cairn_names_free(&files);
    } else if (is_data_file(cairn_path_base(dataset->path))) {
        add_file(dataset, &identity, "", dataset->path);
    }
    serve_data_tag(dataset->tag, &identity);
    return dataset->imported || dataset->files > 0;
}

bool serve_dataset_is_unchanged(const serve_dataset *dataset)
{
    serve_dataset now = *dataset;

    return dataset->tag[0] != '\0' && inspect(&now, dataset->imported) && strcmp(now.tag, dataset->tag) == 0;
}

/* The directories that are searched: DIR, and then those of --data. Returns NULL after the last. */
static const char *search_path(const serve_options *options, size_t index)
{
    return index == 0 ? options->dir : index <= options->data_count ? options->data[index - 1] : NULL;
}

static bool find_in(const serve_options *options, size_t index, const char *name, serve_dataset *dataset)
{
    (void)cairn_path_join(dataset->path, search_path(options, index), name);
    return name[0] != '\0' && name[0] != '.' && strchr(name, '/') == NULL && inspect(dataset, index == 0);
}

bool serve_dataset_find(serve_request *r, const char *name, serve_dataset *dataset)
{
    for (size_t i = 0; name != NULL && search_path(r->server->options, i) != NULL; i++) {
        if (find_in(r->server->options, i, name, dataset)) {
            return true;
        }
    }
    serve_fail(r, SERVE_NOT_FOUND, "there is no such data set; GET " SERVE_API "/data lists them");
    return false;
}

/* Returns NULL for a name that is not UTF-8. */
static json_t *dataset_json(const char *name, const serve_dataset *dataset)
{
    json_t *value = json_pack("{s:s, s:b, s:s?}", "name", name, "table", (int)dataset->imported, "seal",
                              dataset->tag[0] == '\0' ? NULL : dataset->tag);

    if (!dataset->imported) {
        (void)json_object_set_new(value, "files", json_integer(dataset->files));
        (void)json_object_set_new(value, "bytes", serve_json_number(dataset->bytes));
    }
    return value;
}

void serve_datasets_get(serve_request *r)
{
    const serve_options *options = r->server->options;
    json_t *list = json_array();
    json_t *seen = json_object(); /* a name hides the same one in later directories */

    for (size_t i = 0; search_path(options, i) != NULL; i++) {
        cairn_names entries;

        (void)cairn_dir_list(search_path(options, i), NULL, &entries, NULL);
        for (size_t k = 0; k < entries.count && json_array_size(list) < LISTED_MAX; k++) {
            const char *name = entries.names[k];
            serve_dataset dataset;

            if (json_object_get(seen, name) == NULL && find_in(options, i, name, &dataset)) {
                (void)json_object_set_new(seen, name, json_true());
                (void)json_array_append_new(list, dataset_json(name, &dataset));
            }
        }
        cairn_names_free(&entries);
    }
    json_decref(seen);
    serve_respond_tagged_json(r, json_pack("{s:o}", "data", list));
}

static json_t *columns_json(const cairn_plan *plan)
{
    json_t *columns = json_array();

    for (uint32_t i = 0; i < plan->columns.count; i++) {
        const bool text = plan->holds != NULL && plan->holds[i] == CAIRN_HOLDS_TEXTS;
        json_t *column = json_object();

        serve_json_set_bytes(column, "name", plan->columns.name[i], strlen(plan->columns.name[i]));
        (void)json_object_set_new(column, "holds", json_string(text ? "text" : "numbers"));
        (void)json_array_append_new(columns, column);
    }
    return columns;
}

void serve_dataset_get(serve_request *r)
{
    const char *name = serve_path_parameter(r, "data");
    cairn_plan_options options = {.delimiter = 0};
    cairn_plan plan = {0};
    serve_dataset dataset;
    char *path = dataset.path;
    cairn_error error;

    if (!serve_dataset_find(r, name, &dataset)) {
        return;
    }
    if (dataset.tag[0] == '\0') {
        serve_set_header(r, "Cache-Control", "no-store");
    } else {
        serve_set_etag(r, dataset.tag);
    }
    if (!serve_preconditions_hold(r)) {
        return;
    }
    if (cairn_plan_make(&plan, &path, 1, &options, &error) != CAIRN_OK) {
        serve_fail(r, SERVE_CONFLICT, "cannot read the data set: %s", serve_hide_paths(r->server, error.text));
        return;
    }
    json_t *value = dataset_json(name, &dataset);

    (void)json_object_set_new(value, "columns", columns_json(&plan));
    cairn_plan_free(&plan);
    serve_respond_json(r, 200, value);
}
