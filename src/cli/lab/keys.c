/* cairn lab partition --keys: a client on each side that writes many keys at once. */
#include "cli/lab/lab.h"
#include "client/socket_client.h"
#include "replication/common/bytes.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/random.h>

enum { AT_ONCE = 64, PATIENCE_MS = 400 }; /* a copy remembers more writes of one client than are open */

typedef struct keys {
    cairn_client *client;
    uint64_t name; /* of the client */
    unsigned side;
    const char *table;
    uint32_t open[AT_ONCE]; /* [slot] the number of its key; 0: none */
    cairn_pack question;
} keys;

static bool ask(keys *k, unsigned slot)
{
    char key[40];
    tb_write write = {.kind = TB_PUT, .key = key, .value = "1", .bytes = 1};
    tb_question question = {
        .topic = TB_TOPIC_DATA,
        .at = TB_NOBODY,
        .patience = PATIENCE_MS,
        .request = {.client = k->name, .sequence = k->open[slot], .writes = true, .write_count = 1, .write = &write}};
    cairn_question request = {.op = CAIRN_OP_TABLE};

    write.key_bytes = (size_t)snprintf(key, sizeof key, "many-%u-%" PRIu32, k->side, k->open[slot]);
    (void)snprintf(question.table, sizeof question.table, "%s", k->table);
    k->question.bytes = 0;
    tb_question_encode(&k->question, &question);
    request.value = k->question.data;
    request.bytes = k->question.bytes;
    return cairn_pack_ok(&k->question) && cairn_client_ask(k->client, slot, &request, false) == CAIRN_OK;
}

static bool is_written(const cairn_response *response)
{
    tb_values values = {0};
    tb_answer answer;
    bool written = response->status == CAIRN_OK && response->kv_count == 1 &&
                   tb_answer_decode(response->kvs[0].value, response->kvs[0].bytes, &answer, &values) &&
                   answer.status == CAIRN_OK;

    free(values.list);
    return written;
}

static void write_all(keys *k, const lab_plan *plan, lab_result *result)
{
    uint32_t begun = 0, done = 0;

    for (unsigned slot = 0; slot < AT_ONCE && begun < plan->keys; slot++) {
        k->open[slot] = ++begun;
        if (!ask(k, slot)) {
            return;
        }
    }
    while (done < plan->keys && !atomic_load(&result->stop)) {
        cairn_response response;
        unsigned slot;
        cairn_status status =
            cairn_client_wait(k->client, cairn_client_now() + PATIENCE_MS * 1e-3, NULL, 0, &slot, &response);

        if (status == CAIRN_E_TIMEOUT) {
            continue;
        }
        if (status != CAIRN_OK) {
            return;
        }
        if (is_written(&response)) {
            atomic_store(&result->keys[k->side], ++done);
            k->open[slot] = begun < plan->keys ? ++begun : 0;
        }
        if (k->open[slot] != 0 && !ask(k, slot)) {
            return;
        }
    }
}

void lab_write_keys(const lab_plan *plan, lab_result *result, unsigned side, const char *table)
{
    keys k = {.side = side, .table = table};
    char folder[LAB_PATH + 32];
    cairn_error error = {CAIRN_OK, ""};

    (void)snprintf(folder, sizeof folder, "%s/side-%u", plan->room, side);
    if (getrandom(&k.name, sizeof k.name, 0) != (ssize_t)sizeof k.name ||
        cairn_client_open_wide(&k.client, folder, AT_ONCE, false, &error) != CAIRN_OK) {
        fprintf(stderr, "cairn: lab: --keys: %s\n", error.text);
        return;
    }
    write_all(&k, plan, result);
    cairn_client_close(k.client);
    free(k.question.data);
}
