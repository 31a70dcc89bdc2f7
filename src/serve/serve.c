/* The server begins, and ends at a signal. */
#include "serve/serve.h"

#include "serve/jobs/known.h"
#include "serve/parts.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define HOSTS_MAX 32

/* "127.0.0.1:8080", "[::1]:0". */
static cairn_status address_of(const char *text, struct sockaddr_storage *address, socklen_t *bytes, cairn_error *error)
{
    struct sockaddr_in *four = (struct sockaddr_in *)address;
    struct sockaddr_in6 *six = (struct sockaddr_in6 *)address;
    const char *colon = strrchr(text, ':');
    char host[64] = "";
    uint64_t port = 0;

    memset(address, 0, sizeof *address);
    if (colon == NULL || !serve_number(colon + 1, strlen(colon + 1), &port) || port > UINT16_MAX) {
        return cairn_fail(error, CAIRN_E_INVALID, "--listen %s: ADDRESS:PORT is needed, such as 127.0.0.1:8080", text);
    }
    (void)snprintf(host, sizeof host, "%.*s", (int)(colon - text), text);
    if (host[0] == '[' && host[strlen(host) - 1] == ']') {
        host[strlen(host) - 1] = '\0';
        six->sin6_family = AF_INET6;
        six->sin6_port = htons((uint16_t)port);
        *bytes = sizeof *six;
        if (inet_pton(AF_INET6, host + 1, &six->sin6_addr) == 1) {
            return CAIRN_OK;
        }
    }
    four->sin_family = AF_INET;
    four->sin_port = htons((uint16_t)port);
    *bytes = sizeof *four;
    if (inet_pton(AF_INET, strcmp(host, "localhost") == 0 ? "127.0.0.1" : host, &four->sin_addr) == 1) {
        return CAIRN_OK;
    }
    return cairn_fail(error, CAIRN_E_INVALID, "--listen %s: %s is no address of numbers", text, host);
}

static cairn_status listen_at(const struct sockaddr *address, socklen_t bytes, const char *name, int *out,
                              cairn_error *error)
{
    int fd = socket(address->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    const int on = 1;

    if (fd >= 0 && address->sa_family != AF_UNIX) {
        (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    }
    if (fd < 0 || bind(fd, address, bytes) != 0 || listen(fd, 512) != 0) {
        int failed = errno;

        if (fd >= 0) {
            (void)close(fd);
        }
        return cairn_fail(error, failed == EACCES ? CAIRN_E_ACCESS : CAIRN_E_IO, "%s: cannot listen: %s", name,
                          strerror(failed));
    }
    *out = fd;
    return CAIRN_OK;
}

/* The Unix socket is its user's alone. One that a killed server has left is taken over. */
static cairn_status listen_local(const char *path, int *out, cairn_error *error)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    mode_t mask;
    int probe;
    cairn_status status;

    if (strlen(path) >= sizeof address.sun_path) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: too long for a socket (%zu bytes); --socket sets another", path,
                          sizeof address.sun_path - 1);
    }
    memcpy(address.sun_path, path, strlen(path) + 1);
    probe = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (probe >= 0 && connect(probe, (const struct sockaddr *)&address, sizeof address) == 0) {
        (void)close(probe);
        return cairn_fail(error, CAIRN_E_BUSY, "%s: another server listens there; --socket sets another path", path);
    }
    if (probe >= 0 && errno == ECONNREFUSED) {
        (void)unlink(path);
    }
    if (probe >= 0) {
        (void)close(probe);
    }
    mask = umask(0177);
    status = listen_at((const struct sockaddr *)&address, sizeof address, path, out, error);
    (void)umask(mask);
    return status;
}

static void say_address(int fd)
{
    struct sockaddr_storage address = {.ss_family = AF_UNSPEC};
    socklen_t bytes = sizeof address;
    char host[INET6_ADDRSTRLEN] = "";
    char port[8] = "";

    if (getsockname(fd, (struct sockaddr *)&address, &bytes) == 0 &&
        getnameinfo((struct sockaddr *)&address, bytes, host, sizeof host, port, sizeof port,
                    NI_NUMERICHOST | NI_NUMERICSERV) == 0) {
        printf(address.ss_family == AF_INET6 ? "http://[%s]:%s%s\n" : "http://%s:%s%s\n", host, port, SERVE_ROOT);
    }
}

/* Those of --hosts, and loopback. */
static void read_hosts(char *text, const char *hosts[HOSTS_MAX + 1])
{
    static const char *const own[] = {"localhost", "127.0.0.1", "[::1]"};
    size_t count = 0;
    char *rest = NULL;

    for (size_t i = 0; i < sizeof own / sizeof own[0]; i++) {
        hosts[count++] = own[i];
    }
    for (char *host = strtok_r(text, ",", &rest); host != NULL && count < HOSTS_MAX;
         host = strtok_r(NULL, ",", &rest)) {
        hosts[count++] = host;
    }
    hosts[count] = NULL;
}

/* What nobody would notice but by answers of 404. */
static cairn_status check(const serve_options *options, cairn_error *error)
{
    if (options->prefix != NULL && options->prefix[0] != '/') {
        return cairn_fail(error, CAIRN_E_INVALID, "--prefix %s: it begins with a slash, as in /cairn", options->prefix);
    }
    if (options->programs != NULL && access(options->programs, R_OK | X_OK) != 0) {
        return cairn_fail(error, CAIRN_E_INVALID, "--programs %s: %s", options->programs, strerror(errno));
    }
    return CAIRN_OK;
}

static cairn_status open_all(serve_server *server, serve_front *fronts[2], int fds[2], const char *path,
                             cairn_error *error)
{
    const serve_options *options = server->options;
    struct sockaddr_storage address;
    char tokens[5000];
    socklen_t bytes = 0;
    cairn_status status = check(options, error);

    if (status == CAIRN_OK && options->listen != NULL) {
        status = address_of(options->listen, &address, &bytes, error);
    }
    if (status == CAIRN_OK && access(server->dir, R_OK | X_OK) != 0) {
        status = cairn_fail(error, errno == ENOENT ? CAIRN_E_NOT_FOUND : CAIRN_E_ACCESS, "%s: %s", server->dir,
                            strerror(errno));
    }
    (void)snprintf(tokens, sizeof tokens, "%s/serve.tokens", server->dir);
    if (status == CAIRN_OK) {
        status = serve_tokens_open(&server->tokens, options->tokens == NULL ? tokens : options->tokens,
                                   options->tokens == NULL, error);
    }
    if (status == CAIRN_OK) {
        status = listen_local(path, &fds[0], error);
    }
    if (status == CAIRN_OK) {
        status = serve_front_open(&fronts[0], server, fds[0], true, error);
    }
    if (status == CAIRN_OK && options->listen != NULL) {
        status = listen_at((const struct sockaddr *)&address, bytes, options->listen, &fds[1], error);
        if (status == CAIRN_OK) {
            status = serve_front_open(&fronts[1], server, fds[1], false, error);
        }
        if (status == CAIRN_OK) {
            say_address(fds[1]);
        }
    }
    return status;
}

int serve_until_stopped(const serve_options *options)
{
    const char *hosts[HOSTS_MAX + 1];
    serve_server server = {.options = options, .hosts = hosts, .routes = serve_routes};
    serve_front *fronts[2] = {NULL, NULL};
    int fds[2] = {-1, -1};
    char path[5000];
    char *names = NULL;
    cairn_error error = {.text = ""};
    cairn_status status = CAIRN_OK;
    sigset_t ends;
    int signal = 0;

    (void)sigemptyset(&ends);
    (void)sigaddset(&ends, SIGINT);
    (void)sigaddset(&ends, SIGTERM);
    (void)sigprocmask(SIG_BLOCK, &ends, NULL); /* the threads have it, too */
    if (snprintf(server.dir, sizeof server.dir, "%s", options->dir) >= (int)sizeof server.dir) {
        fprintf(stderr, "cairn: serve: --dir: a path of more than %zu bytes\n", sizeof server.dir - 1);
        return CAIRN_EXIT_USAGE;
    }
    (void)snprintf(path, sizeof path, "%s", options->socket != NULL ? options->socket : "");
    if (options->socket == NULL) {
        (void)snprintf(path, sizeof path, "%s/serve.sock", options->dir);
    }
    names = strdup(options->hosts == NULL ? "" : options->hosts);
    server.links = serve_links_new();
    server.work = serve_work_new();
    server.known = serve_known_new();
    if (names == NULL || server.links == NULL || server.work == NULL || server.known == NULL) {
        status = cairn_fail(&error, CAIRN_E_NOMEM, "no memory");
    } else {
        read_hosts(names, hosts);
        status = open_all(&server, fronts, fds, path, &error);
    }
    if (status == CAIRN_OK) {
        printf("%s\n", path);
        (void)fflush(stdout);
        (void)sigwait(&ends, &signal);
    } else {
        fprintf(stderr, "cairn: serve: %s\n", error.text);
    }
    if (server.links != NULL) {
        serve_links_stop(server.links);
    }
    serve_tunnels_end();
    if (server.work != NULL) {
        serve_work_stop(server.work);
    }
    serve_front_close(fronts[0]);
    serve_front_close(fronts[1]);
    if (server.work != NULL) {
        serve_work_free(server.work);
    }
    if (server.links != NULL) {
        serve_links_free(server.links);
    }
    serve_known_free(server.known);
    serve_tokens_close(server.tokens);
    if (fds[0] >= 0) {
        (void)unlink(path);
    }
    free(names);
    return status == CAIRN_E_INVALID ? CAIRN_EXIT_USAGE : cairn_exit_code(status);
}
