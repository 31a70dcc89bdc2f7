/* Reads and watches the job's key-value store. Errors are those of client.h. */
#ifndef CAIRN_CLIENT_CORE_STORE_H
#define CAIRN_CLIENT_CORE_STORE_H

#include "extras/tables/client/core/client.h"

/* response->kv_count is 0 if there is no such key. */
cairn_status cairn_client_get(cairn_client *client, const char *key, cairn_response *response, cairn_error *error);

/* The position in a listing of keys, in the store or in a table. Pages are read at different times. */
typedef struct cairn_scan {
    const char *prefix;
    uint64_t limit; /* of all pages together; 0: none */
    /* The rest begins as zeros. */
    uint64_t count;
    bool done, more; /* more: there are keys beyond those that were read */
    char last[CAIRN_KEY_MAX];
    size_t last_bytes;
} cairn_scan;

/* Reads the next page. Call it until scan->done. */
cairn_status cairn_client_scan(cairn_client *client, cairn_scan *scan, cairn_response *page, cairn_error *error);
/* For other kinds of pages: the size of the next one, and the step past one of `count` keys. */
uint32_t cairn_scan_page_size(const cairn_scan *scan, uint32_t max);
void cairn_scan_advance(cairn_scan *scan, size_t count, const char *last, size_t last_bytes, bool more);

/* Begins the WATCH *request in slot 0. A request->number of 0 becomes the store's next revision. */
cairn_status cairn_client_watch(cairn_client *client, cairn_question *request, cairn_error *error);
/* Waits for its next changes, of which there may be none, and advances *request past them. No change
 * is lost or repeated when a rank fails. */
cairn_status cairn_client_next_changes(cairn_client *client, cairn_question *request, double deadline,
                                       cairn_response *response, cairn_error *error);

#endif
