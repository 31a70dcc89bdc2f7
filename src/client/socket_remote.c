#include "client/socket_remote.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#define SCHEME       "http://"
#define ROOT         "/v1"
#define WAIT_SECONDS 10
#define HEAD_MAX     4096u
#define PART_BYTES   16384u

typedef struct place {
    char host[256], port[8];
    char prefix[512];
    char store[64]; /* "/jobs/ID", of a job beside the one whose folder is served; or "" */
} place;

bool cairn_remote_is_url(const char *text)
{
    return strncmp(text, SCHEME, strlen(SCHEME)) == 0 || strncmp(text, "https://", strlen("https://")) == 0;
}

static bool parse(const char *url, place *to, char *trouble, size_t bytes)
{
    const char *host = url + strlen(SCHEME);
    size_t length = strcspn(host, "/");
    size_t name = host[0] == '[' ? strcspn(host, "]") + 1 : strcspn(host, ":/");
    size_t path = strlen(host + length);

    if (strncmp(url, SCHEME, strlen(SCHEME)) != 0) {
        (void)snprintf(trouble, bytes, "only http:// is spoken here: reach another host through `ssh -L`");
        return false;
    }
    if (name == 0 || name >= sizeof to->host || length - (name < length ? name : length) > sizeof to->port ||
        path >= sizeof to->prefix) {
        (void)snprintf(trouble, bytes, "no address: http://HOST:PORT is one");
        return false;
    }
    (void)snprintf(to->port, sizeof to->port, "%.*s", name < length ? (int)(length - name - 1) : 2,
                   name < length ? host + name + 1 : "80");
    if (host[0] == '[') {
        (void)snprintf(to->host, sizeof to->host, "%.*s", (int)name - 2, host + 1);
    } else {
        (void)snprintf(to->host, sizeof to->host, "%.*s", (int)name, host);
    }
    while (path > 0 && host[length + path - 1] == '/') {
        path--;
    }
    (void)snprintf(to->prefix, sizeof to->prefix, "%.*s", (int)path, host + length);
    char *job = strstr(to->prefix, ROOT "/jobs/");
    (void)snprintf(to->store, sizeof to->store, "%s", job == NULL ? "" : job + strlen(ROOT));
    path = job == NULL ? path : (size_t)(job - to->prefix) + strlen(ROOT);
    if (path >= strlen(ROOT) && strncmp(host + length + path - strlen(ROOT), ROOT, strlen(ROOT)) == 0) {
        path -= strlen(ROOT);
    }
    (void)snprintf(to->prefix, sizeof to->prefix, "%.*s", (int)path, host + length);
    return true;
}

static int reach(const place *to, char *trouble, size_t bytes)
{
    const struct addrinfo wanted = {.ai_socktype = SOCK_STREAM};
    const struct timeval wait = {.tv_sec = WAIT_SECONDS};
    const int on = 1;
    struct addrinfo *all = NULL;
    int fd = -1;
    int failed = getaddrinfo(to->host, to->port, &wanted, &all);

    if (failed != 0) {
        (void)snprintf(trouble, bytes, "%s: %s", to->host, gai_strerror(failed));
        return -1;
    }
    for (const struct addrinfo *one = all; one != NULL && fd < 0; one = one->ai_next) {
        fd = socket(one->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd >= 0) {
            (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait);
            (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &wait, sizeof wait);
            (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
            if (connect(fd, one->ai_addr, one->ai_addrlen) != 0) {
                (void)snprintf(trouble, bytes, "%s: %s", to->host, strerror(errno));
                (void)close(fd);
                fd = -1;
            }
        }
    }
    freeaddrinfo(all);
    return fd;
}

static bool send_head(int fd, const place *to, const char *method, const char *path, const char *more)
{
    const char *token = getenv(CAIRN_ENV_TOKEN);
    char head[HEAD_MAX];
    int length =
        snprintf(head, sizeof head, "%s %s" ROOT "%s%s HTTP/1.1\r\nHost: %s\r\n%s%s%s%sContent-Length: 0\r\n\r\n",
                 method, to->prefix, to->store, path, to->host, token == NULL ? "" : "Authorization: Bearer ",
                 token == NULL ? "" : token, token == NULL ? "" : "\r\n", more);

    return length > 0 && (size_t)length < sizeof head && send(fd, head, (size_t)length, MSG_NOSIGNAL) == length;
}

/* The head of the answer, byte by byte, so that what follows stays for others. 0: it did not come. */
static unsigned read_head(int fd)
{
    char head[HEAD_MAX] = "";
    size_t length = 0;
    unsigned status = 0;

    while (length + 1 < sizeof head && strstr(head + (length > 4 ? length - 4 : 0), "\r\n\r\n") == NULL) {
        if (recv(fd, head + length, 1, 0) != 1) {
            return 0;
        }
        head[++length] = '\0';
    }
    return sscanf(head, "HTTP/1.%*1[01] %3u", &status) == 1 ? status : 0;
}

int cairn_remote_connect(const char *url, char *trouble, size_t bytes, bool *final)
{
    place to;
    int fd = -1;
    unsigned status = 0;

    *final = !parse(url, &to, trouble, bytes);
    if (!*final) {
        fd = reach(&to, trouble, bytes);
    }
    if (fd < 0) {
        return -1;
    }
    if (send_head(fd, &to, "GET", "/socket", "Connection: Upgrade\r\nUpgrade: cairn\r\n")) {
        status = read_head(fd);
    }
    if (status == 101 && fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | O_NONBLOCK) == 0) {
        return fd;
    }
    *final = status == 401 || status == 403 || status == 404 || status == 400;
    (void)snprintf(trouble, bytes, "%s",
                   status == 0                            ? "it does not answer"
                   : status == 401 || status == 403       ? "it wants a token with the right `write`: set CAIRN_TOKEN"
                   : status == 404 && to.store[0] != '\0' ? "the server has no such job"
                   : status == 503                        ? "no job is running there"
                                                          : "no `cairn serve` answers there");
    (void)close(fd);
    return -1;
}

unsigned cairn_remote_ask(const char *url, const char *method, const char *path, cairn_pack *answer, char *trouble,
                          size_t bytes)
{
    place to;
    int fd = parse(url, &to, trouble, bytes) ? reach(&to, trouble, bytes) : -1;
    unsigned status = 0;
    ssize_t got = 0;

    if (fd < 0) {
        return 0;
    }
    if (send_head(fd, &to, method, path, "Connection: close\r\n")) {
        status = read_head(fd);
    }
    do {
        uint8_t *at = cairn_pack_room(answer, PART_BYTES);

        got = at == NULL || status == 0 ? 0 : recv(fd, at, PART_BYTES, 0);
        answer->bytes -= at == NULL ? 0 : PART_BYTES - (size_t)(got > 0 ? got : 0);
    } while (got > 0);
    cairn_pack_u8(answer, 0);
    (void)close(fd);
    if (status == 0 || got < 0 || answer->failed) {
        (void)snprintf(trouble, bytes, "%s does not answer", to.host);
        return 0;
    }
    if (status == 401 || status == 403) {
        (void)snprintf(trouble, bytes, "it wants a token with more rights: set CAIRN_TOKEN");
        return 0;
    }
    return status;
}
