/* src/command/client as a library, without the command: against a stand-in for the service of a
 * job, and against a table whose responses the test writes. */
#include "extras/tables/client/connection.h"
#include "extras/tables/client/core/table.h"
#include "extras/tables/client/txn/transaction.h"
#include "foundation/os/time.h"
#include "support/coord_stand_in.h"
#include "support/snapshots.h"
#include "support/unit.h"

#include <math.h>

static char dir[PATH_ROOM];
static stand_in service;
static cairn_client client;
static cairn_error error;

static void begin(void)
{
    sample_folder(dir);
    CU_ASSERT_TRUE_FATAL(stand_in_begin(&service, dir));
    CU_ASSERT_EQUAL_FATAL(cairn_client_open(&client, dir, INFINITY, &error), CAIRN_OK);
}

static void end(void)
{
    cairn_client_close(&client);
    stand_in_end(&service);
    sample_remove(dir);
}

static bool error_has(const char *text)
{
    return strstr(error.text, text) != NULL;
}

static cairn_status put(const char *key)
{
    const cairn_do write = {.kind = CAIRN_DO_PUT, .key = key, .value = "v", .bytes = 1};
    const cairn_question request = {.op = CAIRN_OP_TXN, .txn = {.then = &write, .then_count = 1}};
    cairn_response response;

    return cairn_client_call(&client, &request, &response, &error);
}

/* --- The session's state machine --- */

static void session_opens_renews_and_expires(void)
{
    cairn_session s = {.ttl = 3.0, .interval = 1.0};
    cairn_question first, request;

    CU_ASSERT_TRUE_FATAL(cairn_session_poll(&s, 10.0, &first));
    CU_ASSERT_TRUE(first.op == CAIRN_OP_OPEN && first.ttl == 3.0);
    CU_ASSERT_FALSE(cairn_session_poll(&s, 99.0, &request)); /* one at a time */
    CU_ASSERT_EQUAL(cairn_session_receive(&s, &(cairn_response){.status = CAIRN_E_PEER}, 10.5), CAIRN_SESSION_REFUSED);
    CU_ASSERT_FALSE(cairn_session_poll(&s, 10.5, &request));
    CU_ASSERT_TRUE(cairn_session_poll(&s, 11.0, &request) && request.nonce == first.nonce);
    CU_ASSERT_EQUAL(cairn_session_receive(&s, &(cairn_response){.number = 7}, 11.5), CAIRN_SESSION_OPENED);
    CU_ASSERT_TRUE(s.id == 7 && s.renewed == 11.0); /* counted from the request, as a lease must be */
    CU_ASSERT_FALSE(cairn_session_poll(&s, 11.9, &request));
    CU_ASSERT_TRUE(cairn_session_poll(&s, 12.0, &request) && request.op == CAIRN_OP_KEEPALIVE && request.session == 7);
    CU_ASSERT_EQUAL(cairn_session_receive(&s, &(cairn_response){.number = 0}, 12.1), CAIRN_SESSION_RENEWED);
    CU_ASSERT_TRUE(cairn_session_poll(&s, 13.0, &request));
    CU_ASSERT_EQUAL(cairn_session_receive(&s, &(cairn_response){.status = CAIRN_E_NOT_FOUND}, 13.1),
                    CAIRN_SESSION_EXPIRED);
    CU_ASSERT_TRUE(cairn_session_poll(&s, 13.1, &request) && request.op == CAIRN_OP_OPEN &&
                   request.nonce != first.nonce);
}

/* --- The store --- */

static void client_writes_once_through_failures(void)
{
    cairn_response response;

    begin();
    CU_ASSERT_EQUAL(cairn_client_open_session(&client, 10.0, &error), CAIRN_OK);
    for (int i = 0; i < STAND_IN_PROCESSES; i++) { /* its rank applies the write, and loses the response */
        atomic_store(&service.modes[i], atomic_load(&service.asked[i]) > 0 ? STAND_IN_LOSES : STAND_IN_ANSWERS);
    }
    CU_ASSERT_EQUAL(put("a"), CAIRN_OK);
    CU_ASSERT_EQUAL_FATAL(cairn_client_get(&client, "a", &response, &error), CAIRN_OK);
    CU_ASSERT_TRUE(response.kv_count == 1 && response.kvs[0].version == 1);
    CU_ASSERT_TRUE(cairn_client_get(&client, "b", &response, &error) == CAIRN_OK && response.kv_count == 0);
    end();
}

static void client_scans_and_watches(void)
{
    cairn_scan scan = {.prefix = "k/", .limit = 2};
    cairn_question watch = {.op = CAIRN_OP_WATCH, .key = "k/b", .number = 1};
    cairn_response response;

    begin();
    CU_ASSERT_TRUE(put("k/c") == CAIRN_OK && put("k/b") == CAIRN_OK && put("k/a") == CAIRN_OK && put("l") == CAIRN_OK);
    CU_ASSERT_EQUAL_FATAL(cairn_client_scan(&client, &scan, &response, &error), CAIRN_OK);
    CU_ASSERT_TRUE(scan.done && scan.more && response.kv_count == 2 && strcmp(response.kvs[1].key, "k/b") == 0);
    scan.limit = 0;
    CU_ASSERT_EQUAL_FATAL(cairn_client_scan(&client, &scan, &response, &error), CAIRN_OK);
    CU_ASSERT_TRUE(scan.done && !scan.more && scan.count == 3 && strcmp(response.kvs[0].key, "k/c") == 0);
    CU_ASSERT_EQUAL(cairn_client_watch(&client, &watch, &error), CAIRN_OK);
    CU_ASSERT_EQUAL_FATAL(cairn_client_next_changes(&client, &watch, INFINITY, &response, &error), CAIRN_OK);
    CU_ASSERT_TRUE(response.change_count == 1 && response.changes[0].kv.modified == 2 && watch.number > 2);
    end();
}

static void client_tells_its_failures_apart(void)
{
    cairn_client other;
    cairn_response response;
    cairn_reply reply;

    begin();
    CU_ASSERT_EQUAL(cairn_client_open_session(&client, 0.1, &error), CAIRN_OK);
    CU_ASSERT_TRUE(put("cairn/own") == CAIRN_E_INVALID && error_has("Cairn's own"));
    CU_ASSERT_EQUAL(stand_in_expire(&service), 1);
    CU_ASSERT_EQUAL(cairn_client_next(&client, INFINITY, NULL, 0, &reply, &error), CAIRN_E_PEER);
    CU_ASSERT_TRUE(client.expired && error_has("expired"));
    CU_ASSERT_EQUAL(put("a"), CAIRN_E_PEER); /* and not silently without a session */
    for (int i = 0; i < STAND_IN_PROCESSES; i++) {
        stand_in_kill(&service, i);
    }
    CU_ASSERT_EQUAL_FATAL(cairn_client_open(&other, dir, INFINITY, &error), CAIRN_OK);
    CU_ASSERT_TRUE(cairn_client_get(&other, "a", &response, &error) == CAIRN_E_NOT_FOUND && error_has(dir));
    cairn_client_close(&other);
    end();
}

/* --- Tables --- */

static void ignore_news(void *context)
{
    (void)context;
}

/* Responds to a write. Returns it, without what it points to. */
static tb_request respond(cairn_server *rank, const cairn_server_frame *frame, cairn_status status)
{
    static tb_parts parts;
    cairn_storage storage = {0};
    cairn_pack inner = {0}, outer = {0};
    cairn_question request = {0};
    tb_question write = {0};

    CU_ASSERT_EQUAL(cairn_request_decode(frame->data, frame->bytes, &request, &storage, &error), CAIRN_OK);
    CU_ASSERT_TRUE(tb_question_decode(request.value, request.bytes, &write, &parts));
    tb_answer_encode(&inner, &(tb_answer){.status = status, .text = "the reason"});
    const cairn_kv result = {.key = "table", .value = inner.data, .bytes = inner.bytes};

    cairn_response_encode(&outer, &(cairn_response){.text = "", .kvs = &result, .kv_count = 1});
    cairn_server_answer(rank, frame->client, frame->id, outer.data, outer.bytes, true);
    cairn_storage_free(&storage);
    free(inner.data);
    free(outer.data);
    return (tb_request){.client = write.request.client, .sequence = write.request.sequence};
}

/* The table gives two transient results, and then a final one. Returns the write's sequence number. */
static uint64_t write_until_final(cairn_server *rank)
{
    static const cairn_status results[] = {CAIRN_E_PEER, CAIRN_E_AGAIN, CAIRN_E_FULL};
    const tb_write write = {.kind = TB_PUT, .key = "k", .key_bytes = 1};
    const tb_request request = {.writes = true, .write = &write, .write_count = 1};
    tb_request first = {0};
    cairn_reply reply = {0};
    size_t count = 0;

    CU_ASSERT_EQUAL(cairn_client_table_submit(&client, 5, "t", &request, &error), CAIRN_OK);
    while (cairn_client_table_next(&client, cairn_monotonic() + 0.001, &reply, &error) == CAIRN_E_TIMEOUT) {
        for (cairn_server_frame *frame = cairn_server_take(rank), *next; frame != NULL; frame = next) {
            if (frame->what == CAIRN_SERVER_ASKED) {
                const tb_request seen = respond(rank, frame, results[count < 2 ? count : 2]);

                first = count++ == 0 ? seen : first;
                CU_ASSERT_TRUE(seen.client != 0 && seen.client == first.client && seen.sequence == first.sequence);
            }
            next = frame->next;
            free(frame);
        }
    }
    CU_ASSERT_TRUE_FATAL(count >= 3 && reply.slot == 5 && client.pending == 0);
    CU_ASSERT_TRUE(cairn_client_table_check(&reply.table, &error) == CAIRN_E_FULL && error_has("the reason"));
    return first.sequence;
}

static void client_repeats_a_write_under_its_name(void)
{
    cairn_server *rank;

    sample_folder(dir);
    CU_ASSERT_EQUAL_FATAL(cairn_server_start(&rank, dir, 0, ignore_news, NULL, &error), CAIRN_OK);
    CU_ASSERT_EQUAL_FATAL(cairn_client_open(&client, dir, INFINITY, &error), CAIRN_OK);
    const uint64_t sequence = write_until_final(rank);

    CU_ASSERT_TRUE(write_until_final(rank) > sequence);
    cairn_client_close(&client);
    cairn_server_end(rank);
    sample_remove(dir);
}

/* --- Transactions --- */

static void transaction_checks_its_keys(void)
{
    cairn_transaction *t = cairn_transaction_new(NULL, TXN_2PC);
    cairn_transaction_key *key, *same;
    char name[16];

    CU_ASSERT_PTR_NOT_NULL_FATAL(t);
    CU_ASSERT_EQUAL(cairn_transaction_add_key(t, "a", "cairn/x", 7, &key, &error), CAIRN_E_INVALID);
    CU_ASSERT_EQUAL(cairn_transaction_add_key(t, "a b", "x", 1, &key, &error), CAIRN_E_INVALID);
    for (int i = 0; i <= CM_KEYS_MAX; i++) {
        const size_t bytes = (size_t)snprintf(name, sizeof name, "%d", i);

        CU_ASSERT_EQUAL(cairn_transaction_add_key(t, "a", name, bytes, &key, &error),
                        i < CM_KEYS_MAX ? CAIRN_OK : CAIRN_E_INVALID);
    }
    CU_ASSERT_TRUE(cairn_transaction_add_key(t, "a", "17", 1, &same, &error) == CAIRN_OK && same == &t->keys[1]);
    CU_ASSERT_TRUE(cairn_transaction_set(same, NULL, 0, &error) == CAIRN_OK && !same->changed);
    CU_ASSERT_TRUE(cairn_transaction_set(same, "", 0, &error) == CAIRN_OK && same->changed && same->exists);
    cairn_transaction_free(t);
}

static void log_is_an_orphan_once_it_is_released(void)
{
    static const char id[] = "0123456789abcdef", text[] = "paxos 0 1700000000000 2 a b c";
    char found[TXN_ID_BYTES], again[TXN_ORIGIN_BYTES];
    txn_log *log, *other;
    txn_origin origin;
    uint32_t number;
    bool committed = false;

    sample_folder(dir);
    CU_ASSERT_EQUAL_FATAL(txn_log_open(&log, dir, &number, &error), CAIRN_OK);
    CU_ASSERT_TRUE(txn_log_begin(log, id, text, &error) == CAIRN_OK && txn_log_commit(log, id, &error) == CAIRN_OK);
    CU_ASSERT_FALSE(cairn_txn_has_orphans(dir));
    CU_ASSERT_EQUAL(txn_log_inherit(&other, dir, 0, id, &committed, &error), CAIRN_E_BUSY);
    txn_log_close(log);
    CU_ASSERT_TRUE_FATAL(txn_log_next_orphan(dir, &number, found, &origin));
    txn_origin_format(&origin, again);
    CU_ASSERT_TRUE(strcmp(found, id) == 0 && strcmp(again, text) == 0 && origin.writers == 2 && origin.count == 3);
    CU_ASSERT_TRUE(txn_log_open(&other, dir, &number, &error) == CAIRN_OK && number == 1);
    txn_log_close(other);
    CU_ASSERT_TRUE(txn_log_inherit(&log, dir, 0, "ffffffffffffffff", &committed, &error) == CAIRN_OK && !committed);
    txn_log_end(log); /* of another transaction: it stays */
    txn_log_close(log);
    CU_ASSERT_TRUE(txn_log_inherit(&log, dir, 0, id, &committed, &error) == CAIRN_OK && committed);
    txn_log_end(log);
    txn_log_close(log);
    CU_ASSERT_FALSE(cairn_txn_has_orphans(dir));
    sample_remove(dir);
}

static void origin_refuses_damage(void)
{
    static const char *const damaged[] = {"", "3pc 0 1 1 a", "2pc 0 1 2 a", "2pc 0 1 0 a", "2pc 0 1 1 a/b", "2pc 0 1"};
    txn_origin origin;

    for (size_t i = 0; i < sizeof damaged / sizeof damaged[0]; i++) {
        CU_ASSERT_FALSE(txn_origin_parse(damaged[i], strlen(damaged[i]), &origin));
    }
}

UNIT_MAIN("client", {"a session opens, is renewed and expires", session_opens_renews_and_expires},
          {"writes once through failures", client_writes_once_through_failures},
          {"scans and watches", client_scans_and_watches},
          {"tells its failures apart", client_tells_its_failures_apart},
          {"repeats a write under its name", client_repeats_a_write_under_its_name},
          {"a transaction checks its keys", transaction_checks_its_keys},
          {"a log is an orphan once it is released", log_is_an_orphan_once_it_is_released},
          {"an origin refuses damage", origin_refuses_damage})
