/* Images of all tables of a process, in one file (redo.h). */
#include "extras/tables/replication/redo/parts.h"

#include "foundation/base/checksum.h"
#include "foundation/base/format.h"
#include "foundation/os/durable.h"
#include "foundation/os/path.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAGIC_PREFIX "CAIRNTB"
#define IMAGE_NAME   "image"
#define VERSION      1

static const char MAGIC[] = MAGIC_PREFIX "1";
enum { MAGIC_BYTES = 8, DIGEST_BYTES = 16, HEAD_BYTES = MAGIC_BYTES + DIGEST_BYTES, COUNT_AT = HEAD_BYTES + 8 };

static void path_of(char path[CAIRN_PATH_BYTES], const char *folder)
{
    (void)cairn_path_join(path, folder, IMAGE_NAME);
}

void redo_image_begin(redo *log, redo_image *image)
{
    static const uint8_t no_digest[DIGEST_BYTES];
    bool good = redo_number_gathered(log); /* the cores have these records already */

    *image = (redo_image){.pack.failed = !good, .slot = log->slot, .appended = log->appended};
    cairn_pack_bytes(&image->pack, MAGIC, MAGIC_BYTES);
    cairn_pack_bytes(&image->pack, no_digest, sizeof no_digest);
    cairn_pack_u64(&image->pack, log->slot);
    cairn_pack_u32(&image->pack, 0);
}

cairn_pack *redo_image_open_table(redo_image *image, const redo_table *table)
{
    cairn_pack *pack = &image->pack;

    image->count++;
    cairn_pack_u64(pack, table->created);
    cairn_pack_u32(pack, table->generation);
    cairn_pack_u8(pack, (uint8_t)table->mode);
    cairn_pack_u8(pack, (uint8_t)table->merge);
    cairn_pack_text(pack, table->name, strlen(table->name));
    cairn_pack_u32(pack, 0);
    image->table_at = pack->bytes;
    return pack;
}

void redo_image_close_table(redo_image *image)
{
    cairn_pack_close_text(&image->pack, image->table_at);
}

static void put_digest(uint8_t *at, const void *data, size_t bytes)
{
    cairn_digest digest = cairn_digest_of(data, bytes);

    memcpy(at, &digest.high, sizeof digest.high);
    memcpy(at + sizeof digest.high, &digest.low, sizeof digest.low);
}

cairn_status redo_image_write(const redo *log, redo_image *image, cairn_error *error)
{
    cairn_pack *pack = &image->pack;

    if (!cairn_pack_ok(pack)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "the image of the tables");
    }
    memcpy(pack->data + COUNT_AT, &image->count, sizeof image->count);
    put_digest(pack->data + MAGIC_BYTES, pack->data + HEAD_BYTES, pack->bytes - HEAD_BYTES);
    return cairn_disk_replace(&log->disk, IMAGE_NAME, pack->data, pack->bytes, error);
}

/* ---------------------------------------------------------------- reading */

static cairn_status take_table(redo *log, cairn_unpack *from)
{
    redo_table *table = redo_find(log, cairn_unpack_u64(from), true);
    const uint8_t *name;
    size_t length;

    if (table == NULL) {
        return CAIRN_E_NOMEM;
    }
    table->generation = cairn_unpack_u32(from);
    table->mode = (tb_mode)cairn_unpack_u8(from);
    table->merge = (tb_merge)cairn_unpack_u8(from);
    name = cairn_unpack_text(from, &length);
    if (from->bad || length > TB_NAME_MAX) {
        return CAIRN_E_CORRUPT;
    }
    memcpy(table->name, name, length);
    table->image = cairn_unpack_text(from, &table->image_bytes);
    return from->bad ? CAIRN_E_CORRUPT : CAIRN_OK;
}

static cairn_status take_image(redo *log, const uint8_t *data, size_t bytes)
{
    cairn_unpack from = {.data = data, .bytes = bytes, .at = HEAD_BYTES};
    uint8_t digest[DIGEST_BYTES];
    cairn_status status = CAIRN_OK;
    uint32_t count;

    if (data == NULL || bytes < COUNT_AT + sizeof count || memcmp(data, MAGIC, MAGIC_BYTES) != 0) {
        return CAIRN_E_CORRUPT;
    }
    put_digest(digest, data + HEAD_BYTES, bytes - HEAD_BYTES);
    if (memcmp(digest, data + MAGIC_BYTES, DIGEST_BYTES) != 0) {
        return CAIRN_E_CORRUPT;
    }
    log->slot = log->image_slot = cairn_unpack_u64(&from);
    count = cairn_unpack_u32(&from);
    for (uint32_t i = 0; i < count && status == CAIRN_OK; i++) {
        status = take_table(log, &from);
    }
    log->born = true; /* an image is only made of what is born */
    return status;
}

/* A file that cannot be read is left for redo_image_read to report. */
cairn_status redo_image_check_format(const char *folder, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char magic[MAGIC_BYTES + 1] = "";

    path_of(path, folder);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        (void)!read(fd, magic, MAGIC_BYTES);
        (void)close(fd);
    }
    return cairn_format_check(path, cairn_format_after(magic, MAGIC_PREFIX), VERSION, error);
}

cairn_status redo_image_read(redo *log, const char *folder, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    struct stat info;
    cairn_status status;
    int fd;

    path_of(path, folder);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &info) != 0) {
        int failed = errno;

        if (fd >= 0) {
            (void)close(fd);
        }
        return cairn_fail_errno(error, failed, path, "open");
    }
    log->image = malloc((size_t)info.st_size + 1);
    status = log->image == NULL ? cairn_fail(error, CAIRN_E_NOMEM, "%s", path)
                                : cairn_read_at(fd, log->image, (size_t)info.st_size, 0, path, error);
    (void)close(fd);
    if (status == CAIRN_OK) {
        status = take_image(log, log->image, (size_t)info.st_size);
        if (status != CAIRN_OK) {
            (void)cairn_fail(error, status, "%s: %s", path, cairn_status_text(status));
        }
    }
    return status;
}

cairn_status redo_image_set_aside(const char *folder, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char aside[CAIRN_PATH_BYTES];

    path_of(path, folder);
    (void)cairn_path_format(aside, NULL, "%s.damaged", path);
    if (rename(path, aside) != 0 && errno != ENOENT) {
        return cairn_fail_errno(error, errno, path, "rename");
    }
    return cairn_sync_directory(folder, error);
}
