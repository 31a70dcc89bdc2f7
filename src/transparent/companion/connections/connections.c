/* A capture describes connections to the outside as closed in any case, and is refused afterwards
 * if that is not allowed. So a connection is named only if nothing else prevents a last snapshot.
 *
 * The last snapshot of a stop closes any connection, but waits a little for one that is busy. Other
 * snapshots close only idle ones, and only with --close-connections. */
#include "transparent/companion/connections/connections.h"

#include "foundation/rundir/config.h"
#include "foundation/rundir/conversations.h"
#include "foundation/rundir/inexact.h"
#include "transparent/companion/connections/parts.h"
#include "transparent/image/descriptors/sockets/closed.h"

#include <string.h>

#define REPLY_SECONDS 3.0 /* for which a stop waits until a connection is idle */
#define RETRY_SECONDS 5.0 /* within which an attempt is taken for the repetition of the last one */

static struct {
    awaited_sockets awaited;
    /* The gravest connection of the last capture. */
    cairn_connection_kind kind;
    char text[400];
    char server[CAIRN_SERVER_NAME_BYTES];
    bool has_met_unreplaced;

    double deferred_at; /* when an attempt was last refused as a passing matter */
    double stopping_at; /* when the present stop has first had to wait; 0: it has not */
} own;

/* ---------------------------------------------------------------- for the image */

static bool has_peer(void *context, uint64_t inode, const struct in6_addr *host)
{
    const cairn_process *const p = ((const companion *)context)->process;

    return inode != 0 ? !members_have_socket(p->dir, inode) : !members_have_host(p->dir, host);
}

static bool was_called(void *context, uint16_t port)
{
    return members_have_called(((const companion *)context)->process->dir, port);
}

static bool is_awaited(void *context, uint64_t inode)
{
    (void)context;
    for (size_t i = 0; i < own.awaited.count; i++) {
        if (own.awaited.inodes[i] == inode) {
            return true;
        }
    }
    return false;
}

static void found(void *context, cairn_connection_kind kind, const char *server, const char *text)
{
    (void)context;
    if (kind > own.kind) {
        own.kind = kind;
        (void)snprintf(own.server, sizeof own.server, "%s", server);
        (void)snprintf(own.text, sizeof own.text, "%s", text);
    }
}

void connections_begin(companion *c)
{
    if (!c->has_run) {
        members_add_host(c->process->dir);
        cairn_outside_set(&(cairn_outside){has_peer, was_called, talk_is_exempt, is_awaited, found, c});
    }
    if (c->rank == 0 && cairn_config_flag(CONFIG_CLOSE_CONNECTIONS)) {
        cairn_conversations_rewind(c->process->dir, c->process->run, c->snapshot);
    }
    cairn_closed_forget();
    talk_begin(c->snapshot);
}

void connections_before_stop(const companion *c)
{
    readers_find(&own.awaited, cairn_tree_keeper(c->program.tree));
}

/* ---------------------------------------------------------------- after a restore */

/* Returns whether a request on a closed connection may yet be repeated on a new one, and then
 * why. */
static bool review_closed(const companion *c, bool is_final, cairn_error *why)
{
    const cairn_connects *const connects = cairn_tree_connects(c->program.tree);
    cairn_closed_use use = CAIRN_CLOSED_HARMLESS;

    while ((use = cairn_closed_review(connects, is_final, why)) == CAIRN_CLOSED_NEEDED) {
        cairn_inexact_record(&(cairn_inexact){.dir = c->debugging.is_on ? NULL : c->process->dir}, "%s", why->text);
    }
    return use == CAIRN_CLOSED_UNREPLACED;
}

void connections_judge(const companion *c)
{
    const program_state state = c->program.state;
    cairn_error why;

    if (state != PROGRAM_KILLED) { /* a rollback takes its use back */
        (void)review_closed(c, state != PROGRAM_RUNS && state != PROGRAM_LINGERS, &why);
    }
}

/* ---------------------------------------------------------------- a capture */

static bool has_stop_waited(void)
{
    const double now = cairn_monotonic();

    own.stopping_at = own.stopping_at > 0 ? own.stopping_at : now;
    return now >= own.stopping_at + REPLY_SECONDS;
}

/* The marker of another rank may overtake the announcement of a stop. So a rank other than the
 * coordinator has an attempt repeated before it refuses for good. */
static cairn_status refuse_for_good(const companion *c, bool is_attempt, cairn_error *error)
{
    const double now = cairn_monotonic();
    const bool is_repeated = own.deferred_at > 0 && now < own.deferred_at + RETRY_SECONDS;

    (void)cairn_fail(error, CAIRN_E_STATE, "%s. " CAIRN_OBSTACLE_CONNECTION "%s", own.text,
                     own.kind == CAIRN_CONNECTION_IDLE ? ", with which every snapshot does so" : "");
    if (is_attempt && c->rank != 0) {
        own.deferred_at = is_repeated ? 0 : now;
        error->status = is_repeated ? CAIRN_E_STATE : CAIRN_E_AGAIN;
    }
    return error->status;
}

static cairn_status admit(const companion *c, bool is_attempt, bool is_for_stop, cairn_error *error)
{
    const bool has_option = cairn_config_flag(CONFIG_CLOSE_CONNECTIONS);

    /* Only the option restores a closed connection that counts. */
    if (own.kind == CAIRN_CONNECTION_NONE || (own.kind == CAIRN_CONNECTION_CLOSED && !has_option)) {
        return CAIRN_OK;
    }
    if (!is_for_stop && !has_option) {
        return refuse_for_good(c, is_attempt, error);
    }
    if (own.kind == CAIRN_CONNECTION_BUSY && !(is_for_stop && has_stop_waited())) {
        return cairn_fail(error, CAIRN_E_AGAIN, "%s. " CAIRN_OBSTACLE_CONNECTION, own.text);
    }
    return is_attempt ? talk_record(c, own.server, error) : CAIRN_OK;
}

static void warn_of_option(companion *c)
{
    char text[WARNING_BYTES];

    (void)snprintf(text, sizeof text,
                   "the last snapshot has the connection to %s as closed, so a resume needs --close-connections",
                   own.server);
    obstacles_warn(c, CAIRN_WARNING, text);
}

cairn_status connections_capture(companion *c, cairn_tree_externals externals, cairn_tree_image **image,
                                 cairn_error *error)
{
    const bool is_attempt = image != NULL;
    const bool is_for_stop = is_attempt && cairn_captured_is_last(c->process);

    own.stopping_at = is_attempt && !is_for_stop ? 0 : own.stopping_at;
    own.kind = CAIRN_CONNECTION_NONE;
    own.has_met_unreplaced = review_closed(c, false, error);
    if (own.has_met_unreplaced && !(is_for_stop && has_stop_waited())) {
        return error->status;
    }
    if (own.has_met_unreplaced) {
        (void)review_closed(c, true, error);
    }
    cairn_status status = cairn_tree_capture(c->program.tree, externals, image, error);

    talk_note_capture(status == CAIRN_OK && own.kind <= CAIRN_CONNECTION_CLOSED);
    if (status != CAIRN_OK) {
        return status;
    }
    status = admit(c, is_attempt, is_for_stop, error);
    if (status != CAIRN_OK && is_attempt) {
        cairn_tree_image_free(*image);
        *image = NULL;
    }
    if (status == CAIRN_OK && own.kind > CAIRN_CONNECTION_CLOSED && !cairn_config_flag(CONFIG_CLOSE_CONNECTIONS)) {
        warn_of_option(c);
    }
    return status;
}

bool connections_may_change(void)
{
    return own.kind > CAIRN_CONNECTION_CLOSED || own.has_met_unreplaced;
}
