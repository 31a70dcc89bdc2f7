#include "foundation/rundir/input/reference.h"

#include "foundation/base/parse.h"
#include "foundation/os/file.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

void cairn_input_reference_make(char reference[CAIRN_INPUT_REFERENCE_BYTES], int64_t offset, uint64_t inode,
                                const char *path)
{
    (void)snprintf(reference, CAIRN_INPUT_REFERENCE_BYTES, "%" PRId64 ":%" PRIu64 ":%s", offset, inode, path);
}

int cairn_input_reference_open(const char *reference)
{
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
