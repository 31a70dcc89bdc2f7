#include "transparent/companion/followed.h"

#include "foundation/base/checksum.h"
#include "foundation/base/string_list.h"
#include "foundation/os/path.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static bool is_new(jn_table *known, const char *path, size_t length)
{
    const cairn_digest key = cairn_digest_of(path, length);

    return jn_table_get(known, key.high, key.low) == 0 && jn_table_set(known, key.high, key.low, 1);
}

/* If the path ends in a link, sets its real path, and adds to `paths` where it leads. */
static bool follow(const char *path, char link[static CAIRN_PATH_BYTES], cairn_strings *paths)
{
    char text[CAIRN_PATH_BYTES];
    char directory[CAIRN_PATH_BYTES];
    const ssize_t length = readlink(path, text, sizeof text);

    if (length <= 0 || realpath(cairn_path_parent(link, path), directory) == NULL) {
        return false;
    }
    (void)cairn_path_join(link, directory[1] != '\0' ? directory : "", cairn_path_base(path));
    cairn_strings_add(paths, "%s/%.*s", text[0] != '/' ? directory : "", (int)length, text);
    return true;
}

void cairn_followed_each(jn_table *known, const char *path, void (*each)(void *context, const char *link),
                         void *context)
{
    char start[CAIRN_PATH_BYTES];
    char link[CAIRN_PATH_BYTES];
    cairn_strings paths = {0};

    cairn_strings_add(&paths, "%s", path);
    for (size_t i = 0; i < paths.count; i++) {
        const char *const whole = paths.items[i];

        for (size_t length = 0; whole[length] != '\0';) {
            length += 1 + strcspn(whole + length + 1, "/");
            if (is_new(known, whole, length) &&
                cairn_path_format(start, NULL, "%.*s", (int)length, whole) == CAIRN_OK && follow(start, link, &paths)) {
                each(context, link);
            }
        }
    }
    cairn_strings_free(&paths);
}
