/* What a job's store has, kept here by a watch: weak reads take no message, nor do those of a session
 * that has seen no more than what is here. `Age` says how old an answer may be: the job was last heard
 * so long ago. */
#include "client/socket_client.h"
#include "replication/common/map.h"
#include "serve/parts.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#define PAGE 1000u

typedef struct entry {
    tb_entry head;
    cairn_kv kv; /* key and value are the entry's own */
    char *value;
} entry;

typedef enum mirror_state { MIRROR_EMPTY, MIRROR_LOADS, MIRROR_FOLLOWS } mirror_state;

struct serve_mirror {
    pthread_mutex_t mutex;
    tb_map map;
    mirror_state state;
    uint64_t from; /* the revision of the first page: changes behind it follow */
    uint64_t upto; /* all changes up to this revision are here */
    char last[CAIRN_KEY_MAX + 1];
    serve_request asks; /* a request of nobody's */
};

/* ---------------------------------------------------------------- what it holds */

static void drop_all(serve_mirror *m)
{
    for (tb_entry *one = tb_map_next(&m->map, NULL); one != NULL; one = tb_map_next(&m->map, one)) {
        free(((entry *)one)->value);
    }
    tb_map_free(&m->map);
    m->state = MIRROR_EMPTY;
}

/* Pages are read one after the other, and changes come again that were in a later page. So an older word is passed
 * over. false: no memory. */
static bool take(serve_mirror *m, const cairn_kv *kv, bool deleted)
{
    size_t bytes = strlen(kv->key);
    entry *one = (entry *)tb_map_find(&m->map, kv->key, bytes);

    if (one != NULL && one->kv.modified >= kv->modified) {
        return true;
    }
    if (deleted) {
        if (one != NULL) {
            free(one->value);
            tb_map_remove(&m->map, &one->head);
        }
        return true;
    }
    char *value = malloc(kv->bytes + 1);
    one = one != NULL ? one : (entry *)tb_map_make(&m->map, kv->key, bytes, sizeof *one);
    if (value == NULL || one == NULL) {
        free(value);
        return false;
    }
    memcpy(value, kv->value == NULL ? "" : kv->value, kv->bytes);
    free(one->value);
    one->value = value;
    one->kv = *kv;
    one->kv.key = one->head.key;
    one->kv.value = value;
    return true;
}

/* ---------------------------------------------------------------- how it gets there, in the thread of link.c */

static void changed(serve_request *r, const cairn_response *response)
{
    serve_mirror *m = r->mirror;
    bool good = response == NULL || response->status == CAIRN_OK;

    (void)pthread_mutex_lock(&m->mutex);
    for (size_t i = 0; response != NULL && i < response->change_count && good; i++) {
        good = take(m, &response->changes[i].kv, response->changes[i].deleted);
    }
    if (good && response != NULL && response->number > m->upto) {
        m->upto = response->number - 1;
    }
    if (!good) {
        r->told = NULL;
        m->state = MIRROR_LOADS;
    }
    (void)pthread_mutex_unlock(&m->mutex);
}

static void got_page(serve_request *r, const cairn_response *response)
{
    serve_mirror *m = r->mirror;
    bool good = response->status == CAIRN_OK;
    cairn_question next = {.op = CAIRN_OP_READ, .flags = CAIRN_REQUEST_PREFIX, .key = "", .number = PAGE};

    (void)pthread_mutex_lock(&m->mutex);
    for (size_t i = 0; i < response->kv_count && good; i++) {
        good = take(m, &response->kvs[i], false);
    }
    if (!good) { /* `ended` follows */
        m->state = MIRROR_LOADS;
    } else if (response->more && response->kv_count > 0) {
        m->from = m->from == 0 ? response->revision : m->from;
        (void)snprintf(m->last, sizeof m->last, "%s", response->kvs[response->kv_count - 1].key);
        next.value = m->last;
        next.bytes = strlen(m->last);
        serve_ask(r, &next, got_page);
    } else {
        next.op = CAIRN_OP_WATCH;
        next.number = (m->from == 0 ? response->revision : m->from) + 1;
        m->upto = next.number - 1;
        m->state = MIRROR_FOLLOWS;
        r->told = changed;
        serve_ask(r, &next, got_page);
    }
    (void)pthread_mutex_unlock(&m->mutex);
}

/* The request is over, or it has become the watch. Only now may it be used again. */
static void ended(serve_request *r)
{
    serve_mirror *m = r->mirror;

    (void)pthread_mutex_lock(&m->mutex);
    if (m->state == MIRROR_LOADS) {
        drop_all(m);
    }
    (void)pthread_mutex_unlock(&m->mutex);
}

/* ---------------------------------------------------------------- asked by the threads of HTTP */

serve_mirror *serve_mirror_new(void)
{
    serve_mirror *m = calloc(1, sizeof *m);

    if (m != NULL) {
        (void)pthread_mutex_init(&m->mutex, NULL);
    }
    return m;
}

void serve_mirror_free(serve_mirror *m)
{
    if (m != NULL) {
        drop_all(m);
        free(m->asks.reply.body.data);
        (void)pthread_mutex_destroy(&m->mutex);
        free(m);
    }
}

bool serve_mirror_get(serve_mirror *m, serve_link *link, serve_request *r, const char *key, serve_after *answer)
{
    cairn_response response = {.status = CAIRN_E_NOT_FOUND, .text = ""};
    double age = serve_link_age(link);
    char digits[SERVE_DIGITS_MAX];
    bool begins = false;
    bool there = false;

    (void)pthread_mutex_lock(&m->mutex);
    if (m->state == MIRROR_FOLLOWS && age >= 0.0 && m->upto >= r->seen) {
        r->seen = m->upto;
        const entry *one = (const entry *)tb_map_find(&m->map, key, strlen(key));

        if (one != NULL) {
            response = (cairn_response){.status = CAIRN_OK, .text = "", .kvs = &one->kv, .kv_count = 1};
        }
        r->question.key = key;
        answer(r, &response);
        serve_header_join(r, "Age", serve_digits(digits, (uint64_t)(age + 1.0)), "", "");
        there = true;
    } else if (m->state == MIRROR_EMPTY) {
        m->state = MIRROR_LOADS;
        m->from = 0;
        begins = true;
    }
    (void)pthread_mutex_unlock(&m->mutex);
    if (begins) {
        m->asks.mirror = m;
        m->asks.server = r->server;
        m->asks.resume = ended;
        m->asks.deadline = cairn_client_now() + r->server->options->timeout;
        serve_ask(&m->asks,
                  &(cairn_question){.op = CAIRN_OP_READ, .flags = CAIRN_REQUEST_PREFIX, .key = "", .number = PAGE},
                  got_page);
        serve_link_take(link, &m->asks);
    }
    return there;
}
