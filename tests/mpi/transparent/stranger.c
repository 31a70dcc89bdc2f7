/* program_stranger ADDRESS PORT: sends to the endpoint of a test's job, which listens there on this
 * host, what a rank of another job might. Each frame would lose pieces or block a buffer if it were
 * read. */
#include "foundation/os/time.h"
#include "transparent/fabric/serve.h"
#include "transparent/remote/fabric.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FRAMES 400U /* far more than a rank has buffers */
#define RANKS  3U

static bool call(endpoint_request *request)
{
    char text[ENDPOINT_TEXT_BYTES];

    request->version = ENDPOINT_VERSION;
    request->text = text;
    endpoint_serve(request);
    request->text = NULL;
    if (request->outcome == ENDPOINT_FAILED) {
        (void)fprintf(stderr, "stranger: %s\n", text);
        exit(1);
    }
    return request->outcome == ENDPOINT_DONE;
}

static uint32_t open_sends(void)
{
    endpoint_event event;
    endpoint_request poll = {.operation = ENDPOINT_POLL, .data = &event, .bytes = sizeof event};

    cairn_sleep(100e-6);
    (void)call(&poll);
    return poll.open_sends;
}

static void send_frame(void *frame, size_t bytes)
{
    while (!call(&(endpoint_request){.operation = ENDPOINT_SEND, .data = frame, .bytes = bytes})) {
        (void)open_sends();
    }
    while (open_sends() > 0) {
    }
}

/* The job's address is the own one with another port, which precedes the host in a sockaddr_in. */
static bool add_job(const char *host, const char *port_text)
{
    const uint16_t job_port = htons((uint16_t)strtoul(port_text, NULL, 10));
    const in_addr_t ip = inet_addr(host);
    endpoint_address address;

    (void)call(&(endpoint_request){.operation = ENDPOINT_OPEN, .rank = 1, .data = &address});
    char *const found = memmem(address.bytes, sizeof address.bytes, &ip, sizeof ip);

    if (found == NULL) {
        return false;
    }
    memcpy(found - sizeof job_port, &job_port, sizeof job_port);
    return call(&(endpoint_request){.operation = ENDPOINT_ADD, .data = &address});
}

int main(int argc, char **argv)
{
    static char rubbish[ENDPOINT_FRAME_MAX];
    cairn_error error;

    if (argc != 3 || setenv("CAIRN_FABRIC_ADDRESS", argv[1], true) != 0 || endpoint_load(&error) != CAIRN_OK ||
        !add_job(argv[1], argv[2])) {
        (void)fputs("stranger: no endpoint with that address\n", stderr);
        return 1;
    }
    for (uint32_t i = 0; i < FRAMES; i++) {
        fabric_frame frame = {.head = {.key = UINT64_C(1) << 63U,
                                       .stamp = i % 2 == 0 ? 0 : UINT64_MAX,
                                       .from = i % RANKS,
                                       .taken = 1U << 30U,
                                       .flags = KEPT_HEARD},
                              .piece = {.number = 1U << 30U}};

        send_frame(&frame, sizeof frame);
        memset(rubbish, (int)i, sizeof rubbish);
        send_frame(rubbish, (size_t)i * i % sizeof rubbish);
    }
    (void)call(&(endpoint_request){.operation = ENDPOINT_CLOSE});
    return 0;
}
