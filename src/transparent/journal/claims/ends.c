/* Which part owns a FIFO or a socket's address, together called an end. RUNDIR_ENDS has a directory for
 * the key of each end, and in that one for each part that owns it. A host's name and addresses have keys
 * too, which list the parts that have ends there. So a restore on another host adds only those. */
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/host.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/paths.h"
#include "transparent/journal/claims/sharing.h"

#include <fcntl.h>
#include <ifaddrs.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <string.h>
#include <unistd.h>

#define ANY_HOST 0 /* the key that lists all parts which have an end */

static const char *key_path(char path[static CAIRN_PATH_BYTES], const jn_sharing *sharing, uint64_t key)
{
    (void)cairn_rundir_path(path, sharing->dir, RUNDIR_ENDS, NULL);
    (void)cairn_path_format(path, NULL, "%s/%016" PRIx64, path, key);
    return path;
}

static const char *entry_path(char path[static CAIRN_PATH_BYTES], const jn_sharing *sharing, uint64_t key,
                              uint32_t part)
{
    (void)cairn_path_format(path, NULL, "%s/%" PRIu32, key_path(path, sharing, key), part);
    return path;
}

static bool is_listed(const jn_sharing *sharing, uint64_t key, uint32_t part)
{
    char path[CAIRN_PATH_BYTES];

    cairn_fs_refresh(AT_FDCWD, key_path(path, sharing, key));
    return access(entry_path(path, sharing, key, part), F_OK) == 0;
}

static cairn_status add_own(const jn_sharing *sharing, uint64_t key, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    return cairn_make_directories(entry_path(path, sharing, key, sharing->claimer.part), error);
}

static uint64_t key_of_this_host(const jn_sharing *sharing)
{
    char name[CAIRN_HOST_NAME_BYTES];

    return sharing->board.digest(name, strlen(cairn_host_name(name)));
}

static uint64_t key_of_ipv4(const jn_sharing *sharing, uint32_t address)
{
    const bool is_here = address == INADDR_ANY || ntohl(address) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;

    return is_here ? key_of_this_host(sharing) : sharing->board.digest(&address, sizeof address);
}

static uint64_t key_of_host(const jn_sharing *sharing, const struct sockaddr *address)
{
    if (address != NULL && address->sa_family == AF_INET) {
        return key_of_ipv4(sharing, ((const struct sockaddr_in *)(const void *)address)->sin_addr.s_addr);
    }
    if (address == NULL || address->sa_family != AF_INET6) {
        return key_of_this_host(sharing);
    }
    const struct in6_addr *v6 = &((const struct sockaddr_in6 *)(const void *)address)->sin6_addr;

    if (IN6_IS_ADDR_V4MAPPED(v6)) {
        return key_of_ipv4(sharing, v6->s6_addr32[3]);
    }
    const bool is_here = IN6_IS_ADDR_LOOPBACK(v6) || IN6_IS_ADDR_UNSPECIFIED(v6);

    return is_here ? key_of_this_host(sharing) : sharing->board.digest(v6, sizeof *v6);
}

jn_end jn_end_of_name(const jn_sharing *sharing, const char *name, size_t bytes)
{
    return (jn_end){sharing->board.digest(name, bytes), key_of_this_host(sharing)};
}

jn_end jn_end_of_port(const jn_sharing *sharing, uint16_t port, const struct sockaddr *host)
{
    return (jn_end){(uint64_t)port + 1, key_of_host(sharing, host)};
}

static cairn_status add_host(jn_sharing *sharing, cairn_error *error)
{
    struct ifaddrs *list = NULL;
    cairn_status status = add_own(sharing, key_of_this_host(sharing), error);

    if (getifaddrs(&list) == 0) {
        for (const struct ifaddrs *item = list; status == CAIRN_OK && item != NULL; item = item->ifa_next) {
            status = add_own(sharing, key_of_host(sharing, item->ifa_addr), error);
        }
        freeifaddrs(list);
    }
    sharing->has_listed_host = true;
    return status == CAIRN_OK ? add_own(sharing, ANY_HOST, error) : status;
}

cairn_status jn_ends_open(jn_sharing *sharing, cairn_error *error)
{
    return is_listed(sharing, ANY_HOST, sharing->claimer.part) ? add_host(sharing, error) : CAIRN_OK;
}

bool jn_end_is_own(const jn_sharing *sharing, jn_end end)
{
    return sharing->has_listed_host && is_listed(sharing, end.key, sharing->claimer.part) &&
           is_listed(sharing, end.host, sharing->claimer.part);
}

bool jn_end_find_owner(const jn_sharing *sharing, jn_end end, uint32_t *part)
{
    static const cairn_rundir_entry above[] = {RUNDIR_STEPS, RUNDIR_ENDS};
    char path[CAIRN_PATH_BYTES];

    for (size_t i = 0; i < sizeof above / sizeof *above; i++) {
        (void)cairn_rundir_path(path, sharing->dir, above[i], NULL);
        cairn_fs_refresh(AT_FDCWD, path);
    }
    CAIRN_DIR_EACH(entry, key_path(path, sharing, end.key)) {
        if (cairn_parse_u32(entry.name, 0, UINT32_MAX, part) && *part != sharing->claimer.part &&
            is_listed(sharing, end.host, *part) && !jn_part_has_ended(sharing, *part)) {
            return true;
        }
    }
    return false;
}

cairn_status jn_end_share(jn_sharing *sharing, jn_end end, cairn_error *error)
{
    const cairn_status status = sharing->has_listed_host ? CAIRN_OK : add_host(sharing, error);

    return status == CAIRN_OK ? add_own(sharing, end.key, error) : status;
}

cairn_status jn_end_take(jn_sharing *sharing, jn_end end, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    uint32_t earlier = 0;

    while (jn_end_find_owner(sharing, end, &earlier) && rmdir(entry_path(path, sharing, end.key, earlier)) == 0) {
    }
    return jn_end_share(sharing, end, error);
}
