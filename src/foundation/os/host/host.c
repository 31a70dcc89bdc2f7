#include "foundation/os/host.h"

#include "foundation/os/file.h"
#include "foundation/os/memory/group.h"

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

static uint64_t mix(uint64_t hash, const char *text, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) { /* FNV-1a */
        hash = (hash ^ (unsigned char)text[i]) * UINT64_C(0x100000001b3);
    }
    return hash;
}

uint64_t cairn_place_host(void)
{
    char name[CAIRN_HOST_NAME_BYTES];
    char boot[64];

    cairn_host_name(name);
    cairn_host_boot_id(boot, sizeof boot);
    const uint64_t host = mix(mix(UINT64_C(0xcbf29ce484222325), name, strlen(name)), boot, strlen(boot));
    return mix(host, "\n", boot[0] != '\0'); /* the value is stored in leases: the id counts with its newline */
}

uint64_t cairn_place(void)
{
    char text[256];
    ssize_t length = readlink("/proc/self/ns/pid", text, sizeof text);
    uint64_t place = cairn_place_host();

    place = length > 0 ? mix(place, text, (size_t)length) : place;
    return place != 0 ? place : 1;
}

uint64_t cairn_place_network(void)
{
    char text[256];
    char boot[64];
    const ssize_t length = readlink("/proc/self/ns/net", text, sizeof text);

    cairn_host_boot_id(boot, sizeof boot);
    if (length <= 0 || boot[0] == '\0') {
        return cairn_place_host();
    }
    return mix(mix(UINT64_C(0xcbf29ce484222325), boot, strlen(boot)), text, (size_t)length);
}

uint32_t cairn_host_threads(void)
{
    cpu_set_t allowed;
    const bool known = sched_getaffinity(0, sizeof allowed, &allowed) == 0;
    const long count = known ? CPU_COUNT(&allowed) : sysconf(_SC_NPROCESSORS_ONLN);

    return count > 0 ? cairn_group_processors("", (uint32_t)count) : 1;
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
