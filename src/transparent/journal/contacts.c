/* Notices when two parts of a job script's run begin to talk to each other. The script and its
 * steps normally roll back alone. That is wrong once data has passed between two of them, so they
 * are then tied, and roll back together (docs/internals/connected-parts.md).
 *
 * A FIFO, a socket's name and a port are all called ends. A part owns the ends that it makes or
 * listens on, and the FIFOs that it opens (claims/ends.c). A contact is a call that opens or
 * connects to an end of another part. Suppose that step 1 listens on port 5000, and step 2 calls
 * it:
 *
 *   1. At `listen`, step 1 becomes the port's owner.
 *   2. The `connect` of step 2 waits until step 1 has a new snapshot, which includes the socket.
 *   3. Both steps are tied, and the call is made.
 *
 * The script also offers its own ends, so that a new step can run inside the script and needs no
 * tie (rundir/steps/offers.h).
 *
 * Each connect, and each accept of TCP, is also announced to the journal's owner, in any run.
 *
 * journal->sharing is what this part knows of the others. Its `claimer.part` is this part's number,
 * which is that of the step, or JN_SCRIPT. */
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/steps/offers.h"
#include "foundation/rundir/steps/ties.h"
#include "transparent/journal/intercept/memory.h"
#include "transparent/journal/intercept/sockets.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stddef.h>
#include <sys/un.h>
#include <sys/xattr.h>
#include <unistd.h>

#define RETRY_SECONDS 0.02
#define NO_CONTACT    UINT32_MAX

typedef union socket_address {
    struct sockaddr any;
    struct sockaddr_in inet; /* the port of IPv6 has the same offset */
    struct sockaddr_in6 inet6;
    struct sockaddr_un local;
    struct sockaddr_storage space; /* it is longer than `local`, so a path is terminated */
} socket_address;

/* Halts the journal, since a call whose end or tie cannot be recorded must never be made. */
static void halt(jn_request *request, const cairn_error *cause)
{
    cairn_journal *journal = request->journal;

    if (!atomic_load(&journal->is_halted)) {
        journal->halt = *cause;
        atomic_store(&journal->is_halted, true);
    }
    request->must_wait = true;
}

/* ---------------------------------------------------------------- a contact */

/* Asks the owner of an end for a new snapshot, and returns whether the contact must still wait for
 * it. That snapshot has the end, so a restored client finds its server. It also shows that the
 * owner is not being restored or stopped. Once it exists, it becomes the owner's floor, so that the
 * owner never rolls back further. */
static bool awaits_snapshot(jn_sharing *sharing, uint32_t owner)
{
    const uint32_t wanted = jn_table_get(&sharing->wanted_snapshots, owner, 0);
    jn_standing standing; /* its newest snapshot, and whether it can take any */

    sharing->round++; /* so the standing is read anew, and not from the cache */
    if (jn_read_standing(sharing, owner, &standing) != 0 || standing.is_unsavable) {
        return false;
    }
    if (wanted != 0 && standing.committed >= wanted) {
        (void)jn_raise_floor(sharing, owner, standing.committed);
        return false;
    }
    if (wanted == 0) {
        (void)jn_table_set(&sharing->wanted_snapshots, owner, 0, (uint32_t)standing.committed + 1);
    }
    jn_ask_part(sharing, owner);
    return true;
}

/* Only steps get a tie. The script counts as tied while it waits for a tied step. */
static void tie(jn_request *request, uint32_t part)
{
    const jn_sharing *sharing = request->journal->sharing;
    cairn_error error;

    if (part != JN_SCRIPT && !jn_part_is_tied(sharing, part) &&
        cairn_tie_make(sharing->dir, part, &error) != CAIRN_OK) {
        halt(request, &error);
    }
}

/* The call uses this end. If another part owns it, this makes the call wait or ties the two parts.
 * Returns the owner if the call is a contact that may be made now, and otherwise NO_CONTACT. */
static uint32_t make_contact(jn_request *request, jn_end end)
{
    jn_sharing *sharing = request->journal->sharing;
    uint32_t owner = 0;

    /* A script is alone if it had no running step at its last cut. */
    if (sharing->is_alone || !jn_end_find_owner(sharing, end, &owner)) {
        return NO_CONTACT;
    }
    if (!jn_part_is_tied(sharing, owner) && awaits_snapshot(sharing, owner)) {
        sharing->next_try = cairn_monotonic() + RETRY_SECONDS;
        request->must_wait = true;
        return NO_CONTACT;
    }
    tie(request, owner);
    tie(request, sharing->claimer.part);
    return request->must_wait ? NO_CONTACT : owner;
}

/* ---------------------------------------------------------------- the calls */

/* Whether the call is made in a job script or a step, and has neither failed nor been told to
 * wait. */
static bool is_of_part(const jn_request *request)
{
    return request->journal->sharing != NULL && !request->must_wait && request->failure == 0;
}

static jn_end end_at(const jn_request *request, const jn_location *location)
{
    return jn_end_of_name(request->journal->sharing, location->path, strlen(location->path));
}

/* This part becomes the end's only owner. */
static void take_end(jn_request *request, jn_end end)
{
    cairn_error error;

    if (jn_end_take(request->journal->sharing, end, &error) != CAIRN_OK) {
        halt(request, &error);
    }
}

static void offer_path(const jn_request *request, const jn_location *location)
{
    const jn_sharing *sharing = request->journal->sharing;

    if (sharing->claimer.part == JN_SCRIPT) {
        cairn_offer_path(sharing->dir, end_at(request, location).key, location->path);
    }
}

void jn_before_new_end(jn_request *request, const jn_location *location)
{
    if (is_of_part(request) && location->path != NULL && location->state.mode == 0) {
        take_end(request, end_at(request, location));
        offer_path(request, location);
    }
}

static bool is_fifo_of_part(const jn_request *request, const jn_location *location)
{
    return is_of_part(request) && S_ISFIFO(location->state.mode) && location->path != NULL && location->path[0] == '/';
}

/* This part becomes one of the end's owners. */
static void share_end(jn_request *request, const jn_location *location)
{
    cairn_error error;

    if (jn_end_share(request->journal->sharing, end_at(request, location), &error) != CAIRN_OK) {
        halt(request, &error);
    }
    offer_path(request, location);
}

/* A FIFO belongs to all parts that have made or opened it. Each becomes an owner before it looks
 * for others. So if two open it at once, at least one sees the other. */
void jn_before_fifo(jn_request *request, const jn_location *location)
{
    if (is_fifo_of_part(request, location)) {
        share_end(request, location);
        make_contact(request, end_at(request, location));
    }
}

void jn_note_open_fifo(cairn_journal *journal, const jn_location *location)
{
    jn_request request = {.journal = journal};

    if (is_fifo_of_part(&request, location)) {
        share_end(&request, location);
    }
}

/* A FIFO or a socket is renamed or linked. Ends are known by their names, so a use of the new name
 * would not find the old owner. The call therefore counts as a contact itself. */
void jn_before_second_name(jn_request *request, const jn_location *from, const jn_location *to)
{
    const bool is_end = S_ISFIFO(from->state.mode) || S_ISSOCK(from->state.mode);
    const bool has_paths = from->path != NULL && to->path != NULL;

    if (is_of_part(request) && is_end && has_paths) {
        share_end(request, to);
        make_contact(request, end_at(request, from));
    }
}

/* Reads a socket address from the caller's memory. Returns 0 or an errno. */
static int fetch_address(const jn_request *request, uint64_t pointer, uint32_t bytes, socket_address *address)
{
    const size_t wanted = jn_min(bytes, sizeof address->local);

    memset(address, 0, sizeof *address);
    if (bytes <= sizeof(sa_family_t)) {
        return EINVAL;
    }
    return jn_peek(&request->journal->channel, request->call->thread, pointer, address, wanted);
}

/* Whether the caller's socket has this protocol, for either version of IP. */
static bool has_protocol(const jn_request *request, int fd, const char *name)
{
    char link[CAIRN_PATH_BYTES];
    char protocol[32] = "";

    (void)getxattr(cairn_proc_path(link, request->call->thread, "fd/%d", fd), "system.sockprotoname", protocol,
                   sizeof protocol - 1);
    return cairn_starts_with(protocol, name);
}

/* Returns 0 unless it is an address of the internet. */
static uint16_t port_of(const socket_address *address)
{
    return address->any.sa_family == AF_INET || address->any.sa_family == AF_INET6 ? ntohs(address->inet.sin_port) : 0;
}

static bool is_abstract(const socket_address *address)
{
    return address->any.sa_family == AF_UNIX && address->local.sun_path[0] == '\0';
}

static jn_end abstract_end(const jn_request *request, const socket_address *address)
{
    return jn_end_of_name(request->journal->sharing, address->local.sun_path, sizeof address->local.sun_path);
}

static void offer_port(const jn_sharing *sharing, uint16_t number)
{
    if (sharing->claimer.part == JN_SCRIPT) {
        cairn_offer_port(sharing->dir, number);
    }
}

/* A UDP server never calls listen, so it gets its port at bind. It only shares the port, since
 * another part may own the TCP port with this number. */
static void share_udp_port(jn_request *request, int fd, uint16_t number)
{
    jn_sharing *sharing = request->journal->sharing;
    cairn_error error;

    if (!has_protocol(request, fd, "UDP")) {
        return;
    }
    if (jn_end_share(sharing, jn_end_of_port(sharing, number, NULL), &error) != CAIRN_OK) {
        halt(request, &error);
    }
    offer_port(sharing, number);
}

void jn_before_bind(jn_request *request, int fd, uint64_t pointer, uint32_t bytes)
{
    socket_address address;

    if (!is_of_part(request) || fetch_address(request, pointer, bytes, &address) != 0) {
        return;
    }
    request->journal->sharing->bound_port = port_of(&address);
    if (is_abstract(&address)) {
        take_end(request, abstract_end(request, &address));
    } else if (port_of(&address) != 0) {
        share_udp_port(request, fd, port_of(&address));
    }
}

/* Returns the port on which the program is about to listen, or 0. Only the socket knows a port that
 * the kernel has chosen, so the journal asks a copy of it. An unbound socket gets its port from
 * listen, which is therefore called on the copy. Before Linux 5.6 there is no copy, and the port of
 * the last bind has to do. */
static uint16_t find_port(const jn_request *request, int fd, int backlog, bool *is_on_all_addresses)
{
    int copy = jn_copy_socket(request->call, fd);
    socket_address address = {.space = {0}};

    if (copy < 0) {
        return request->journal->sharing->bound_port;
    }
    (void)getsockname(copy, &address.any, &(socklen_t){sizeof address});
    if (address.any.sa_family != AF_UNIX && port_of(&address) == 0 && listen(copy, backlog) == 0) {
        (void)getsockname(copy, &address.any, &(socklen_t){sizeof address});
    }
    cairn_close(&copy);
    *is_on_all_addresses = address.any.sa_family == AF_INET ? address.inet.sin_addr.s_addr == INADDR_ANY
                                                            : IN6_IS_ADDR_UNSPECIFIED(&address.inet6.sin6_addr);
    return port_of(&address);
}

void jn_before_listen(jn_request *request, int fd, int backlog)
{
    bool is_on_all_addresses = false;
    const uint16_t number = is_of_part(request) ? find_port(request, fd, backlog, &is_on_all_addresses) : 0;

    if (number == 0) {
        return;
    }
    const jn_sharing *sharing = request->journal->sharing;
    const jn_end end = jn_end_of_port(sharing, number, NULL);
    cairn_error error;

    take_end(request, end);
    if (jn_end_serve(sharing, end, is_on_all_addresses, &error) != CAIRN_OK) {
        halt(request, &error);
    }
    offer_port(sharing, number);
}

/* make_contact for a connect. A script that calls its own socket, as Dask and Ray do, is probably
 * not waiting for a step there, and so its sockets are no longer offered. The call of a joined
 * step's rank, which has CONFIG_JOINED_PORT, does not count as the script's. */
static uint32_t connect_to(jn_request *request, jn_end end)
{
    const jn_sharing *sharing = request->journal->sharing;
    char value[32];

    if (sharing->claimer.part == JN_SCRIPT && jn_end_is_own(sharing, end) &&
        !cairn_proc_getenv(request->call->thread, cairn_config_name(CONFIG_JOINED_PORT), value, sizeof value)) {
        cairn_offers_note_own_call(sharing->dir);
    }
    return make_contact(request, end);
}

/* A restored client remembers on which host its server was, but the server may have been restored
 * on another. The call is then redirected. The agent cannot do that, since it replaces an old
 * address only by that of the caller's own host. If it is impossible the journal halts, since the
 * server would wait for its client for ever. Returns whether another part has that port. */
static bool connect_to_port(jn_request *request, int fd, const socket_address *address)
{
    const jn_sharing *sharing = request->journal->sharing;
    const jn_end end = jn_end_of_port(sharing, port_of(address), &address->any);
    const uint32_t owner = connect_to(request, end);
    jn_server_move move;
    char name[JN_PART_NAME_BYTES];
    cairn_error error;

    if (owner == NO_CONTACT || !jn_end_has_moved(sharing, end, owner, &move)) {
        return owner != NO_CONTACT;
    }
    if (move.is_on_all_addresses && jn_redirect_connect(&request->journal->channel, request->call, fd, &address->any,
                                                        move.to, &request->is_answered)) {
        return true;
    }
    (void)cairn_fail(
        &error, CAIRN_E_MISMATCH,
        "a program calls %s at port %u of %s, but it has moved to %s. To redirect the call, Cairn needs a "
        "listener on all addresses, a host name that resolves, Linux 5.6 and ptrace. Resume on the earlier hosts",
        jn_part_name(name, owner), port_of(address), move.from, move.to);
    halt(request, &error);
    return true;
}

/* The path need not exist: the socket is missing while its owner rolls back, and the call must wait
 * then too. */
static void connect_to_path(jn_request *request, const char *path)
{
    jn_location location = {0};

    if (jn_resolve(&request->journal->disk, request->call->thread, AT_FDCWD, path, true, &location) == 0 &&
        location.path != NULL) {
        connect_to(request, end_at(request, &location));
    }
    jn_location_free(&location);
}

/* The owner records a call that leads out of the job. A run that has lost DIR never rolls back. */
static void announce_connect(jn_request *request, const struct sockaddr *server, bool is_contact)
{
    const cairn_journal_options *options = &request->journal->options;
    cairn_error error;

    if (options->before_connect != NULL && !request->must_wait &&
        options->before_connect(options->context, request->call->thread, server, is_contact, &error) != CAIRN_OK &&
        !jn_has_lost_dir(request->journal)) {
        halt(request, &error);
    }
}

static void connect_to_name(jn_request *request, const socket_address *address)
{
    if (is_abstract(address)) {
        make_contact(request, abstract_end(request, address));
    } else if (address->any.sa_family == AF_UNIX) {
        connect_to_path(request, address->local.sun_path);
    }
}

void jn_before_connect(jn_request *request, int fd, uint64_t pointer, uint32_t bytes)
{
    socket_address address;
    const int failure = fetch_address(request, pointer, bytes, &address);

    /* Of a process that cannot be examined, only the size of the address tells its kind. */
    if (failure == EPERM && (bytes == sizeof address.inet || bytes == sizeof address.inet6)) {
        announce_connect(request, NULL, false);
    }
    if (failure != 0) {
        return;
    }
    if (port_of(&address) == 0) {
        if (is_of_part(request)) {
            connect_to_name(request, &address);
        }
        if (address.any.sa_family == AF_UNIX) {
            announce_connect(request, &address.any, false);
        }
        return;
    }
    const bool is_contact = is_of_part(request) && connect_to_port(request, fd, &address);

    if (!has_protocol(request, fd, "UDP") && !has_protocol(request, fd, "PING")) {
        announce_connect(request, &address.any, is_contact);
    }
}

void jn_before_accept(jn_request *request, int fd)
{
    const cairn_journal_options *options = &request->journal->options;
    const pid_t thread = request->call->thread;
    char link[CAIRN_PATH_BYTES];
    struct stat about;
    cairn_error error;

    if (options->before_accept == NULL || !has_protocol(request, fd, "TCP") ||
        stat(cairn_proc_path(link, thread, "fd/%d", fd), &about) != 0) {
        return;
    }
    if (options->before_accept(options->context, thread, about.st_ino, &error) != CAIRN_OK &&
        !jn_has_lost_dir(request->journal)) {
        halt(request, &error);
    }
}
