/* Reading and writing whole files and buffers. Interrupted and partial transfers are continued.
 * os/durable.h has the writes that survive a crash. */
#ifndef CAIRN_OS_FILE_H
#define CAIRN_OS_FILE_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* Reads a whole file into memory that the caller frees, and appends a NUL. `bytes` may be NULL.
 * CAIRN_E_NOT_FOUND: there is no such file. CAIRN_E_INVALID: it has more than `max` bytes.
 * After a failure *data is NULL. */
cairn_status cairn_file_read(const char *path, size_t max, char **data, size_t *bytes, cairn_error *error);
/* The same from the position of a descriptor to its end. `path` is for messages. */
cairn_status cairn_file_read_fd(int fd, const char *path, size_t max, char **data, size_t *bytes, cairn_error *error);
/* Reads the first `capacity` - 1 bytes of a file, and appends a NUL. Returns their number, or -1 with
 * errno set and `text` empty. */
ssize_t cairn_file_read_start(const char *path, char *text, size_t capacity);
/* The same of the first line, without its newline. Returns false if the file cannot be read. */
bool cairn_file_read_line(const char *path, char *line, size_t capacity);

/* Reads until the buffer is full or the input ends. Returns the number of bytes, or -1 with errno set. */
ssize_t cairn_read_all(int fd, void *data, size_t bytes);
/* The same at an offset, without moving the position. */
ssize_t cairn_pread_all(int fd, void *data, size_t bytes, uint64_t offset);
/* Waits even if the descriptor is non-blocking. Returns false with errno set. */
bool cairn_write_all(int fd, const void *data, size_t bytes);
/* Closes *fd unless it is negative, and sets it to -1. Keeps errno. */
void cairn_close(int *fd);
/* flock(2), repeated after EINTR. Returns false with errno set. */
bool cairn_flock(int fd, int operation);

#endif
