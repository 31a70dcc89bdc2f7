#include "command/supervisor/launcher/hosts.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/rundir/paths.h"
#include "foundation/scheduler/scheduler.h"

#include <errno.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define SEPARATORS " \t\r\n:" /* around the name in a line of a hostfile */

bool cairn_hosts_is_lost(const cairn_hosts *hosts, const char *name)
{
    for (uint32_t i = 0; i < hosts->lost.count; i++) {
        const char *rest = name;

        /* mpirun reports a host without its domain. */
        if (cairn_take_text(&rest, hosts->lost.names[i]) && (*rest == '\0' || *rest == '.')) {
            return true;
        }
    }
    return false;
}

void cairn_hosts_mark_lost(cairn_hosts *hosts, const char *name)
{
    if (hosts->hostfile != NULL && name[0] != '\0' && !cairn_hosts_is_lost(hosts, name)) {
        (void)cairn_nodelist_add(&hosts->lost, name);
    }
}

bool cairn_hostfile_parse_line(const char *line, char name[CAIRN_HOSTFILE_NAME_BYTES], uint32_t *slots)
{
    const char *const start = line + strspn(line, SEPARATORS);
    const char *count = strstr(line, "slots");

    (void)snprintf(name, CAIRN_HOSTFILE_NAME_BYTES, "%.*s", (int)strcspn(start, SEPARATORS), start);
    count = count == NULL ? NULL : strchr(count, '=');
    if (count != NULL) {
        *slots = (uint32_t)cairn_leading_u64(count + 1, 0);
    } else if (start[strlen(name)] == ':') { /* Hydra's format */
        *slots = (uint32_t)cairn_leading_u64(start + strlen(name) + 1, *slots);
    }
    return name[0] != '\0' && name[0] != '#';
}

/* Places ranks on the hosts of the hostfile that are not lost, and copies their lines to `copy`
 * unless that is NULL. A host without "slots=" has one slot. */
static void read_hostfile(const cairn_hosts *hosts, cairn_placement *placement, FILE *copy)
{
    FILE *const file = fopen(hosts->hostfile, "re");
    char line[1024];

    while (file != NULL && fgets(line, sizeof line, file) != NULL) {
        char name[CAIRN_HOSTFILE_NAME_BYTES];
        uint32_t slots = 1;

        if (!cairn_hostfile_parse_line(line, name, &slots) || cairn_hosts_is_lost(hosts, name)) {
            continue;
        }
        placement->slots += slots;
        (void)cairn_nodelist_add(&placement->hosts, name);
        if (copy != NULL) {
            (void)fputs(line, copy);
        }
    }
    if (file != NULL) {
        (void)fclose(file);
    }
}

/* Writes a hostfile without the lost hosts. Returns false if that fails or no host is left. */
static bool place_on_remaining(const cairn_hosts *hosts, const char *dir, cairn_placement *placement)
{
    (void)cairn_rundir_path(placement->hostfile, dir, RUNDIR_HOSTS_LEFT, NULL);
    FILE *const copy = fopen(placement->hostfile, "we");

    if (copy == NULL) {
        return false;
    }
    read_hostfile(hosts, placement, copy);
    return fclose(copy) == 0 && placement->hosts.count > 0;
}

void cairn_hosts_place(const cairn_hosts *hosts, const char *dir, uint32_t cores, cairn_placement *placement)
{
    *placement = (cairn_placement){0};
    if (hosts->hostfile == NULL) {
        placement->slots =
            cairn_in_batch_job() ? (uint32_t)cairn_leading_u64(cairn_scheduler_getenv(SCHEDULER_TASKS), cores) : cores;
    } else if (hosts->lost.count == 0 || !place_on_remaining(hosts, dir, placement)) {
        /* When all hosts are lost, all are tried again: they may be back. */
        placement->hosts.count = 0;
        placement->slots = 0;
        (void)cairn_path_format(placement->hostfile, NULL, "%s", hosts->hostfile);
        read_hostfile(&(cairn_hosts){.hostfile = hosts->hostfile}, placement, NULL);
    }
}

static const char *without_user(const char *name)
{
    return strchr(name, '@') != NULL ? strchr(name, '@') + 1 : name;
}

/* mpirun ignores the domain of a name. */
static bool is_same_host(const char *one, const char *other)
{
    const bool is_address = one[strspn(one, "0123456789.")] == '\0';
    const size_t length = strcspn(one, ".");

    return is_address ? strcmp(one, other) == 0 : strcspn(other, ".") == length && strncmp(one, other, length) == 0;
}

static bool is_same_address(const struct sockaddr *one, const struct sockaddr *other)
{
    return one != NULL && one->sa_family == AF_INET &&
           ((const struct sockaddr_in *)(const void *)one)->sin_addr.s_addr ==
               ((const struct sockaddr_in *)(const void *)other)->sin_addr.s_addr;
}

static bool resolves_to_this_host(const char *name)
{
    const struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM};
    struct addrinfo *addresses = NULL;
    struct ifaddrs *interfaces = NULL;
    bool is_found = false;

    if (getaddrinfo(name, NULL, &hints, &addresses) != 0) {
        return false;
    }
    if (getifaddrs(&interfaces) == 0) {
        for (const struct addrinfo *address = addresses; address != NULL; address = address->ai_next) {
            for (const struct ifaddrs *interface = interfaces; interface != NULL; interface = interface->ifa_next) {
                is_found = is_found || is_same_address(interface->ifa_addr, address->ai_addr);
            }
        }
        freeifaddrs(interfaces);
    }
    freeaddrinfo(addresses);
    return is_found;
}

bool cairn_is_this_host(const char *name)
{
    char own[CAIRN_HOST_NAME_BYTES];

    return is_same_host(name, cairn_host_name(own)) || strcmp(name, "localhost") == 0 || resolves_to_this_host(name);
}

static bool is_repeated(const cairn_nodelist *hosts, uint32_t index)
{
    for (uint32_t i = index; i-- > 0;) {
        if (is_same_host(without_user(hosts->names[i]), without_user(hosts->names[index]))) {
            return true;
        }
    }
    return false;
}

const char *cairn_placement_daemon_host(const cairn_placement *placement, uint32_t daemon)
{
    const cairn_nodelist *const hosts = &placement->hosts;
    uint32_t number = 0;

    for (uint32_t i = 0; i < hosts->count; i++) {
        if (hosts->names[i][0] == '^') { /* this line excludes a host */
            return NULL;
        }
    }
    for (uint32_t i = 0; i < hosts->count; i++) {
        if (!is_repeated(hosts, i) && !cairn_is_this_host(without_user(hosts->names[i])) && ++number == daemon) {
            return hosts->names[i];
        }
    }
    return NULL;
}

cairn_status cairn_hostfile_check(const char *path, cairn_error *error)
{
    cairn_placement placement = {0};
    struct stat file;

    if (access(path, R_OK) != 0 || stat(path, &file) != 0) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: cannot be read: %s", path, strerror(errno));
    }
    if (S_ISDIR(file.st_mode)) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: is a directory", path);
    }
    if (!S_ISREG(file.st_mode)) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: must be a regular file, since each launch reads it", path);
    }
    read_hostfile(&(cairn_hosts){.hostfile = path}, &placement, NULL);
    const bool has_hosts = placement.hosts.count > 0;
    cairn_nodelist_free(&placement.hosts);
    return has_hosts ? CAIRN_OK : cairn_fail(error, CAIRN_E_INVALID, "%s: names no host", path);
}
