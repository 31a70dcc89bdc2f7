/* Clients: each asks one thing at a time, asks again elsewhere when no answer comes, and keeps what it
 * has seen. What they asked and were answered is kept for the judges.
 *
 * A value is the number of the operation that wrote it, with some bytes behind it. */
#include "world.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { PATIENCE_LEAST = 4000, PATIENCE_MOST = 60000, THINKS = 24000, RETRY = 3000, TEXT = 40 };

/* --- names ---------------------------------------------------------------------------------------- */

/* k0, k1, ... are shared; uN is written by operation N only. */
static size_t write_key(uint32_t key, char text[TEXT])
{
    return (size_t)(key < TW_SHARED ? snprintf(text, TEXT, "k%" PRIu32, key)
                                    : snprintf(text, TEXT, "u%" PRIu32, key - TW_SHARED));
}

static uint32_t read_key(const char *key, size_t bytes)
{
    char text[TEXT] = "";

    memcpy(text, key, bytes < TEXT ? bytes : TEXT - 1);
    return (uint32_t)strtoul(text + 1, NULL, 10) + (text[0] == 'k' ? 0 : TW_SHARED);
}

static size_t write_value(uint32_t value, char text[TEXT])
{
    return (size_t)snprintf(text, TEXT, "%" PRIu32 "%.*s", value, (int)(value * 7 % 24), " and some bytes behind it");
}

/* TW_ABSENT: no operation wrote this. */
static uint32_t read_value(const tw_world *w, const void *value, size_t bytes)
{
    char text[TEXT] = "";
    char expected[TEXT];
    uint32_t number;

    memcpy(text, value, bytes < TEXT ? bytes : TEXT - 1);
    number = (uint32_t)strtoul(text, NULL, 10);
    if (w->merge == TB_COUNTER) {
        return number; /* a sum of operations' numbers */
    }
    (void)write_value(number, expected);
    return number <= w->op_count && strcmp(text, expected) == 0 ? number : TW_ABSENT;
}

/* --- asking --------------------------------------------------------------------------------------- */

static void wake(tw_world *w, tw_client *c, uint64_t after)
{
    tw_happening h = {.what = TW_CLIENT, .to = (uint32_t)(c - w->clients), .number = ++c->turn};

    tw_plan(w, w->now + after, h);
}

static void ask_again(tw_world *w, tw_client *c)
{
    const tw_replica *r = &w->replicas[c->at];

    c->op->tries++;
    w->totals->repeated += c->op->tries > 1 ? 1 : 0;
    if (++w->tag == TW_TAGS) {
        tw_fail(w, "live", "clients ask without end: operation %d of client %" PRIu32, (int)(c->op - w->ops),
                c->op->client);
        return;
    }
    c->tag = w->tag;
    w->tags[c->tag] = TW_OPEN;
    tw_plan(w, w->now,
            (tw_happening){
                .what = TW_ASK, .to = c->at, .life = r->life, .from = (uint32_t)(c - w->clients), .number = c->tag});
    wake(w, c, chance_between(&w->random, PATIENCE_LEAST, PATIENCE_MOST));
}

/* What a table that merges takes. */
static void draw_merged(tw_world *w, tw_client *c, tw_op *op, uint32_t number)
{
    const tw_values *known = &c->known[op->key];

    if (w->merge == TB_COUNTER || w->merge == TB_SET) {
        op->kind = TB_ADD;
    }
    if (chance_one_in(&w->random, 3)) {
        op->key = TW_SHARED + number;
    } else if (w->merge == TB_SET && known->count > 0 && chance_one_in(&w->random, 2)) {
        op->kind = TB_REMOVE;
        op->expected = known->each[chance_below(&w->random, known->count)];
    } else if (op->kind == TB_PUT) {
        op->kind = chance_one_in(&w->random, 5) ? TB_DELETE : TB_PUT;
        op->aimed = w->merge == TB_SIBLINGS && c->context_bytes[op->key] > 0 && !chance_one_in(&w->random, 4);
        op->replaced = op->aimed ? *known : (tw_values){0};
    }
}

static void draw_write(tw_world *w, tw_client *c, tw_op *op, uint32_t number)
{
    bool one_writer = w->mode == TB_PRIMARY_EAGER || w->mode == TB_PRIMARY_LAZY;

    op->writes = true;
    op->kind = TB_PUT;
    op->sequence = ++c->sequence;
    if (w->mode == TB_ANY_LAZY) {
        draw_merged(w, c, op, number);
    } else if (chance_one_in(&w->random, 3)) {
        op->key = TW_SHARED + number;
    } else if (chance_one_in(&w->random, 6)) {
        op->kind = TB_DELETE;
    } else if (chance_one_in(&w->random, 3)) {
        op->kind = TB_CAS;
        op->expected = c->known[op->key].count > 0 ? c->known[op->key].each[0] : (tw_found){0};
        if (one_writer && w->ambush) { /* the second key is written under the condition of the first one */
            op->also = (op->key + 1) % TW_SHARED;
        }
    } else if (one_writer && chance_one_in(&w->random, 3)) {
        op->also = (op->key + 1) % TW_SHARED;
    }
}

static void draw_read(tw_world *w, tw_op *op)
{
    op->level = w->mode == TB_PRIMARY_EAGER || w->mode == TB_ANY_EAGER
                    ? (tb_level)chance_between(&w->random, TB_STRONG, TB_WEAK)
                    : (tb_level)chance_between(&w->random, TB_SESSION, TB_WEAK);
    op->all = chance_one_in(&w->random, 4);
}

static void begin(tw_world *w, tw_client *c)
{
    uint32_t number = ++w->op_count;
    tw_op *op = &w->ops[number];

    *op = (tw_op){.client = (uint32_t)(c - w->clients), .also = TW_NO_KEY, .begin = ++w->moment, .asked_at = w->now};
    op->key = (uint32_t)chance_below(&w->random, TW_SHARED);
    memcpy(op->before, c->seen, sizeof op->before);
    if (chance_one_in(&w->random, 2) && tw_ambush_writes(w, c)) {
        draw_write(w, c, op, number);
    } else {
        draw_read(w, op);
    }
    if (chance_one_in(&w->random, 4)) {
        c->at = (uint32_t)chance_below(&w->random, w->count);
    }
    c->op = op;
    w->totals->ops++;
    ask_again(w, c);
}

/* No answer came: the connection is closed, and the replica may hear of that or not. */
static void leave(tw_world *w, tw_client *c)
{
    tw_replica *r = &w->replicas[c->at];

    if (w->tags[c->tag] != TW_OPEN) {
        return;
    }
    w->tags[c->tag] = TW_LEFT;
    if (r->core != NULL && r->paused_until <= w->now && chance_one_in(&w->random, 2)) {
        w->core->forget(r->core, c->tag);
        w->tags[c->tag] = TW_FORGOTTEN;
        tw_look(r);
    }
}

/* To another replica, unless this one may have done the write, and others would do it again. */
static void move(tw_world *w, tw_client *c, bool left)
{
    c->op->pinned = c->op->pinned || (left && c->op->writes && w->mode == TB_ANY_LAZY);
    if (!c->op->pinned) {
        c->at = (uint32_t)chance_below(&w->random, w->count);
    }
}

void tw_client_wakes(tw_world *w, const tw_happening *h)
{
    tw_client *c = &w->clients[h->to];

    if (h->number != c->turn) {
        return;
    }
    if (c->op != NULL) {
        if (w->tags[c->tag] == TW_OPEN) {
            leave(w, c);
            move(w, c, true);
        }
        ask_again(w, c);
    } else if (w->now < w->stop_at && w->op_count < TW_OPS) {
        begin(w, c);
    }
}

/* Without a context a write replaces what its replica has: a read there tells what that is. */
static void look_before(tw_world *w, tw_replica *r, tw_op *op)
{
    bool removes = op->kind == TB_REMOVE || (w->merge == TB_SIBLINGS && !op->aimed);

    op->first_generation = op->tries == 1 ? r->generation : op->first_generation;
    if (!removes || op->tries > 1 || op->key >= TW_SHARED) {
        return;
    }
    tw_read_all(r, "k");
    for (uint32_t i = 0; i < w->held_count; i++) {
        bool gone = op->kind == TB_REMOVE ? w->held[i].found.value == op->expected.value : true;

        if (w->held[i].key == op->key && gone && op->replaced.count < TW_FOUND) {
            op->replaced.each[op->replaced.count++] = w->held[i].found;
        }
    }
}

static size_t write_text(const tw_world *w, const tw_op *op, char text[TEXT])
{
    uint32_t number = (uint32_t)(op - w->ops);

    if (op->kind == TB_DELETE) {
        return 0;
    }
    return w->merge == TB_COUNTER ? (size_t)snprintf(text, TEXT, "%" PRIu32, number)
                                  : write_value(op->kind == TB_REMOVE ? op->expected.value : number, text);
}

void tw_ask(tw_world *w, const tw_happening *h)
{
    tw_client *c = &w->clients[h->from];
    tw_replica *r = &w->replicas[h->to];
    tw_op *op = c->op;
    uint32_t number = (uint32_t)(op - w->ops);
    char keys[2][TEXT], value[TEXT];
    tb_write writes[2];
    tb_request request = {.tag = h->number, .token = &c->token, .level = TB_WEAK};

    if (w->tags[h->number] != TW_OPEN) {
        return;
    }
    request.key = keys[0];
    request.key_bytes = op->all ? 1 : write_key(op->key, keys[0]);
    if (op->writes) {
        if (w->mode == TB_ANY_LAZY) {
            look_before(w, r, op);
        }
        writes[0] = (tb_write){.kind = op->kind, .key = keys[0], .key_bytes = request.key_bytes, .value = value};
        writes[0].bytes = write_text(w, op, value);
        writes[0].expected = op->expected.version;
        writes[0].context = op->aimed ? c->context[op->key] : NULL;
        writes[0].context_bytes = op->aimed ? c->context_bytes[op->key] : 0;
        writes[1] = writes[0];
        writes[1].kind = op->kind == TB_CAS ? TB_PUT : op->kind;
        writes[1].key = keys[1];
        writes[1].key_bytes = op->also == TW_NO_KEY ? 0 : write_key(op->also, keys[1]);
        request.writes = true;
        request.write = writes;
        request.write_count = op->also == TW_NO_KEY ? 1 : 2;
        request.client = op->client + 1;
        request.sequence = op->sequence;
    } else {
        request.level = op->level;
        request.prefix = op->all;
        keys[0][0] = 'k';
    }
    tw_say(w, "client %" PRIu32 " asks %" PRIu32 ": operation %" PRIu32 ", %s %.*s, kind %d, level %d, tag %" PRIu64,
           op->client, r->id, number, op->writes ? "write" : "read", (int)request.key_bytes, keys[0], (int)op->kind,
           (int)request.level, request.tag);
    if (!w->core->ask(r->core, &request, tw_local(r))) {
        tw_fail(w, "memory", "replica %" PRIu32 " says that it had too little", r->id);
    }
}

/* --- answers -------------------------------------------------------------------------------------- */

static void add_number(tw_numbers *numbers, uint64_t number)
{
    for (uint32_t i = 0; i < numbers->count; i++) {
        if (numbers->each[i] == number) {
            return;
        }
    }
    if (numbers->count < sizeof numbers->each / sizeof numbers->each[0]) {
        numbers->each[numbers->count++] = number;
    }
}

/* A value has one version, unless its write was asked for again after it was lost. The token of a write
 * tells the number only. Of an eager table that all write the first one counts: a replica that is left out
 * may show a later try, which nobody else has. */
static void learn(tw_world *w, uint32_t value, tb_version version)
{
    tb_version *known = &w->versions[value];
    bool same_replica = known->replica == version.replica || known->replica == TB_NOBODY;

    if (known->number != 0 && (known->number != version.number || !same_replica) && w->ops[value].tries < 2) {
        tw_fail(w, "once", "the value of operation %" PRIu32 " has versions %" PRIu64 " and %" PRIu64, value,
                known->number, version.number);
    }
    if (known->number == 0 || w->mode != TB_ANY_EAGER || version.number < known->number) {
        *known = version;
    }
    if (w->mode == TB_PRIMARY_LAZY) {
        add_number(&w->numbers[value], version.number);
    }
}

/* A copy of an eager table that all write may show a write that is under way, until it knows which ones were. It says
 * then that it may be of any age. */
static bool may_be_undone(const tw_world *w, const tb_answer *answer)
{
    return w->mode == TB_ANY_EAGER && answer->age == UINT64_MAX;
}

static tw_found found(tw_world *w, const tb_answer *answer, const tb_value *value)
{
    tw_found f = {.value = read_value(w, value->value, value->bytes), .version = value->version};

    if (f.value == TW_ABSENT) {
        tw_fail(w, "validity", "%.*s has a value that nobody wrote: %.*s", (int)value->key_bytes, value->key,
                (int)value->bytes, (const char *)value->value);
    } else if (w->merge != TB_COUNTER && w->merge != TB_SET && !may_be_undone(w, answer)) {
        /* A counter and a set change a key that stays. */
        learn(w, f.value, f.version);
    }
    return f;
}

static void take_values(tw_world *w, tw_op *op, const tb_answer *answer)
{
    for (uint32_t i = 0; i < answer->value_count; i++) {
        uint32_t key = read_key(answer->values[i].key, answer->values[i].key_bytes);
        bool asked = op->all ? key < TW_SHARED : key == op->key;
        tw_values *values = &op->found[asked && key < TW_SHARED ? key : 0];

        if (!asked || values->count == TW_FOUND) {
            tw_fail(w, "shell", "a read of %s is answered with %.*s", op->all ? "shared keys" : "one key",
                    (int)answer->values[i].key_bytes, answer->values[i].key);
            return;
        }
        values->each[values->count++] = found(w, answer, &answer->values[i]);
    }
}

/* A weak read of a lazy table may find what a failover has taken back: no token can hold that beside the
 * rest. */
static void remember_read(const tw_world *w, tw_client *c, const tw_op *op, const tb_answer *answer)
{
    bool holds = (w->mode != TB_PRIMARY_LAZY || op->level != TB_WEAK) && !may_be_undone(w, answer);

    for (uint32_t key = 0; key < TW_SHARED; key++) {
        if (op->all || key == op->key) {
            const tw_found *first = &op->found[key].each[0];

            c->known[key] = op->found[key];
            c->context_bytes[key] = 0;
            c->seen[key] = holds && op->found[key].count > 0 ? *first : c->seen[key];
        }
    }
}

static void remember_write(tw_world *w, tw_client *c, const tw_op *op, uint32_t number, const tb_answer *answer)
{
    bool one_writer = w->mode == TB_PRIMARY_EAGER || w->mode == TB_PRIMARY_LAZY;
    tb_version version =
        answer->value_count > 0 ? answer->values[0].version : (tb_version){answer->token.seen[0], TB_NOBODY};

    if (op->key < TW_SHARED) {
        c->seen[op->key] = (tw_found){number, version};
    }
    if (op->also != TW_NO_KEY) {
        c->seen[op->also] = (tw_found){number, version};
    }
    if (answer->value_count > 0 && w->merge != TB_COUNTER && w->merge != TB_SET) {
        learn(w, number, version);
    } else if (one_writer && w->versions[number].number == 0) { /* it may have been lost, and written again */
        w->versions[number] = version;
    }
}

static void finish(tw_world *w, tw_client *c, const tb_answer *answer)
{
    tw_op *op = c->op;

    op->end = ++w->moment;
    op->answered_at = w->now;
    op->status = answer->status;
    op->age = answer->age;
    c->op = NULL;
    if (answer->status == CAIRN_E_ROLLBACK) {
        w->totals->rollbacks++;
        c->token = (tb_token){0};
        memset(c->seen, 0, sizeof c->seen);
    } else if (answer->status == CAIRN_E_STATE) {
        w->totals->refused++;
    } else {
        c->token = answer->token;
        if (!op->writes) {
            take_values(w, op, answer);
            remember_read(w, c, op, answer);
            if (!op->all && answer->context_bytes > 0 && answer->context_bytes <= TW_CONTEXT) {
                memcpy(c->context[op->key], answer->context, answer->context_bytes);
                c->context_bytes[op->key] = answer->context_bytes;
            }
        } else if (answer->status == CAIRN_OK) {
            remember_write(w, c, op, (uint32_t)(op - w->ops), answer);
        }
    }
    wake(w, c, chance_below(&w->random, THINKS));
}

static bool is_final(const tw_op *op, cairn_status status)
{
    switch (status) {
    case CAIRN_OK:
    case CAIRN_E_STATE:
    case CAIRN_E_ROLLBACK:
        return true;
    case CAIRN_E_NOT_FOUND:
        return !op->writes || op->kind == TB_DELETE;
    case CAIRN_E_MISMATCH:
        return op->kind == TB_CAS;
    default:
        return false;
    }
}

static void keep_all(tw_world *w, const tb_answer *answer)
{
    w->was_read = answer->status == CAIRN_OK;
    w->token = answer->token;
    for (uint32_t i = 0; i < answer->value_count && w->held_count < sizeof w->held / sizeof w->held[0]; i++) {
        const tb_value *value = &answer->values[i];

        w->held[w->held_count++] = (tw_held){read_key(value->key, value->key_bytes), found(w, answer, value)};
    }
}

void tw_answer(void *context, uint64_t tag, const tb_answer *answer)
{
    tw_replica *r = context;
    tw_world *w = r->world;
    tw_client *c = w->clients;

    if (tag == TW_PROBE_TAG) {
        keep_all(w, answer);
        return;
    }
    tw_say(w, "%" PRIu32 " answers tag %" PRIu64 ": %s %s, token %" PRIu64 ":%" PRIu64 ", %" PRIu64 " us old", r->id,
           tag, cairn_status_text(answer->status), answer->text, answer->token.epoch, answer->token.seen[0],
           answer->age);
    if (tag > w->tag || (w->tags[tag] != TW_OPEN && w->tags[tag] != TW_LEFT)) {
        tw_fail(w, "once", "replica %" PRIu32 " answers tag %" PRIu64 ", which %s", r->id, tag,
                tag > w->tag                   ? "nobody asked"
                : w->tags[tag] == TW_FORGOTTEN ? "is forgotten"
                                               : "has an answer");
        return;
    }
    while (c->tag != tag || c->op == NULL) {
        if (++c == w->clients + w->client_count) {
            w->tags[tag] = TW_ANSWERED; /* its client has gone */
            return;
        }
    }
    if (w->tags[tag] == TW_OPEN) {
        c->op->by = r->id;
        c->op->generation = r->generation;
        w->outcome->digest = w->outcome->digest * 31 + (uint64_t)answer->status + answer->value_count;
        if (is_final(c->op, answer->status)) {
            finish(w, c, answer);
        } else if (answer->status == CAIRN_E_AGAIN || (answer->status == CAIRN_E_PEER && c->op->writes)) {
            move(w, c, false);
            c->at = answer->elsewhere < w->count ? answer->elsewhere : c->at;
            wake(w, c, chance_below(&w->random, RETRY));
        } else {
            tw_fail(w, "status", "operation %d is answered: %s", (int)(c->op - w->ops),
                    cairn_status_text(answer->status));
        }
    }
    w->tags[tag] = TW_ANSWERED;
}

void tw_lost(void *context, const tb_loss *loss)
{
    tw_replica *r = context;
    tw_world *w = r->world;
    tw_loss *kept = &w->losses[w->loss_count];
    bool deletes = loss->write.kind == TB_DELETE;

    if (w->loss_count == TW_LOSSES) {
        tw_fail(w, "live", "losses are told without end");
        return;
    }
    w->loss_count++;
    r->told++;
    w->totals->told_lost++;
    *kept = (tw_loss){.version = loss->version, .deletes = deletes, .newer = strcmp(loss->why, "newer") == 0};
    kept->key = read_key(loss->write.key, loss->write.key_bytes);
    kept->value = deletes ? TW_ABSENT : read_value(w, loss->write.value, loss->write.bytes);
    tw_say(w, "%" PRIu32 " tells that operation %" PRIu32 " is lost: %s, number %" PRIu64, r->id, kept->value,
           loss->why, loss->version.number);
    /* A new disk hears old writes in any order, so it cannot know that one lost in a conflict. */
    if (kept->newer && kept->value <= w->op_count && w->ops[kept->value].tries == 1 &&
        w->ops[kept->value].status == CAIRN_OK && w->ops[kept->value].end != 0 &&
        tw_went_with_disk(w, &w->ops[kept->value])) {
        tw_fail(w, "lost", "operation %" PRIu32 " is told to be lost by a disk that did not take it", kept->value);
    }
}

bool tw_is_quiet(const tw_world *w)
{
    for (uint32_t i = 0; i < w->client_count; i++) {
        if (w->clients[i].op != NULL) {
            return false;
        }
    }
    return true;
}

void tw_read_all(tw_replica *r, const char *prefix)
{
    tw_world *w = r->world;
    tb_request request = {
        .tag = TW_PROBE_TAG, .level = TB_WEAK, .prefix = true, .key = prefix, .key_bytes = strlen(prefix)};

    w->was_read = false;
    w->held_count = 0;
    if (!w->core->ask(r->core, &request, tw_local(r))) {
        tw_fail(w, "memory", "replica %" PRIu32 " says that it had too little", r->id);
    }
}
