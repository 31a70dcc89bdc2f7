/* A JSON file that names a command to execute: an object with "format" and the fields of a struct.
 * Arguments may be private, so only its owner can read it, and one that another user may have
 * written is refused. A string that is not UTF-8 is stored as the array of its bytes. */
#ifndef CAIRN_RUNDIR_REQUESTS_COMMAND_FILE_H
#define CAIRN_RUNDIR_REQUESTS_COMMAND_FILE_H

#include <cairn/status.h>
#include <stddef.h>

/* cairn_strings, char * and uint64_t. NULL and 0 are left out. */
typedef enum cairn_member_type { CAIRN_MEMBER_LIST, CAIRN_MEMBER_TEXT, CAIRN_MEMBER_NUMBER } cairn_member_type;

typedef struct cairn_member {
    const char *name;
    cairn_member_type type;
    size_t offset;
} cairn_member;

#define CAIRN_MEMBER(record, type, field)                                                                              \
    {                                                                                                                  \
        (#field), CAIRN_MEMBER_##type, offsetof(record, field)                                                         \
    }

typedef struct cairn_command_layout {
    unsigned format;
    const cairn_member *members;
    size_t count;
} cairn_command_layout;

/* Fills a record of zeros, which must be freed in any case. CAIRN_E_NOT_FOUND: there is no file.
 * CAIRN_E_ACCESS: another user may have written it. */
cairn_status cairn_command_file_read(const char *path, const cairn_command_layout *layout, void *record,
                                     cairn_error *error);
/* Replaces the file atomically. The caller syncs its directory. */
cairn_status cairn_command_file_write(const char *path, const cairn_command_layout *layout, const void *record,
                                      cairn_error *error);
void cairn_command_file_free(const cairn_command_layout *layout, void *record);

/* Checks that `fd`, the open file at `path`, is regular and passes the rule of claim/author.h. */
cairn_status cairn_command_file_check_author(int fd, const char *path, cairn_error *error);

#endif
