/* Reads of a job's handle: by a function call if the copy here can answer at once, else by a question. */
#include "extras/tables/rank/handle.h"

#include "foundation/base/array.h"

#include <math.h>
#include <string.h>

#define STRONG_PAUSE 1000 /* reads */

static cairn_status out_of_memory(cairn_table *t)
{
    return handle_fail(t, CAIRN_E_NOMEM, "table %s: out of memory", t->name);
}

/* The values of an answer as cells, in one piece of memory: each value, and its key with a NUL. */
static cairn_status make_cells(cairn_table *t, const tb_value *values, size_t count)
{
    size_t bytes = 1;
    char *at;

    for (size_t i = 0; i < count; i++) {
        bytes += values[i].bytes + values[i].key_bytes + 1;
    }
    t->texts.bytes = 0;
    at = (char *)cairn_pack_extend(&t->texts, bytes);
    if (at == NULL || !CAIRN_RESERVE(t->cells, t->cell_capacity, count)) {
        t->texts.failed = false;
        return out_of_memory(t);
    }
    for (size_t i = 0; i < count; i++) {
        const tb_value *value = &values[i];
        char *key = at + value->bytes;

        t->cells[i] = (cairn_cell){.key = key,
                                   .value = at,
                                   .bytes = value->bytes,
                                   .version = value->version.number,
                                   .replica = value->version.replica};
        if (value->bytes > 0) {
            memcpy(at, value->value, value->bytes);
        }
        memcpy(key, value->key, value->key_bytes);
        key[value->key_bytes] = '\0';
        at = key + value->key_bytes + 1;
    }
    return CAIRN_OK;
}

static cairn_status keep(cairn_table *t, const tb_answer *answer)
{
    t->context.bytes = 0;
    t->context.failed = false;
    cairn_pack_bytes(&t->context, answer->context, answer->context_bytes);
    return cairn_pack_ok(&t->context) ? make_cells(t, answer->values, answer->value_count) : out_of_memory(t);
}

/* What the copy here answers at once is copied once, and not packed. Of the answer only what it has: a
 * token has room for much more than is mostly in it. */
static void on_direct(void *context, const tb_answer *answer)
{
    cairn_table *t = context;

    t->last.more = answer->more;
    t->last.age = answer->age;
    t->last.value_count = answer->value_count;
    t->direct_status = keep(t, answer);
    handle_join(t, &answer->token);
}

/* Elsewhere a strong read needs messages. Once that was so, it is asked in the usual way for a while. */
static bool read_direct(cairn_table *t, tb_request *request)
{
    if (request->level == TB_STRONG && t->strong_pause > 0) {
        t->strong_pause--;
        return false;
    }
    handle_forget_dropped(t);
    request->token = &t->seen;
    if (tables_read_at_once(t->process, t->name, request, on_direct, t)) {
        return true;
    }
    t->strong_pause = STRONG_PAUSE;
    return false;
}

static cairn_status read_cells(cairn_table *t, tb_request *request, const char *what)
{
    tb_question question;
    cairn_status status;

    if (t->recorder == NULL && read_direct(t, request)) {
        t->age = t->last.age == UINT64_MAX ? INFINITY : (double)t->last.age * 1e-6;
        return t->direct_status;
    }
    question = (tb_question){.topic = TB_TOPIC_DATA, .request = *request};
    status = handle_call(t, &question, what);
    if (status == CAIRN_OK || status == CAIRN_E_NOT_FOUND) {
        cairn_status kept = keep(t, &t->last);

        t->age = t->last.age == UINT64_MAX ? INFINITY : (double)t->last.age * 1e-6;
        status = kept == CAIRN_OK ? status : kept;
    }
    return status;
}

cairn_status cairn_table_get(cairn_table *t, const char *key, cairn_table_level level, const cairn_cell **out,
                             size_t *count)
{
    cairn_status status = handle_enter(t);

    status = status == CAIRN_OK ? handle_check_key(t, key, false) : status;
    if (status == CAIRN_OK) {
        tb_request request;

        tb_read_begin(&request, (tb_level)level, key, strlen(key));
        status = read_cells(t, &request, key);
    }
    if (status == CAIRN_OK && t->last.value_count == 0) {
        status = handle_fail(t, CAIRN_E_NOT_FOUND, "table %s: %s: no such key", t->name, key);
    }
    if (status == CAIRN_OK) {
        *out = t->cells;
        if (count != NULL) {
            *count = t->last.value_count;
        }
    }
    return handle_leave(t, status);
}

cairn_status cairn_table_list(cairn_table *t, const char *prefix, const char *after, uint32_t limit,
                              cairn_table_level level, const cairn_cell **out, size_t *count, bool *more)
{
    cairn_status status = handle_enter(t);

    status = status == CAIRN_OK ? handle_check_key(t, prefix, true) : status;
    if (status == CAIRN_OK) {
        tb_request request = {.level = (tb_level)level,
                              .key = prefix,
                              .key_bytes = strlen(prefix),
                              .prefix = true,
                              .after = after,
                              .after_bytes = after == NULL ? 0 : strnlen(after, TB_KEY_MAX),
                              .limit = limit};

        status = read_cells(t, &request, prefix);
    }
    if (status == CAIRN_OK) {
        *out = t->cells;
        *count = t->last.value_count;
        if (more != NULL) {
            *more = t->last.more;
        }
    }
    return handle_leave(t, status);
}

double cairn_table_age(const cairn_table *t)
{
    return t->age;
}
