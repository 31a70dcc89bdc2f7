#include "extras/serve/http/listen.h"

#include "extras/serve/http/content.h"
#include "foundation/os/file.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define BACKLOG 512

typedef union socket_address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
    struct sockaddr_un local;
} socket_address;

static cairn_status listen_at(const socket_address *address, socklen_t bytes, const char *name, int *fd,
                              cairn_error *error)
{
    const int on = 1;

    *fd = socket(address->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (*fd >= 0 && setsockopt(*fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
        bind(*fd, &address->any, bytes) == 0 && listen(*fd, BACKLOG) == 0) {
        return CAIRN_OK;
    }
    cairn_close(fd);
    return cairn_fail(error, errno == EACCES ? CAIRN_E_ACCESS : CAIRN_E_IO, "%s: cannot listen: %s", name,
                      strerror(errno));
}

/* Returns the size of the address, or 0 if `host` is not a numeric one. */
static socklen_t parse_host(char *host, uint16_t port, socket_address *address)
{
    const size_t length = strlen(host);

    if (host[0] == '[' && host[length - 1] == ']') {
        host[length - 1] = '\0';
        address->v6 = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = htons(port)};
        return inet_pton(AF_INET6, host + 1, &address->v6.sin6_addr) == 1 ? sizeof address->v6 : 0;
    }
    address->v4 = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port)};
    return inet_pton(AF_INET, strcmp(host, "localhost") == 0 ? "127.0.0.1" : host, &address->v4.sin_addr) == 1
               ? sizeof address->v4
               : 0;
}

static cairn_status parse_address(const char *text, socket_address *address, socklen_t *bytes, cairn_error *error)
{
    const char *colon = strrchr(text, ':');
    char host[INET6_ADDRSTRLEN + 2];
    uint64_t port = 0;

    if (colon == NULL || !serve_parse_number(colon + 1, &port) || port > UINT16_MAX) {
        return cairn_fail(error, CAIRN_E_INVALID, "--listen %s: ADDRESS:PORT is needed, such as 127.0.0.1:8080", text);
    }
    const bool fits = snprintf(host, sizeof host, "%.*s", (int)(colon - text), text) < (int)sizeof host;

    *bytes = fits ? parse_host(host, (uint16_t)port, address) : 0;
    if (*bytes == 0) {
        return cairn_fail(error, CAIRN_E_INVALID, "--listen %s: the address must be numeric, such as 0.0.0.0 or [::1]",
                          text);
    }
    return CAIRN_OK;
}

cairn_status serve_check_address(const char *address, cairn_error *error)
{
    socket_address parsed;
    socklen_t bytes = 0;

    return parse_address(address, &parsed, &bytes, error);
}

cairn_status serve_listen_tcp(const char *address, int *fd, char url[SERVE_URL_BYTES], cairn_error *error)
{
    socket_address parsed = {.any.sa_family = AF_UNSPEC};
    socklen_t bytes = 0;
    char host[INET6_ADDRSTRLEN];
    char port[8];
    cairn_status status = parse_address(address, &parsed, &bytes, error);

    if (status == CAIRN_OK) {
        status = listen_at(&parsed, bytes, address, fd, error);
    }
    if (status == CAIRN_OK && getsockname(*fd, &parsed.any, &bytes) == 0 &&
        getnameinfo(&parsed.any, bytes, host, sizeof host, port, sizeof port, NI_NUMERICHOST | NI_NUMERICSERV) == 0) {
        (void)snprintf(url, SERVE_URL_BYTES, parsed.any.sa_family == AF_INET6 ? "http://[%s]:%s" : "http://%s:%s", host,
                       port);
    }
    return status;
}

cairn_status serve_listen_unix(const char *path, int *fd, cairn_error *error)
{
    socket_address address = {.local.sun_family = AF_UNIX};
    struct stat file;

    if (strlen(path) >= sizeof address.local.sun_path) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "%s: a socket's path is limited to %zu bytes; set another with --socket", path,
                          sizeof address.local.sun_path - 1);
    }
    memcpy(address.local.sun_path, path, strlen(path) + 1);

    int probe = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const bool in_use = connect(probe, &address.any, sizeof address.local) == 0;
    /* A file that is not a socket refuses connections too. */
    if (!in_use && errno == ECONNREFUSED && lstat(path, &file) == 0 && S_ISSOCK(file.st_mode)) {
        (void)unlink(path);
    }
    cairn_close(&probe);
    if (in_use) {
        return cairn_fail(error, CAIRN_E_BUSY, "%s: another server listens there; set another path with --socket",
                          path);
    }
    const mode_t mask = umask(0177);
    const cairn_status status = listen_at(&address, sizeof address.local, path, fd, error);
    (void)umask(mask);
    return status;
}
