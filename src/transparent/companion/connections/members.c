/* Tells whether the other end of a connection belongs to the job, which is a run with all its
 * steps. Only a connection that leads out of the job is a conversation, and may be saved as closed.
 *
 * If that end is on this host, /proc is searched for a process of the job that has its socket. The
 * processes of other hosts cannot be seen, so everything on a host of the job counts as a part of
 * it. To make its host known, each companion creates a file in the job's DIR for each address.
 *
 * A client may have closed its socket before it is accepted. So the job also has such a file for
 * each of its own ports that it has called. */
#include "transparent/companion/connections/parts.h"

#include "foundation/base/checksum.h"
#include "foundation/os/file.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/os/uses/uses.h"
#include "foundation/rundir/members.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/step.h"
#include "transparent/image/addresses.h"

#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define REMEMBERED   1024 /* sockets of either kind, for which /proc need not be searched again */
#define EXIT_SECONDS 10.0 /* at most, since a process may live on without its main thread */

static const char *job_dir(char path[static CAIRN_PATH_BYTES], const char *dir)
{
    return cairn_step_locate(dir, path, &(uint64_t){0}) ? path : dir;
}

static void create_if_missing(const char *path)
{
    if (access(path, F_OK) != 0) {
        int fd = cairn_fs_create(path, O_WRONLY, CAIRN_FILE_MODE);

        cairn_close(&fd);
    }
}

/* ---------------------------------------------------------------- hosts */

static const char *address_path(char path[static CAIRN_PATH_BYTES], const char *job, const struct in6_addr *host)
{
    (void)cairn_rundir_numbered(path, job, RUNDIR_ADDRESS, cairn_digest_of(host, sizeof *host).low >> 8, NULL);
    return path;
}

static void add_address(const char *job, const struct sockaddr *address)
{
    cairn_ip_address ip = {.v6 = {0}};
    char path[CAIRN_PATH_BYTES];

    memcpy(&ip, address, address->sa_family == AF_INET ? sizeof ip.v4 : sizeof ip.v6);
    const cairn_host_address own = cairn_host_address_of(&ip);

    create_if_missing(address_path(path, job, &own.host));
}

void members_add_host(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    const char *const job = job_dir(path, dir);
    struct ifaddrs *list = NULL;

    if (getifaddrs(&list) != 0) {
        return;
    }
    for (const struct ifaddrs *item = list; item != NULL; item = item->ifa_next) {
        if (item->ifa_addr != NULL && (item->ifa_flags & IFF_LOOPBACK) == 0 &&
            (item->ifa_addr->sa_family == AF_INET || item->ifa_addr->sa_family == AF_INET6)) {
            add_address(job, item->ifa_addr);
        }
    }
    freeifaddrs(list);
}

bool members_have_host(const char *dir, const struct in6_addr *host)
{
    char path[CAIRN_PATH_BYTES];
    char other[CAIRN_PATH_BYTES];

    (void)address_path(path, job_dir(other, dir), host);
    cairn_fs_refresh(AT_FDCWD, cairn_path_parent(other, path));
    return access(path, F_OK) == 0 || errno != ENOENT;
}

/* ---------------------------------------------------------------- ports */

static const char *port_path(char path[static CAIRN_PATH_BYTES], const char *dir, uint16_t port)
{
    char job[CAIRN_PATH_BYTES];

    (void)cairn_rundir_numbered(path, job_dir(job, dir), RUNDIR_ADDRESS, port, NULL);
    return path;
}

void members_note_call(const char *dir, uint16_t port)
{
    char path[CAIRN_PATH_BYTES];

    create_if_missing(port_path(path, dir, port));
}

bool members_have_called(const char *dir, uint16_t port)
{
    char path[CAIRN_PATH_BYTES];

    return access(port_path(path, dir, port), F_OK) == 0;
}

/* ---------------------------------------------------------------- processes */

static bool has_socket(pid_t pid, uint64_t inode)
{
    CAIRN_USES_EACH(use, pid, CAIRN_USES_DESCRIPTORS) {
        if (readers_socket_of(use.path) == inode) {
            return true;
        }
    }
    return false;
}

/* A rank whose DIR cannot be examined counts, since a connection within the job must not be
 * closed. */
static bool is_member(pid_t pid, const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    const cairn_membership found =
        cairn_membership_of(pid, (cairn_members){.dir = job_dir(path, dir), .needs_run = true});

    return found == CAIRN_IN_THIS_RUN || found == CAIRN_IN_UNKNOWN_RUN;
}

/* Most calls within a job stay within a rank, whose few processes are searched first. */
static bool has_rank_socket(uint64_t inode)
{
    size_t count = 0;
    pid_t *const pids = cairn_descendants(getpid(), &count);
    bool is_found = false;

    for (size_t i = 0; i < count && !is_found; i++) {
        is_found = has_socket(pids[i], inode);
    }
    free(pids);
    return is_found;
}

static bool has_job_socket(const char *dir, uint64_t inode)
{
    CAIRN_PROC_EACH(pid) {
        if (has_socket(pid, inode) && is_member(pid, dir)) {
            return true;
        }
    }
    return false;
}

/* /proc shows no descriptors of a process once its first thread has ended. They stay open until the
 * last one has freed the memory. */
static void await_exits(void)
{
    const double deadline = cairn_attended() + EXIT_SECONDS;
    size_t count = 0;
    pid_t *const pids = cairn_descendants(getpid(), &count);

    for (size_t i = 0; i < count; i++) {
        while (cairn_is_exiting(pids[i]) && !cairn_proc_has_ended(pids[i]) && cairn_attended() < deadline) {
            cairn_sleep(0.005);
        }
    }
    free(pids);
}

bool members_have_socket(const char *dir, uint64_t inode)
{
    static _Atomic uint64_t insiders[REMEMBERED];
    static _Atomic uint64_t outsiders[REMEMBERED];
    const size_t place = inode % REMEMBERED;

    if (insiders[place] == inode || outsiders[place] == inode) {
        return insiders[place] == inode;
    }
    const bool is_inside = has_rank_socket(inode) || has_job_socket(dir, inode);

    if (is_inside) {
        insiders[place] = inode;
    } else {
        await_exits();
        outsiders[place] = inode;
    }
    return is_inside;
}
