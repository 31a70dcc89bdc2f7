/* A card of the first generation, which has datagrams but no remote reads. The number of a queue
 * pair names its socket beside $SYSFS_PATH, so that hosts whose sysfs have one parent are joined. */
#include "mock.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/queue.h>
#include <sys/un.h>
#include <unistd.h>

#define PACKET_BYTES 9000U
#define PAIRS_MAX    16000U

typedef struct datagram {
    uint32_t from, card;
    char bytes[PACKET_BYTES];
} datagram;

typedef struct work {
    STAILQ_ENTRY(work) link;
    uint64_t id;
    uint32_t to, bytes;
    struct ibv_sge place; /* of a receive */
    datagram packet[];    /* of a send */
} work;

typedef struct pair {
    struct ibv_qp_ex qp; /* first */
    int fd;
    STAILQ_HEAD(, work) sends, receives;
    work *newest;
} pair;

typedef struct queue {
    struct ibv_cq_ex cq; /* first */
    pair *sender, *receiver;
    struct ibv_wc current;
} queue;

static struct sockaddr_un socket_of(uint32_t number)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    (void)snprintf(address.sun_path, sizeof address.sun_path, "%s/../efa-%u", getenv("SYSFS_PATH"), number);
    return address;
}

int efadv_query_device(struct ibv_context *ibvctx, struct efadv_device_attr *attr, uint32_t inlen)
{
    if (!((const mock_card *)ibvctx->device)->is_efa) {
        return EOPNOTSUPP;
    }
    memset(attr, 0, inlen);
    attr->max_sq_wr = 4096;
    attr->max_rq_wr = 32768;
    attr->max_sq_sge = 2;
    attr->max_rq_sge = 3;
    attr->inline_buf_size = 32;
    return 0;
}

/* ---------------------------------------------------------------- addresses */

struct ibv_ah *ibv_create_ah(struct ibv_pd *pd, struct ibv_ah_attr *attr)
{
    struct ibv_ah *const handle = mock_zeroed(sizeof *handle);

    *handle = (struct ibv_ah){.context = pd->context, .pd = pd, .handle = attr->grh.dgid.raw[15]};
    return handle;
}

int efadv_query_ah(struct ibv_ah *ibvah, struct efadv_ah_attr *attr, uint32_t inlen)
{
    memset(attr, 0, inlen);
    attr->ahn = (uint16_t)ibvah->handle;
    return 0;
}

int ibv_destroy_ah(struct ibv_ah *ah)
{
    free(ah);
    return 0;
}

/* ---------------------------------------------------------------- completions */

/* A datagram for a socket that is gone is lost. */
static bool complete_send(queue *q, pair *p)
{
    work *const send = STAILQ_FIRST(&p->sends);

    if (send == NULL) {
        return false;
    }
    const struct sockaddr_un to = socket_of(send->to);

    if (sendto(p->fd, send->packet, offsetof(datagram, bytes) + send->bytes, 0, (const struct sockaddr *)&to,
               sizeof to) < 0 &&
        errno == EAGAIN) {
        return false;
    }
    q->current = (struct ibv_wc){.wr_id = send->id, .opcode = IBV_WC_SEND, .qp_num = p->qp.qp_base.qp_num};
    STAILQ_REMOVE_HEAD(&p->sends, link);
    free(send);
    return true;
}

static bool complete_receive(queue *q, pair *p)
{
    work *const receive = STAILQ_FIRST(&p->receives);
    datagram packet;
    const ssize_t bytes = receive != NULL ? recv(p->fd, &packet, sizeof packet, 0) : -1;

    if (bytes < 0) {
        return false;
    }
    q->current = (struct ibv_wc){.wr_id = receive->id,
                                 .opcode = IBV_WC_RECV,
                                 .qp_num = p->qp.qp_base.qp_num,
                                 .byte_len = (uint32_t)((size_t)bytes - offsetof(datagram, bytes)),
                                 .src_qp = packet.from,
                                 .slid = (uint16_t)packet.card};
    if (q->current.byte_len > receive->place.length) {
        abort();
    }
    memcpy((void *)(uintptr_t)receive->place.addr, packet.bytes, q->current.byte_len);
    STAILQ_REMOVE_HEAD(&p->receives, link);
    free(receive);
    return true;
}

static int next_poll(struct ibv_cq_ex *cq)
{
    queue *const q = (queue *)cq;

    if ((q->sender == NULL || !complete_send(q, q->sender)) &&
        (q->receiver == NULL || !complete_receive(q, q->receiver))) {
        return ENOENT;
    }
    cq->wr_id = q->current.wr_id;
    cq->status = IBV_WC_SUCCESS;
    return 0;
}

static int start_poll(struct ibv_cq_ex *cq, struct ibv_poll_cq_attr *attributes)
{
    (void)attributes;
    return next_poll(cq);
}

static void end_poll(struct ibv_cq_ex *cq)
{
    (void)cq;
}

#define READER(type, field)                                                                                            \
    static type read_##field(struct ibv_cq_ex *cq)                                                                     \
    {                                                                                                                  \
        return ((queue *)cq)->current.field;                                                                           \
    }
READER(enum ibv_wc_opcode, opcode)
READER(uint32_t, vendor_err)
READER(uint32_t, byte_len)
READER(uint32_t, qp_num)
READER(uint32_t, src_qp)
READER(uint32_t, slid)
READER(unsigned, wc_flags)

static struct ibv_cq_ex *create_queue(struct ibv_context *context, struct ibv_cq_init_attr_ex *attributes)
{
    queue *const q = mock_zeroed(sizeof *q);

    q->cq = (struct ibv_cq_ex){.context = context,
                               .cqe = (int)attributes->cqe,
                               .start_poll = start_poll,
                               .next_poll = next_poll,
                               .end_poll = end_poll,
                               .read_opcode = read_opcode,
                               .read_vendor_err = read_vendor_err,
                               .read_byte_len = read_byte_len,
                               .read_qp_num = read_qp_num,
                               .read_src_qp = read_src_qp,
                               .read_slid = read_slid,
                               .read_wc_flags = read_wc_flags};
    mock_pin_queue("completions", attributes->cqe, 32);
    return &q->cq;
}

/* The provider then takes an ordinary queue, as on a card that cannot report unknown senders. */
struct ibv_cq_ex *efadv_create_cq(struct ibv_context *ibvctx, struct ibv_cq_init_attr_ex *attr_ex,
                                  struct efadv_cq_init_attr *efa_attr, uint32_t inlen)
{
    (void)ibvctx, (void)attr_ex, (void)efa_attr, (void)inlen;
    errno = EOPNOTSUPP;
    return NULL;
}

/* ---------------------------------------------------------------- queue pairs */

static void do_nothing(struct ibv_qp_ex *qp)
{
    (void)qp;
}

static int end_sends(struct ibv_qp_ex *qp)
{
    (void)qp;
    return 0;
}

static void begin_send(struct ibv_qp_ex *qp)
{
    pair *const p = (pair *)qp;

    p->newest = mock_zeroed(sizeof(work) + sizeof(datagram));
    p->newest->id = qp->wr_id;
    p->newest->packet->from = qp->qp_base.qp_num;
    p->newest->packet->card = (uint32_t)((mock_card *)qp->qp_base.context->device - mock_cards + 1);
    STAILQ_INSERT_TAIL(&p->sends, p->newest, link);
}

static void append(work *send, const void *data, size_t bytes)
{
    if (send->bytes + bytes > PACKET_BYTES) {
        abort();
    }
    memcpy(send->packet->bytes + send->bytes, data, bytes);
    send->bytes += (uint32_t)bytes;
}

static void set_buffers(struct ibv_qp_ex *qp, size_t count, const struct ibv_sge *buffers)
{
    for (size_t i = 0; i < count; i++) {
        mock_check_buffer(&buffers[i]);
        append(((pair *)qp)->newest, (const void *)(uintptr_t)buffers[i].addr, buffers[i].length);
    }
}

static void set_inline(struct ibv_qp_ex *qp, size_t count, const struct ibv_data_buf *buffers)
{
    for (size_t i = 0; i < count; i++) {
        append(((pair *)qp)->newest, buffers[i].addr, buffers[i].length);
    }
}

static void set_receiver(struct ibv_qp_ex *qp, struct ibv_ah *handle, uint32_t number, uint32_t key)
{
    (void)handle, (void)key;
    ((pair *)qp)->newest->to = number;
}

/* libfabric 1.17 sends in this way. */
static int post_sends(struct ibv_qp *qp, struct ibv_send_wr *request, struct ibv_send_wr **bad)
{
    struct ibv_qp_ex *const extended = (struct ibv_qp_ex *)qp;

    (void)bad;
    for (; request != NULL; request = request->next) {
        extended->wr_id = request->wr_id;
        begin_send(extended);
        set_buffers(extended, (size_t)request->num_sge, request->sg_list);
        set_receiver(extended, request->wr.ud.ah, request->wr.ud.remote_qpn, 0);
    }
    return 0;
}

static int post_receives(struct ibv_qp *qp, struct ibv_recv_wr *request, struct ibv_recv_wr **bad)
{
    (void)bad;
    for (; request != NULL; request = request->next) {
        work *const receive = mock_zeroed(sizeof *receive);

        mock_check_buffer(request->sg_list);
        receive->id = request->wr_id;
        receive->place = *request->sg_list;
        STAILQ_INSERT_TAIL(&((pair *)qp)->receives, receive, link);
    }
    return 0;
}

/* Takes the first number that no process has had. */
static uint32_t bind_socket(int fd)
{
    for (uint32_t number = 1; number < PAIRS_MAX; number++) {
        const struct sockaddr_un address = socket_of(number);

        if (bind(fd, (const struct sockaddr *)&address, sizeof address) == 0) {
            return number;
        }
    }
    abort();
}

struct ibv_qp *efadv_create_qp_ex(struct ibv_context *ibvctx, struct ibv_qp_init_attr_ex *attr_ex,
                                  struct efadv_qp_init_attr *efa_attr, uint32_t inlen)
{
    pair *const p = mock_zeroed(sizeof *p);

    (void)efa_attr, (void)inlen;
    p->fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    p->qp = (struct ibv_qp_ex){.qp_base = {.context = ibvctx,
                                           .send_cq = attr_ex->send_cq,
                                           .recv_cq = attr_ex->recv_cq,
                                           .qp_num = bind_socket(p->fd),
                                           .qp_type = IBV_QPT_DRIVER},
                               .wr_start = do_nothing,
                               .wr_send = begin_send,
                               .wr_set_sge_list = set_buffers,
                               .wr_set_inline_data_list = set_inline,
                               .wr_set_ud_addr = set_receiver,
                               .wr_complete = end_sends};
    STAILQ_INIT(&p->sends);
    STAILQ_INIT(&p->receives);
    ((queue *)attr_ex->send_cq)->sender = p;
    ((queue *)attr_ex->recv_cq)->receiver = p;
    return &p->qp.qp_base;
}

struct ibv_qp_ex *ibv_qp_to_qp_ex(struct ibv_qp *qp)
{
    return (struct ibv_qp_ex *)qp;
}

int ibv_query_qp_data_in_order(struct ibv_qp *qp, enum ibv_wr_opcode op, uint32_t flags)
{
    (void)qp, (void)op, (void)flags;
    return 0;
}

int ibv_destroy_qp(struct ibv_qp *qp)
{
    if (qp->qp_type == IBV_QPT_DRIVER) {
        ((queue *)qp->send_cq)->sender = NULL;
        ((queue *)qp->recv_cq)->receiver = NULL;
        (void)close(((pair *)qp)->fd);
    }
    free(qp);
    return 0;
}

void mock_set_efa_operations(struct verbs_context *context)
{
    context->create_cq_ex = create_queue;
    context->context.ops.post_send = post_sends;
    context->context.ops.post_recv = post_receives;
}
