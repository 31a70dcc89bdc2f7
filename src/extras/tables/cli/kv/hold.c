/* cairn kv lock, semaphore and elect, which hold something while a program runs or until standard
 * input ends; and notify and barrier.
 *
 * The fencing token is the guard, not this command: a holder that is paused or partitioned can lose
 * the lock without knowing. Its program is not killed then. What checks the token refuses it. */
#include "extras/tables/cli/kv/kv.h"

#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"

#include <errno.h>
#include <math.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#define RELEASE_SECONDS 5.0
#define EXIT_NOT_RUN    127
#define EXIT_SIGNAL     128

typedef struct holder {
    kv *k;
    const char *name;
    char key[CAIRN_KEY_MAX + 1];
    uint64_t token;
    int signals;       /* a signalfd */
    sigset_t old_mask; /* for the child */
    pid_t child;       /* 0: none is running */
    int code;          /* the child's exit status, or that for a signal */
    bool done;         /* it is time to let go */
} holder;

/* Signals to this command are meant for the child. Those of a terminal reach it by themselves. */
static void read_signals(holder *h)
{
    struct signalfd_siginfo info;
    int status;

    while (read(h->signals, &info, sizeof info) == (ssize_t)sizeof info) {
        if (info.ssi_signo != SIGCHLD && h->child == 0) {
            h->code = h->token == 0 ? EXIT_SIGNAL + (int)info.ssi_signo : h->code;
            h->done = true;
        } else if (info.ssi_signo != SIGCHLD && info.ssi_code != SI_KERNEL) {
            (void)kill(h->child, (int)info.ssi_signo);
        }
    }
    if (h->child > 0 && waitpid(h->child, &status, WNOHANG) == h->child) {
        h->code = WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_SIGNAL + WTERMSIG(status);
        h->child = 0;
        h->done = true;
    }
}

static int acquire(holder *h, const cairn_question *request)
{
    kv *k = h->k;
    struct pollfd signals = {.fd = h->signals, .events = POLLIN};
    cairn_reply reply;

    if (cairn_client_open_session(&k->client, k->options.ttl, &k->error) != CAIRN_OK ||
        cairn_client_submit(&k->client, 0, request, &k->error) != CAIRN_OK) {
        return kv_fail(k, h->name);
    }
    while (!h->done) {
        const cairn_status status = cairn_client_next(&k->client, k->client.deadline, &signals, 1, &reply, &k->error);

        if (status == CAIRN_E_AGAIN) {
            read_signals(h);
        } else if (status == CAIRN_E_TIMEOUT) {
            return kv_report(CAIRN_EXIT_AGAIN, "%s: not granted within %g s", h->name, k->options.timeout);
        } else if (status != CAIRN_OK || cairn_client_check(&k->client, &reply, &k->error) != CAIRN_OK) {
            return kv_fail(k, h->name);
        } else {
            h->token = reply.response.number;
            break;
        }
    }
    return h->code;
}

/* Returns true if it was still held, and so had been held all the time. */
static bool release(const holder *h)
{
    const cairn_question request = {.op = CAIRN_OP_UNLOCK, .key = h->key, .number = h->token};
    kv *k = h->k;
    cairn_response response;

    if (k->client.expired) { /* that has been reported */
        return false;
    }
    cairn_client_set_timeout(&k->client, RELEASE_SECONDS);
    if (cairn_client_call(&k->client, &request, &response, &k->error) != CAIRN_OK) {
        (void)kv_fail(k, h->name);
        return false;
    }
    return true;
}

/* Acquires "cairn/KIND/NAME" by `request`, calls `use`, and releases it. */
static int hold(kv *k, const char *kind, cairn_question request, int (*use)(holder *h))
{
    holder h = {.k = k, .name = k->options.operands[0]};
    sigset_t mask;

    if ((size_t)snprintf(h.key, sizeof h.key, "cairn/%s/%s", kind, h.name) >= sizeof h.key) {
        return cairn_cli_usage_error("kv", "%s: the name is too long", h.name);
    }
    (void)sigemptyset(&mask);
    (void)sigaddset(&mask, SIGINT);
    (void)sigaddset(&mask, SIGTERM);
    (void)sigaddset(&mask, SIGHUP);
    (void)sigaddset(&mask, SIGCHLD);
    (void)sigprocmask(SIG_BLOCK, &mask, &h.old_mask);
    h.signals = signalfd(-1, &mask, SFD_CLOEXEC | SFD_NONBLOCK);
    request.key = h.key;
    int code = h.signals >= 0 ? acquire(&h, &request) : kv_report(CAIRN_EXIT_IO, "signalfd: %s", strerror(errno));

    if (code == CAIRN_EXIT_OK) {
        code = use(&h);
        code = release(&h) ? code : CAIRN_EXIT_AGAIN;
    }
    cairn_close(&h.signals);
    return code;
}

/* --- While it is held --- */

static int start_child(holder *h)
{
    const cairn_child child = {.argv = (const char *const *)h->k->options.child, .blocked = &h->old_mask};

    cairn_config_set_number(CONFIG_LOCK_TOKEN, h->token);
    return cairn_child_start(&child, &h->child, &h->k->error) == CAIRN_OK
               ? CAIRN_EXIT_OK
               : kv_report(EXIT_NOT_RUN, "%s", h->k->error.text);
}

static int print_token(const holder *h)
{
    if (h->k->options.json) {
        json_t *object = json_object();

        kv_json_text(object, "name", h->name);
        kv_json_number(object, "token", h->token);
        kv_json_number(object, "session", h->k->client.session.id);
        return kv_print_json(object, CAIRN_EXIT_OK);
    }
    printf("%" PRIu64 "\n", h->token);
    return kv_flush(CAIRN_EXIT_OK);
}

static bool has_input_ended(void)
{
    char ignored[4096];
    const ssize_t got = read(STDIN_FILENO, ignored, sizeof ignored);

    return got == 0 || (got < 0 && errno != EINTR && errno != EAGAIN);
}

/* Keeps the session alive until the child ends; without one, until standard input ends or a signal. */
static int wait_until_done(holder *h)
{
    cairn_client *client = &h->k->client;
    const bool has_child = h->k->options.child != NULL;
    const char *remark = has_child ? "; the command continues" : "";
    struct pollfd events[] = {{.fd = h->signals, .events = POLLIN}, {.fd = STDIN_FILENO, .events = POLLIN}};
    bool warned = false;
    bool lost = false;
    const int code = has_child ? start_child(h) : print_token(h);

    while (code == CAIRN_EXIT_OK && !h->done && !lost) {
        const double may_expire_at = warned ? INFINITY : client->session.renewed + client->session.ttl;
        cairn_reply reply;
        const cairn_status status =
            cairn_client_next(client, may_expire_at, events, has_child ? 1 : 2, &reply, &h->k->error);

        if (status == CAIRN_E_AGAIN) {
            read_signals(h);
            h->done = h->done || (events[1].revents != 0 && has_input_ended());
        } else if (status != CAIRN_E_TIMEOUT) {
            lost = true;
            (void)kv_report(0, "%s: %s: the lock is lost%s", h->name,
                            client->expired ? "the session has expired" : h->k->error.text, remark);
        } else if (cairn_monotonic() >= client->session.renewed + client->session.ttl) {
            warned = true;
            (void)kv_report(0, "%s: no contact with the job for %g s: the lock may be lost%s", h->name,
                            client->session.ttl, remark);
        }
    }
    while (h->child > 0) {
        (void)poll(events, 1, -1);
        read_signals(h);
    }
    return code == CAIRN_EXIT_OK ? h->code : code;
}

static int notify_all(holder *h)
{
    kv *k = h->k;
    const char *condition = k->options.operands[1];
    const cairn_question request = {
        .op = CAIRN_OP_NOTIFY, .key = h->key, .value = condition, .bytes = strlen(condition)};
    cairn_response response;

    if (cairn_client_call(&k->client, &request, &response, &k->error) != CAIRN_OK) {
        return kv_fail(k, h->name);
    }
    if (k->options.json) {
        return kv_print_json(json_pack("{s:I}", "woken", (json_int_t)response.number), CAIRN_EXIT_OK);
    }
    printf("%" PRIu64 "\n", response.number);
    return kv_flush(CAIRN_EXIT_OK);
}

/* --- The commands --- */

/* The lock's value names its holder, for those who read the key. */
int kv_lock(kv *k)
{
    char host[CAIRN_HOST_NAME_BYTES];
    char value[100];

    (void)snprintf(value, sizeof value, "process %d on %s", (int)getpid(), cairn_host_name(host));
    return hold(k, "lock", (cairn_question){.op = CAIRN_OP_LOCK, .value = value, .bytes = strlen(value)},
                wait_until_done);
}

int kv_semaphore(kv *k)
{
    cairn_question request = {.op = CAIRN_OP_SEMAPHORE};

    if (!cairn_cli_number(k->options.operands[1], CAIRN_PERMITS_MAX, &request.number)) {
        return cairn_cli_usage_error("kv", "semaphore: the number of permits must be from 1 to %d, not '%s'",
                                     CAIRN_PERMITS_MAX, k->options.operands[1]);
    }
    return hold(k, "semaphore", request, wait_until_done);
}

int kv_elect(kv *k)
{
    const char *value = k->options.operands[1];

    if (strlen(value) > CAIRN_VALUE_MAX) {
        return cairn_cli_usage_error("kv", "the value is longer than %d bytes", CAIRN_VALUE_MAX);
    }
    return hold(k, "election", (cairn_question){.op = CAIRN_OP_LOCK, .value = value, .bytes = strlen(value)},
                wait_until_done);
}

int kv_notify(kv *k)
{
    if (k->options.operands[1][0] == '\0') {
        return cairn_cli_usage_error("kv", "notify: the condition is empty");
    }
    return hold(k, "lock", (cairn_question){.op = CAIRN_OP_LOCK}, notify_all);
}

int kv_barrier(kv *k)
{
    cairn_question request = {.op = CAIRN_OP_BARRIER, .key = k->options.operands[0]};
    cairn_response response;

    if (!cairn_cli_number(k->options.operands[1], UINT32_MAX, &request.number)) {
        return cairn_cli_usage_error("kv", "barrier: the number of clients must be at least 1, not '%s'",
                                     k->options.operands[1]);
    }
    if (cairn_client_open_session(&k->client, k->options.ttl, &k->error) != CAIRN_OK) {
        return kv_fail(k, request.key);
    }
    const cairn_status status = cairn_client_call(&k->client, &request, &response, &k->error);

    if (status == CAIRN_E_TIMEOUT) {
        return kv_report(CAIRN_EXIT_AGAIN, "%s: fewer than %" PRIu64 " client%s reached the barrier within %g s",
                         request.key, request.number, cairn_plural(request.number), k->options.timeout);
    }
    return status == CAIRN_OK ? CAIRN_EXIT_OK : kv_fail(k, request.key);
}
