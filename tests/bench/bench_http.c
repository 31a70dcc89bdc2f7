/* HTTP against what it stands on: `cairn serve` of a job that runs.
 *
 *   bench_http DIR URL TOKEN PID ROUNDS     PID: of the server; prints ROWs
 *
 *   CPU a request    of the server, beside that of the smallest loop that answers at all
 *   requests a second, 64 connections   beside the same questions through the job's Unix sockets
 *   64 event streams                    how soon all hear of a change, and what they cost when there is none */
#include "http_clients.h"

#define FEW        16
#define ROUNDS_MAX 32
#define IDLE_US    2000000

/* In microseconds. */
static double cpu_a_request(const load *l, pid_t pid)
{
    uint64_t count = 0;
    double before = cpu_of(pid);

    (void)drive(l, &count);
    return (cpu_of(pid) - before) / (double)count * 1e6;
}

static void row(const char *what, const char *how, double mine, double theirs, const char *unit, double *ratios,
                size_t count, const char *goal)
{
    char name[100];
    char one[40];
    char other[40];

    (void)snprintf(name, sizeof name, "%s%s", what, how);
    (void)snprintf(one, sizeof one, "%.4g %s", mine, unit);
    (void)snprintf(other, sizeof other, "%.4g %s", theirs, unit);
    bench_row(name, one, other, ratios, count, goal);
}

int main(int argc, char **argv)
{
    struct sockaddr_in server = {.sin_family = AF_INET};
    struct sockaddr_in plain;
    struct sockaddr_in alone;
    char host[64] = "";
    unsigned port = 0;
    char heads[4][1024];
    double ratios[ROUNDS_MAX];
    char tag[80] = "";
    uint64_t count = 0;

    if (argc != 6 || sscanf(argv[2], "http://%63[^:]:%u", host, &port) != 2 ||
        inet_pton(AF_INET, host, &server.sin_addr) != 1) {
        (void)fprintf(stderr, "usage: bench_http DIR URL TOKEN PID ROUNDS\n");
        return 2;
    }
    const pid_t pid = (pid_t)atoi(argv[4]);
    const size_t rounds = (size_t)atoi(argv[5]) < ROUNDS_MAX ? (size_t)atoi(argv[5]) : ROUNDS_MAX;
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

    const char *const names[] = {"GET of a key, weak", "304 of a key", "libmicrohttpd alone"};
    const pid_t least = serve_begin(&plain, serve_least);
    const pid_t library = serve_begin(&alone, serve_library);
    for (int what = 0; what < 3; what++) {
        const char *head = heads[2 + what % 2];
        const load ours = {what < 2 ? &server : &alone, head, strlen(head), FEW, what == 1 ? 304 : 200, false};
        const load theirs = {&plain, head, strlen(head), FEW, 200, false};
        double mine = 0.0;
        double floor = 0.0;

        for (size_t i = 0; i < rounds; i++) {
            mine = cpu_a_request(&ours, what < 2 ? pid : library);
            floor = cpu_a_request(&theirs, least);
            ratios[i] = mine / floor;
        }
        row(names[what], ": CPU a request, against the least loop", mine, floor, "us", ratios, rounds,
            what < 2 ? "<=2" : "-");
    }
    (void)kill(least, SIGKILL);
    (void)kill(library, SIGKILL);

    /* The last two have the goal: both sides speak through Unix sockets. Through TCP the clients
     * themselves take twice the processor time, which is none of the server's. */
    struct sockaddr_un local = {.sun_family = AF_UNIX};
    const char *const against[] = {", 64 connections, against as many Unix sockets",
                                   ", the same, against one Unix socket with 64 questions",
                                   ", 64 connections to serve.sock, against as many Unix sockets"};
    (void)snprintf(local.sun_path, sizeof local.sun_path, "%s/serve.sock", argv[1]);
    for (int what = 0; what < 6; what++) {
        const char *head = heads[what % 2];
        const load ours = {what < 4 ? (const void *)&server : &local, head, strlen(head), MANY, 200, false};
        double mine = 0.0;
        double theirs = 0.0;

        for (size_t i = 0; i < rounds; i++) {
            mine = drive(&ours, &count);
            theirs = what / 2 == 1 ? drive_one_socket(argv[1], what == 2) : drive_sockets(argv[1], what % 2 == 0);
            ratios[i] = mine / theirs;
        }
        row(what % 2 == 0 ? "PUT" : "GET, strong", against[what / 2], mine, theirs, "/s", ratios, rounds,
            what >= 4 ? ">=0.8" : "-");
    }

    /* Readers of one key share questions. These cannot. */
    const load puts = {&server, heads[0], strlen(heads[0]), MANY, 0, true};
    (void)drive(&puts, &count);
    for (int tcp = 1; tcp >= 0; tcp--) {
        const load ours = {tcp ? (const void *)&server : &local, heads[1], strlen(heads[1]), MANY, 200, true};
        double mine = 0.0;
        double theirs = 0.0;

        for (size_t i = 0; i < rounds; i++) {
            mine = drive(&ours, &count);
            theirs = drive_sockets(argv[1], false);
            ratios[i] = mine / theirs;
        }
        row("GET, strong, a key each", against[tcp ? 0 : 2], mine, theirs, "/s", ratios, rounds, tcp ? "-" : ">=0.8");
    }

    int streams[MANY];
    listen_to_events(&server, argv[3], streams);
    double slowest = 0.0;
    for (size_t i = 0; i < 20; i++) {
        double took = tell_all(&server, heads[0], streams);

        slowest = took > slowest ? took : slowest;
    }
    ratios[0] = slowest / 0.05;
    row("a change is at 64 event streams", ", the slowest of 20", slowest * 1e3, 50.0, "ms", ratios, 1, "<=1");
    double before = cpu_of(pid);
    (void)usleep(IDLE_US);
    double idle = cpu_of(pid) - before;
    ratios[0] = idle / (IDLE_US * 1e-6);
    row("64 event streams without changes", ": CPU in 2 s", idle * 1e3, IDLE_US * 1e-3, "ms", ratios, 1, "<=0.005");
    return 0;
}
