/* Records the program's conversations with the outside. The journal's thread holds each connect and
 * accept until that is done, so it covers any program, and outlasts a kill of the whole job. */
#include "transparent/companion/connections/connections.h"

#include "foundation/os/proc.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/conversations.h"
#include "foundation/scheduler/scheduler.h"
#include "transparent/companion/connections/parts.h"
#include "transparent/companion/native.h"
#include "transparent/image/descriptors/sockets/closed.h"

#include <unistd.h>

#define QUIET_SECONDS 1.0 /* one call often follows another */

/* Of the present life of the program. */
static struct {
    pthread_mutex_t mutex; /* for this paragraph */
    uint64_t attempt;      /* of the last cut */
    bool has_record;
    _Atomic uint64_t recorded; /* the attempt of this rank's newest record */

    atomic_bool is_talking;
    _Atomic double called_at; /* 0: a capture has followed the last call */
} own = {.mutex = PTHREAD_MUTEX_INITIALIZER};

void talk_begin(uint64_t attempt)
{
    own.attempt = attempt;
    own.has_record = false;
    own.is_talking = false;
    own.called_at = 0;
}

void connections_cut(uint64_t attempt)
{
    (void)pthread_mutex_lock(&own.mutex);
    own.attempt = attempt;
    (void)pthread_mutex_unlock(&own.mutex);
}

/* ---------------------------------------------------------------- recording */

static cairn_status record(const cairn_process *p, const char *server, cairn_error *error)
{
    if (own.has_record && own.recorded == own.attempt) {
        return CAIRN_OK;
    }
    if (cairn_conversation_record(p->dir, p->run, own.attempt, server, error) != CAIRN_OK) {
        return error->status;
    }
    if (own.has_record && own.recorded < own.attempt) {
        cairn_conversation_forget(p->dir, p->run, own.recorded);
    }
    own.has_record = true;
    own.recorded = own.attempt;
    return CAIRN_OK;
}

cairn_status talk_record(const companion *c, const char *server, cairn_error *error)
{
    (void)pthread_mutex_lock(&own.mutex);
    const cairn_status status = record(c->process, server, error);
    (void)pthread_mutex_unlock(&own.mutex);
    return status;
}

static bool is_name_service(uint16_t port)
{
    enum { DNS = 53, KERBEROS = 88, PORTMAPPER = 111, LDAP = 389, LDAP_TLS = 636, DNS_TLS = 853 };

    return port == DNS || port == KERBEROS || port == PORTMAPPER || port == LDAP || port == LDAP_TLS || port == DNS_TLS;
}

bool talk_is_exempt(pid_t process, uint16_t port)
{
    char path[CAIRN_PATH_BYTES];

    return is_name_service(port) ||
           (cairn_proc_program(process, path) && cairn_scheduler_is_client(cairn_path_base(path)));
}

/* The hosts that a native launcher has reached have no companion, and would pass for outsiders. Its
 * rollback is refused in any case. */
static bool has_unknown_hosts(const companion *c)
{
    char gap[CAIRN_PATH_BYTES];

    return native_is_on() && access(cairn_journal_gap_path(c->journal, gap), F_OK) == 0;
}

static cairn_status begin_talk(const companion *c, const char *peer, cairn_error *error)
{
    own.is_talking = true;
    own.called_at = cairn_monotonic();
    return talk_record(c, peer, error);
}

cairn_status connections_before_connect(void *context, pid_t thread, const struct sockaddr *server, bool is_contact,
                                        cairn_error *error)
{
    const companion *const c = context;
    char name[CAIRN_SERVER_NAME_BYTES] = "";

    if (has_unknown_hosts(c)) {
        return CAIRN_OK;
    }
    if (server == NULL || (!is_contact && cairn_outside_has_server(thread, server, name, sizeof name))) {
        return begin_talk(c, name, error);
    }
    if (server->sa_family != AF_UNIX) { /* the port of IPv6 has the same offset */
        members_note_call(c->process->dir, ntohs(((const struct sockaddr_in *)(const void *)server)->sin_port));
    }
    return CAIRN_OK;
}

/* A further client changes nothing then, which spares a busy server the search for its owner. */
static bool is_talk_recorded(void)
{
    (void)pthread_mutex_lock(&own.mutex);
    const bool is_recorded = own.is_talking && own.has_record && own.recorded == own.attempt;
    (void)pthread_mutex_unlock(&own.mutex);
    return is_recorded;
}

cairn_status connections_before_accept(void *context, pid_t thread, uint64_t inode, cairn_error *error)
{
    const companion *const c = context;
    char name[CAIRN_SERVER_NAME_BYTES] = "";

    if (is_talk_recorded() || has_unknown_hosts(c) || !cairn_outside_has_client(thread, inode, name, sizeof name)) {
        return CAIRN_OK;
    }
    return begin_talk(c, name, error);
}

/* ---------------------------------------------------------------- the end of a conversation */

void talk_note_capture(bool is_silent)
{
    own.called_at = 0;
    if (is_silent) {
        own.is_talking = false;
    }
}

bool connections_is_talking(uint64_t *attempt)
{
    *attempt = own.recorded;
    return own.is_talking;
}

bool connections_want_look(void)
{
    const double called_at = own.called_at;

    return called_at > 0 && cairn_monotonic() > called_at + QUIET_SECONDS;
}

/* ---------------------------------------------------------------- a rollback */

cairn_status connections_check_rollback(const companion *c, uint64_t snapshot, cairn_error *error)
{
    const cairn_process *const p = c->process;

    if (cairn_config_flag(CONFIG_CLOSE_CONNECTIONS)) {
        return CAIRN_OK;
    }
    return cairn_conversations_check(p->dir, p->run, snapshot, c->is_step ? "the step" : "the job", error);
}
