/* The server that `cairn serve` is measured against: the simplest one that libmicrohttpd allows. It
 * is a process of its own, and sends the same response to every request. */
#ifndef CAIRN_TESTS_HTTP_SERVERS_H
#define CAIRN_TESTS_HTTP_SERVERS_H

#include "bench.h"

#include <arpa/inet.h>
#include <microhttpd.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define MANY  64
#define VALUE 256

static void die(const char *what)
{
    perror(what);
    exit(1);
}

static enum MHD_Result answer(void *context, struct MHD_Connection *connection, const char *path, const char *method,
                              const char *version, const char *data, size_t *bytes, void **own)
{
    static char value[VALUE];

    (void)context, (void)path, (void)method, (void)version, (void)data, (void)bytes;
    if (*own == NULL) {
        *own = value;
        return MHD_YES;
    }
    struct MHD_Response *response = MHD_create_response_from_buffer(VALUE, value, MHD_RESPMEM_PERSISTENT);
    (void)MHD_add_response_header(response, "ETag", "\"1\"");
    enum MHD_Result result = MHD_queue_response(connection, 200, response);
    MHD_destroy_response(response);
    return result;
}

static void serve_library(int listening)
{
    if (MHD_start_daemon(MHD_USE_EPOLL_INTERNAL_THREAD, 0, NULL, NULL, answer, NULL, MHD_OPTION_LISTEN_SOCKET,
                         listening, MHD_OPTION_END) == NULL) {
        die("libmicrohttpd");
    }
    for (;;) {
        (void)pause();
    }
}

static pid_t start_plain_server(struct sockaddr_in *address)
{
    socklen_t bytes = sizeof *address;
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    *address = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    if (bind(fd, (struct sockaddr *)address, bytes) != 0 || listen(fd, MANY) != 0 ||
        getsockname(fd, (struct sockaddr *)address, &bytes) != 0) {
        die("a server");
    }
    pid_t pid = fork();

    if (pid == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        serve_library(fd);
    }
    (void)close(fd);
    return pid;
}

/* Seconds of processor time. */
static double cpu_of(pid_t pid)
{
    clockid_t clock;
    struct timespec used = {0};

    if (clock_getcpuclockid(pid, &clock) != 0 || clock_gettime(clock, &used) != 0) {
        die("the CPU time of a server");
    }
    return (double)used.tv_sec + (double)used.tv_nsec * 1e-9;
}

#endif
