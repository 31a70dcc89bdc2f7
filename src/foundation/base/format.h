/* Versions of stored formats. A file of a newer version is refused with CAIRN_E_VERSION before
 * anything is written to it, and is never reported or set aside as damaged. */
#ifndef CAIRN_BASE_FORMAT_H
#define CAIRN_BASE_FORMAT_H

#include <cairn/status.h>
#include <stdint.h>

#define CAIRN_FORMAT_NEWER "written by a newer Cairn"

/* Returns CAIRN_OK if `found` is at most `known`, and otherwise CAIRN_E_VERSION naming `path`. */
cairn_status cairn_format_check(const char *path, uint64_t found, unsigned known, cairn_error *error);

/* Returns the number that follows `prefix` at the start of `text`, or 1 if there is none: files
 * without a version are of version 1. */
uint64_t cairn_format_after(const char *text, const char *prefix);

/* A directory of small files has one version for all of them: the file `format`, whose only line
 * is "cairn KIND VERSION". */
typedef struct cairn_directory_format {
    const char *kind;
    unsigned version;
} cairn_directory_format;

cairn_status cairn_format_check_directory(const char *directory, cairn_directory_format format, cairn_error *error);
/* Checks the version, and writes the file if it is missing. The file is not synced, and a failure
 * to write it is no error, because its absence means version 1. A later version must do both. */
cairn_status cairn_format_claim_directory(const char *directory, cairn_directory_format format, cairn_error *error);

#endif
