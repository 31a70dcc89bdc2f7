/* Starting the server, its event loop, and shutting it down. */
#include "extras/serve/serve.h"

#include "extras/serve/http/daemon.h"
#include "extras/serve/http/listen.h"
#include "extras/serve/http/peer.h"
#include "extras/serve/http/response.h"
#include "extras/serve/http/stream.h"
#include "extras/serve/http/workers.h"
#include "extras/serve/jobs/cache.h"
#include "extras/serve/kv/links.h"
#include "extras/serve/kv/tunnel.h"
#include "extras/serve/routes.h"
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <limits.h>
#include <math.h>
#include <signal.h>
#include <stdio.h>
#include <sys/signalfd.h>
#include <unistd.h>

#define EVENTS_MAX    64
#define FLUSH_SECONDS 1.0 /* for sending the last responses at shutdown */

typedef struct event_loop {
    serve_server server;
    serve_job_cache job_cache;
    serve_daemon local, tcp;
    char socket[CAIRN_PATH_BYTES]; /* "": not created */
    char url[SERVE_URL_BYTES];     /* "": no TCP */
    char key[SERVE_KEY_BYTES];     /* "": no address signs in */
    int signals;
    bool signalled;
    bool tunnels_ready;
} event_loop;

/* ---------------------------------------------------------------- the loop */

static double next_due(const event_loop *loop)
{
    const double http = fmin(serve_daemon_due(&loop->local), serve_daemon_due(&loop->tcp));

    return loop->tunnels_ready ? 0.0 : fmin(http, serve_links_due(loop->server.links));
}

/* The links come last, so that the requests of all clients go to a job in one write. */
static void run_once(event_loop *loop, double deadline)
{
    serve_server *server = &loop->server;
    struct epoll_event events[EVENTS_MAX];
    const int count = epoll_wait(server->epoll, events, EVENTS_MAX, cairn_ms_until(deadline));
    const double now = cairn_monotonic();

    for (int i = 0; i < count; i++) {
        *(bool *)events[i].data.ptr = true;
    }
    serve_workers_progress(server);
    serve_streams_progress(server, now);
    serve_daemon_progress(&loop->local, now);
    serve_daemon_progress(&loop->tcp, now);
    loop->tunnels_ready = serve_tunnels_progress(server);
    serve_links_progress(server->links, now);
}

/* Requests that wait for a job get a 503, streams and tunnels end, and the workers finish their
 * tasks. After that no connection is suspended, as libmicrohttpd requires before it stops. */
static void drain(event_loop *loop)
{
    serve_server *server = &loop->server;

    server->stopping = true;
    serve_unwatch(server, loop->signals);
    serve_links_close(server->links);
    run_once(loop, 0.0);
    while (serve_workers_busy(server)) {
        run_once(loop, next_due(loop));
    }
    const double deadline = cairn_monotonic() + FLUSH_SECONDS;
    do {
        run_once(loop, 0.0);
    } while (next_due(loop) <= cairn_monotonic() && cairn_monotonic() < deadline);
}

/* ---------------------------------------------------------------- starting */

/* A wrong prefix or directory would otherwise show only as responses of 404. */
static cairn_status check_options(const serve_options *options, cairn_error *error)
{
    if (options->prefix != NULL && options->prefix[0] != '/') {
        return cairn_fail(error, CAIRN_E_INVALID, "--prefix %s: must start with a slash, as in /cairn",
                          options->prefix);
    }
    if (options->programs != NULL && access(options->programs, R_OK | X_OK) != 0) {
        return cairn_fail(error, CAIRN_E_INVALID, "--programs %s: %s", options->programs, strerror(errno));
    }
    if (options->listen != NULL && serve_check_address(options->listen, error) != CAIRN_OK) {
        return CAIRN_E_INVALID;
    }
    if (cairn_rundir_check_reader(options->dir, error) != CAIRN_OK) {
        return CAIRN_E_ACCESS;
    }
    if (access(options->dir, R_OK | X_OK) != 0) {
        return cairn_fail(error,
                          errno == ENAMETOOLONG ? CAIRN_E_INVALID
                          : errno == ENOENT     ? CAIRN_E_NOT_FOUND
                                                : CAIRN_E_ACCESS,
                          "%s: %s", options->dir, strerror(errno));
    }
    return CAIRN_OK;
}

/* The signals are blocked before any thread starts. SIGPIPE can come from sendfile. */
static cairn_status open_loop(event_loop *loop, cairn_error *error)
{
    serve_server *server = &loop->server;
    sigset_t signals;

    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, SIGINT);
    (void)sigaddset(&signals, SIGTERM);
    loop->signals = signalfd(-1, &signals, SFD_CLOEXEC);
    (void)sigaddset(&signals, SIGPIPE);
    (void)sigprocmask(SIG_BLOCK, &signals, NULL);
    server->epoll = epoll_create1(EPOLL_CLOEXEC);
    server->job_cache = &loop->job_cache;
    server->links = serve_links_new();
    if (loop->signals < 0 || server->epoll < 0 || server->links == NULL ||
        !serve_watch(server, loop->signals, EPOLLIN, &loop->signalled)) {
        return cairn_fail_errno(error, errno, "event loop", "create");
    }
    return serve_workers_start(server, error);
}

/* The path that an option gives, or else the default in DIR. A file of another user there would
 * keep the owner's server from starting. */
static cairn_status choose_path(char path[CAIRN_PATH_BYTES], const char *given, const char *dir,
                                cairn_rundir_entry entry, cairn_error *error)
{
    if (given != NULL) {
        return cairn_path_format(path, error, "%s", given);
    }
    const cairn_status status = cairn_rundir_check_owner(dir, error);

    return status == CAIRN_OK ? cairn_rundir_path(path, dir, entry, error) : status;
}

static cairn_status load_tokens(event_loop *loop, cairn_error *error)
{
    const serve_options *options = loop->server.options;
    char path[CAIRN_PATH_BYTES];
    const cairn_status status = choose_path(path, options->tokens, options->dir, RUNDIR_SERVE_TOKENS, error);

    return status == CAIRN_OK ? serve_tokens_load(&loop->server.tokens, path, options->tokens == NULL, error) : status;
}

static cairn_status listen_locally(event_loop *loop, cairn_error *error)
{
    const serve_options *options = loop->server.options;
    char path[CAIRN_PATH_BYTES];
    int listener = -1;
    cairn_status status = choose_path(path, options->socket, options->dir, RUNDIR_SERVE_SOCKET, error);

    if (status == CAIRN_OK && (status = serve_listen_unix(path, &listener, error)) == CAIRN_OK) {
        memcpy(loop->socket, path, sizeof path);
        status = serve_daemon_start(&loop->local, &loop->server, listener, true, serve_dispatch, error);
    }
    return status;
}

/* The web UI needs neither the default tokens nor the default socket. So it also shows a DIR that is
 * read-only, has a long path or has another server. */
static cairn_status tolerate(const serve_options *options, const char *given, cairn_status status,
                             const cairn_error *error)
{
    if (status == CAIRN_OK || !options->signs_in || options->is_scripted || given != NULL) {
        return status;
    }
    (void)fprintf(stderr, "cairn: serve: %s; continuing without it\n", error->text);
    return CAIRN_OK;
}

static cairn_status start(event_loop *loop, cairn_error *error)
{
    serve_server *server = &loop->server;
    const serve_options *options = server->options;
    int listener = -1;
    cairn_status status = open_loop(loop, error);

    if (status == CAIRN_OK) {
        status = tolerate(options, options->tokens, load_tokens(loop, error), error);
    }
    if (status == CAIRN_OK) {
        status = tolerate(options, options->socket, listen_locally(loop, error), error);
    }
    if (status == CAIRN_OK && options->listen != NULL &&
        (status = serve_listen_tcp(options->listen, &listener, loop->url, error)) == CAIRN_OK) {
        status = serve_daemon_start(&loop->tcp, server, listener, false, serve_dispatch, error);
    }
    if (status == CAIRN_OK && options->signs_in) {
        status = serve_tokens_add_key(&server->tokens, loop->key, error);
        /* A proxy of the same user would connect on behalf of anybody. */
        if (options->hosts != NULL || options->prefix != NULL || !serve_peers_are_known(listener)) {
            loop->key[0] = '\0';
        }
    }
    return status;
}

/* The key is in the fragment, which a browser sends neither to a server nor as a Referer. */
static void print_addresses(const event_loop *loop)
{
    const serve_options *options = loop->server.options;
    const bool has_key = loop->key[0] != '\0';
    char host[CAIRN_HOST_NAME_BYTES];

    if (options->signs_in) {
        const char *port = strrchr(loop->url, ':') + 1;

        (void)fprintf(stderr, "cairn: serve: serving %s until Ctrl-C; open the address below%s\n", options->dir,
                      has_key ? "" : ", and sign in with a bearer token");
        (void)fprintf(stderr, "cairn: serve: on another computer, first run: ssh -N -L %s:%s %s\n", port,
                      loop->url + strlen("http://"), cairn_host_name(host));
        (void)fprintf(options->is_scripted ? stderr : stdout, "%s/%s%s\n", loop->url, has_key ? "#token=" : "",
                      loop->key);
    } else if (loop->url[0] != '\0') {
        printf("%s" SERVE_API "\n", loop->url);
    }
    if (loop->socket[0] != '\0') {
        printf("%s\n", loop->socket);
    }
    (void)fflush(stdout);
}

cairn_status serve_until_stopped(const serve_options *options, cairn_error *error)
{
    event_loop loop = {.server = {.options = options, .routes = serve_routes, .epoll = -1}, .signals = -1};
    char real_dir[PATH_MAX];
    cairn_status status = check_options(options, error);

    loop.server.name = cairn_path_base(realpath(options->dir, real_dir) != NULL ? real_dir : options->dir);
    if (status == CAIRN_OK) {
        status = start(&loop, error);
    }
    if (status == CAIRN_OK) {
        print_addresses(&loop);
        while (!loop.signalled) {
            run_once(&loop, next_due(&loop));
        }
        drain(&loop);
    }
    if (loop.socket[0] != '\0') {
        (void)unlink(loop.socket);
    }
    serve_daemon_stop(&loop.local);
    serve_daemon_stop(&loop.tcp);
    serve_workers_free(&loop.server);
    serve_job_cache_clear(&loop.job_cache);
    free(loop.server.links);
    free(loop.server.tokens);
    cairn_close(&loop.server.epoll);
    cairn_close(&loop.signals);
    return status;
}
