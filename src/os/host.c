#include "os/host.h"

#include "os/file.h"

#include <errno.h>
#include <sched.h>
#include <stdbool.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

const char *cairn_host_name(char name[static CAIRN_HOST_NAME_BYTES])
{
    if (gethostname(name, CAIRN_HOST_NAME_BYTES) != 0) {
        name[0] = '\0';
    }
    return name;
}

void cairn_host_boot_id(char *id, size_t capacity)
{
    (void)cairn_file_read_line("/proc/sys/kernel/random/boot_id", id, capacity);
}

uint32_t cairn_host_threads(void)
{
    cpu_set_t allowed;
    const bool known = sched_getaffinity(0, sizeof allowed, &allowed) == 0;
    const long count = known ? CPU_COUNT(&allowed) : sysconf(_SC_NPROCESSORS_ONLN);

    return count > 0 ? (uint32_t)count : 1;
}

cairn_status cairn_random(void *data, size_t bytes, cairn_error *error)
{
    for (size_t done = 0; done < bytes;) {
        const ssize_t got = TEMP_FAILURE_RETRY(getrandom((char *)data + done, bytes - done, 0));

        if (got <= 0) {
            return cairn_fail(error, CAIRN_E_IO, "getrandom: %s", strerror(errno));
        }
        done += (size_t)got;
    }
    return CAIRN_OK;
}
