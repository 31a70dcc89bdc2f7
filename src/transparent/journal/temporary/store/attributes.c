/* Lets the copy of a temporary file or directory keep its attributes and its reserved blocks
 * (os/host/attributes.h, os/host/preallocated.h).
 *
 * Each item has a text, which is the target of a symbolic link. For a file or a directory that text
 * has the saved attributes in hexadecimal digits, a space, and likewise the reserved blocks. Earlier
 * releases have left it empty, and ignore it. */
#include "foundation/os/host/attributes.h"

#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/host/preallocated.h"
#include "transparent/journal/temporary/store/store.h"

#include <errno.h>
#include <fcntl.h>

static const char digits[] = "0123456789abcdef";

static void encode(cairn_pack *text, const cairn_pack *data)
{
    text->failed |= data->failed;
    for (size_t i = 0; i < data->bytes; i++) {
        cairn_pack_bytes(text, (const char[]){digits[data->data[i] >> 4], digits[data->data[i] & 15]}, 2);
    }
}

/* Returns the end of the digits. */
static const char *decode(const char *text, cairn_pack *data)
{
    const size_t bytes = strspn(text, digits) / 2;

    for (size_t i = 0; i < bytes; i++, text += 2) {
        const uint8_t byte =
            (uint8_t)((strcspn(digits, (const char[]){text[0], 0}) << 4) | strcspn(digits, (const char[]){text[1], 0}));

        cairn_pack_bytes(data, &byte, 1);
    }
    return text;
}

/* A node that cannot be read keeps what can. Such a file's contents are omitted too. */
char *jn_describe_attributes(const char *path, uint32_t mode)
{
    cairn_pack rows = {0};
    cairn_pack reserved = {0};
    cairn_pack text = {0};
    int fd = open(path, (S_ISREG(mode) ? O_RDONLY | O_NONBLOCK : O_PATH) | O_NOFOLLOW | O_CLOEXEC);

    if (fd >= 0) {
        (void)cairn_attributes_save(fd, NULL, &rows);
    }
    if (fd >= 0 && S_ISREG(mode)) {
        cairn_preallocated_save(fd, &reserved);
    }
    cairn_close(&fd);
    encode(&text, &rows);
    cairn_pack_bytes(&text, " ", 1);
    encode(&text, &reserved);
    free(rows.data);
    free(reserved.data);
    return cairn_pack_string(&text);
}

int jn_give_attributes(const jn_files *files, const jn_scratch_item *item, const char *path)
{
    cairn_pack rows = {0};
    cairn_pack reserved = {0};

    if (S_ISLNK(item->mode)) {
        return 0;
    }
    const char *rest = decode(jn_item_target(item), &rows);

    (void)decode(rest + strspn(rest, " "), &reserved);
    int failure = cairn_pack_ok(&rows) && cairn_pack_ok(&reserved) ? 0 : ENOMEM;

    if (failure == 0 && reserved.bytes > 0) {
        failure = files->set_reserved(files->context, path, reserved.data, reserved.bytes, false);
    }
    if (failure == 0 && rows.bytes > 0) {
        failure = files->set_attributes(files->context, path, rows.data, rows.bytes);
    }
    free(rows.data);
    free(reserved.data);
    return failure;
}
