#include "foundation/rundir/stdin/reference.h"

#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/stdin/feed.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#define COPY_PREFIX "copy:"

void cairn_input_reference_make(char reference[CAIRN_INPUT_REFERENCE_BYTES], int64_t offset, uint64_t inode,
                                const char *path)
{
    (void)snprintf(reference, CAIRN_INPUT_REFERENCE_BYTES, "%" PRId64 ":%" PRIu64 ":%s", offset, inode, path);
}

void cairn_input_reference_to_copy(char reference[CAIRN_INPUT_REFERENCE_BYTES], const char *dir)
{
    (void)snprintf(reference, CAIRN_INPUT_REFERENCE_BYTES, COPY_PREFIX "%s", dir);
}

int cairn_input_reference_open(const char *reference)
{
    if (cairn_take_text(&reference, COPY_PREFIX)) {
        return cairn_input_feed_start(reference);
    }
    int64_t offset = 0;
    uint64_t inode = 0;
    const bool is_valid = cairn_take_i64(&reference, &offset) && cairn_take_text(&reference, ":") &&
                          cairn_take_u64(&reference, &inode) && cairn_take_text(&reference, ":");
    int input = is_valid ? open(reference, O_RDONLY | O_CLOEXEC) : -1;
    struct stat file;

    if (input >= 0 && (fstat(input, &file) != 0 || file.st_ino != inode || lseek(input, offset, SEEK_SET) < 0)) {
        cairn_close(&input);
    }
    return input;
}

/* A script before the program may have given it a file, or a pipe of its own. */
static bool has_own_input(const char *reference)
{
    struct stat own;
    int waiting = 0;

    return fstat(STDIN_FILENO, &own) == 0 &&
           (S_ISREG(own.st_mode) ||
            (cairn_take_text(&reference, COPY_PREFIX) && ioctl(STDIN_FILENO, FIONREAD, &waiting) == 0 && waiting > 0));
}

bool cairn_input_reference_adopt(void)
{
    static bool is_adopted;
    const char *const reference = cairn_config_text(CONFIG_INPUT);

    if (is_adopted || reference == NULL || has_own_input(reference)) {
        return true;
    }
    int input = cairn_input_reference_open(reference);

    is_adopted = input >= 0 && dup2(input, STDIN_FILENO) >= 0;
    cairn_close(&input);
    return is_adopted;
}
