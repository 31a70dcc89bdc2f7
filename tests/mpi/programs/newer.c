/* Makes sealed files look as if a later format version had written them. For history.sh.
 *
 *   program_newer FILE... */
#include "foundation/sealed/seal.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static bool raise_version(int fd)
{
    char block[CAIRN_SEAL_BYTES];
    char *end = pread(fd, block, sizeof block, 0) == sizeof block ? memchr(block, '\n', sizeof block) : NULL;

    if (end == NULL || end == block) {
        return false;
    }
    end[-1] = '9';
    cairn_seal_end(block);
    return pwrite(fd, block, sizeof block, 0) == sizeof block;
}

int main(int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        const int fd = open(argv[i], O_RDWR | O_CLOEXEC);

        if (fd < 0 || !raise_version(fd) || close(fd) != 0) {
            perror(argv[i]);
            return 1;
        }
    }
    return 0;
}
