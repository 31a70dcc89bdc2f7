#include "os/place.h"

#include "os/host.h"

#include <string.h>
#include <unistd.h>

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
