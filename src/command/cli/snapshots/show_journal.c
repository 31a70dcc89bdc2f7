/* cairn show --journal: the entries by which a run's files roll back. It changes nothing, and the
 * job may be running. */
#include "command/cli/common.h"
#include "command/cli/snapshots/show.h"

#include <stdio.h>

#if CAIRN_HAVE_TRANSPARENT
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/path.h"
#include "foundation/rundir/paths.h"
#include "transparent/journal/print.h"
#include "transparent/journal/store/grants.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

typedef struct printer {
    bool json;
    bool has_journal;
    int code;
    char file[CAIRN_PATH_BYTES];
    /* The paths that the entries of this file have named. */
    char **paths;
    size_t count, capacity;
    jn_table by_node; /* an index of `paths`, plus 1 */
} printer;

static void report(printer *p, const cairn_error *error)
{
    (void)fflush(stdout);
    const int code = cairn_cli_fail("show", error);

    p->code = error->status == CAIRN_E_CORRUPT ? CAIRN_EXIT_DAMAGED : code;
}

static const char *path_of(const printer *p, jn_id node)
{
    const uint32_t index = jn_table_get(&p->by_node, node.volume, node.inode);

    return index != 0 && node.volume != 0 ? p->paths[index - 1] : NULL;
}

/* Returns the path that an entry is about, as far as the earlier ones tell, or NULL. */
static const char *follow(printer *p, const jn_entry *entry, const char *name)
{
    const bool is_slot = entry->kind == JN_SEEN || entry->kind == JN_NAME;
    const char *parent = is_slot ? path_of(p, entry->parent) : NULL;

    if (name == NULL || (entry->kind != JN_ROOT && parent == NULL)) {
        return is_slot ? NULL : path_of(p, entry->node);
    }
    char **added = CAIRN_APPEND(p->paths, p->count, p->capacity);

    if (added == NULL) {
        return NULL;
    }
    *added = parent != NULL ? jn_join(parent, name) : jn_copy(name);
    (void)jn_table_set(&p->by_node, entry->node.volume, entry->node.inode, (uint32_t)p->count);
    return *added;
}

/* The numbers are strings, since many readers of JSON keep only 53 bits. */
static void print_json(const printer *p, const jn_entry *entry, uint64_t place, const char *name, const char *path)
{
    const struct {
        const char *key;
        uint64_t value;
    } numbers[] = {{"place", place},
                   {"stamp", entry->stamp},
                   {"node", entry->node.inode},
                   {"parent", entry->parent.inode},
                   {"offset", entry->offset},
                   {"length", entry->length},
                   {"size", entry->size},
                   {"mode", entry->mode}};
    json_t *flags = json_array();

    for (uint32_t rest = entry->flags; rest != 0;) {
        (void)json_array_append_new(flags, json_string(jn_take_flag(&rest)));
    }
    json_t *object =
        json_pack("{s:o, s:s, s:o, s:o, s:o, s:o, s:o}", "file", cairn_json_text(p->file), "kind",
                  jn_kind_name(entry->kind), "flags", flags, "name", name != NULL ? cairn_json_text(name) : json_null(),
                  "path", path != NULL ? cairn_json_text(path) : json_null(), "mtime",
                  json_sprintf("%" PRId64, entry->mtime), "digest", json_sprintf("%016" PRIx64, entry->digest));

    for (size_t i = 0; i < CAIRN_COUNT_OF(numbers); i++) {
        (void)json_object_set_new(object, numbers[i].key, json_sprintf("%" PRIu64, numbers[i].value));
    }
    (void)json_dumpf(object, stdout, JSON_COMPACT);
    json_decref(object);
}

static cairn_status print_entry(void *context, const jn_entry *entry, const char *payload, uint64_t place,
                                cairn_error *error)
{
    printer *p = context;
    char *name = entry->kind != JN_BYTES && entry->payload_bytes > 0 ? strndup(payload, entry->payload_bytes) : NULL;
    const char *path = follow(p, entry, name);

    (void)error;
    if (p->json) {
        print_json(p, entry, place, name, path);
    } else {
        printf("%10" PRIu64 " ", place);
        jn_print_entry(stdout, entry, payload);
        jn_print_details(stdout, entry);
        if (path != NULL) {
            jn_print_quoted(stdout, path, strlen(path));
        }
    }
    printf("\n");
    free(name);
    return CAIRN_OK;
}

static void print_header(const char *file, const jn_header *header)
{
    printf("%s: version %" PRIu32 ", host", file, header->version);
    jn_print_quoted(stdout, header->host, strlen(header->host));
    printf(", synced to %" PRIu64 "%s%s%s%s%s\n", header->durable, (header->flags & JN_STARTED) != 0 ? ", started" : "",
           (header->flags & JN_FINISHED) != 0 ? ", finished" : "",
           (header->flags & JN_HOST_FINISHED) != 0 ? ", finished on this host" : "",
           (header->flags & JN_ENDED) != 0 ? ", closed" : "",
           (header->flags & JN_DROPPED) != 0 ? ", a sync has failed" : "");
}

static cairn_status print_file(printer *p, const char *directory, jn_name name, cairn_error *error)
{
    jn_header header;
    int64_t mtime;
    cairn_status status = jn_read_header(directory, name, &header, &mtime, error);

    if (status != CAIRN_OK) {
        return status;
    }
    if (!p->json) {
        print_header(p->file, &header);
    }
    status = jn_read_completed(directory, name, &header, (header.flags & JN_ENDED) == 0, print_entry, p, error);
    while (p->count > 0) {
        free(p->paths[--p->count]);
    }
    free(p->by_node.cells);
    p->by_node = (jn_table){0};
    return status;
}

/* A generation begins with its undo. */
static int oldest_first(const void *left, const void *right)
{
    const jn_name *a = left;
    const jn_name *b = right;

    if (a->generation != b->generation) {
        return a->generation < b->generation ? -1 : 1;
    }
    if (a->attempt != b->attempt) {
        return a->attempt < b->attempt ? -1 : 1;
    }
    return jn_is(*a, b->kind) ? (a->rank > b->rank) - (a->rank < b->rank) : strcmp(b->kind, a->kind);
}

static void print_journal(printer *p, const char *directory)
{
    jn_listing listing;
    cairn_error error;

    if (access(directory, F_OK) != 0 && (errno == ENOENT || errno == ENOTDIR)) {
        return;
    }
    p->has_journal = true;
    if (jn_list(directory, &listing, &error) != CAIRN_OK) {
        report(p, &error);
        return;
    }
    if (listing.count > 0) {
        qsort(listing.names, listing.count, sizeof *listing.names, oldest_first);
    }
    for (size_t i = 0; i < listing.count; i++) {
        const jn_name name = listing.names[i];
        cairn_status status = CAIRN_OK;

        (void)jn_path(p->file, directory, name);
        if (jn_is(name, "segment") || jn_is(name, "undo")) {
            status = print_file(p, directory, name, &error);
        } else if (jn_is(name, "broken")) {
            status = cairn_fail(&error, CAIRN_E_CORRUPT, "%s: files were changed without a record", p->file);
        }
        if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) { /* a running job prunes its journal */
            report(p, &error);
        }
    }
    free(listing.names);
}

/* Calls `print` for what a directory has under names with this prefix. */
static void print_each(printer *p, const char *directory, const char *prefix,
                       void (*print)(printer *p, const char *path))
{
    char path[CAIRN_PATH_BYTES];
    cairn_names list = {0};
    cairn_error error;
    struct stat about;

    if (stat(directory, &about) != 0 && (errno == ENOENT || errno == ENOTDIR)) {
        return;
    }
    if (cairn_dir_list(directory, NULL, &list, &error) != CAIRN_OK) {
        report(p, &error);
        return;
    }
    for (size_t i = 0; i < list.count; i++) {
        if (cairn_starts_with(list.names[i], prefix)) {
            print(p, cairn_path_join(path, directory, list.names[i]));
        }
    }
    cairn_names_free(&list);
}

static void print_run(printer *p, const char *run)
{
    char name[CAIRN_RUNDIR_NAME_BYTES];
    char journal[CAIRN_PATH_BYTES];

    print_journal(p, cairn_path_join(journal, run, cairn_rundir_name(name, RUNDIR_JOURNAL, 0)));
    print_each(p, journal, "step-", print_journal); /* revoked ones */
}

static void print_dir(printer *p, const char *dir)
{
    char runs[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(runs, dir, RUNDIR_TRANSPARENT, NULL);
    print_each(p, runs, "", print_run);
}

int cairn_show_journal(const char *dir, bool json)
{
    char steps[CAIRN_PATH_BYTES];
    printer p = {.json = json};

    print_dir(&p, dir);
    (void)cairn_rundir_path(steps, dir, RUNDIR_STEPS, NULL);
    print_each(&p, steps, "", print_dir);
    free((void *)p.paths);
    if (!p.has_journal && p.code == CAIRN_EXIT_OK) {
        fprintf(stderr, "cairn: show: %s has no journal of files\n", dir);
        return CAIRN_EXIT_FAILURE;
    }
    if (fflush(stdout) != 0 || ferror(stdout)) {
        fprintf(stderr, "cairn: show: cannot write the entries\n");
        return CAIRN_EXIT_IO;
    }
    return p.code;
}
#else
int cairn_show_journal(const char *dir, bool json)
{
    (void)dir, (void)json;
    fprintf(stderr, "cairn: show: this build of Cairn cannot read a journal of files\n");
    return CAIRN_EXIT_FAILURE;
}
#endif
