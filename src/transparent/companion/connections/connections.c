/* A capture describes idle connections as closed in any case, and is refused afterwards if that is
 * not allowed. So an idle connection is named only if nothing else prevents a last snapshot. */
#include "transparent/companion/connections/connections.h"

#include "foundation/base/text.h"
#include "foundation/rundir/closed.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/floor.h"
#include "foundation/rundir/steps/provisional.h"
#include "protocols/snapshot/store/store.h"
#include "transparent/companion/connections/parts.h"
#include "transparent/image/descriptors/sockets/closed.h"

#include <string.h>
#include <unistd.h>

#define REPLY_SECONDS 3.0 /* for which a stop waits until a connection is idle */
#define RETRY_SECONDS 5.0 /* within which an attempt is taken for the repetition of the last one */

/* Of the present life of the program. */
static struct {
    awaited_sockets awaited;
    bool has_met[CAIRN_CONNECTION_KINDS]; /* in the last capture, as are the next two */
    bool has_met_unreplaced;
    char name[300];     /* of an idle connection, or else of a closed one */
    double deferred_at; /* when an attempt was last refused as a passing matter */
    double stopping_at; /* when a stop has first met a busy connection */
    bool is_on_trial;   /* the restore has closed connections, and no later cut was free of them */
    bool has_failed;
} own;

/* ---------------------------------------------------------------- for the image */

static bool has_peer(void *context, uint64_t inode, const struct in6_addr *host)
{
    const cairn_process *const p = ((const companion *)context)->process;

    if (cairn_closed_has_failed(p->dir, p->run)) {
        return false;
    }
    return inode != 0 ? !members_have_socket(p->dir, inode) : !members_have_host(p->dir, host);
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

static void found(void *context, cairn_connection_kind kind, const char *text)
{
    (void)context;
    own.has_met[kind] = true;
    if (kind == CAIRN_CONNECTION_IDLE || !own.has_met[CAIRN_CONNECTION_IDLE]) {
        (void)snprintf(own.name, sizeof own.name, "%s", text);
    }
}

void connections_begin(companion *c)
{
    cairn_error error;

    if (!c->has_run) {
        members_add_host(c->process->dir);
        cairn_outside_set(&(cairn_outside){has_peer, is_awaited, found, c});
    }
    cairn_closed_forget();
    own.is_on_trial = cairn_closed_is_marked(c->process->dir, c->process->run, c->snapshot);
    if (own.is_on_trial && c->rank == 0 &&
        cairn_closed_mark_restored(c->process->dir, c->process->run, c->snapshot, &error) != CAIRN_OK) {
        cairn_notify(CAIRN_ERROR, "%s", error.text);
    }
}

void connections_before_stop(const companion *c)
{
    readers_find(&own.awaited, cairn_tree_keeper(c->program.tree));
}

/* ---------------------------------------------------------------- a capture */

static cairn_status refuse_busy(bool is_for_stop, cairn_error *error)
{
    const double now = cairn_monotonic();

    if (is_for_stop) {
        own.stopping_at = own.stopping_at > 0 ? own.stopping_at : now;
        error->status = now < own.stopping_at + REPLY_SECONDS ? CAIRN_E_AGAIN : CAIRN_E_STATE;
    } else if (!cairn_config_flag(CONFIG_CLOSE_CONNECTIONS)) {
        error->status = CAIRN_E_STATE;
        (void)cairn_text_append(error->text, sizeof error->text,
                                "; --close-connections saves a connection only when it is idle");
    }
    return error->status;
}

/* The marker of another rank may overtake the announcement of a stop. So a rank other than the
 * coordinator has an attempt repeated before it refuses for good. */
static cairn_status refuse_idle(const companion *c, bool is_attempt, cairn_error *error)
{
    (void)cairn_fail(error, CAIRN_E_STATE, "%s. " CAIRN_OBSTACLE_IDLE, own.name);
    if (is_attempt && c->rank != 0) {
        const double now = cairn_monotonic();
        const bool is_repeated = own.deferred_at > 0 && now < own.deferred_at + RETRY_SECONDS;

        own.deferred_at = is_repeated ? 0 : now;
        error->status = is_repeated ? CAIRN_E_STATE : CAIRN_E_AGAIN;
    }
    return error->status;
}

/* A stand-in creates its step's directory before it has the script saved. */
static bool has_first_step(const char *dir)
{
    char step[CAIRN_PATH_BYTES];

    return cairn_rundir_numbered(step, dir, RUNDIR_STEP, 1, NULL) == CAIRN_OK && access(step, F_OK) == 0;
}

bool connections_would_lose_way_back(const companion *c)
{
    const cairn_process *const p = c->process;
    uint64_t provisional = 0;
    uint64_t firm = 0;

    (void)cairn_provisional_floor(p->dir, &provisional, NULL);
    (void)cairn_floor_read(p->dir, &firm, NULL);
    if (provisional <= firm) {
        return false;
    }
    const uint64_t target = cairn_store_before_closed(p->dir, p->run);

    return firm <= target && target < provisional;
}

/* No step may rely on a snapshot with closed connections. A refusal makes a new one provisional. */
static cairn_status check_without_option(const companion *c, bool is_attempt, bool is_for_stop, cairn_error *error)
{
    const bool has_steps = c->is_script && has_first_step(c->process->dir);

    if (has_steps && connections_would_lose_way_back(c)) {
        return cairn_fail(error, CAIRN_E_STATE,
                          "%s. If it were saved as closed, the script's steps could not be undone any more; add "
                          "--close-connections if the script can do without it",
                          own.name);
    }
    if (!is_for_stop && (own.has_met[CAIRN_CONNECTION_IDLE] || has_steps)) {
        return refuse_idle(c, is_attempt, error);
    }
    return CAIRN_OK;
}

static cairn_status admit(const companion *c, bool is_attempt, bool is_for_stop, cairn_error *error)
{
    const bool closes = own.has_met[CAIRN_CONNECTION_IDLE] || own.has_met[CAIRN_CONNECTION_CLOSED];

    if (closes && !cairn_config_flag(CONFIG_CLOSE_CONNECTIONS) &&
        check_without_option(c, is_attempt, is_for_stop, error) != CAIRN_OK) {
        return error->status;
    }
    if (!is_attempt) {
        return CAIRN_OK;
    }
    own.is_on_trial = own.has_met[CAIRN_CONNECTION_CLOSED];
    return closes ? cairn_closed_mark(c->process->dir, c->process->run, c->saved.position.attempt, error) : CAIRN_OK;
}

cairn_status connections_capture(companion *c, cairn_tree_externals externals, cairn_tree_image **image,
                                 cairn_error *error)
{
    const bool is_attempt = image != NULL;
    const bool is_for_stop = is_attempt && cairn_captured_is_last(c->process);

    memset(own.has_met, 0, sizeof own.has_met);
    own.has_met_unreplaced = cairn_closed_review(cairn_tree_connects(c->program.tree), error) != CAIRN_CLOSED_HARMLESS;
    if (own.has_met_unreplaced) {
        return error->status;
    }
    cairn_status status = cairn_tree_capture(c->program.tree, externals, image, error);

    if (status != CAIRN_OK) {
        return own.has_met[CAIRN_CONNECTION_BUSY] ? refuse_busy(is_for_stop, error) : status;
    }
    status = admit(c, is_attempt, is_for_stop, error);
    if (status != CAIRN_OK && is_attempt) {
        cairn_tree_image_free(*image);
        *image = NULL;
    }
    return status;
}

bool connections_may_change(void)
{
    return own.has_met[CAIRN_CONNECTION_BUSY] || own.has_met[CAIRN_CONNECTION_IDLE] || own.has_met_unreplaced;
}

/* ---------------------------------------------------------------- after a restore */

static bool find_failure(const program *p, cairn_error *why)
{
    const bool has_crashed = p->state == PROGRAM_KILLED && crash_is_signal(p->signal);
    const bool has_given_up = p->state == PROGRAM_FAILED && p->failure.is_own;
    const bool is_done = p->state == PROGRAM_DONE || p->state == PROGRAM_DONE_WITHOUT_MPI;

    switch (cairn_closed_review(cairn_tree_connects(p->tree), why)) {
    case CAIRN_CLOSED_MISREAD:
    case CAIRN_CLOSED_OVERDUE:
        return true;
    case CAIRN_CLOSED_UNREPLACED:
        return has_crashed || has_given_up || is_done;
    case CAIRN_CLOSED_HARMLESS:
        break;
    }
    if (!own.is_on_trial || !(has_crashed || (has_given_up && p->failure.status != 0))) {
        return false;
    }
    (void)cairn_fail(why, CAIRN_E_STATE, "the program has failed after %s",
                     cairn_config_is_set(CONFIG_HOOK) ? "its restore" : "its connections were closed");
    return true;
}

void connections_go_back(const companion *c, const cairn_error *why)
{
    cairn_error error;

    own.has_failed = true;
    if (!cairn_closed_has_failed(c->process->dir, c->process->run)) {
        cairn_notify(CAIRN_WARNING, "%s", why->text);
    }
    if (cairn_closed_mark_failure(c->process->dir, c->process->run, &error) != CAIRN_OK) {
        cairn_notify(CAIRN_ERROR, "%s", error.text);
    }
}

bool connections_judge(const companion *c)
{
    cairn_error why;

    if (c->is_ending || !find_failure(&c->program, &why)) {
        return false;
    }
    connections_go_back(c, &why);
    return true;
}

bool connections_have_failed(void)
{
    return own.has_failed;
}
