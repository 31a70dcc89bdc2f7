/* Requests of any_eager: at once where the key is valid, else when it is (wait.c). */
#include "extras/tables/replication/any_eager/any_eager.h"

enum { REPAIRS = 256 };

bool ae_serves(const tb_replica *r, uint64_t now)
{
    return r->member && r->begun > 0 && r->durable >= r->begun && now < r->lease;
}

/* --- answers --- */

/* Into the token of an answer: a copy of one costs as much as the look-up. */
static void see(tb_token *token, const tb_replica *r, const tb_request *request, uint64_t number)
{
    token->epoch = r->view.epoch;
    token->count = 1;
    token->seen[0] = number;
    if (request->token != NULL && request->token->epoch > token->epoch) {
        token->epoch = request->token->epoch;
    }
    if (request->token != NULL && request->token->count > 0 && request->token->seen[0] > number) {
        token->seen[0] = request->token->seen[0];
    }
}

static void refuse(const tb_replica *r, const tb_request *request, cairn_status status, const char *text)
{
    tb_answer answer = {.status = status, .text = text, .elsewhere = TB_NOBODY};

    see(&answer.token, r, request, 0);
    for (uint32_t i = 0; status == CAIRN_E_AGAIN && i < r->view.count; i++) {
        if (!r->view.members[i].joining && r->view.members[i].id != r->options.self) {
            answer.elsewhere = r->view.members[i].id;
            break;
        }
    }
    r->host.answer(r->host.context, request->tag, &answer);
}

void ae_refuse(tb_replica *r, ae_wait *wait, cairn_status status, const char *text)
{
    refuse(r, &wait->request, status, text);
    free(wait);
}

void ae_answer_write(tb_replica *r, ae_wait *wait, tb_version ts)
{
    const tb_value made = {.key = "", .value = "", .version = ts};
    tb_answer answer;

    tb_answer_begin(&answer);
    answer.values = &made;
    answer.value_count = ts.number > 0;
    see(&answer.token, r, &wait->request, ts.number);
    r->stats.writes++;
    r->host.answer(r->host.context, wait->request.tag, &answer);
    free(wait);
}

/* --- reads --- */

/* since: when the first of these keys ceased to be valid, 0 if nobody knows. UINT64_MAX: all are valid. */
static uint64_t age(const tb_replica *r, uint64_t since, uint64_t now)
{
    uint64_t at = !r->member ? 0 : now < r->lease ? now : r->lease; /* all that had been answered was here */

    at = since < at ? since : at;
    return at == 0 ? UINT64_MAX : now - at + (at < now);
}

bool ae_value(const ae_cell *cell, bool weak, tb_value *value)
{
    bool old = weak && !cell->valid && cell->old_there;

    *value = (tb_value){.key = cell->entry.key, .key_bytes = cell->entry.key_bytes};
    value->value = old ? cell->old : cell->value;
    value->bytes = old ? cell->old_bytes : cell->bytes;
    value->version = old ? cell->old_ts : cell->ts;
    return !(old ? cell->old_dead : cell->dead);
}

static void answer_read(tb_replica *r, const tb_request *request, const ae_cell *cell, uint64_t now)
{
    bool weak = request->level == TB_WEAK;
    tb_answer answer;
    tb_value value;

    tb_answer_begin(&answer);
    answer.status = CAIRN_E_NOT_FOUND;
    if (cell != NULL && ae_value(cell, weak, &value)) {
        answer.status = CAIRN_OK;
        answer.values = &value;
        answer.value_count = 1;
    }
    answer.age = weak ? age(r, cell != NULL && !cell->valid ? cell->since : UINT64_MAX, now) : 0;
    see(&answer.token, r, request, cell == NULL ? 0 : cell->ts.number);
    r->stats.reads++;
    r->host.answer(r->host.context, request->tag, &answer);
}

/* Returns a key that is not valid, for which a read that is not weak must wait. It is the last one of
 * many: after a restart there may be hundreds, and all are repaired at once. */
static ae_cell *answer_prefix(tb_replica *r, const tb_request *q, uint64_t now)
{
    bool weak = q->level == TB_WEAK;
    tb_answer answer = {.status = CAIRN_OK, .text = "", .elsewhere = TB_NOBODY};
    size_t found = 0;
    tb_entry **entries = tb_map_sorted(&r->map, q->key, q->key_bytes, q->after, q->after_bytes, &found);
    tb_value *values = calloc(found + 1, sizeof *values);
    ae_cell *invalid = NULL;
    uint64_t since = UINT64_MAX;
    uint32_t repairs = 0;

    if (values == NULL || (entries == NULL && found > 0)) {
        r->failed = true;
        found = 0;
    }
    for (size_t i = 0; i < found && !answer.more && repairs < REPAIRS; i++) {
        ae_cell *cell = (ae_cell *)entries[i];

        if (!cell->valid) {
            invalid = cell;
            since = cell->since < since ? cell->since : since;
        }
        if (!cell->valid && !weak) {
            ae_repair(r, cell, now);
            repairs++;
        }
        if (ae_value(cell, weak, &values[answer.value_count])) {
            answer.more = q->limit > 0 && answer.value_count == q->limit;
            answer.value_count += !answer.more;
        }
    }
    if (!r->failed && (weak || invalid == NULL)) {
        answer.values = values;
        answer.age = weak ? age(r, since, now) : 0;
        see(&answer.token, r, q, 0);
        r->stats.reads++;
        r->host.answer(r->host.context, q->tag, &answer);
        invalid = NULL;
    }
    free(entries);
    free(values);
    return invalid;
}

/* Answers, or returns the key that is to be waited for. */
static ae_cell *read(tb_replica *r, const tb_request *request, uint64_t now)
{
    ae_cell *cell;

    if (request->level != TB_WEAK && !ae_serves(r, now)) {
        refuse(r, request, CAIRN_E_AGAIN, "this replica has no lease of the table");
        return NULL;
    }
    if (request->prefix) {
        return answer_prefix(r, request, now);
    }
    cell = (ae_cell *)tb_map_find(&r->map, request->key, request->key_bytes);
    if (cell != NULL && !cell->valid && request->level != TB_WEAK) {
        return cell;
    }
    answer_read(r, request, cell, now);
    return NULL;
}

/* --- writes --- */

/* The client may have asked others as well, where this could succeed later. So all are told first. */
static void fail(tb_replica *r, ae_wait *wait, uint64_t now)
{
    if (wait->request.client == 0) {
        ae_refuse(r, wait, CAIRN_E_MISMATCH, "");
        return;
    }
    ae_remember(r, wait->request.client, wait->request.sequence, AE_NEVER, true);
    (void)ae_begin_op(r, NULL, AE_NEVER, wait, now);
}

/* A request that was written before, maybe elsewhere. A value that is valid is known to all. One that
 * was overwritten may not be: before the answer all must know of the request, or another member
 * could do it once more. */
static void repeat(tb_replica *r, ae_wait *wait, ae_cell *cell, tb_version ts, uint64_t now)
{
    int order = cell == NULL ? 1 : ae_order(cell->ts, ts);

    if (ts.number == 0) {
        fail(r, wait, now);
    } else if (order < 0) {
        ae_refuse(r, wait, CAIRN_E_PEER, "the write was done before, and is not here yet");
    } else if (cell == NULL || (order == 0 && cell->valid) || (order > 0 && wait->write.kind == TB_CAS)) {
        ae_answer_write(r, wait, ts);
    } else if (order == 0) {
        ae_queue(r, cell, wait, now);
    } else {
        (void)ae_begin_op(r, cell, ts, wait, now);
    }
}

static void write(tb_replica *r, ae_wait *wait, uint64_t now)
{
    const tb_write *w = &wait->write;
    ae_cell *cell = (ae_cell *)tb_map_find(&r->map, w->key, w->key_bytes);
    ae_write next = {.key = w->key, .key_bytes = w->key_bytes, .value = w->value, .bytes = w->bytes};
    tb_version ts;
    tb_known known = ae_known(r, wait->request.client, wait->request.sequence, &ts);

    if (!ae_serves(r, now)) {
        ae_refuse(r, wait, CAIRN_E_AGAIN, "this replica has no lease of the table");
        return;
    }
    if (known == TB_TOO_OLD) {
        ae_refuse(r, wait, CAIRN_E_PEER, "this client has written much since: it is not known whether this was done");
        return;
    }
    if (known == TB_KNOWN) {
        repeat(r, wait, cell, ts, now);
        return;
    }
    if (cell != NULL && !cell->valid) {
        ae_queue(r, cell, wait, now);
        return;
    }
    next.base = cell == NULL ? (tb_version){0} : cell->ts;
    if (w->kind == TB_CAS) {
        tb_version there = cell == NULL || cell->dead ? (tb_version){0} : cell->ts;

        if (ae_order(there, w->expected) != 0) {
            fail(r, wait, now);
            return;
        }
    }
    next.flags = (uint8_t)((w->kind == TB_CAS ? AE_CAS : 0) | (w->kind == TB_DELETE ? AE_DEAD : 0));
    next.ts.number = next.base.number + (w->kind == TB_CAS ? 1 : 2);
    next.ts.replica = r->life << AE_ID_BITS | (r->options.self & AE_ID);
    next.client = wait->request.client;
    next.sequence = wait->request.sequence;
    cell = ae_take(r, &next, now);
    if (cell == NULL || ae_begin_op(r, cell, next.ts, wait, now) == NULL) {
        free(wait);
    }
}

static char *keep(char **room, const void *text, size_t bytes)
{
    char *kept = *room;

    if (text == NULL) {
        return NULL;
    }
    if (bytes > 0) {
        memcpy(kept, text, bytes);
    }
    *room += bytes;
    return kept;
}

static ae_wait *copy_of(tb_replica *r, const tb_request *request, uint64_t now)
{
    tb_write write = request->writes ? request->write[0] : (tb_write){0};
    size_t after = request->after == NULL ? 0 : request->after_bytes;
    size_t key = request->writes ? 0 : request->key_bytes;
    ae_wait *wait = calloc(1, sizeof *wait + key + after + write.key_bytes + write.bytes + 1);
    char *room = (char *)(wait + 1);

    if (wait == NULL) {
        r->failed = true;
        return NULL;
    }
    wait->request = *request;
    wait->request.key = keep(&room, request->key, key);
    wait->request.after = keep(&room, request->after, after);
    wait->request.token = NULL;
    if (request->token != NULL) {
        wait->token = *request->token;
        wait->request.token = &wait->token;
    }
    wait->write = write;
    wait->write.key = keep(&room, write.key, write.key_bytes);
    wait->write.value = keep(&room, write.value, write.bytes);
    wait->request.write = &wait->write;
    wait->since = now;
    return wait;
}

static const char *refusal(const tb_request *request)
{
    const tb_write *w = request->write;

    if (request->write_count != 1) {
        return "a table that all write takes one write at a time";
    }
    if (w->kind != TB_PUT && w->kind != TB_DELETE && w->kind != TB_CAS) {
        return "this table has plain writes, deletes and compare-and-set";
    }
    if (w->key_bytes == 0 || w->key_bytes > TB_KEY_MAX || w->bytes > TB_VALUE_MAX) {
        return "a key has 1 to 1024 bytes, and a value at most 32768";
    }
    return NULL;
}

void ae_run(tb_replica *r, ae_wait *wait, uint64_t now)
{
    if (wait->request.writes) {
        write(r, wait, now);
    } else {
        ae_cell *cell = read(r, &wait->request, now);

        if (cell != NULL) {
            ae_queue(r, cell, wait, now);
        } else {
            free(wait);
        }
    }
}

bool ae_ask(tb_replica *r, const tb_request *request, uint64_t now)
{
    const char *text = request->writes ? refusal(request) : NULL;
    ae_cell *cell = NULL;
    ae_wait *wait;

    if (text != NULL) {
        refuse(r, request, CAIRN_E_STATE, text);
        return false;
    }
    if (!request->writes) {
        cell = read(r, request, now);
        if (cell == NULL) {
            return request->prefix;
        }
    }
    wait = copy_of(r, request, now);
    if (wait != NULL && cell != NULL) {
        ae_queue(r, cell, wait, now);
    } else if (wait != NULL) {
        write(r, wait, now);
    }
    return true;
}
