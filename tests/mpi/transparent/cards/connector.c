/* program_connector RANKS [exchange]: opens an endpoint as for a job of that size, and sends a frame
 * to itself. The mock of the card logs what that pins. With `exchange`, the frame and a bulk must
 * arrive. */
#include "foundation/base/parse.h"
#include "transparent/fabric/endpoint.h"
#include "transparent/fabric/serve.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

static char text[ENDPOINT_TEXT_BYTES];
static char sent[512U << 10], frame[ENDPOINT_FRAME_MAX], bulk[sizeof sent];
static uint64_t arrived; /* bytes */

static bool call(endpoint_request request)
{
    request.version = ENDPOINT_VERSION;
    request.text = text;
    endpoint_serve(&request);
    if (request.outcome != ENDPOINT_DONE && request.outcome != ENDPOINT_BUSY) {
        (void)fprintf(stderr, "%s\n", text);
        _exit(1);
    }
    return request.outcome == ENDPOINT_DONE;
}

static void poll_once(void)
{
    endpoint_event event = {0};

    (void)call((endpoint_request){.operation = ENDPOINT_POLL, .data = &event, .bytes = sizeof event});
    arrived += event.bytes;
}

static bool exchange(void)
{
    for (size_t i = 0; i < sizeof sent; i++) {
        sent[i] = (char)(i % 251);
    }
    (void)call((endpoint_request){.operation = ENDPOINT_RECEIVE_BULK, .tag = 7, .data = bulk, .bytes = sizeof bulk});
    while (!call((endpoint_request){.operation = ENDPOINT_SEND, .data = sent, .bytes = sizeof frame})) {
        poll_once();
    }
    while (!call((endpoint_request){.operation = ENDPOINT_SEND_BULK, .tag = 7, .data = sent, .bytes = sizeof sent})) {
        poll_once();
    }
    while (arrived < sizeof frame + sizeof bulk) {
        poll_once();
    }
    return memcmp(frame, sent, sizeof frame) == 0 && memcmp(bulk, sent, sizeof bulk) == 0;
}

int main(int argc, char **argv)
{
    endpoint_address address;
    uint32_t ranks = 0;

    if (argc < 2 || !cairn_parse_u32(argv[1], 1, UINT32_MAX, &ranks) || endpoint_load(NULL) != CAIRN_OK) {
        return 2;
    }
    (void)call((endpoint_request){.operation = ENDPOINT_OPEN, .rank = ranks, .data = &address});
    (void)fprintf(stderr, "%s\n", text);
    (void)call((endpoint_request){.operation = ENDPOINT_ADD, .data = &address});
    (void)call((endpoint_request){.operation = ENDPOINT_RECEIVE, .data = frame, .bytes = sizeof frame});
    if (argc > 2) {
        _exit(exchange() ? 0 : 1);
    }
    (void)call((endpoint_request){.operation = ENDPOINT_SEND, .data = sent, .bytes = 1});
    poll_once();
    _exit(0);
}
