/* Questions of clients of the Unix socket (coord/socket_server.h): asked of the service as a job's
 * own are. */
#include "rank/coord/coord_handle.h"

#include "foundation/os/notify.h"
#include "protocols/coord/socket.h"
#include "protocols/coord/socket_server.h"
#include "rank/runtime/modules.h"

#include <stdlib.h>
#include <string.h>

typedef struct question {
    cairn_module_request for_module; /* first, so that its address is the question's */
    const cairn_rank_module *module; /* NULL: the store answers it */
    struct question *next, **at;     /* at: what points here */
    cairn_process *process;
    uint64_t client, id;
    uint64_t tag;
    bool asked; /* an answer is to come */
    bool watch, told;
    bool prefix;
    uint64_t from;
    char *key;
    /* Of a traced job: what was asked, as it came. */
    void *request;
    size_t request_bytes;
} question;

struct cairn_sockets {
    cairn_server *server;
    question *questions;
    size_t watches;
    cairn_pack answer; /* used again and again */
    cairn_storage storage;
};

static void drop(struct cairn_sockets *s, question *q)
{
    *q->at = q->next;
    if (q->next != NULL) {
        q->next->at = q->at;
    }
    s->watches -= q->watch ? 1 : 0;
    free(q->key);
    free(q->request);
    free(q);
}

static void forget(cairn_process *p, question *q)
{
    if (q->asked && q->module != NULL) {
        q->module->forget(p, q->for_module.tag);
    } else if (q->asked) {
        cairn_consensus_forget(p, q->tag);
    }
    drop(p->sockets, q);
}

static void answer(struct cairn_sockets *s, const question *q, const cairn_response *response, bool last)
{
    s->answer.bytes = 0;
    s->answer.failed = false;
    cairn_response_encode(&s->answer, response);
    /* Short of memory: the client hears nothing and asks another process. */
    if (cairn_pack_ok(&s->answer) || last) {
        cairn_server_answer(s->server, q->client, q->id, s->answer.data,
                            cairn_pack_ok(&s->answer) ? s->answer.bytes : 0, last);
    }
}

static void refuse(struct cairn_sockets *s, const question *q, cairn_status status, const char *text)
{
    const cairn_response response = {.status = status, .text = text};

    answer(s, q, &response, true);
}

/* For the trace. */
static void note_asked(question *q, const cairn_server_frame *frame, const cairn_question *request)
{
    if (q->process->trace == NULL) {
        return;
    }
    coord_note_asked(q->process, true, request);
    q->request = malloc(frame->bytes);
    if (q->request != NULL) {
        memcpy(q->request, frame->data, frame->bytes);
        q->request_bytes = frame->bytes;
    }
}

static void note_answered(struct cairn_sockets *s, const question *q, const cairn_response *response)
{
    cairn_error error;
    cairn_question request;

    if (q->request != NULL && response->status == CAIRN_OK &&
        cairn_request_decode(q->request, q->request_bytes, &request, &s->storage, &error) == CAIRN_OK) {
        coord_note_answered(q->process, true, &request, response);
    }
}

static void on_answer(void *context, const cairn_response *response)
{
    question *q = context;
    struct cairn_sockets *s = q->process->sockets;

    q->asked = false;
    note_answered(s, q, response);
    if (!q->watch || response->status != CAIRN_OK) {
        answer(s, q, response, true);
        drop(s, q);
        return;
    }
    q->from = response->number;
    /* The first answer tells the client from where on it is watching, even if nothing has
     * changed. */
    if (response->change_count > 0 || !q->told) {
        q->told = true;
        answer(s, q, response, false);
    }
}

/* Votes of transactions are created once, and deleted when nobody needs them. To do that twice
 * makes no difference. They are the only keys of Cairn's own that clients write. */
static bool is_about_votes(const cairn_question *request, const char *prefix)
{
    const cairn_txn *txn = &request->txn;
    bool all = request->op == CAIRN_OP_TXN && (request->flags & CAIRN_REQUEST_REPEAT) != 0;

    for (size_t i = 0; i < txn->then_count && all; i++) {
        all = strncmp(txn->then[i].key, prefix, strlen(prefix)) == 0;
    }
    for (size_t i = 0; i < txn->otherwise_count && all; i++) {
        all = txn->otherwise[i].kind == CAIRN_DO_GET;
    }
    return all;
}

/* What only the service itself may ask, or would not know to be asked twice. */
static const char *not_for_clients(const cairn_question *request)
{
    if (request->op == CAIRN_OP_EXPIRE) {
        return "only the leader ends a session by itself";
    }
    CAIRN_FOR_MODULES_WITH(client_keys) {
        if (is_about_votes(request, module->client_keys)) {
            return NULL;
        }
    }
    if (request->op < CAIRN_OP_READ && request->op != CAIRN_OP_OPEN && request->session == 0) {
        return "a session is needed";
    }
    return NULL;
}

static cairn_status watch_again(cairn_process *p, question *q)
{
    cairn_question request = {.op = CAIRN_OP_WATCH, .key = q->key, .number = q->from};
    cairn_status status;

    request.flags = q->prefix ? CAIRN_REQUEST_PREFIX : 0;
    q->asked = true;
    status = cairn_consensus_ask(p, &request, on_answer, q, &q->tag);
    q->asked = status == CAIRN_OK;
    return status;
}

static void begin_watch(cairn_process *p, question *q, const cairn_question *request)
{
    struct cairn_sockets *s = p->sockets;
    cairn_status status = CAIRN_E_NOMEM;

    q->watch = true;
    s->watches++;
    q->prefix = (request->flags & CAIRN_REQUEST_PREFIX) != 0;
    q->from = request->number;
    q->key = strdup(request->key);
    if (q->key != NULL) {
        status = watch_again(p, q);
    }
    if (status != CAIRN_OK) {
        refuse(s, q, status, "");
        drop(s, q);
    }
}

static void on_module_answer(cairn_module_request *request, const cairn_pack *pack)
{
    question *q = (question *)request;
    struct cairn_sockets *s = q->process->sockets;
    cairn_kv kv = {.key = "answer", .value = pack->data, .bytes = pack->bytes};

    if (cairn_pack_ok(pack)) {
        answer(s, q, &(cairn_response){.text = "", .kvs = &kv, .kv_count = 1}, true);
    } else {
        refuse(s, q, CAIRN_E_NOMEM, "");
    }
    drop(s, q);
}

static void ask_table(cairn_process *p, question *q, const cairn_question *request)
{
    CAIRN_FOR_MODULES_WITH(ask) {
        q->module = module->request_op == request->op ? module : q->module;
    }
    if (q->module == NULL) {
        refuse(p->sockets, q, CAIRN_E_INVALID, "the job's Cairn was built without tables");
        drop(p->sockets, q);
        return;
    }
    q->asked = true;
    q->for_module.answered = on_module_answer;
    /* It may be answered, and q be gone, when this returns. */
    const cairn_status status = q->module->ask(p, request->value, request->bytes, &q->for_module);
    if (status != CAIRN_OK) {
        refuse(p->sockets, q, status, status == CAIRN_E_INVALID ? "not a valid table request" : "");
        drop(p->sockets, q);
    }
}

static void ask(cairn_process *p, const cairn_server_frame *frame)
{
    struct cairn_sockets *s = p->sockets;
    question *q = calloc(1, sizeof *q);
    cairn_error error = {.text = ""};
    cairn_question request;
    cairn_status status;

    if (q == NULL) {
        cairn_server_answer(s->server, frame->client, frame->id, NULL, 0, true);
        return;
    }
    q->process = p;
    q->client = frame->client;
    q->id = frame->id;
    q->next = s->questions;
    q->at = &s->questions;
    if (q->next != NULL) {
        q->next->at = &q->next;
    }
    s->questions = q;
    status = cairn_request_decode(frame->data, frame->bytes, &request, &s->storage, &error);
    if (status == CAIRN_OK && not_for_clients(&request) != NULL) {
        status = cairn_fail(&error, CAIRN_E_INVALID, "%s", not_for_clients(&request));
    }
    if (status == CAIRN_OK && request.op == CAIRN_OP_WATCH) {
        begin_watch(p, q, &request);
        return;
    }
    if (status == CAIRN_OK && request.op == CAIRN_OP_TABLE) {
        ask_table(p, q, &request);
        return;
    }
    if (status == CAIRN_OK) {
        note_asked(q, frame, &request);
        q->asked = true;
        status = cairn_consensus_ask_bytes(p, frame->data, frame->bytes, on_answer, q, &q->tag);
    }
    if (status != CAIRN_OK) {
        refuse(s, q, status, error.text);
        drop(s, q);
    }
}

/* A client takes a question back (id), or is gone (all of it). */
static void take_back(cairn_process *p, const cairn_server_frame *frame)
{
    struct cairn_sockets *s = p->sockets;
    question *next;

    for (question *q = s->questions; q != NULL; q = next) {
        next = q->next;
        if (q->client != frame->client || (frame->what == CAIRN_SERVER_BACK && q->id != frame->id)) {
            continue;
        }
        if (frame->what == CAIRN_SERVER_BACK) {
            cairn_server_answer(s->server, q->client, q->id, NULL, 0, true);
        }
        forget(p, q);
    }
}

static void drive_watches(cairn_process *p)
{
    uint64_t revision = cairn_consensus_revision(p);
    question *next;

    for (question *q = p->sockets->questions; q != NULL; q = next) {
        next = q->next;
        if (!q->watch || q->asked || (q->told && revision < q->from)) {
            continue;
        }
        if (watch_again(p, q) != CAIRN_OK) {
            refuse(p->sockets, q, CAIRN_E_BUSY, "");
            drop(p->sockets, q);
        }
    }
}

void cairn_socket_drive(cairn_process *p)
{
    struct cairn_sockets *s = p->sockets;
    cairn_server_frame *frame;

    if (s == NULL) {
        return;
    }
    frame = cairn_server_take(s->server);
    const bool several = frame != NULL && frame->next != NULL;
    if (several) {
        cairn_consensus_gather(p, true);
    }
    while (frame != NULL) {
        cairn_server_frame *next = frame->next;

        if (frame->what == CAIRN_SERVER_ASKED) {
            ask(p, frame);
        } else {
            take_back(p, frame);
        }
        free(frame);
        frame = next;
    }
    if (several) {
        cairn_consensus_gather(p, false);
    }
    if (s->watches > 0) {
        drive_watches(p);
    }
}

void cairn_socket_gather(cairn_process *p, bool gathers)
{
    if (p->sockets != NULL) {
        cairn_server_gather(p->sockets->server, gathers);
    }
}

static void on_news(void *context)
{
    cairn_wake(context);
}

cairn_status cairn_socket_start(cairn_process *p, cairn_error *error)
{
    cairn_error why = {.text = ""};
    cairn_status status;

    if (p->dir[0] == '\0' || (p->self >= CAIRN_SOCKET_PROCESSES && !cairn_consensus_votes(p, p->self))) {
        return CAIRN_OK;
    }
    p->sockets = calloc(1, sizeof *p->sockets);
    if (p->sockets == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: the socket of rank %u", p->dir, p->self);
    }
    status = cairn_server_start(&p->sockets->server, p->dir, p->self, on_news, p, &why);
    if (status != CAIRN_OK) {
        /* Not every file system can hold a socket, and the job does not need it. */
        cairn_notify(CAIRN_NOTE, "rank %u: %s; `cairn kv` cannot connect to this rank", p->self, why.text);
        free(p->sockets);
        p->sockets = NULL;
    }
    return CAIRN_OK;
}

void cairn_socket_end(cairn_process *p)
{
    struct cairn_sockets *s = p->sockets;

    if (s == NULL) {
        return;
    }
    while (s->questions != NULL) {
        forget(p, s->questions);
    }
    cairn_server_end(s->server);
    free(s->answer.data);
    cairn_storage_free(&s->storage);
    free(s);
    p->sockets = NULL;
}
