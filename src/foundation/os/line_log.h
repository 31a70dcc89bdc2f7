/* Files that grow by whole lines. A writer that is killed may leave a torn line at the end. */
#ifndef CAIRN_OS_LINE_LOG_H
#define CAIRN_OS_LINE_LOG_H

#include <stdbool.h>
#include <stddef.h>

/* Appends all of the lines or none; false sets errno. A torn line is first ended with `mark`, or
 * removed if that is NULL. `fd` has O_APPEND, and O_RDWR unless a torn line may stay; it may be a
 * pipe. Several writers must each hold cairn_flock. Nothing is synced. */
bool cairn_line_log_append(int fd, const char *mark, const void *lines, size_t bytes);

/* The contents of a file (cairn_file_read), and a place in them. All zeros is an empty file. */
typedef struct cairn_lines {
    char *data;
    size_t bytes;
    size_t begin, end; /* of the current line, with its newline */
    bool is_torn;      /* it has no newline */
} cairn_lines;

bool cairn_lines_next(cairn_lines *lines);

#endif
