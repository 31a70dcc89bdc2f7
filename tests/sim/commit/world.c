/* Tables, and the messages to them. */
#include "world.h"

#include <inttypes.h>
#include <string.h>

world *w;

static const char *const locks[KEYS] = {CM_LOCKS "a0", CM_LOCKS "a1", CM_LOCKS "on"};

void fail(const char *property, const char *what, uint32_t t)
{
    if (w->outcome->broken == NULL) {
        w->outcome->broken = property;
        (void)snprintf(w->outcome->detail, sizeof w->outcome->detail, "transaction %u: %s", t, what);
    }
}

void say(const char *who, uint32_t number, const char *what, uint32_t t)
{
    if (w->trace != NULL) {
        fprintf(w->trace, "%s %u: transaction %u: %s\n", who, number, t, what);
    }
}

/* --- messages --- */

uint32_t host_of_acceptor(uint32_t which)
{
    return w->shared ? which : 200 + which;
}

/* With Paxos Commit the coordinator is beside the first acceptor. */
uint32_t host_of_leader(uint32_t who)
{
    if (who >= WATCHERS) {
        return who - WATCHERS;
    }
    if (who == STANDIN) {
        return 300;
    }
    return w->way == PAXOS ? host_of_acceptor(0) : w->shared ? 0 : 100;
}

/* Gray and Lamport count what is sent until all know the outcome. */
static bool is_counted(const letter *l)
{
    return l->kind == TO_TABLE ? l->word != CM_FORGET : l->kind != TO_LEADER || l->says == SAYS_VOTE;
}

void post(uint32_t from_host, uint32_t to_host, const letter *l)
{
    letter *into = &w->air[w->in_air];

    if (w->in_air == AIR_MAX - 1) {
        fail("progress", "messages without end", l->txn);
        return;
    }
    w->in_air++;
    *into = *l;
    if (from_host != to_host) {
        into->depth++;
        w->messages += is_counted(l);
    }
}

letter take_letter(uint32_t at)
{
    letter l = w->air[at];

    memmove(w->air + at, w->air + at + 1, (--w->in_air - at) * sizeof *w->air);
    return l;
}

/* --- a table --- */

static entry *find(table *of, const char *key, size_t bytes)
{
    for (uint32_t i = 0; i < of->count; i++) {
        if (of->entries[i].key_bytes == bytes && memcmp(of->entries[i].key, key, bytes) == 0) {
            return &of->entries[i];
        }
    }
    return NULL;
}

static bool is_allowed(table *of, const tb_write *write)
{
    const entry *e = find(of, write->key, write->key_bytes);

    if ((write->kind != TB_CAS && write->kind != TB_CHECK) ||
        (w->unlocked && memcmp(write->key, CM_LOCKS, sizeof CM_LOCKS - 1) == 0)) {
        return true;
    }
    return (e == NULL ? 0 : e->version) == write->expected.number;
}

static void put(table *of, const tb_write *write)
{
    entry *e = find(of, write->key, write->key_bytes);

    if (write->kind == TB_CHECK) {
        return;
    }
    if (write->kind == TB_DELETE) {
        if (e != NULL) {
            *e = of->entries[--of->count];
        }
        return;
    }
    if (e == NULL) {
        e = &of->entries[of->count++];
        memcpy(e->key, write->key, write->key_bytes);
        e->key_bytes = write->key_bytes;
    }
    if (write->bytes > sizeof e->value || of->count > ENTRIES_MAX) {
        fail("world", "a table is too small", 0);
        return;
    }
    memcpy(e->value, write->value, write->bytes);
    e->bytes = write->bytes;
    e->version = of->number;
}

/* All or nothing. */
static bool apply(table *of, const tb_write *writes, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (!is_allowed(of, &writes[i])) {
            return false;
        }
    }
    of->number++;
    for (uint32_t i = 0; i < count; i++) {
        put(of, &writes[i]);
    }
    return true;
}

void world_begin(world *fresh, uint32_t tables, seeds_outcome *outcome, FILE *trace)
{
    uint64_t money = MONEY, on = 1;

    w = fresh;
    memset(w, 0, offsetof(world, air));
    w->outcome = outcome;
    w->trace = trace;
    w->table_count = tables;
    w->send_left = UINT32_MAX;
    for (uint32_t i = 0; i < tables; i++) {
        for (uint32_t k = 0; k < KEYS; k++) {
            tb_write write = {.kind = TB_PUT,
                              .key = locks[k] + sizeof CM_LOCKS - 1,
                              .key_bytes = 2,
                              .value = k == FLAG ? &on : &money,
                              .bytes = sizeof money};

            (void)apply(&w->tables[i], &write, 1);
        }
    }
}

uint64_t value_of(uint32_t at, uint32_t key)
{
    const entry *e = find(&w->tables[at], locks[key] + sizeof CM_LOCKS - 1, 2);
    uint64_t value;

    memcpy(&value, e->value, sizeof value);
    return value;
}

void read_part(uint32_t t, uint32_t at)
{
    for (uint32_t k = 0; k < KEYS; k++) {
        part_key *key = &w->txns[t].keys[at][k];

        key->was = value_of(at, k);
        key->version = find(&w->tables[at], locks[k] + sizeof CM_LOCKS - 1, 2)->version;
    }
}

bool has_locks(uint32_t at)
{
    for (uint32_t i = 0; i < w->tables[at].count; i++) {
        if (memcmp(w->tables[at].entries[i].key, CM_LOCKS, sizeof CM_LOCKS - 1) == 0) {
            return true;
        }
    }
    return false;
}

/* --- a table as a participant --- */

static const entry *record_of(uint32_t t, uint32_t at, char name[24])
{
    (void)snprintf(name, 24, CM_RECORDS "%u", t);
    return find(&w->tables[at], name, strlen(name));
}

bool is_in_doubt(uint32_t t, uint32_t at)
{
    char name[24];
    const entry *e = record_of(t, at, name);

    return e != NULL && e->value[0] == CM_IN_DOUBT;
}

bool has_record(uint32_t t, uint32_t at)
{
    char name[24];

    return record_of(t, at, name) != NULL;
}

static void keys_of(const txn *x, uint32_t at, cm_record *record)
{
    memset(record, 0, sizeof *record);
    for (uint32_t k = 0; k < KEYS; k++) {
        const part_key *key = &x->keys[at][k];

        if (key->used) {
            record->keys[record->count++] = (cm_key){.lock = locks[k],
                                                     .lock_bytes = strlen(locks[k]),
                                                     .seen = true,
                                                     .version = {.number = key->version},
                                                     .write = key->writes ? TB_PUT : 0,
                                                     .value = &key->value,
                                                     .bytes = sizeof key->value};
        }
    }
}

static cm_vote vote_of(uint32_t t, uint32_t at, bool writes)
{
    tb_write wanted[TB_WRITES_MAX];
    cm_record record;
    cairn_pack packed = {0};
    char name[24];
    bool well;

    keys_of(&w->txns[t], at, &record);
    if (!writes) {
        return apply(&w->tables[at], wanted, cm_check_writes(record.keys, record.count, wanted)) ? CM_READ : CM_ABORTED;
    }
    if (record_of(t, at, name) != NULL) {
        return CM_ABORTED; /* it has refused */
    }
    cm_record_pack(&packed, &record);
    well =
        cm_participant_step(CM_NONE, CM_PREPARE) == CM_LOCK &&
        apply(&w->tables[at], wanted, cm_participant_writes(CM_LOCK, name, (tb_version){0}, &record, &packed, wanted));
    free(packed.data);
    w->forced += well;
    return well ? CM_PREPARED : CM_ABORTED;
}

static void judge(uint32_t t, uint32_t at, cm_change change)
{
    txn *x = &w->txns[t];
    cm_set bit = (cm_set)1 << at;

    if (change == CM_APPLY) {
        x->committed |= bit;
        if (x->prepared != x->writers) {
            fail("validity", "commits without the votes of all", t);
        }
    } else if (change == CM_UNLOCK || change == CM_REFUSE) {
        x->aborted |= bit & ~x->committed; /* it may have forgotten */
    }
    if ((x->committed != 0 && x->aborted != 0) || (x->aborted != 0 && (x->logged || x->answered == CM_COMMIT_ALL)) ||
        (x->committed != 0 && x->answered == CM_ABORT_ALL)) {
        fail("agreement", "one commits what another one aborts", t);
    }
}

/* All but a vote. */
static cm_state follow(uint32_t t, uint32_t at, cm_word word)
{
    tb_write wanted[TB_WRITES_MAX];
    cm_record record = {.state = CM_NONE};
    char name[24];
    const entry *e = record_of(t, at, name);
    cm_change change;
    entry copy;

    if (e != NULL) {
        copy = *e; /* the record's keys point into it */
        if (!cm_record_read(copy.value, copy.bytes, &record)) {
            fail("record", "cannot be read", t);
        }
    }
    change = cm_participant_step(record.state, word);
    if (word == CM_COMMIT && (w->txns[t].aborted >> at & 1u) != 0) {
        fail("agreement", "is to commit what it has aborted", t);
    }
    if (change != CM_KEEP) {
        judge(t, at, change);
        if (!apply(&w->tables[at], wanted,
                   cm_participant_writes(change, name, (tb_version){.number = e == NULL ? 0 : copy.version}, &record,
                                         NULL, wanted))) {
            fail("record", "was changed under way", t);
        }
    }
    return change == CM_REFUSE ? CM_REFUSED : record.state;
}

void table_hears(const letter *l)
{
    static const char *const texts[CM_WORDS + 1] = {"prepare", "commit", "abort", "asked", "forget", "check"};
    txn *x = &w->txns[l->txn];
    uint32_t at = l->place;
    letter answer = {.kind = TO_LEADER, .txn = l->txn, .leader = l->leader, .place = at, .depth = l->depth};
    bool again = x->votes[at] != 0;

    say("table", at, texts[l->word], l->txn);
    if (l->word == CM_PREPARE || l->word == CM_WORDS) {
        if (!again) {
            x->votes[at] = vote_of(l->txn, at, l->word == CM_PREPARE);
            x->prepared |= x->votes[at] == CM_PREPARED ? (cm_set)1 << at : 0;
        }
        if (w->way == PAXOS && x->writers != 0) {
            vote_by_consensus(l->txn, at, x->votes[at], l->depth, again);
            return;
        }
        answer.vote = x->votes[at];
    } else {
        answer.state = follow(l->txn, at, l->word);
        answer.says = l->word == CM_ASK ? SAYS_STATE : SAYS_DONE;
        if (l->word == CM_COMMIT || l->word == CM_ABORT) {
            x->told |= (cm_set)1 << at;
            w->delays = l->depth > w->delays ? l->depth : w->delays;
        }
        if (l->word == CM_FORGET) {
            return;
        }
    }
    post(at, host_of_leader(l->leader), &answer);
}
