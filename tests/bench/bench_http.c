/* One round of samples of `cairn serve` in front of a running job.
 *
 *   bench_http DIR URL TOKEN PID     PID: of the server
 *
 * They are requests a second over 64 connections, beside those of a plain libmicrohttpd server and
 * of the job's Unix sockets; how soon 64 event streams learn of a change; and what these cost while
 * there is none. */
#include "http_clients.h"

#define IDLE_US 1000000

static void print_rate(const char *transport, const char *request, double rate)
{
    char name[80];

    (void)snprintf(name, sizeof name, "%s %s", transport, request);
    bench_sample(name, rate);
}

int main(int argc, char **argv)
{
    struct sockaddr_in server = {.sin_family = AF_INET};
    struct sockaddr_in plain;
    char host[64] = "";
    unsigned port = 0;
    char heads[4][1024];
    char tag[80] = "";

    if (argc != 5 || sscanf(argv[2], "http://%63[^:]:%u", host, &port) != 2 ||
        inet_pton(AF_INET, host, &server.sin_addr) != 1) {
        (void)fprintf(stderr, "usage: bench_http DIR URL TOKEN PID\n");
        return 2;
    }
    const pid_t pid = (pid_t)atoi(argv[4]);
    server.sin_port = htons((uint16_t)port);
    (void)snprintf(
        heads[0], sizeof heads[0],
        "PUT /v1/keys/bench HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n"
        "\r\n%0*d",
        argv[3], VALUE, VALUE, 0);
    for (int i = 1; i < 4; i++) {
        (void)snprintf(heads[i], sizeof heads[i],
                       "GET /v1/keys/bench HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\n%s\r\n", argv[3],
                       i == 1 ? "" : "Cairn-Read: weak\r\n");
    }
    /* The first PUT says the tag for the 304. */
    {
        char text[2048] = "";
        int fd = socket(AF_INET, SOCK_STREAM, 0);

        if (connect(fd, (struct sockaddr *)&server, sizeof server) != 0 ||
            send(fd, heads[0], strlen(heads[0]), 0) < 0 || recv(fd, text, sizeof text - 1, 0) <= 0 ||
            strstr(text, "ETag: ") == NULL || sscanf(strstr(text, "ETag: "), "ETag: %79s", tag) != 1) {
            die("the first request");
        }
        (void)close(fd);
    }
    (void)snprintf(heads[3], sizeof heads[3],
                   "GET /v1/keys/bench HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nCairn-Read: weak\r\n"
                   "If-None-Match: %s\r\n\r\n",
                   argv[3], tag);

    const pid_t library = start_plain_server(&plain);
    const size_t weak = strlen(heads[2]);

    bench_sample("tcp weak GET", drive(&(load){&server, heads[2], weak, 200, false}));
    bench_sample("library", drive(&(load){&plain, heads[2], weak, 200, false}));
    bench_sample("tcp 304", drive(&(load){&server, heads[3], strlen(heads[3]), 304, false}));
    (void)kill(library, SIGKILL);

    /* Readers of one key share a request to the job. Readers of a key each cannot. */
    static const char *const requests[] = {"PUT", "strong GET", "strong GET, a key each"};
    struct sockaddr_un local = {.sun_family = AF_UNIX};

    (void)snprintf(local.sun_path, sizeof local.sun_path, "%s/serve.sock", argv[1]);
    (void)drive(&(load){&server, heads[0], strlen(heads[0]), 0, true}); /* creates those keys */
    for (int i = 0; i < 3; i++) {
        const char *head = heads[i > 0];

        print_rate("unix", requests[i], drive(&(load){&local, head, strlen(head), 200, i == 2}));
        print_rate("sockets", requests[i], drive_sockets(argv[1], i == 0));
        if (i < 2) {
            print_rate("pipelined", requests[i], drive_one_socket(argv[1], i == 0));
        }
        print_rate("tcp", requests[i], drive(&(load){&server, head, strlen(head), 200, i == 2}));
    }

    int streams[MANY];

    listen_to_events(&server, argv[3], streams);
    for (int i = 0; i < 3; i++) {
        bench_sample("event", tell_all(&server, heads[0], streams));
    }
    const double before = cpu_of(pid);

    (void)usleep(IDLE_US);
    bench_sample("idle", (cpu_of(pid) - before) / (IDLE_US * 1e-6));
    return 0;
}
