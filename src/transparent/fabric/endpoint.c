/* The operations of endpoint.h, on one reliable endpoint of libfabric with one completion queue. */
#include "transparent/fabric/endpoint.h"

#include "transparent/fabric/pool.h"
#include "transparent/fabric/provider.h"
#include "transparent/fabric/serve.h"

#include <rdma/fi_cm.h>
#include <rdma/fi_domain.h>
#include <rdma/fi_endpoint.h>
#include <rdma/fi_errno.h>
#include <rdma/fi_tagged.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SENDS_MAX  256U /* that await their completion */
#define FRAMES_MAX 256U /* receives that are posted, besides one bulk for each rank */
#define BATCH      64U  /* completions in one read */
#define NAME_BYTES 32U

/* A send or receive that the provider holds. */
typedef struct operation {
    struct fi_context2 context; /* first, so that a completion points to the operation */
    struct operation *next_free;
    uint64_t id;
    pool_part part;
    uint32_t rank;
    bool is_open;
    void *data;  /* the caller's */
    size_t held; /* of a send: the bytes that count for its receiver */
    pool_buffer buffer;
    char copy[ENDPOINT_COPIED_MAX];
} operation;

typedef struct peer {
    fi_addr_t address;
    size_t held; /* the bytes of open sends that are not injected */
} peer;

typedef struct address {
    char provider[NAME_BYTES];
    uint32_t protocol, format;
    char name[ENDPOINT_ADDRESS_BYTES - NAME_BYTES - 2 * sizeof(uint32_t)];
} address;

_Static_assert(sizeof(address) == sizeof(endpoint_address), "an endpoint_address holds an address");

static struct endpoint {
    struct fid_fabric *fabric;
    struct fid_domain *domain;
    struct fid_av *vector;
    struct fid_cq *queue;
    struct fid_ep *ep;
    address own;
    char description[ENDPOINT_TEXT_BYTES];
    size_t inject_bytes;
    uint32_t ranks, open_sends;
    peer *peers;
    operation *operations, *free; /* the array is used from its start, so that few pages are touched */
    size_t used, capacity;
} self;

/* ---------------------------------------------------------------- opening and closing */

static void end_registrations(void)
{
    for (size_t i = 0; i < self.used; i++)
        pool_release(&self.operations[i].buffer);
    pool_deregister();
}

static void close_objects(void)
{
#define CLOSE(object) ((void)((object) && fi_close(&(object)->fid)), (object) = NULL)
    if (pool_is_bound())
        end_registrations();
    CLOSE(self.ep);
    end_registrations();
    CLOSE(self.vector);
    CLOSE(self.queue);
    CLOSE(self.domain);
    CLOSE(self.fabric);
    pool_close();
}

static void close_endpoint(void)
{
    close_objects();
    free(self.peers);
    free(self.operations);
    self = (struct endpoint){0};
}

static bool open_objects(struct fi_info *info, cairn_error *error)
{
    struct fi_av_attr vector = {.type = FI_AV_TABLE, .count = self.ranks};
    struct fi_cq_attr queue = {.size = self.capacity, .format = FI_CQ_FORMAT_MSG, .wait_obj = FI_WAIT_NONE};
    size_t name_bytes = sizeof self.own.name;
    self.own = (address){.protocol = info->ep_attr->protocol, .format = info->addr_format};
    return !(provider_failed(fi_domain(self.fabric, info, &self.domain, NULL), "fi_domain", error) ||
             provider_failed(fi_av_open(self.domain, &vector, &self.vector, NULL), "fi_av_open", error) ||
             provider_failed(fi_cq_open(self.domain, &queue, &self.queue, NULL), "fi_cq_open", error) ||
             provider_failed(fi_endpoint(self.domain, info, &self.ep, NULL), "fi_endpoint", error) ||
             provider_failed(fi_ep_bind(self.ep, &self.vector->fid, 0), "fi_ep_bind", error) ||
             provider_failed(fi_ep_bind(self.ep, &self.queue->fid, FI_TRANSMIT | FI_RECV), "fi_ep_bind", error) ||
             provider_failed(fi_enable(self.ep), "fi_enable", error) ||
             provider_failed(fi_getname(&self.ep->fid, self.own.name, &name_bytes), "fi_getname", error) ||
             pool_open(self.domain, self.ep, info, error) != CAIRN_OK);
}

static cairn_status attempt(struct fid_fabric *fabric, struct fi_info *info, cairn_error *error)
{
    self.fabric = fabric;
    (void)snprintf(self.description, sizeof self.description, "%s on %s", info->fabric_attr->prov_name,
                   info->domain_attr->name);
    if (!open_objects(info, error)) {
        close_objects();
        return cairn_wrap(error, CAIRN_E_IO, "%s", self.description);
    }
    (void)snprintf(self.own.provider, sizeof self.own.provider, "%s", info->fabric_attr->prov_name);
    self.inject_bytes = info->tx_attr->inject_size;
    return CAIRN_OK;
}

static cairn_status open_endpoint(endpoint_request *request, cairn_error *error)
{
    close_endpoint();
    self.ranks = request->rank;
    self.capacity = (size_t)SENDS_MAX + FRAMES_MAX + self.ranks;
    self.peers = calloc(self.ranks, sizeof *self.peers);
    self.operations = calloc(self.capacity, sizeof *self.operations);
    if (!self.peers || !self.operations)
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for an endpoint");
    for (uint32_t rank = 0; rank < self.ranks; rank++)
        self.peers[rank].address = FI_ADDR_NOTAVAIL;
    if (provider_choose(self.ranks, attempt, error) != CAIRN_OK)
        return CAIRN_E_IO;
    memcpy(request->data, &self.own, sizeof self.own);
    memcpy(request->text, self.description, sizeof self.description);
    return CAIRN_OK;
}

/* The error, which is described already, concerns only this rank. */
static cairn_status lose(endpoint_request *request, uint32_t rank)
{
    request->outcome = ENDPOINT_LOST;
    request->rank = rank;
    return CAIRN_E_IO;
}

static cairn_status add_peer(endpoint_request *request, cairn_error *error)
{
    address other;
    memcpy(&other, request->data, sizeof other);
    if (request->rank >= self.ranks)
        return cairn_fail(error, CAIRN_E_INVALID, "there is no rank %u", request->rank);
    if (memcmp(&other, &self.own, offsetof(address, name)) != 0) {
        (void)cairn_fail(error, CAIRN_E_INVALID, "rank %u has the provider %.*s, which cannot reach %s", request->rank,
                         (int)NAME_BYTES, other.provider, self.description);
        return lose(request, request->rank);
    }
    int added = fi_av_insert(self.vector, other.name, 1, &self.peers[request->rank].address, 0, NULL);
    if (provider_failed(added == 0 ? -FI_EADDRNOTAVAIL : added, "fi_av_insert", error))
        return lose(request, request->rank);
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- messages */

static operation *take_operation(const endpoint_request *request, pool_part part)
{
    operation *taken = self.free;
    if (taken)
        self.free = taken->next_free;
    else if (self.used < self.capacity)
        taken = &self.operations[self.used++];
    else
        return NULL;
    taken->id = request->id;
    taken->part = part;
    taken->rank = part == POOL_FRAMES ? ENDPOINT_NO_RANK : request->rank;
    taken->is_open = true;
    taken->data = request->data;
    taken->held = 0;
    self.open_sends += part == POOL_SENDS;
    return taken;
}

static void release_operation(operation *done)
{
    if (done->part == POOL_SENDS) {
        self.open_sends--;
        self.peers[done->rank].held -= done->held;
    }
    pool_release(&done->buffer);
    done->is_open = false;
    done->next_free = self.free;
    self.free = done;
}

/* The provider copies an injected frame into registered memory of its own, if it needs any. */
static bool is_injected(const endpoint_request *request)
{
    return request->operation == ENDPOINT_SEND && request->bytes <= self.inject_bytes &&
           (request->bytes <= ENDPOINT_COPIED_MAX || pool_is_used());
}

static cairn_status prepare_buffer(const endpoint_request *request, operation *posted, cairn_error *error)
{
    if (is_injected(request)) {
        posted->buffer.data = posted->data;
        return CAIRN_OK;
    }
    if (request->operation == ENDPOINT_SEND && request->bytes <= ENDPOINT_COPIED_MAX)
        posted->data = memcpy(posted->copy, request->data, request->bytes);
    if (pool_take(posted->part, posted->data, request->bytes, &posted->buffer, error) != CAIRN_OK)
        return CAIRN_E_IO;
    if (posted->part == POOL_SENDS) {
        posted->held = request->bytes;
        self.peers[posted->rank].held += posted->held;
        if (posted->buffer.data != posted->data)
            memcpy(posted->buffer.data, posted->data, request->bytes);
    }
    return CAIRN_OK;
}

/* Every send has a completion, also a short one: only that shows whether it needs further polls. */
static ssize_t post_send(const endpoint_request *request, operation *send)
{
    pool_buffer *const buffer = &send->buffer;
    fi_addr_t to = self.peers[request->rank].address;
    if (request->operation == ENDPOINT_SEND_BULK)
        return fi_tsend(self.ep, buffer->data, request->bytes, buffer->descriptor, to, request->tag, send);
    struct iovec data = {buffer->data, request->bytes};
    struct fi_msg message = {
        .msg_iov = &data, .desc = &buffer->descriptor, .iov_count = 1, .addr = to, .context = send};
    return fi_sendmsg(self.ep, &message, FI_COMPLETION | (is_injected(request) ? FI_INJECT : 0));
}

static ssize_t post_receive(const endpoint_request *request, operation *receive)
{
    const pool_buffer *const buffer = &receive->buffer;
    if (request->operation == ENDPOINT_RECEIVE_BULK)
        return fi_trecv(self.ep, buffer->data, request->bytes, buffer->descriptor, FI_ADDR_UNSPEC, request->tag, 0,
                        receive);
    return fi_recv(self.ep, buffer->data, request->bytes, buffer->descriptor, FI_ADDR_UNSPEC, receive);
}

static bool must_wait(const endpoint_request *send)
{
    return self.open_sends == SENDS_MAX ||
           (!is_injected(send) && pool_delays_send(self.peers[send->rank].held, send->bytes));
}

static cairn_status post(endpoint_request *request, pool_part part, cairn_error *error)
{
    const bool is_send = part == POOL_SENDS;
    if (is_send && (request->rank >= self.ranks || self.peers[request->rank].address == FI_ADDR_NOTAVAIL))
        return cairn_fail(error, CAIRN_E_INVALID, "the address of rank %u is unknown", request->rank);
    operation *posted = is_send && must_wait(request) ? NULL : take_operation(request, part);
    ssize_t result = -FI_EAGAIN;
    if (posted) {
        if (prepare_buffer(request, posted, error) != CAIRN_OK)
            return CAIRN_E_IO;
        result = is_send ? post_send(request, posted) : post_receive(request, posted);
    }
    if (result == 0)
        return CAIRN_OK;
    if (posted)
        release_operation(posted);
    if (result != -FI_EAGAIN && provider_failed(result, is_send ? "a send" : "a receive", error))
        return is_send ? lose(request, request->rank) : CAIRN_E_IO;
    request->outcome = ENDPOINT_BUSY;
    return CAIRN_OK;
}

static void complete(endpoint_request *request, operation *done, size_t bytes)
{
    endpoint_event *events = request->data;
    if (done->part != POOL_SENDS) {
        if (done->buffer.data != done->data)
            memcpy(done->data, done->buffer.data, bytes);
        events[request->count++] = (endpoint_event){.id = done->id, .bytes = bytes};
    }
    release_operation(done);
}

static cairn_status read_error(endpoint_request *request, cairn_error *error)
{
    struct fi_cq_err_entry entry = {0};
    if (provider_failed(fi_cq_readerr(self.queue, &entry, 0), "fi_cq_readerr", error))
        return CAIRN_E_IO;
    int code = abs(entry.err);
    operation *const failed = entry.op_context;
    (void)provider_failed(code ? -code : -FI_EOTHER,
                          code == FI_ECANCELED ? "a connection was lost" : "a message failed", error);
    /* An error that belongs to none of the open operations may concern any of them. */
    if ((uintptr_t)failed - (uintptr_t)self.operations >= self.used * sizeof *failed || !failed->is_open)
        return CAIRN_E_IO;
    if (code == FI_ETRUNC || failed->part == POOL_FRAMES)
        complete(request, failed, 0);
    else
        release_operation(failed);
    return code == FI_ETRUNC ? CAIRN_OK : lose(request, failed->rank);
}

/* Reads the queue once unless it is full, since each read may cost a system call. */
static cairn_status poll_queue(endpoint_request *request, cairn_error *error)
{
    size_t capacity = request->bytes / sizeof(endpoint_event);
    request->count = 0;
    while (request->count < capacity) {
        struct fi_cq_msg_entry entries[BATCH];
        size_t wanted = capacity - request->count < BATCH ? capacity - request->count : BATCH;
        ssize_t count = fi_cq_read(self.queue, entries, wanted);
        if (count == -FI_EAGAIN)
            break;
        if (count == -FI_EAVAIL)
            return read_error(request, error);
        if (provider_failed(count, "fi_cq_read", error))
            return CAIRN_E_IO;
        for (ssize_t i = 0; i < count; i++)
            complete(request, entries[i].op_context, entries[i].len);
        if ((size_t)count < wanted)
            break;
    }
    return CAIRN_OK;
}

static cairn_status carry_out(endpoint_request *request, cairn_error *error)
{
    if (request->version == 0 || request->version > ENDPOINT_VERSION)
        return cairn_fail(error, CAIRN_E_INVALID, "the program began with another release of Cairn");
    if (request->operation == ENDPOINT_OPEN)
        return open_endpoint(request, error);
    if (request->operation == ENDPOINT_CLOSE) {
        close_endpoint();
        return CAIRN_OK;
    }
    if (!self.ep)
        return cairn_fail(error, CAIRN_E_INVALID, "the endpoint is closed");
    switch (request->operation) {
    case ENDPOINT_ADD:
        return add_peer(request, error);
    case ENDPOINT_SEND:
    case ENDPOINT_SEND_BULK:
        return post(request, POOL_SENDS, error);
    case ENDPOINT_RECEIVE:
        return post(request, POOL_FRAMES, error);
    case ENDPOINT_RECEIVE_BULK:
        return post(request, POOL_BULKS, error);
    case ENDPOINT_POLL:
        return poll_queue(request, error);
    default:
        return cairn_fail(error, CAIRN_E_INVALID, "an endpoint has no operation %u", request->operation);
    }
}

void endpoint_serve(void *argument)
{
    endpoint_request *request = argument;
    cairn_error error;
    request->outcome = ENDPOINT_DONE;
    if (carry_out(request, &error) != CAIRN_OK) {
        if (request->outcome != ENDPOINT_LOST || request->version == 1)
            request->outcome = ENDPOINT_FAILED;
        (void)snprintf(request->text, ENDPOINT_TEXT_BYTES, "%.*s", (int)ENDPOINT_TEXT_BYTES - 1, error.text);
    }
    request->open_sends = self.open_sends;
}
