/* cairn kv table redo: what is on disk of a table, without a job. */
#include "cli/kv/table_disk.h"
#include "cli/kv/table.h"

#include "base/json.h"
#include "os/durable.h"
#include "replication/redo/redo.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---------------------------------------------------------------- redo */

/* A core that is only read asks for nothing, but that it is told. */
static void host_send(void *context, uint32_t to, const void *data, size_t bytes)
{
    (void)context;
    (void)to;
    (void)data;
    (void)bytes;
}

static uint64_t host_log(void *context, const void *record, size_t bytes)
{
    (void)context;
    (void)record;
    (void)bytes;
    return 1;
}

static void host_answer(void *context, uint64_t tag, const tb_answer *answer)
{
    (void)context;
    (void)tag;
    (void)answer;
}

static void host_lost(void *context, const tb_loss *loss)
{
    (void)context;
    (void)loss;
}

static void host_caught_up(void *context, uint32_t id)
{
    (void)context;
    (void)id;
}

typedef struct found {
    uint64_t image_keys; /* of the image alone */
    tb_stats stats;      /* with the log */
    uint64_t digest;
} found;

cairn_status kv_table_load(const redo_table *table, uint32_t process, kv_table_loaded *copy)
{
    const tb_core *core = tb_core_of(table->mode);
    const tb_host host = {copy->context,  host_send, host_log, host_answer, copy->lost == NULL ? host_lost : copy->lost,
                          host_caught_up, NULL,      NULL};
    const tb_options options = {.self = process, .generation = table->generation, .merge = table->merge};
    tb_replica *replica = core == NULL ? NULL : core->open(&options, &host);
    cairn_unpack from = {.data = table->records.data, .bytes = table->records.bytes};
    cairn_status status = core == NULL ? CAIRN_E_VERSION : replica == NULL ? CAIRN_E_NOMEM : CAIRN_OK;
    tb_stats stats = {0};

    if (status == CAIRN_OK && table->image != NULL) {
        status = core->load(replica, table->image, table->image_bytes);
        core->stats(replica, &stats);
    }
    for (size_t i = 0; i < table->record_count && status == CAIRN_OK; i++) {
        size_t bytes;
        const uint8_t *record = cairn_unpack_text(&from, &bytes);

        status = core->redo(replica, record, bytes);
    }
    if (status == CAIRN_OK) {
        copy->core = core;
        copy->replica = replica;
        copy->image_keys = stats.keys;
    } else if (core != NULL) {
        core->close(replica);
    }
    return status;
}

static cairn_status repeat(const redo_table *table, uint32_t process, found *out)
{
    kv_table_loaded copy = {0};
    cairn_status status = kv_table_load(table, process, &copy);

    if (status == CAIRN_OK) {
        *out = (found){.image_keys = copy.image_keys, .digest = copy.core->digest(copy.replica)};
        copy.core->stats(copy.replica, &out->stats);
        copy.core->close(copy.replica);
    }
    return status;
}

static int print_copy(const kv *k, const redo_table *table, uint32_t process, uint64_t slot, const found *f)
{
    if (k->options->json) {
        char digest[24];
        json_t *object = json_object();

        (void)snprintf(digest, sizeof digest, "%016" PRIx64, f->digest);
        kv_json_number(object, "process", process);
        kv_json_number(object, "image_slot", table->image == NULL ? 0 : slot);
        kv_json_number(object, "image_bytes", table->image_bytes);
        kv_json_number(object, "image_keys", f->image_keys);
        kv_json_number(object, "records", table->record_count);
        kv_json_number(object, "record_bytes", table->records.bytes);
        kv_json_number(object, "keys", f->stats.keys);
        (void)json_object_set_new(object, "digest", json_string(digest));
        return kv_print_json(object, CAIRN_EXIT_OK);
    }
    printf("process %" PRIu32 "\n", process);
    if (table->image == NULL) {
        printf("  image    none\n");
    } else {
        printf("  image    %" PRIu64 " keys, %zu bytes: all up to slot %" PRIu64 " of the log\n", f->image_keys,
               table->image_bytes, slot);
    }
    printf("  log      %zu records after it, %zu bytes, done again in their order\n", table->record_count,
           table->records.bytes);
    printf("  settled  %" PRIu64 " keys, digest %016" PRIx64 "\n", f->stats.keys, f->digest);
    return kv_flush(CAIRN_EXIT_OK);
}

static int say(const cairn_error *error)
{
    fprintf(stderr, "cairn: kv: %s\n", error->text);
    return error->status == CAIRN_E_BUSY ? CAIRN_EXIT_AGAIN : cairn_exit_code(error->status);
}

/* *seen: the table was there. */
static int redo_one(const kv *k, const char *folder, uint32_t process, bool *seen)
{
    char said[500];
    cairn_error error = {.text = ""};
    redo *log = NULL;
    const redo_table *tables;
    size_t count;
    int code = CAIRN_EXIT_OK;

    if (redo_open(&log, folder, process, true, said, &error) != CAIRN_OK) {
        return say(&error);
    }
    tables = redo_tables(log, &count);
    for (size_t i = 0; i < count && code == CAIRN_EXIT_OK; i++) {
        found f;
        cairn_status status;

        if (tables[i].dropped || strcmp(tables[i].name, k->options->words[1]) != 0) {
            continue;
        }
        *seen = true;
        status = repeat(&tables[i], process, &f);
        if (status != CAIRN_OK) {
            (void)cairn_fail(&error, status, "%s: table %s: %s", folder, tables[i].name, cairn_status_text(status));
            code = say(&error);
        } else {
            code = print_copy(k, &tables[i], process, redo_image_slot(log), &f);
        }
    }
    redo_close(log);
    return code;
}

static int by_name(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name);
}

static int is_copy(const struct dirent *entry)
{
    return strncmp(entry->d_name, "copy-", 5) == 0;
}

int kv_table_redo(kv *k)
{
    char folder[CAIRN_PATH_BYTES];
    struct dirent **entries = NULL;
    bool seen = false;
    int code = CAIRN_EXIT_OK;
    int count;

    (void)snprintf(folder, sizeof folder, "%.3800s/tables", k->options->dir);
    count = scandir(folder, &entries, is_copy, by_name);
    for (int i = 0; i < count; i++) {
        char copy[CAIRN_PATH_BYTES + 260];

        (void)snprintf(copy, sizeof copy, "%s/%s", folder, entries[i]->d_name);
        if (code == CAIRN_EXIT_OK) {
            code = redo_one(k, copy, (uint32_t)strtoul(entries[i]->d_name + 5, NULL, 10), &seen);
        }
        free(entries[i]);
    }
    free(entries);
    if (code == CAIRN_EXIT_OK && !seen) {
        fprintf(stderr, "cairn: kv: %s: no process has a copy of table %s on disk\n", k->options->dir,
                k->options->words[1]);
        return CAIRN_EXIT_FAILURE;
    }
    return code;
}
