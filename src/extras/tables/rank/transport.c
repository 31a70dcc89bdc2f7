#include "extras/tables/rank/transport.h"

#include "extras/tables/rank/tables.h"
#include "foundation/os/time.h"
#include "rank/coord/consensus.h"

#include <stdlib.h>

typedef enum slot_state { SLOT_FREE, SLOT_OPEN, SLOT_ANSWERED } slot_state;

/* The driver thread may set the response, so the gate guards the slots. */
typedef struct request_slot {
    slot_state state;
    bool is_for_table;
    uint64_t tag;
    cairn_pack request, response; /* encoded; for a table without the store's wrapping */
} request_slot;

typedef struct in_rank {
    cairn_process *process;
    unsigned used;        /* no later slot has ever been */
    cairn_pack delivered; /* the last response, into which the next two point */
    cairn_storage storage;
    cairn_kv table_result;
    request_slot slots[CAIRN_CLIENT_SLOTS + 1];
} in_rank;

static in_rank *state_of(cairn_connection *connection)
{
    return (in_rank *)(void *)connection;
}

static void on_store_response(void *context, const cairn_response *response)
{
    request_slot *slot = context;

    cairn_response_encode(&slot->response, response);
    slot->state = SLOT_ANSWERED;
}

static void on_table_result(void *context, const tb_answer *result)
{
    request_slot *slot = context;

    tb_answer_encode(&slot->response, result);
    slot->state = SLOT_ANSWERED;
}

static void cancel(cairn_connection *connection, unsigned number)
{
    cairn_process *p = state_of(connection)->process;
    request_slot *slot = &state_of(connection)->slots[number];

    cairn_enter(p);
    if (slot->state == SLOT_OPEN) {
        (slot->is_for_table ? cairn_tables_forget : cairn_consensus_forget)(p, slot->tag);
    }
    slot->state = SLOT_FREE;
    cairn_exit_call(p);
}

/* A refusal becomes the response, as it does on a socket. */
static cairn_status resubmit(cairn_connection *connection, unsigned number)
{
    cairn_process *p = state_of(connection)->process;
    request_slot *slot = &state_of(connection)->slots[number];
    const cairn_pack *request = &slot->request;

    cancel(connection, number);
    if (!cairn_pack_ok(request)) {
        return CAIRN_E_NOMEM;
    }
    cairn_enter(p);
    slot->state = SLOT_OPEN;
    slot->response.bytes = 0;
    const cairn_status status =
        slot->is_for_table
            ? cairn_tables_ask(p, request->data, request->bytes, on_table_result, slot, &slot->tag)
            : cairn_consensus_ask_bytes(p, request->data, request->bytes, on_store_response, slot, &slot->tag);

    if (status != CAIRN_OK && slot->is_for_table) {
        on_table_result(slot, &(tb_answer){.status = status, .text = ""});
    } else if (status != CAIRN_OK) {
        on_store_response(slot, &(cairn_response){.status = status, .text = ""});
    }
    cairn_exit_call(p);
    return CAIRN_OK;
}

static cairn_status submit(cairn_connection *connection, unsigned number, const cairn_question *request, bool may_block)
{
    in_rank *own = state_of(connection);
    request_slot *slot = &own->slots[number];

    (void)may_block;
    cancel(connection, number);
    own->used = number < own->used ? own->used : number + 1;
    slot->is_for_table = request->op == CAIRN_OP_TABLE;
    slot->request.bytes = 0;
    if (slot->is_for_table) {
        cairn_pack_bytes(&slot->request, request->value, request->bytes);
    } else {
        cairn_request_encode(&slot->request, request);
    }
    return resubmit(connection, number);
}

/* The slot may be used again while the caller still reads the response. */
static cairn_status deliver(in_rank *own, request_slot *slot, cairn_response *response)
{
    const cairn_pack encoded = slot->response;

    slot->state = SLOT_FREE;
    slot->response = own->delivered;
    own->delivered = encoded;
    if (!cairn_pack_ok(&encoded)) {
        return CAIRN_E_NOMEM;
    }
    if (!slot->is_for_table) {
        return cairn_response_decode(encoded.data, encoded.bytes, response, &own->storage, NULL);
    }
    own->table_result = (cairn_kv){.key = "", .value = encoded.data, .bytes = encoded.bytes};
    *response = (cairn_response){.text = "", .kvs = &own->table_result, .kv_count = 1};
    return CAIRN_OK;
}

static unsigned first_answered(const in_rank *own)
{
    unsigned number = 0;

    while (number < own->used && own->slots[number].state != SLOT_ANSWERED) {
        number++;
    }
    return number;
}

/* A stop does not interrupt a commit: the other ranks serve their tables until all have left. */
static cairn_status await_response(cairn_connection *connection, double deadline, struct pollfd *others, size_t count,
                                   unsigned *number, cairn_response *response)
{
    in_rank *own = state_of(connection);
    waiting w = {.outlasts_stop = true};
    cairn_status status = CAIRN_OK;

    (void)others;
    (void)count;
    cairn_enter(own->process);
    while (status == CAIRN_OK && (*number = first_answered(own)) == own->used) {
        status = cairn_monotonic() < deadline ? cairn_pause(own->process, &w) : CAIRN_E_TIMEOUT;
    }
    status = status == CAIRN_OK ? deliver(own, &own->slots[*number], response) : status;
    cairn_exit_call(own->process);
    return status;
}

static const char *no_problem(const cairn_connection *connection)
{
    (void)connection;
    return "";
}

static void close_connection(cairn_connection *connection)
{
    in_rank *own = state_of(connection);

    for (unsigned i = 0; i < own->used; i++) {
        cancel(connection, i);
        free(own->slots[i].request.data);
        free(own->slots[i].response.data);
    }
    free(own->delivered.data);
    cairn_storage_free(&own->storage);
    free(own);
}

cairn_status cairn_client_open_in_rank(cairn_client *client, cairn_process *process, cairn_error *error)
{
    static const cairn_transport direct = {.submit = submit,
                                           .resubmit = resubmit,
                                           .cancel = cancel,
                                           .wait = await_response,
                                           .problem = no_problem,
                                           .close = close_connection};
    in_rank *own = calloc(1, sizeof *own);

    if (own == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
    }
    own->process = process;
    return cairn_client_begin(client, &direct, (cairn_connection *)(void *)own, process->dir, process->deadline, error);
}
