#include "os/place.h"

#include <stdio.h>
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
    char text[256] = "";
    uint64_t host = UINT64_C(0xcbf29ce484222325);
    FILE *boot;

    if (gethostname(text, sizeof text - 1) == 0) {
        host = mix(host, text, strlen(text));
    }
    boot = fopen("/proc/sys/kernel/random/boot_id", "re");
    if (boot != NULL) {
        host = mix(host, text, fread(text, 1, sizeof text, boot));
        (void)fclose(boot);
    }
    return host;
}

uint64_t cairn_place(void)
{
    char text[256];
    ssize_t length = readlink("/proc/self/ns/pid", text, sizeof text);
    uint64_t place = cairn_place_host();

    place = length > 0 ? mix(place, text, (size_t)length) : place;
    return place != 0 ? place : 1;
}
