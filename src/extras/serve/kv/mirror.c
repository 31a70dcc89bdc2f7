#include "extras/serve/kv/mirror.h"

#include "foundation/os/time.h"

#include <stdio.h>

#define PAGE_KEYS 1000u

typedef struct entry {
    tb_entry head;
    cairn_kv kv;
    char *value; /* what kv.value points to */
} entry;

/* The next read loads it again. Closing the link ends here too. */
static void discard(serve_mirror *mirror)
{
    serve_link_unsubscribe(&mirror->call);
    for (tb_entry *each = tb_map_next(&mirror->keys, NULL); each != NULL; each = tb_map_next(&mirror->keys, each)) {
        free(((entry *)each)->value);
    }
    tb_map_free(&mirror->keys);
    mirror->state = SERVE_MIRROR_EMPTY;
}

static void on_failure(serve_call *call, serve_call_failure failure)
{
    (void)failure;
    discard((serve_mirror *)call);
}

/* The watch starts at the revision of the first page, so it repeats changes that later pages had.
 * Those are skipped. Returns false if there is no memory. */
static bool apply(serve_mirror *mirror, const cairn_kv *kv, bool deleted)
{
    const size_t length = strlen(kv->key);
    entry *stored = (entry *)tb_map_find(&mirror->keys, kv->key, length);

    if (stored != NULL && stored->kv.modified >= kv->modified) {
        return true;
    }
    if (deleted) {
        if (stored != NULL) {
            free(stored->value);
            tb_map_remove(&mirror->keys, &stored->head);
        }
        return true;
    }
    stored = (entry *)tb_map_make(&mirror->keys, kv->key, length, sizeof *stored);
    char *value = stored == NULL ? NULL : malloc(kv->bytes + 1);
    if (value == NULL) {
        return false;
    }
    memcpy(value, kv->value == NULL ? "" : kv->value, kv->bytes);
    free(stored->value);
    stored->kv = *kv;
    stored->kv.key = stored->head.key;
    stored->kv.value = stored->value = value;
    return true;
}

static void on_changes(serve_call *call, const cairn_response *response)
{
    serve_mirror *mirror = (serve_mirror *)call;
    bool ok = response->status == CAIRN_OK;

    for (size_t i = 0; i < response->change_count && ok; i++) {
        ok = apply(mirror, &response->changes[i].kv, response->changes[i].deleted);
    }
    if (!ok) {
        discard(mirror);
    } else if (response->number > mirror->revision) {
        mirror->revision = response->number - 1;
    }
}

static void on_page(serve_call *call, const cairn_response *response)
{
    serve_mirror *mirror = (serve_mirror *)call;
    bool ok = response->status == CAIRN_OK;

    for (size_t i = 0; i < response->kv_count && ok; i++) {
        ok = apply(mirror, &response->kvs[i], false);
    }
    if (!ok) {
        discard(mirror);
        return;
    }
    if (call->request.value == NULL) {
        mirror->revision = response->revision;
    }
    if (response->more && response->kv_count > 0) {
        (void)snprintf(mirror->last_key, sizeof mirror->last_key, "%s", response->kvs[response->kv_count - 1].key);
        call->request.value = mirror->last_key;
        call->request.bytes = strlen(mirror->last_key);
    } else {
        call->request = (cairn_question){
            .op = CAIRN_OP_WATCH, .flags = CAIRN_REQUEST_PREFIX, .key = "", .number = mirror->revision + 1};
        call->subscribes = true;
        call->on_response = on_changes;
        mirror->state = SERVE_MIRROR_WATCHING;
    }
    serve_link_submit(call->link, call);
}

bool serve_mirror_read(serve_mirror *mirror, serve_link *link, double timeout, const char *key, uint64_t min_revision,
                       serve_mirrored *result)
{
    const double now = cairn_monotonic();

    if (mirror->state == SERVE_MIRROR_EMPTY) {
        mirror->state = SERVE_MIRROR_LOADING;
        mirror->call = (serve_call){
            .request = {.op = CAIRN_OP_READ, .flags = CAIRN_REQUEST_PREFIX, .key = "", .number = PAGE_KEYS},
            .deadline = now + timeout,
            .on_response = on_page,
            .on_failure = on_failure};
        serve_link_submit(link, &mirror->call);
    }
    if (mirror->state != SERVE_MIRROR_WATCHING || link->last_contact == 0.0 || mirror->revision < min_revision) {
        return false;
    }
    const entry *found = (const entry *)tb_map_find(&mirror->keys, key, strlen(key));

    *result = (serve_mirrored){found == NULL ? NULL : &found->kv, mirror->revision, now - link->last_contact};
    return true;
}
