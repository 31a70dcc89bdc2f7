/* Writing the commit record from the ranks' reports: store.h has the format. */
#include "foundation/os/dir.h"
#include "foundation/os/time.h"
#include "protocols/snapshot/store/files.h"
#include "protocols/snapshot/store/report.h"
#include "protocols/snapshot/store/slabs.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* Up to so many ranks each has a link, also into a host file. A link takes 5 microseconds and 80 bytes. */
#define RANK_LINKS_MAX 4096

static cairn_status put_link(cairn_sealed_writer *writer, const char *kind, uint32_t number, const char *file,
                             bool is_root, cairn_error *error)
{
    char name[32];

    (void)snprintf(name, sizeof name, "/%s-%06" PRIu32, kind, number);
    return H5Lcreate_external(file, is_root ? "/" : name, writer->file, name, H5P_DEFAULT, H5P_DEFAULT) < 0
               ? cairn_h5_fail(error, CAIRN_E_IO, writer->temporary, name)
               : CAIRN_OK;
}

static cairn_status put_links(cairn_sealed_writer *writer, const cairn_commit *commit, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < commit->count && status == CAIRN_OK; i++) {
        const uint32_t host = cairn_store_location(commit, i).host;
        char file[CAIRN_RUNDIR_NAME_BYTES];

        if (host == i) {
            status = put_link(writer, "host", host, cairn_store_file_name(file, i, host), true, error);
        }
        if (status == CAIRN_OK && (host == CAIRN_NO_HOST || commit->count <= RANK_LINKS_MAX)) {
            status = put_link(writer, "process", i, cairn_store_file_name(file, i, host), host == CAIRN_NO_HOST, error);
        }
    }
    return status;
}

static cairn_status put_head(cairn_sealed_writer *writer, const cairn_commit *commit, cairn_error *error)
{
    const hid_t root = writer->file;
    const bool is_large = commit->hosts != NULL;
    char now[CAIRN_TIMESTAMP_BYTES];
    const char *committed = commit->committed[0] != '\0' ? commit->committed : cairn_timestamp(now, time(NULL));
    cairn_status status = cairn_put_u32(writer, root, "format", is_large ? CAIRN_FORMAT_RECORD_2 : CAIRN_FORMAT, error);

    status = status == CAIRN_OK ? cairn_put_text(writer, root, "job", commit->job, error) : status;
    status = status == CAIRN_OK ? cairn_put_text(writer, root, "run", commit->run, error) : status;
    status = status == CAIRN_OK ? cairn_put_u64(writer, root, "number", commit->number, error) : status;
    status = status == CAIRN_OK ? cairn_put_u32(writer, root, "count", commit->count, error) : status;
    status = status == CAIRN_OK ? cairn_put_u32(writer, root, "incarnation", commit->incarnation, error) : status;
    status = status == CAIRN_OK ? cairn_put_u64(writer, root, "step", commit->step, error) : status;
    status = status == CAIRN_OK ? cairn_put_text(writer, root, "committed", committed, error) : status;
    return status == CAIRN_OK && is_large ? cairn_put_u64(writer, root, "messages", commit->messages, error) : status;
}

/* `count` texts, each of `width` bytes with the zeros that end it. */
static cairn_status put_texts(cairn_sealed_writer *writer, hid_t parent, const char *name, const char *rows,
                              uint64_t count, size_t width, cairn_error *error)
{
    const hid_t type = H5Tcopy(H5T_C_S1);
    const cairn_status status =
        rows == NULL || type < 0 || H5Tset_size(type, width) < 0
            ? cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory for %s", writer->temporary, name)
            : cairn_put_transient(writer, parent, name, type, 1, &count, rows, (size_t)count * width, error);

    (void)H5Tclose(type);
    return status;
}

static cairn_status put_arguments(cairn_sealed_writer *writer, const cairn_commit *commit, cairn_error *error)
{
    size_t width = 1;

    for (uint32_t i = 0; i < commit->argument_count; i++) {
        const size_t length = strlen(commit->arguments[i]) + 1;

        width = length > width ? length : width;
    }
    char *rows = calloc((size_t)commit->argument_count + 1, width);

    for (uint32_t i = 0; rows != NULL && i < commit->argument_count; i++) {
        memcpy(rows + (i * width), commit->arguments[i], strlen(commit->arguments[i]) + 1);
    }
    const cairn_status status =
        put_texts(writer, writer->file, "arguments", rows, commit->argument_count, width, error);

    free(rows);
    return status;
}

static cairn_status put_seals(cairn_sealed_writer *writer, hid_t group, const cairn_commit *commit, cairn_error *error)
{
    const uint64_t count = commit->count;
    uint64_t *bytes = calloc(count + 1, sizeof *bytes);
    char *digests = bytes == NULL ? NULL : calloc(count + 1, CAIRN_DIGEST_TEXT_BYTES);

    for (uint64_t i = 0; digests != NULL && i < count; i++) {
        bytes[i] = commit->parts[i].bytes;
        cairn_digest_print(commit->parts[i].digest, digests + (i * CAIRN_DIGEST_TEXT_BYTES));
    }
    cairn_status status = put_texts(writer, group, "xxh3", digests, count, CAIRN_DIGEST_TEXT_BYTES, error);

    if (status == CAIRN_OK) {
        status =
            cairn_put_transient(writer, group, "bytes", H5T_STD_U64LE, 1, &count, bytes, count * sizeof *bytes, error);
    }
    free(bytes);
    free(digests);
    return status;
}

static cairn_status put_parts(cairn_sealed_writer *writer, const cairn_commit *commit, cairn_error *error)
{
    const hid_t group = H5Gcreate2(writer->file, "parts", H5P_DEFAULT, H5P_DEFAULT, H5P_DEFAULT);
    const uint64_t count = commit->count;
    cairn_status status = group < 0 ? cairn_h5_fail(error, CAIRN_E_IO, writer->temporary, "parts")
                                    : put_seals(writer, group, commit, error);

    if (status == CAIRN_OK && commit->hosts != NULL) {
        status = cairn_put_dataset(writer, group, "host", H5T_STD_U32LE, 1, &count, commit->hosts,
                                   count * sizeof *commit->hosts, error);
    }
    (void)H5Gclose(group);
    return status;
}

static cairn_status put_cut(cairn_sealed_writer *writer, const cairn_commit *commit, cairn_error *error)
{
    hid_t group = H5Gcreate2(writer->file, "cut", H5P_DEFAULT, H5P_DEFAULT, H5P_DEFAULT);
    uint64_t shape[2] = {commit->count, commit->count};
    cairn_status status;

    if (group < 0) {
        return cairn_h5_fail(error, CAIRN_E_IO, writer->temporary, "cut");
    }
    status = cairn_put_dataset(writer, group, "lamport", H5T_STD_U64LE, 1, shape, commit->lamport,
                               shape[0] * sizeof(uint64_t), error);
    if (status == CAIRN_OK && commit->vector != NULL) {
        status = cairn_put_dataset(writer, group, "vector", H5T_STD_U64LE, 2, shape, commit->vector,
                                   shape[0] * shape[1] * sizeof(uint64_t), error);
    }
    (void)H5Gclose(group);
    return status;
}

static cairn_status put_record(cairn_sealed_writer *writer, const cairn_commit *commit, const cairn_slab_list *slabs,
                               cairn_error *error)
{
    cairn_status status = put_head(writer, commit, error);

    status = status == CAIRN_OK ? put_arguments(writer, commit, error) : status;
    status = status == CAIRN_OK ? put_parts(writer, commit, error) : status;
    status = status == CAIRN_OK ? put_cut(writer, commit, error) : status;
    status = status == CAIRN_OK ? put_links(writer, commit, error) : status;
    status = status == CAIRN_OK ? cairn_slabs_put_virtual(writer, slabs, error) : status;
    return status == CAIRN_OK && commit->hosts != NULL ? cairn_slabs_put_tables(writer, slabs, error) : status;
}

static cairn_status write_record(const char *path, const cairn_commit *commit, const cairn_slab_list *slabs,
                                 cairn_part_seal *seal, cairn_error *error)
{
    const cairn_sealed_kind kind = commit->hosts != NULL ? CAIRN_SEALED_SNAPSHOT_2 : CAIRN_SEALED_SNAPSHOT;
    cairn_sealed_writer *writer = malloc(sizeof *writer);

    if (writer == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path);
    }
    const cairn_quiet quiet = cairn_quiet_begin();
    cairn_status status = cairn_sealed_begin(writer, path, error);

    if (status == CAIRN_OK) {
        status = put_record(writer, commit, slabs, error);
        if (status == CAIRN_OK) {
            status = cairn_sealed_finish(writer, kind, seal, error);
        } else {
            cairn_sealed_abandon(writer);
        }
    }
    cairn_quiet_end(quiet);
    free(writer);
    return status;
}

/* One listing shows a DIR that the hosts do not share. Files are looked up only if it is short. */
static cairn_status check_present(const char *dir, const cairn_commit *commit, cairn_error *error)
{
    char snapshot[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    uint32_t listed = 0;
    uint32_t files = 0;

    CAIRN_DIR_EACH(entry, cairn_store_snapshot_path(snapshot, dir, commit->number)) {
        listed +=
            cairn_rundir_match(entry.name, RUNDIR_PART, NULL) || cairn_rundir_match(entry.name, RUNDIR_HOST_FILE, NULL);
    }
    for (uint32_t i = 0; i < commit->count; i++) {
        files += cairn_is_first_of_file(i, cairn_store_location(commit, i).host);
    }
    for (uint32_t i = 0; listed < files && i < commit->count; i++) {
        const uint32_t host = cairn_store_location(commit, i).host;

        if (cairn_is_first_of_file(i, host) && access(cairn_store_located_path(path, snapshot, i, host), F_OK) != 0) {
            return cairn_fail_errno(error, errno, path, "look for it on the host of rank 0");
        }
    }
    return CAIRN_OK;
}

static bool needs_format_2(const cairn_reported *reported, uint32_t count)
{
    bool needed = count > CAIRN_SMALL_JOB_MAX;

    for (uint32_t i = 0; i < count && !needed; i++) {
        needed = reported->hosts[i] != CAIRN_NO_HOST;
    }
    return needed;
}

cairn_status cairn_store_propose(const char *dir, const cairn_commit *head, cairn_unpack reports,
                                 cairn_proposal *proposal, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_commit commit = *head;
    cairn_slab_list slabs = {0};
    cairn_reported reported;
    cairn_status status = cairn_reports_unpack(reports, head->count, &reported, &slabs, error);

    cairn_store_file_path(path, dir, head->number, RUNDIR_PROPOSED);
    cairn_slabs_sort(&slabs);
    for (size_t begin = 0; begin < slabs.count && status == CAIRN_OK;) {
        const cairn_global_array array = cairn_slabs_array(&slabs, begin);

        status = cairn_slabs_check(&array, path, error);
        begin += array.count;
    }
    if (status == CAIRN_OK) {
        commit.parts = reported.parts;
        commit.hosts = needs_format_2(&reported, head->count) ? reported.hosts : NULL;
        commit.lamport = reported.lamport;
        commit.vector = reported.vector;
        commit.messages = reported.messages;
        status = check_present(dir, &commit, error);
    }
    if (status == CAIRN_OK) {
        status = write_record(path, &commit, &slabs, &proposal->seal, error);
    }
    if (status == CAIRN_OK) {
        proposal->parts_digest = cairn_store_parts_digest(&commit);
    }
    cairn_reported_free(&reported);
    free(slabs.items);
    free(slabs.numbers);
    return status;
}
