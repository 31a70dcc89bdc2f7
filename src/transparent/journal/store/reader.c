/* Names the files of the journal, lists them, and reads segments and logs. segment.h has their
 * format.
 *
 * An undo changes the user's files on the word of these records, so nothing in them is trusted:
 * each header, record and payload has a checksum. The hard part is to tell damage from the normal
 * end of a file whose writer was killed. For that, the header says up to which log offset the file
 * was synced (`durable`):
 *
 *   - Before that offset, a bad or missing record is damage.
 *   - After it, the last record may be cut off.
 *   - After it, a record may also have a wrong checksum, but only if the host may have crashed. */
#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/base/fail.h"
#include "foundation/base/format.h"
#include "foundation/base/parse.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "transparent/journal/store/loans.h"
#include "transparent/journal/store/segment.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>

const char *jn_path(char path[static CAIRN_PATH_BYTES], const char *directory, jn_name name)
{
    (void)cairn_path_format(path, NULL, "%s/%s-%" PRIu64 "-%" PRIu64 "-%" PRIu32, directory, name.kind, name.generation,
                            name.attempt, name.rank);
    return path;
}

const char *jn_fence_path(char path[static CAIRN_PATH_BYTES], const char *directory, uint64_t generation)
{
    (void)cairn_path_format(path, NULL, "%s/fence-%" PRIu64, directory, generation);
    return path;
}

const char *jn_index_path(char path[static CAIRN_PATH_BYTES], const char *directory)
{
    (void)cairn_path_format(path, NULL, "%s-index", directory);
    return path;
}

bool jn_is(jn_name name, const char *kind)
{
    return strcmp(name.kind, kind) == 0;
}

uint64_t jn_header_check(const jn_header *header)
{
    return cairn_digest_of(header, offsetof(jn_header, check)).low;
}

uint64_t jn_record_check(const jn_record *record, uint64_t log_offset)
{
    return cairn_digest_of(record, offsetof(jn_record, check)).low ^ log_offset;
}

uint64_t jn_record_bytes(const jn_entry *entry)
{
    return (1 + ((entry->payload_bytes + sizeof(jn_record) - 1) / sizeof(jn_record))) * sizeof(jn_record);
}

/* Parses the end of a name, which is "-G-A-R". */
static bool parse_numbers(const char *at, jn_name *name)
{
    if (!cairn_take_text(&at, "-") || !cairn_take_u64(&at, &name->generation)) {
        return false;
    }
    if (!cairn_take_text(&at, "-") || !cairn_take_u64(&at, &name->attempt)) {
        return false;
    }
    return cairn_take_text(&at, "-") && cairn_take_u32(&at, &name->rank) && *at == '\0';
}

static bool parse_name(const char *text, jn_name *name)
{
    static const char *const kinds[] = {"segment",   "kept",    "broken", "undo",    "deleted",
                                        "temporary", "tallies", "grants", "granted", "step"};

    for (size_t i = 0; i < CAIRN_COUNT_OF(kinds); i++) {
        const char *at = text;

        if (cairn_take_text(&at, kinds[i]) && parse_numbers(at, name)) {
            name->kind = kinds[i];
            return name->generation < JN_END && name->attempt < JN_END;
        }
    }
    return false;
}

cairn_status jn_list(const char *directory, jn_listing *listing, cairn_error *error)
{
    cairn_dir dir = cairn_dir_open(directory);
    int failure = 0;

    *listing = (jn_listing){0};
    while (failure == 0 && cairn_dir_next(&dir)) {
        const char *at = dir.name;
        uint64_t generation;
        jn_name name;

        if (cairn_take_text(&at, "fence-") && cairn_take_u64(&at, &generation) && generation < JN_END - 1) {
            listing->generation = jn_max(listing->generation, generation);
        } else if (parse_name(dir.name, &name)) {
            jn_name *added = CAIRN_APPEND(listing->names, listing->count, listing->capacity);

            if (added != NULL) {
                *added = name;
            }
            failure = added == NULL ? ENOMEM : 0;
        }
    }
    cairn_dir_close(&dir);
    if (failure != 0 || dir.error != 0) {
        free(listing->names);
        *listing = (jn_listing){0};
        return cairn_fail_errno(error, failure != 0 ? failure : dir.error, directory, "list");
    }
    return CAIRN_OK;
}

cairn_status jn_list_index(const char *directory, jn_listing *listing, cairn_error *error)
{
    char index[CAIRN_PATH_BYTES];
    struct stat about;

    *listing = (jn_listing){0};
    if (stat(jn_index_path(index, directory), &about) != 0 && errno == ENOENT) {
        return CAIRN_OK;
    }
    return jn_list(index, listing, error);
}

static cairn_status damaged(const char *path, uint64_t log_offset, cairn_error *error)
{
    CAIRN_DEBUG(DEBUG_JOURNAL, "%s: damaged at byte %" PRIu64, path, log_offset);
    return cairn_fail(error, CAIRN_E_CORRUPT, "%s: damaged", path);
}

cairn_status jn_read_header(const char *directory, jn_name name, jn_header *header, int64_t *mtime, cairn_error *error)
{
    static const jn_header nothing;
    char path[CAIRN_PATH_BYTES];
    struct stat about;
    int fd = open(jn_path(path, directory, name), O_RDONLY | O_CLOEXEC | O_NONBLOCK);

    *header = nothing;
    const ssize_t got = fd < 0 || fstat(fd, &about) != 0 ? -1 : cairn_read_all(fd, header, sizeof *header);
    cairn_close(&fd);
    if (got < 0) {
        return cairn_fail_errno(error, errno, path, "read");
    }
    *mtime = (int64_t)jn_min(about.st_mtime > 0 ? (uint64_t)about.st_mtime : 0, UINT32_MAX) * 1000000000;
    if (memcmp(header, &nothing, sizeof nothing) == 0) {
        return CAIRN_OK;
    }
    if (memcmp(header->magic, JN_MAGIC, sizeof header->magic) != 0 || header->check != jn_header_check(header)) {
        return damaged(path, 0, error);
    }
    header->host[CAIRN_HOST_NAME_BYTES - 1] = '\0';
    const bool fits_name =
        header->generation == name.generation && header->attempt == name.attempt && header->rank == name.rank;

    if (header->version <= JN_VERSION && !fits_name) { /* a newer version gets its own message */
        return damaged(path, 0, error);
    }
    return cairn_format_check(path, header->version, JN_VERSION, error);
}

typedef enum finding { WHOLE, CUT_OFF, DAMAGED } finding;

/* Reads the next record. `payload` has space for JN_PAYLOAD_BYTES. A borrowed payload (loans.h) is
 * left to the caller. */
static finding read_record(FILE *file, uint64_t log_offset, jn_record *record, char *payload)
{
    if (fread(record, sizeof *record, 1, file) != 1) {
        return CUT_OFF;
    }
    if (record->check != jn_record_check(record, log_offset) || record->entry.payload_bytes > JN_PAYLOAD_BYTES) {
        return DAMAGED;
    }
    if (jn_is_borrowed(&record->entry)) {
        return record->entry.payload_bytes == 0 ? WHOLE : DAMAGED;
    }
    const size_t padded = jn_record_bytes(&record->entry) - sizeof *record;

    if (fread(payload, 1, padded, file) != padded) {
        return CUT_OFF;
    }
    if (record->payload_check != cairn_digest_of(payload, record->entry.payload_bytes).low) {
        return DAMAGED;
    }
    return jn_entry_is_valid(&record->entry, payload) ? WHOLE : DAMAGED;
}

cairn_status jn_read_entries(const char *directory, jn_name name, const jn_header *header, bool may_be_torn,
                             jn_each each, void *context, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;
    uint64_t log_offset = sizeof *header;
    finding found = WHOLE;
    jn_lender lender = {.fd = -1};
    jn_record record;

    if (header->version == 0) { /* the file is empty */
        return CAIRN_OK;
    }
    FILE *file = fopen(jn_path(path, directory, name), "re");
    if (file == NULL) {
        return cairn_fail_errno(error, errno, path, "open");
    }
    char *payload = malloc(JN_PAYLOAD_BYTES);
    if (payload == NULL || fseek(file, (long)log_offset, SEEK_SET) != 0) {
        status = cairn_fail_errno(error, errno, path, "read");
    }
    while (status == CAIRN_OK && payload != NULL &&
           (found = read_record(file, log_offset, &record, payload)) == WHOLE) {
        const uint64_t stored = jn_record_bytes(&record.entry);

        if (jn_is_borrowed(&record.entry) && !jn_read_borrowed(&lender, directory, name, &record, payload)) {
            status = cairn_fail(error, CAIRN_E_CORRUPT, "%s, which has old bytes, is missing or damaged", lender.path);
        } else {
            status = each(context, &record.entry, payload, log_offset, error);
        }
        log_offset += stored;
    }
    cairn_close(&lender.fd);
    const bool is_damaged = log_offset < header->durable || (found == DAMAGED && !may_be_torn);

    if (status == CAIRN_OK && ferror(file)) {
        status = cairn_fail_errno(error, EIO, path, "read");
    } else if (status == CAIRN_OK && is_damaged) {
        status = damaged(path, log_offset, error);
    }
    free(payload);
    (void)fclose(file);
    return status;
}

int jn_read_payload(const char *directory, jn_name name, uint64_t log_offset, const jn_entry *entry, void *data)
{
    char path[CAIRN_PATH_BYTES];
    jn_record record = {0};
    int fd = open(jn_path(path, directory, name), O_RDONLY | O_CLOEXEC);
    const ssize_t got = fd < 0 || cairn_pread_all(fd, &record, sizeof record, log_offset) < 0
                            ? -1
                            : cairn_pread_all(fd, data, entry->payload_bytes, log_offset + sizeof record);

    cairn_close(&fd);
    if (got < 0) {
        return errno;
    }
    if (jn_is_borrowed(&record.entry) && record.entry.length == entry->payload_bytes) {
        jn_lender lender = {.fd = -1};
        const bool is_read = jn_read_borrowed(&lender, directory, name, &record, data);

        cairn_close(&lender.fd);
        return is_read ? 0 : EBADMSG;
    }
    if ((size_t)got != entry->payload_bytes || record.payload_check != cairn_digest_of(data, (size_t)got).low) {
        return EBADMSG;
    }
    return 0;
}
