/* Reading a commit record without trust. */
#include "foundation/base/array.h"
#include "foundation/sealed/sealed.h"
#include "protocols/snapshot/store/files.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* A commit record that owns what it points to; `commit` is first, so that a pointer to it is one to all of it. */
typedef struct record {
    cairn_commit commit;
    cairn_part_seal *parts;
    uint64_t *lamport, *vector;
    uint32_t *hosts;
    cairn_slab_table *tables;
    size_t table_capacity;
    char **arguments;
    char *texts;
} record;

void cairn_store_free(cairn_commit *commit)
{
    record *owned = (record *)(void *)commit;

    if (owned == NULL) {
        return;
    }
    for (size_t i = 0; i < commit->table_count; i++) {
        free(owned->tables[i].rows);
        free(owned->tables[i].names);
    }
    free(owned->tables);
    free(owned->hosts);
    free(owned->parts);
    free(owned->lamport);
    free(owned->vector);
    free(owned->arguments);
    free(owned->texts);
    free(owned);
}

static cairn_status get_record_head(const cairn_sealed_reader *reader, cairn_commit *commit, cairn_error *error)
{
    hid_t root = reader->file;
    cairn_status status = cairn_get_format(reader, CAIRN_FORMAT_RECORD_2, error);

    if (status != CAIRN_OK) {
        return status;
    }
    if ((status = cairn_get_text(reader, root, "job", commit->job, sizeof commit->job, error)) != CAIRN_OK ||
        (status = cairn_get_text(reader, root, "run", commit->run, sizeof commit->run, error)) != CAIRN_OK ||
        (status = cairn_get_u64(reader, root, "number", &commit->number, error)) != CAIRN_OK ||
        (status = cairn_get_u32(reader, root, "count", &commit->count, error)) != CAIRN_OK ||
        (status = cairn_get_u32(reader, root, "incarnation", &commit->incarnation, error)) != CAIRN_OK ||
        (status = cairn_get_u64(reader, root, "step", &commit->step, error)) != CAIRN_OK ||
        (status = cairn_get_text(reader, root, "committed", commit->committed, sizeof commit->committed, error)) !=
            CAIRN_OK) {
        return status;
    }
    if (commit->count == 0 || commit->count > reader->bytes / sizeof(uint64_t)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: count: %" PRIu32 " ranks", reader->path, commit->count);
    }
    return CAIRN_OK;
}

static cairn_status get_arguments(const cairn_sealed_reader *reader, record *owned, cairn_error *error)
{
    cairn_input input;
    void *texts = NULL;
    cairn_status status = cairn_input_open(reader, reader->file, "", "arguments", &input, NULL, error);

    if (status == CAIRN_OK &&
        (!input.text || input.rank != 1 || input.shape[0] > UINT32_MAX || (input.bytes == 0 && input.shape[0] != 0))) {
        status = cairn_fail(error, CAIRN_E_CORRUPT, "%s: arguments: no list of texts", reader->path);
    }
    if (status == CAIRN_OK) {
        status = cairn_input_load(reader, &input, &texts, error);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    owned->texts = texts;
    owned->arguments = calloc((size_t)input.shape[0] + 1, sizeof *owned->arguments);
    if (owned->arguments == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", reader->path);
    }
    for (uint64_t i = 0; i < input.shape[0]; i++) {
        owned->arguments[i] = owned->texts + i * input.element_bytes;
        if (memchr(owned->arguments[i], '\0', input.element_bytes) == NULL) {
            return cairn_fail(error, CAIRN_E_CORRUPT, "%s: arguments: a text without end", reader->path);
        }
    }
    owned->commit.argument_count = (uint32_t)input.shape[0];
    owned->commit.arguments = owned->arguments;
    return CAIRN_OK;
}

static cairn_status get_digests(const cairn_sealed_reader *reader, hid_t group, record *owned, cairn_error *error)
{
    cairn_input input;
    void *texts = NULL;
    cairn_status status = cairn_input_open(reader, group, "parts", "xxh3", &input, NULL, error);

    if (status == CAIRN_OK && (!input.text || input.rank != 1 || input.shape[0] != owned->commit.count ||
                               input.element_bytes != CAIRN_DIGEST_TEXT_BYTES)) {
        status = cairn_fail(error, CAIRN_E_CORRUPT, "%s: parts/xxh3: has another type or shape", reader->path);
    }
    if (status == CAIRN_OK) {
        status = cairn_input_load(reader, &input, &texts, error);
    }
    for (uint32_t i = 0; i < owned->commit.count && status == CAIRN_OK; i++) {
        const char *text = (const char *)texts + (size_t)i * CAIRN_DIGEST_TEXT_BYTES;

        if (!cairn_digest_parse(text, &owned->parts[i].digest) || text[CAIRN_DIGEST_TEXT_BYTES - 1] != '\0') {
            status =
                cairn_fail(error, CAIRN_E_CORRUPT, "%s: parts/xxh3: no checksum of rank %" PRIu32, reader->path, i);
        }
    }
    free(texts);
    return status;
}

static cairn_status get_parts(const cairn_sealed_reader *reader, record *owned, cairn_error *error)
{
    hid_t group = cairn_group_open(reader, reader->file, "parts", error);
    uint64_t *bytes = NULL;
    cairn_status status;

    if (group < 0) {
        return CAIRN_E_CORRUPT;
    }
    status = cairn_get_table(reader, group, "parts", "bytes", owned->commit.count, 0, &bytes, error);
    if (status == CAIRN_OK) {
        owned->parts = calloc(owned->commit.count, sizeof *owned->parts);
        if (owned->parts == NULL) {
            status = cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", reader->path);
        }
    }
    if (status == CAIRN_OK) {
        for (uint32_t i = 0; i < owned->commit.count; i++) {
            owned->parts[i].bytes = bytes[i];
        }
        owned->commit.parts = owned->parts;
        status = get_digests(reader, group, owned, error);
    }
    free(bytes);
    (void)H5Gclose(group);
    return status;
}

static cairn_status get_cut(const cairn_sealed_reader *reader, record *owned, cairn_error *error)
{
    hid_t group = cairn_group_open(reader, reader->file, "cut", error);
    uint64_t count = owned->commit.count;
    cairn_status status;

    if (group < 0) {
        return CAIRN_E_CORRUPT;
    }
    status = cairn_get_table(reader, group, "cut", "lamport", count, 0, &owned->lamport, error);
    if (status == CAIRN_OK && H5Lexists(group, "vector", H5P_DEFAULT) > 0) {
        status = cairn_get_table(reader, group, "cut", "vector", count, count, &owned->vector, error);
    }
    owned->commit.lamport = owned->lamport;
    owned->commit.vector = owned->vector;
    (void)H5Gclose(group);
    return status;
}

/* ---------------------------------------------------------------- format 2 */

/* The ranks of a host file agree on it, so that checking its first rank checks the file. */
static cairn_status get_hosts(const cairn_sealed_reader *reader, record *owned, cairn_error *error)
{
    const hid_t group = cairn_group_open(reader, reader->file, "parts", error);
    uint64_t count = owned->commit.count;
    void *data = NULL;
    cairn_status status = group < 0
                              ? CAIRN_E_CORRUPT
                              : cairn_get_array(reader, group, "parts", "host", CAIRN_U32, 1, &count, &data, error);

    owned->commit.hosts = owned->hosts = data;
    for (uint32_t i = 0; status == CAIRN_OK && i < count; i++) {
        const uint32_t host = owned->hosts[i];

        if (host != CAIRN_NO_HOST && (host > i || owned->hosts[host] != host ||
                                      memcmp(&owned->parts[host], &owned->parts[i], sizeof owned->parts[i]) != 0)) {
            status = cairn_fail(error, CAIRN_E_CORRUPT, "%s: parts/host: no file for rank %" PRIu32, reader->path, i);
        }
    }
    (void)H5Gclose(group);
    return status;
}

typedef struct named_input {
    cairn_input input;
    const char *name;
} named_input;

static int by_offset(const void *left, const void *right)
{
    return cairn_descending_u64(&((const named_input *)right)->input.offset,
                                &((const named_input *)left)->input.offset);
}

static cairn_status add_table(const cairn_sealed_reader *reader, const cairn_input *input, record *owned,
                              cairn_error *error)
{
    const uint64_t columns = input->rank == 2 ? input->shape[1] : 0;
    void *rows = NULL;

    if (input->text || input->type != CAIRN_U64 || columns < 3 || columns % 2 != 1 ||
        columns / 2 > CAIRN_DIMENSIONS_MAX) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: %s: has another type or shape", reader->path, input->name);
    }
    if (!CAIRN_RESERVE(owned->tables, owned->table_capacity, owned->commit.table_count + 1)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", reader->path);
    }
    cairn_slab_table *table = &owned->tables[owned->commit.table_count++];
    cairn_status status = cairn_input_load(reader, input, &rows, error);

    *table = (cairn_slab_table){.rank = (uint32_t)(columns / 2), .rows = rows, .row_count = (size_t)input->shape[0]};
    owned->commit.tables = owned->tables;
    for (size_t i = 0; status == CAIRN_OK && i < table->row_count; i++) {
        if (table->rows[i * columns] >= owned->commit.count) {
            status = cairn_fail(error, CAIRN_E_CORRUPT, "%s: %s: row %zu names no rank", reader->path, input->name, i);
        }
    }
    return status;
}

static cairn_status add_name(const cairn_sealed_reader *reader, const char *name, cairn_slab_table *table,
                             cairn_error *error)
{
    if (strlen(name) > CAIRN_NAME_MAX) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: slabs: a name that no state can have", reader->path);
    }
    if (!CAIRN_RESERVE_ZEROED(table->names, table->name_capacity, table->name_count + 1)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", reader->path);
    }
    memcpy(table->names[table->name_count++], name, strlen(name) + 1);
    return CAIRN_OK;
}

/* Names that are links to one dataset get one table. */
static cairn_status get_named_tables(const cairn_sealed_reader *reader, hid_t group, char *const *names, size_t count,
                                     record *owned, cairn_error *error)
{
    named_input *all = calloc(count + 1, sizeof *all);
    cairn_status status = CAIRN_OK;

    if (all == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", reader->path);
    }
    for (size_t i = 0; i < count && status == CAIRN_OK; i++) {
        all[i].name = names[i];
        status = cairn_input_open(reader, group, "slabs", names[i], &all[i].input, NULL, error);
    }
    qsort(all, count, sizeof *all, by_offset);
    for (size_t i = 0; i < count && status == CAIRN_OK; i++) {
        if (i == 0 || all[i].input.offset != all[i - 1].input.offset) {
            status = add_table(reader, &all[i].input, owned, error);
        }
        if (status == CAIRN_OK) {
            status = add_name(reader, all[i].name, &owned->tables[owned->commit.table_count - 1], error);
        }
    }
    free(all);
    return status;
}

static cairn_status get_tables(const cairn_sealed_reader *reader, record *owned, cairn_error *error)
{
    const hid_t group = cairn_group_open(reader, reader->file, "slabs", error);
    char **names = NULL;
    size_t count = 0;
    cairn_status status = group < 0
                              ? CAIRN_E_CORRUPT
                              : cairn_group_names(reader, group, "slabs", reader->bytes / 8, &names, &count, error);

    if (status == CAIRN_OK) {
        status = get_named_tables(reader, group, names, count, owned, error);
    }
    cairn_h5_names_free(names, count);
    (void)H5Gclose(group);
    return status;
}

static cairn_status get_format_2(const cairn_sealed_reader *reader, bool with_slabs, record *owned, cairn_error *error)
{
    uint32_t format = 0;
    cairn_status status = cairn_get_u32(reader, reader->file, "format", &format, error);

    if (status != CAIRN_OK || format != CAIRN_FORMAT_RECORD_2) {
        return status;
    }
    status = cairn_get_u64(reader, reader->file, "messages", &owned->commit.messages, error);
    status = status == CAIRN_OK ? get_hosts(reader, owned, error) : status;
    return status == CAIRN_OK && with_slabs ? get_tables(reader, owned, error) : status;
}

/* ---------------------------------------------------------------- the whole record */

static cairn_status read_record(const char *dir, uint64_t number, bool with_slabs, cairn_commit **out,
                                cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_sealed_reader reader;
    record *owned = calloc(1, sizeof *owned);
    cairn_quiet quiet = cairn_quiet_begin();
    cairn_status status = CAIRN_E_BUG;

    *out = NULL;
    cairn_store_file_path(path, dir, number, RUNDIR_COMMIT);
    if (owned == NULL) {
        cairn_quiet_end(quiet);
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path);
    }
    status = cairn_sealed_open(&reader, path, CAIRN_SEALED_SNAPSHOT, NULL, true, NULL, error);
    if (status == CAIRN_OK) {
        status = get_record_head(&reader, &owned->commit, error);
    }
    if (status == CAIRN_OK && owned->commit.number != number) {
        status = cairn_fail(error, CAIRN_E_CORRUPT, "%s: is the commit record of snapshot %06" PRIu64, path,
                            owned->commit.number);
    }
    if (status == CAIRN_OK) {
        status = get_arguments(&reader, owned, error);
    }
    if (status == CAIRN_OK) {
        status = get_parts(&reader, owned, error);
    }
    if (status == CAIRN_OK) {
        status = get_cut(&reader, owned, error);
    }
    if (status == CAIRN_OK) {
        status = get_format_2(&reader, with_slabs, owned, error);
    }
    cairn_sealed_close(&reader);
    cairn_quiet_end(quiet);
    if (status != CAIRN_OK) {
        cairn_store_free(&owned->commit);
        return status;
    }
    *out = &owned->commit;
    return CAIRN_OK;
}

cairn_status cairn_store_read(const char *dir, uint64_t number, cairn_commit **out, cairn_error *error)
{
    return read_record(dir, number, false, out, error);
}

cairn_status cairn_store_read_with_slabs(const char *dir, uint64_t number, cairn_commit **out, cairn_error *error)
{
    return read_record(dir, number, true, out, error);
}
