#include "extras/tables/client/core/store.h"

cairn_status cairn_client_get(cairn_client *client, const char *key, cairn_response *response, cairn_error *error)
{
    const cairn_status status =
        cairn_client_call(client, &(cairn_question){.op = CAIRN_OP_READ, .key = key}, response, error);

    if (status == CAIRN_OK && response->status != CAIRN_OK) {
        response->kv_count = 0;
    }
    return status;
}

uint32_t cairn_scan_page_size(const cairn_scan *scan, uint32_t max)
{
    const uint64_t left = scan->limit - scan->count;

    return scan->limit != 0 && left < max ? (uint32_t)left : max;
}

void cairn_scan_advance(cairn_scan *scan, size_t count, const char *last, size_t last_bytes, bool more)
{
    scan->count += count;
    scan->more = more;
    scan->done = !more || (scan->limit != 0 && scan->count >= scan->limit);
    scan->last_bytes = last_bytes < sizeof scan->last ? last_bytes : sizeof scan->last;
    memcpy(scan->last, last, scan->last_bytes);
}

cairn_status cairn_client_scan(cairn_client *client, cairn_scan *scan, cairn_response *page, cairn_error *error)
{
    const cairn_question request = {.op = CAIRN_OP_READ,
                                    .flags = CAIRN_REQUEST_PREFIX,
                                    .key = scan->prefix,
                                    .number = cairn_scan_page_size(scan, CAIRN_RANGE_MAX),
                                    .value = scan->last,
                                    .bytes = scan->last_bytes};
    const cairn_status status = cairn_client_call(client, &request, page, error);

    if (status == CAIRN_OK) {
        const char *last = page->kv_count > 0 ? page->kvs[page->kv_count - 1].key : "";

        cairn_scan_advance(scan, page->kv_count, last, strlen(last), page->more && page->kv_count > 0);
    }
    return status;
}

cairn_status cairn_client_watch(cairn_client *client, cairn_question *request, cairn_error *error)
{
    if (request->number == 0) { /* a read has the leader's revision; the rank that serves the watch may lag */
        cairn_scan scan = {.prefix = request->key, .limit = 1};
        cairn_response now;
        const cairn_status status = cairn_client_scan(client, &scan, &now, error);

        if (status != CAIRN_OK) {
            return status;
        }
        request->number = now.revision + 1;
    }
    return cairn_client_submit(client, 0, request, error);
}

cairn_status cairn_client_next_changes(cairn_client *client, cairn_question *request, double deadline,
                                       cairn_response *response, cairn_error *error)
{
    cairn_reply reply;
    cairn_status status = cairn_client_next(client, deadline, NULL, 0, &reply, error);

    status = status == CAIRN_OK ? cairn_client_check(client, &reply, error) : status;
    if (status != CAIRN_OK) {
        return status;
    }
    *response = reply.response;
    request->number = response->number;
    status = client->transport->amend(client->connection, 0, request);
    return status == CAIRN_OK ? CAIRN_OK : cairn_fail(error, status, "%s", cairn_status_text(status));
}
