/* cairn lab partition --keys: a client on each side that writes many keys at once. */
#include "cli/lab/lab.h"

#include "client/table.h"
#include "os/time.h"

#include <math.h>

#define AT_ONCE      64
#define POLL_SECONDS 0.4 /* between checks of result->stop */

static cairn_status submit_put(cairn_client *client, unsigned slot, unsigned side, uint32_t number, cairn_error *error)
{
    char key[40];
    const size_t key_bytes = (size_t)snprintf(key, sizeof key, "many-%u-%u", side, number);
    const tb_write put = {.kind = TB_PUT, .key = key, .key_bytes = key_bytes, .value = "1", .bytes = 1};

    return cairn_client_table_submit(client, slot, lab_names[LAB_MERGED],
                                     &(tb_request){.writes = true, .write = &put, .write_count = 1}, error);
}

void lab_write_keys(const lab_plan *plan, lab_result *result, unsigned side)
{
    char dir[CAIRN_PATH_BYTES];
    cairn_client client;
    cairn_error error;
    uint32_t begun = 0;
    cairn_status status = cairn_client_open(&client, lab_side_dir(dir, plan, side), INFINITY, &error);

    while (status == CAIRN_OK && begun < AT_ONCE && begun < plan->keys) {
        status = submit_put(&client, begun, side, begun + 1, &error);
        begun++;
    }
    while (status == CAIRN_OK && client.pending > 0 && !atomic_load(&result->stop)) {
        cairn_reply reply;

        status = cairn_client_table_next(&client, cairn_monotonic() + POLL_SECONDS, &reply, &error);
        if (status == CAIRN_E_TIMEOUT) {
            status = CAIRN_OK;
        } else if (status == CAIRN_OK && reply.table.status != CAIRN_OK) {
            status = cairn_client_table_refusal(&reply.table, &error);
        } else if (status == CAIRN_OK) {
            atomic_fetch_add(&result->keys[side], 1);
            status = begun < plan->keys ? submit_put(&client, reply.slot, side, ++begun, &error) : CAIRN_OK;
        }
    }
    if (status != CAIRN_OK) {
        fprintf(stderr, "cairn: lab: --keys: %s\n", error.text);
    }
    cairn_client_close(&client);
}
