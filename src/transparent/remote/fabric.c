#include "transparent/remote/fabric.h"

#include "foundation/os/file.h"
#include "transparent/guest/guest.h"
#include "transparent/image/agent/agent.h"
#include "transparent/remote/remote.h"

#include <errno.h>
#include <stdio.h>

#define BUFFERS        ENDPOINT_FRAMES
#define EVENTS         16U
#define SETTINGS_BYTES (64U << 10)
#define SETTINGS_MAX   512U
#define NUMBER_BITS    20U /* of a piece's number in a bulk's tag; the sender's rank has the rest */

fabric_arrival *fabric_arrivals;

static fabric_arrival arrivals[BUFFERS];
static fabric_arrival **arrivals_end = &fabric_arrivals;
static fabric_arrival *unposted;
static char *buffers;
static endpoint_address address;
static char text[ENDPOINT_TEXT_BYTES];
static char device[ENDPOINT_TEXT_BYTES];
static fabric_loss *report_loss;
static bool is_open, has_failed, is_sending;

static bool call(endpoint_request *request)
{
    if (has_failed) {
        return false;
    }
    request->version = ENDPOINT_VERSION;
    request->text = text;
    if (!guest_call(request)) {
        (void)snprintf(text, sizeof text, "libfabric has crashed, or the program has closed its descriptors");
        request->outcome = ENDPOINT_FAILED;
    }
    has_failed = request->outcome == ENDPOINT_FAILED;
    if (request->outcome == ENDPOINT_LOST && request->rank < back_size()) {
        report_loss(request->rank, text);
    }
    return request->outcome == ENDPOINT_DONE || request->outcome == ENDPOINT_LOST;
}

/* ---------------------------------------------------------------- opening and closing */

/* Fills `settings` with strings, and `path` with the guest's. false: errno has the cause. */
static bool read_settings(char *settings, char path[CAIRN_PATH_BYTES])
{
    cairn_agent_defer();
    int fd = cairn_agent_open_memfd(remote_port.header->companion, remote_port.header->fabric_fd);
    const bool is_read = fd >= 0 && cairn_pread_all(fd, settings, SETTINGS_BYTES - 2, 0) >= 0;
    const int cause = errno;

    cairn_close(&fd);
    (void)snprintf(path, CAIRN_PATH_BYTES, "%s/%s", cairn_agent_tools(), ENDPOINT_PROGRAM);
    cairn_agent_allow();
    errno = cause;
    return is_read;
}

static bool start_guest(void)
{
    char *const settings = memory_zeroed(SETTINGS_BYTES);
    const char **const environment = (const char **)memory_zeroed((SETTINGS_MAX + 1) * sizeof *environment);
    char path[CAIRN_PATH_BYTES];
    bool is_started = read_settings(settings, path);

    if (is_started) {
        size_t count = 0;

        for (const char *at = settings; *at != '\0' && count < SETTINGS_MAX; at += strlen(at) + 1) {
            environment[count++] = at;
        }
        is_started = guest_start(path, environment, text, sizeof text);
    } else {
        (void)snprintf(text, sizeof text, "cannot read the companion's settings: %s", strerror(errno));
    }
    free((void *)environment);
    free(settings);
    return is_started;
}

static void post_buffers(void)
{
    while (unposted != NULL && call(&(endpoint_request){.operation = ENDPOINT_RECEIVE,
                                                        .id = (uint64_t)(unposted - arrivals),
                                                        .data = unposted->frame,
                                                        .bytes = ENDPOINT_FRAME_MAX})) {
        unposted->state = ARRIVAL_POSTED;
        unposted = unposted->next;
    }
}

bool fabric_open(fabric_loss *on_loss)
{
    report_loss = on_loss;
    has_failed = !start_guest();
    is_open = call(&(endpoint_request){.operation = ENDPOINT_OPEN, .rank = back_size(), .data = &address});
    if (is_open) {
        memcpy(device, text, sizeof device);
        buffers = buffers != NULL ? buffers : memory_alloc((size_t)BUFFERS * ENDPOINT_FRAME_MAX);
        for (size_t i = 0; i < BUFFERS; i++) {
            arrivals[i] = (fabric_arrival){.next = unposted, .frame = (void *)(buffers + (i * ENDPOINT_FRAME_MAX))};
            unposted = &arrivals[i];
        }
        post_buffers();
    }
    return is_open && !has_failed;
}

void fabric_close(void)
{
    has_failed = false;
    if (is_open) {
        (void)call(&(endpoint_request){.operation = ENDPOINT_CLOSE});
    }
    guest_end();
    for (size_t i = 0; i < BUFFERS; i++) {
        arrivals[i].state = ARRIVAL_FREE;
    }
    fabric_arrivals = NULL;
    arrivals_end = &fabric_arrivals;
    unposted = NULL;
    is_open = false;
    has_failed = false;
    is_sending = false;
}

bool fabric_is_open(void)
{
    return is_open;
}

const endpoint_address *fabric_address(void)
{
    return &address;
}

const char *fabric_device(void)
{
    return device;
}

const char *fabric_failure(void)
{
    return has_failed ? text : NULL;
}

/* ---------------------------------------------------------------- sending */

bool fabric_add(uint32_t rank, const endpoint_address *theirs)
{
    endpoint_request add = {.operation = ENDPOINT_ADD, .rank = rank, .data = (void *)theirs};

    return call(&add) && add.outcome == ENDPOINT_DONE;
}

bool fabric_send(uint32_t to, const void *frame, size_t bytes)
{
    is_sending = is_sending || bytes > ENDPOINT_COPIED_MAX;
    return call(&(endpoint_request){.operation = ENDPOINT_SEND, .rank = to, .data = (void *)frame, .bytes = bytes});
}

/* The key is in it, so that only a rank of this launch can write into the program's buffer. */
static uint64_t tag_of(const fabric_frame *frame)
{
    const uint64_t piece = (uint64_t)frame->head.from << NUMBER_BITS | (frame->piece.number % (1U << NUMBER_BITS));

    return (frame->head.key ^ piece) % (UINT64_C(1) << ENDPOINT_TAG_BITS);
}

bool fabric_send_bulk(uint32_t to, const fabric_frame *frame, const void *body)
{
    is_sending = true;
    return call(&(endpoint_request){.operation = ENDPOINT_SEND_BULK,
                                    .rank = to,
                                    .tag = tag_of(frame),
                                    .data = (void *)body,
                                    .bytes = frame->bytes});
}

bool fabric_is_sending(void)
{
    return is_sending;
}

/* ---------------------------------------------------------------- receiving */

bool fabric_land(fabric_arrival *arrival, char *place)
{
    const bool has_begun = call(&(endpoint_request){.operation = ENDPOINT_RECEIVE_BULK,
                                                    .rank = arrival->frame->head.from,
                                                    .tag = tag_of(arrival->frame),
                                                    .id = (uint64_t)(arrival - arrivals),
                                                    .data = place,
                                                    .bytes = arrival->frame->bytes});

    arrival->place = place;
    arrival->state = has_begun ? ARRIVAL_LANDING : ARRIVAL_READ;
    return has_begun;
}

static void complete(const endpoint_event *event)
{
    fabric_arrival *const arrival = &arrivals[event->id % BUFFERS];

    if (arrival->state == ARRIVAL_POSTED) {
        arrival->state = ARRIVAL_UNREAD;
        arrival->bytes = (uint32_t)event->bytes;
        arrival->next = NULL;
        *arrivals_end = arrival;
        arrivals_end = &arrival->next;
    } else if (arrival->state == ARRIVAL_LANDING && event->bytes == arrival->frame->bytes) {
        arrival->state = ARRIVAL_LANDED;
    } else {
        (void)snprintf(text, sizeof text, "a message has arrived with a wrong length");
        has_failed = true;
    }
}

bool fabric_poll(void)
{
    endpoint_event events[EVENTS];
    endpoint_request poll = {.operation = ENDPOINT_POLL, .data = events, .bytes = sizeof events};

    post_buffers();
    if (!call(&poll)) {
        return false;
    }
    is_sending = poll.open_sends > 0;
    for (uint32_t i = 0; i < poll.count; i++) {
        complete(&events[i]);
    }
    return poll.count > 0;
}

void fabric_release(fabric_arrival *arrival)
{
    fabric_arrival **at = &fabric_arrivals;

    if (arrival->state == ARRIVAL_FREE) {
        return;
    }
    while (*at != arrival) {
        at = &(*at)->next;
    }
    *at = arrival->next;
    arrivals_end = *at == NULL ? at : arrivals_end;
    arrival->state = ARRIVAL_FREE;
    arrival->next = unposted;
    unposted = arrival;
}
