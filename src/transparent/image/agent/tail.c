/* `tail -f` takes a file that has become shorter for a new one, and prints it from its start. A
 * file that a running step has rolled back will get its lines again. So to a job script's tail, it
 * keeps the size up to which tail has read it. */
#include "foundation/rundir/steps/shortened.h"
#include "transparent/image/agent/parts.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

static bool exists(const char *path)
{
    return CAIRN_SYSTEM_CALL(SYS_faccessat, AT_FDCWD, path, F_OK) == 0;
}

static uint64_t number_in_link(const char *path)
{
    char text[24] = "";
    uint64_t number = 0;

    (void)CAIRN_SYSTEM_CALL(SYS_readlinkat, AT_FDCWD, path, text, sizeof text - 1);
    for (const char *digit = text; *digit != '\0'; digit++) {
        number = (number * 10) + (uint64_t)(*digit - '0');
    }
    return number;
}

/* It is not inlined, so that other programs need little stack. Steps are numbered without gaps. */
__attribute__((noinline)) static bool is_rolled_back(const char *dir, uint64_t inode, uint64_t position)
{
    char path[PATH_MAX + 64];

    for (unsigned step = 1;; step++) {
        (void)snprintf(path, sizeof path, CAIRN_STEP_FORMAT, dir, step);
        if (!exists(path)) {
            return false;
        }
        (void)snprintf(path, sizeof path, CAIRN_SHORTENED_FORMAT, dir, step, (unsigned long long)inode);
        if (number_in_link(path) >= position) {
            return true;
        }
    }
}

int64_t cairn_tail_correct_size(int fd, uint64_t inode, int64_t size)
{
    if (strcmp(program_invocation_short_name, "tail") != 0 || cairn_agent_script_dir() == NULL) {
        return size;
    }
    const long position = CAIRN_SYSTEM_CALL(SYS_lseek, fd, 0, SEEK_CUR);

    return position > size && is_rolled_back(cairn_agent_script_dir(), inode, (uint64_t)position) ? position : size;
}
