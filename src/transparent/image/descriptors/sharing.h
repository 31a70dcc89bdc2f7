/* A job script and its steps are parts of one run, and each is restored alone. A file that one part
 * has open may since have been changed, replaced or removed by another, which is no foreign
 * change. */
#ifndef CAIRN_IMAGE_DESCRIPTORS_SHARING_H
#define CAIRN_IMAGE_DESCRIPTORS_SHARING_H

#include "foundation/base/limits.h"
#include "foundation/base/string_list.h"

#include <stdbool.h>

/* What another part may have changed of a path, without a refusal of the restore. */
typedef enum cairn_sharing { CAIRN_SHARING_NONE, CAIRN_SHARING_NAME, CAIRN_SHARING_ALL } cairn_sharing;

typedef struct cairn_other_parts {
    cairn_sharing (*sharing_of)(void *context, const char *path);
    /* Appends the directories into which files may have been moved. The subdirectories of one count
     * too, unless it ends with a slash. */
    void (*list_moves)(void *context, cairn_strings *directories);
    void *context;
} cairn_other_parts;

/* Declares that the trees of this process are such a part. */
void cairn_sharing_begin(const cairn_other_parts *others, bool is_script);
bool cairn_sharing_is_on(void);
/* If a directory was removed, before the capture or by another part, this creates an empty one to
 * stand for it. The caller enters or opens that, and removes it. */
bool cairn_sharing_replace_directory(const char *path, char substitute[static CAIRN_PATH_BYTES]);

struct cairn_descriptors;
/* Steps may roll back between the check of a script's image and its restore. Meanwhile this holds
 * the files that the script reads, so that it keeps them whatever becomes of their names. */
void cairn_sharing_hold(const struct cairn_descriptors *model);
void cairn_sharing_release(void);

#endif
