/* Data sets: tables in the folder of the job, and what is in the folders of `--data`: tables, files of
 * text and HDF5, and folders of such files.
 *
 * The tag of a table is a digest of its catalogue, which has the seals of all shards. That of other
 * files is made of their names, sizes, numbers and times. So neither reads data. */
#include "serve/data/data.h"

#include "base/checksum.h"
#include "dataset/plan/plan.h"
#include "dataset/table/catalogue.h"
#include "serve/jobs/folder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define FRESH_SECONDS 2 /* file systems may give two writes within it the same time */
#define SHOWN_MAX     1000

/* ---------------------------------------------------------------- what is data */

/* "a.csv", "A.CSV.gz": what scan reads of a folder. */
static bool is_data_file(const char *name)
{
    static const char *const endings[] = {".csv", ".tsv", ".txt", ".h5", ".hdf5"};
    static const char *const packed[] = {".gz", ".zst"};
    size_t bytes = strlen(name);

    for (size_t i = 0; i < sizeof packed / sizeof packed[0]; i++) {
        size_t ending = strlen(packed[i]);

        if (bytes > ending && strcasecmp(name + bytes - ending, packed[i]) == 0) {
            bytes -= ending;
            break;
        }
    }
    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++) {
        size_t ending = strlen(endings[i]);

        if (name[0] != '.' && bytes > ending && strncasecmp(name + bytes - ending, endings[i], ending) == 0) {
            return true;
        }
    }
    return false;
}

typedef struct tagging {
    cairn_pack pack;
    uint64_t bytes;
    uint32_t files;
    bool fresh;
} tagging;

static void add_file(tagging *t, const char *name, const struct stat *about)
{
    cairn_pack_bytes(&t->pack, name, strlen(name) + 1);
    cairn_pack_u64(&t->pack, (uint64_t)about->st_size);
    cairn_pack_u64(&t->pack, (uint64_t)about->st_ino);
    cairn_pack_u64(&t->pack, (uint64_t)about->st_mtim.tv_sec);
    cairn_pack_u64(&t->pack, (uint64_t)about->st_mtim.tv_nsec);
    cairn_pack_u64(&t->pack, (uint64_t)about->st_ctim.tv_sec);
    cairn_pack_u64(&t->pack, (uint64_t)about->st_ctim.tv_nsec);
    t->bytes += (uint64_t)about->st_size;
    t->files++;
    t->fresh = t->fresh || time(NULL) - about->st_ctim.tv_sec < FRESH_SECONDS;
}

/* The files that scan would read of a folder, in an order. */
static void add_folder(tagging *t, const char *path)
{
    struct dirent **entries = NULL;
    int count = scandir(path, &entries, NULL, alphasort);

    for (int i = 0; i < count; i++) {
        char file[CAIRN_PATH_BYTES + 256];
        struct stat about;

        (void)snprintf(file, sizeof file, "%s/%s", path, entries[i]->d_name);
        if (is_data_file(entries[i]->d_name) && stat(file, &about) == 0 && S_ISREG(about.st_mode)) {
            add_file(t, entries[i]->d_name, &about);
        }
        free(entries[i]);
    }
    free(entries);
}

/* false: the folder is no table. */
static bool add_catalogue(tagging *t, const char *path)
{
    char file[CAIRN_PATH_BYTES + sizeof CAIRN_CATALOGUE_NAME];
    struct stat about;
    uint8_t *to;

    (void)snprintf(file, sizeof file, "%s/%s", path, CAIRN_CATALOGUE_NAME);
    int fd = open(file, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    if (fstat(fd, &about) == 0 && (to = cairn_pack_room(&t->pack, (size_t)about.st_size)) != NULL) {
        t->pack.failed = cairn_read_at(fd, to, (size_t)about.st_size, 0, file, NULL) != CAIRN_OK;
    }
    (void)close(fd);
    t->files = 1;
    return true;
}

bool serve_data_look(serve_data *data)
{
    tagging t = {.fresh = false};
    struct stat about;

    if (stat(data->path, &about) != 0) {
        return false;
    }
    data->table = S_ISDIR(about.st_mode) && add_catalogue(&t, data->path);
    if (S_ISDIR(about.st_mode) && !data->table && !data->tables_only) {
        add_folder(&t, data->path);
    } else if (S_ISREG(about.st_mode) && !data->tables_only && is_data_file(data->path + data->folder_bytes)) {
        add_file(&t, "", &about);
    }
    cairn_digest digest = cairn_digest_of(t.pack.data, t.pack.bytes);
    (void)snprintf(data->tag, sizeof data->tag, "%016" PRIx64 "%016" PRIx64, digest.high, digest.low);
    if (t.fresh || t.pack.failed) {
        data->tag[0] = '\0';
    }
    free(t.pack.data);
    data->bytes = t.bytes;
    data->files = t.files;
    return t.files > 0;
}

/* ---------------------------------------------------------------- where it is */

/* The folders that are looked through: that of the job, for tables alone, and those of --data. */
static const char *place_of(const serve_server *server, size_t place)
{
    return place == 0 ? server->dir : place <= server->options->data_count ? server->options->data[place - 1] : NULL;
}

static bool look_in(const serve_server *server, size_t place, const char *name, serve_data *data)
{
    int used = snprintf(data->path, sizeof data->path, "%s/%s", place_of(server, place), name);

    data->folder_bytes = strlen(place_of(server, place)) + 1;
    data->tables_only = place == 0;
    return used > 0 && (size_t)used < sizeof data->path && serve_data_look(data);
}

bool serve_data_find(serve_request *r, const char *name, serve_data *data)
{
    bool good = name != NULL && name[0] != '\0' && name[0] != '.' && strchr(name, '/') == NULL;

    for (size_t place = 0; good && place_of(r->server, place) != NULL; place++) {
        if (look_in(r->server, place, name, data)) {
            return true;
        }
    }
    serve_refuse(r, "not-found", NULL, "there is no such data set; GET data lists them");
    return false;
}

static json_t *json_data(const char *name, const serve_data *data)
{
    json_t *one = json_pack("{s:o, s:b, s:s?}", "name", json_string(name), "table", (int)data->table, "seal",
                            data->tag[0] == '\0' ? NULL : data->tag);

    if (one != NULL && !data->table) {
        (void)json_object_set_new(one, "files", json_integer(data->files));
        (void)json_object_set_new(one, "bytes", serve_json_number(data->bytes));
    }
    return one;
}

static bool has_name(const json_t *all, const char *name)
{
    for (size_t i = 0; i < json_array_size(all); i++) {
        if (strcmp(json_string_value(json_object_get(json_array_get(all, i), "name")), name) == 0) {
            return true;
        }
    }
    return false;
}

void serve_data_list(serve_request *r)
{
    json_t *all = json_array();

    for (size_t place = 0; place_of(r->server, place) != NULL; place++) {
        struct dirent **entries = NULL;
        int count = scandir(place_of(r->server, place), &entries, NULL, alphasort);

        for (int i = 0; i < count; i++) {
            const char *name = entries[i]->d_name;
            serve_data data;

            /* What is no UTF-8 cannot be asked for by a name in JSON. */
            if (name[0] != '.' && json_array_size(all) < SHOWN_MAX && look_in(r->server, place, name, &data) &&
                !has_name(all, name)) {
                (void)json_array_append_new(all, json_data(name, &data));
            }
            free(entries[i]);
        }
        free(entries);
    }
    serve_json_made(r, json_pack("{s:o}", "data", all));
}

/* ---------------------------------------------------------------- columns */

static json_t *json_columns(const cairn_plan *plan)
{
    json_t *columns = json_array();

    for (uint32_t i = 0; i < plan->columns.count; i++) {
        json_t *one = json_object();

        serve_json_bytes(one, "name", plan->columns.name[i], strlen(plan->columns.name[i]));
        (void)json_object_set_new(
            one, "holds", json_string(plan->holds != NULL && plan->holds[i] == CAIRN_HOLDS_TEXTS ? "text" : "numbers"));
        (void)json_array_append_new(columns, one);
    }
    return columns;
}

void serve_data_get(serve_request *r)
{
    const char *name = r->name[0].text;
    cairn_plan_options options = {.delimiter = 0};
    cairn_plan plan = {0};
    serve_data data;
    cairn_error error;

    if (!serve_data_find(r, name, &data) || (data.tag[0] != '\0' && serve_unchanged(r, data.tag))) {
        return;
    }
    char *path = data.path;
    if (cairn_plan_make(&plan, &path, 1, &options, &error) != CAIRN_OK) {
        serve_folder_hide(r->server, error.text);
        serve_refuse(r, "conflict", NULL, "this data set cannot be read: %s", error.text);
        return;
    }
    if (data.tag[0] == '\0') {
        serve_header_add(r, "Cache-Control", "no-store");
    }
    json_t *one = json_data(name, &data);
    (void)json_object_set_new(one, "columns", json_columns(&plan));
    cairn_plan_free(&plan);
    serve_json(r, 200, one);
}
