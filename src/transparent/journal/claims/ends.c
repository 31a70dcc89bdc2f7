/* Records which part of a job script owns an *end*: a FIFO, or the address of a socket. When a part
 * opens or connects to an end of another part, ../contacts.c ties the two, so that they roll back
 * together. This file lets it find that other part.
 *
 * An end has two keys, one for its name or port and one for its host. Both are listed in
 * RUNDIR_ENDS, and a part owns the end if it is listed under both. So a part that is restored on
 * another host only adds the keys of that host's name and addresses.
 *
 *   KEY/PART             an empty directory: the part has this end, or has ends on this host
 *   PORT_KEY/PART.RANK   "all" or "one": the addresses on which that rank listens
 *   PART.RANK/HOST_KEY   the name of the last host on which that rank had this address
 *   PART.RANK/ANY_HOST   the name of its present host
 *
 * The last three exist for a *server*, which is a rank that has listened on a TCP port. They show
 * that a client which calls an old address means a server that has since moved to another host. */
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/paths.h"
#include "transparent/journal/claims/sharing.h"

#include <fcntl.h>
#include <ifaddrs.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define ANY_HOST 0 /* the key that lists all parts which have an end */

#define SERVER_NAME_BYTES 24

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

/* A loopback or wildcard address, and any that is not IP, stands for this host. */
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
    return (jn_end){(uint64_t)port + 1, key_of_host(sharing, host)}; /* the key 0 is ANY_HOST */
}

/* Lists this part under the name and all addresses of this host. */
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
    if (status != CAIRN_OK) {
        return status;
    }
    return add_own(sharing, ANY_HOST, error);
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
        if (!cairn_parse_u32(entry.name, 0, UINT32_MAX, part) || *part == sharing->claimer.part) {
            continue;
        }
        if (is_listed(sharing, end.host, *part) && !jn_part_has_ended(sharing, *part)) {
            return true;
        }
    }
    return false;
}

cairn_status jn_end_share(jn_sharing *sharing, jn_end end, cairn_error *error)
{
    const cairn_status status = sharing->has_listed_host ? CAIRN_OK : add_host(sharing, error);

    if (status != CAIRN_OK) {
        return status;
    }
    return add_own(sharing, end.key, error);
}

cairn_status jn_end_take(jn_sharing *sharing, jn_end end, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    uint32_t earlier = 0;

    /* This removes all earlier owners. */
    while (jn_end_find_owner(sharing, end, &earlier) && rmdir(entry_path(path, sharing, end.key, earlier)) == 0) {
    }
    return jn_end_share(sharing, end, error);
}

/* ---------------------------------------------------------------- the hosts of servers */

static const char *own_server_name(char name[static SERVER_NAME_BYTES], const jn_sharing *sharing)
{
    (void)snprintf(name, SERVER_NAME_BYTES, "%" PRIu32 ".%" PRIu32, sharing->claimer.part, sharing->options->rank);
    return name;
}

static const char *address_path(char path[static CAIRN_PATH_BYTES], const jn_sharing *sharing, const char *server,
                                uint64_t key)
{
    (void)cairn_rundir_path(path, sharing->dir, RUNDIR_ENDS, NULL);
    (void)cairn_path_format(path, NULL, "%s/%s/%016" PRIx64, path, server, key);
    return path;
}

/* Returns false if the server has never had the address with this key. */
static bool read_host(const jn_sharing *sharing, const char *server, uint64_t key,
                      char host[static CAIRN_HOST_NAME_BYTES])
{
    char path[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];

    cairn_fs_refresh(AT_FDCWD, cairn_path_parent(parent, address_path(path, sharing, server, key)));
    return cairn_file_read_line(path, host, CAIRN_HOST_NAME_BYTES);
}

/* A file that has this text already is left alone, which saves two syncs. */
static cairn_status store_text(const char *path, const char *text, cairn_error *error)
{
    char stored[CAIRN_HOST_NAME_BYTES];
    char parent[CAIRN_PATH_BYTES];

    if (cairn_file_read_line(path, stored, sizeof stored) && strcmp(stored, text) == 0) {
        return CAIRN_OK;
    }
    const cairn_status status = cairn_make_directories(cairn_path_parent(parent, path), error);

    if (status != CAIRN_OK) {
        return status;
    }
    return cairn_replace_file(path, text, strlen(text), error);
}

/* Loopback addresses are left out, since a call of one must stay on the caller's host. */
static cairn_status store_own_host(const jn_sharing *sharing, cairn_error *error)
{
    char server[SERVER_NAME_BYTES];
    char host[CAIRN_HOST_NAME_BYTES];
    char path[CAIRN_PATH_BYTES];
    struct ifaddrs *list = NULL;
    cairn_status status = CAIRN_OK;

    (void)own_server_name(server, sharing);
    (void)cairn_host_name(host);
    if (getifaddrs(&list) == 0) {
        for (const struct ifaddrs *item = list; status == CAIRN_OK && item != NULL; item = item->ifa_next) {
            const uint64_t key = key_of_host(sharing, item->ifa_addr);

            if (key != key_of_this_host(sharing)) {
                status = store_text(address_path(path, sharing, server, key), host, error);
            }
        }
        freeifaddrs(list);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    return store_text(address_path(path, sharing, server, ANY_HOST), host, error);
}

cairn_status jn_end_serve(const jn_sharing *sharing, jn_end end, bool is_on_all_addresses, cairn_error *error)
{
    char server[SERVER_NAME_BYTES];
    char path[CAIRN_PATH_BYTES];
    const cairn_status status = store_own_host(sharing, error);

    (void)cairn_path_format(path, NULL, "%s/%s", key_path(path, sharing, end.key), own_server_name(server, sharing));
    if (status != CAIRN_OK) {
        return status;
    }
    return store_text(path, is_on_all_addresses ? "all" : "one", error);
}

/* Whether the owner has served the port at this address, and now does so only on another host. */
bool jn_end_has_moved(const jn_sharing *sharing, jn_end end, uint32_t owner, jn_server_move *move)
{
    char port[CAIRN_PATH_BYTES];
    char prefix[SERVER_NAME_BYTES];
    bool has_moved = false;

    (void)snprintf(prefix, sizeof prefix, "%" PRIu32 ".", owner);
    CAIRN_DIR_EACH(entry, key_path(port, sharing, end.key)) {
        jn_server_move found;
        char path[CAIRN_PATH_BYTES];
        char scope[8];

        if (!cairn_starts_with(entry.name, prefix) || !read_host(sharing, entry.name, end.host, found.from) ||
            !read_host(sharing, entry.name, ANY_HOST, found.to)) {
            continue;
        }
        if (strcmp(found.from, found.to) == 0) {
            return false; /* a rank of the owner still serves at this address */
        }
        (void)cairn_path_format(path, NULL, "%s/%s", port, entry.name);
        found.is_on_all_addresses = cairn_file_read_line(path, scope, sizeof scope) && strcmp(scope, "all") == 0;
        *move = found;
        has_moved = true;
    }
    return has_moved;
}

/* At a launch: a part that has had ends is listed under this host too, and a server records it. */
cairn_status jn_ends_open(jn_sharing *sharing, cairn_error *error)
{
    char server[SERVER_NAME_BYTES];
    char host[CAIRN_HOST_NAME_BYTES];

    if (!is_listed(sharing, ANY_HOST, sharing->claimer.part)) {
        return CAIRN_OK;
    }
    const bool is_server = read_host(sharing, own_server_name(server, sharing), ANY_HOST, host);
    const cairn_status status = add_host(sharing, error);

    if (status != CAIRN_OK || !is_server) {
        return status;
    }
    return store_own_host(sharing, error);
}
