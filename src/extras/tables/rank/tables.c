/* Driving the copies: what the consensus store says of tables, opening what is on disk, time. */
#include "extras/tables/rank/tables_parts.h"

#include "foundation/base/parse.h"
#include "foundation/rundir/config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TICK_US       UINT64_C(1000)
#define OPEN_AGAIN_US UINT64_C(50000)

/* ---------------------------------------------------------------- what a core needs */

static void host_send(void *context, uint32_t to, const void *data, size_t bytes)
{
    table_copy *c = context;

    tables_say(c->process, to, c->created, data, bytes);
}

static uint64_t host_log(void *context, const void *record, size_t bytes)
{
    table_copy *c = context;

    if (!redo_record(c->process->tables->log.redo, c->created, record, bytes)) {
        tables_fail(c->process, "out of memory");
    }
    tables_log_due(c->process);
    if (c->record.mode == TB_PRIMARY_LAZY || c->record.mode == TB_ANY_LAZY) {
        tables_log_decides(c->process);
    }
    return ++c->logged;
}

static uint64_t host_log_late(void *context, const void *record, size_t bytes)
{
    table_copy *c = context;

    if (!redo_record(c->process->tables->log.redo, c->created, record, bytes)) {
        tables_fail(c->process, "out of memory");
    }
    tables_log_late(c->process, bytes);
    return ++c->logged;
}

static void host_answer(void *context, uint64_t tag, const tb_answer *answer)
{
    tables_core_answers(context, tag, answer);
}

static void host_lost(void *context, const tb_loss *loss)
{
    tables_note_lost(context, loss);
}

static void host_caught_up(void *context, uint32_t id)
{
    table_copy *c = context;

    if (id < TB_REPLICAS_MAX) {
        c->caught_up[id] = cairn_now_us();
    }
}

static void host_siblings(void *context, const char *key, size_t key_bytes)
{
    tables_note_siblings(context, key, key_bytes);
}

/* ---------------------------------------------------------------- opening copies */

static bool belongs_here(const table_copy *c)
{
    return c->process->self < tables_wanted(c->process, c->record.copies);
}

static const redo_table *find_on_disk(const redo *log, uint64_t created)
{
    size_t count;
    const redo_table *tables = redo_tables(log, &count);

    for (size_t i = 0; i < count; i++) {
        if (tables[i].created == created && !tables[i].dropped) {
            return &tables[i];
        }
    }
    return NULL;
}

static cairn_status load(table_copy *c, const redo_table *found)
{
    cairn_unpack from = {.data = found->records.data, .bytes = found->records.bytes};
    cairn_status status = found->image == NULL ? CAIRN_OK : c->core->load(c->replica, found->image, found->image_bytes);

    for (size_t i = 0; i < found->record_count && status == CAIRN_OK; i++) {
        size_t bytes;
        const uint8_t *record = cairn_unpack_text(&from, &bytes);

        status = c->core->redo(c->replica, record, bytes);
    }
    return status;
}

/* A lazy table that ships less often is also asked less often what it lacks. */
static void set_pace(tb_options *options, tb_mode mode)
{
    const double seconds = cairn_leading_real(cairn_config_text(CONFIG_SHIP), 0.0);

    if (seconds > 0.0 && (mode == TB_PRIMARY_LAZY || mode == TB_ANY_LAZY)) {
        options->ship = (uint64_t)(seconds * 1e6);
        options->again = options->ship * (TABLE_AGAIN_US / TABLE_SHIP_US);
    }
}

static void open_copy(table_copy *c)
{
    cairn_process *p = c->process;
    const redo_table *found = find_on_disk(p->tables->log.redo, c->created);
    tb_options options = {.self = p->self,
                          .generation = c->generation,
                          .merge = c->record.merge,
                          .ship = TABLE_SHIP_US,
                          .again = TABLE_AGAIN_US,
                          .seed = cairn_now_us() + p->self};
    const tb_host host = {.context = c,
                          .send = host_send,
                          .log = host_log,
                          .log_late = host_log_late,
                          .answer = host_answer,
                          .lost = host_lost,
                          .caught_up = host_caught_up,
                          .siblings = c->record.command[0] == '\0' ? NULL : host_siblings};
    cairn_status status;

    set_pace(&options, c->record.mode);
    c->core = tb_core_of(c->record.mode);
    c->replica = c->core == NULL ? NULL : c->core->open(&options, &host);
    if (c->replica == NULL) {
        tables_fail(p, c->core == NULL ? "a table is of a mode that this version does not know" : "out of memory");
        return;
    }
    status = found == NULL ? CAIRN_OK : load(c, found);
    if (status != CAIRN_OK) {
        char why[300];

        (void)snprintf(why, sizeof why, "table %s: what is on disk: %s", c->name, cairn_status_text(status));
        tables_fail(p, why);
        return;
    }
    tables_note_opened(c);
}

/* ---------------------------------------------------------------- the disk */

static bool had_disk(cairn_process *p, char key[64])
{
    (void)snprintf(key, 64, TABLE_DISKS "%06u", p->self);
    return cairn_peek_key(p, key) != NULL;
}

static void on_disk_noted(void *context, const cairn_response *response)
{
    struct tables *t = ((cairn_process *)context)->tables;

    t->disk_asking = false;
    t->disk_known = response->status == CAIRN_OK;
}

/* Before anything rests on this disk the store knows that there is one. */
static void note_disk(cairn_process *p, const char *key)
{
    const cairn_do put = {.kind = CAIRN_DO_PUT, .key = key};
    const cairn_question question = {
        .op = CAIRN_OP_TXN, .flags = CAIRN_REQUEST_REPEAT, .txn = {.then = &put, .then_count = 1}};
    struct tables *t = p->tables;

    t->disk_asking = cairn_consensus_ask(p, &question, on_disk_noted, p, &t->disk_tag) == CAIRN_OK;
}

static void begin_table(table_copy *c, uint32_t generation)
{
    redo_table table = {
        .created = c->created, .generation = generation, .mode = c->record.mode, .merge = c->record.merge};

    memcpy(table.name, c->name, sizeof table.name);
    c->generation = generation;
    if (!redo_append_table(c->process->tables->log.redo, &table)) {
        tables_fail(c->process, "out of memory");
    }
    tables_log_due(c->process);
}

/* A copy that was never here has lost nothing: it is the one that the view means. */
static uint32_t generation_in_view(const table_copy *c)
{
    for (uint32_t i = 0; i < c->record.view.count; i++) {
        if (c->record.view.members[i].id == c->process->self) {
            return c->record.view.members[i].generation;
        }
    }
    return 1;
}

/* A log without its beginning: there was none yet, or the disk is another one. Then its copies begin
 * anew, by a number that none had before. */
static void bear(cairn_process *p, bool lost)
{
    struct tables *t = p->tables;

    for (table_copy *c = t->copies; c != NULL; c = c->next) {
        if (belongs_here(c)) {
            begin_table(c, lost ? (uint32_t)cairn_consensus_revision(p) : generation_in_view(c));
        }
    }
    if (!redo_append(t->log.redo, REDO_BORN, 0, NULL, 0)) {
        tables_fail(p, "out of memory");
    }
    if (lost) {
        fprintf(stderr, "cairn: rank %u has lost its replicas of tables, and fetches them from the others\n", p->self);
    }
}

/* false: not yet. */
static bool open_disk(cairn_process *p, uint64_t now)
{
    struct tables *t = p->tables;
    char key[64];
    bool known;

    if (t->caught_up == 0 || cairn_consensus_revision(p) < t->caught_up || now < t->open_at) {
        return false;
    }
    known = had_disk(p, key);
    if (t->log.redo == NULL && tables_open_log(p) != CAIRN_OK) {
        t->open_at = now + OPEN_AGAIN_US;
        return false;
    }
    if (!redo_is_born(t->log.redo)) {
        redo_forget_found(t->log.redo);
        bear(p, known);
    }
    if (!known && !t->disk_known) {
        if (!t->disk_asking) {
            note_disk(p, key);
        }
        return false;
    }
    t->disk_known = true;
    return true;
}

static void open_copies(cairn_process *p, uint64_t now)
{
    struct tables *t = p->tables;

    if (!t->disk_known && !open_disk(p, now)) {
        return;
    }
    for (table_copy *c = t->copies; c != NULL && !t->failed; c = c->next) {
        if (c->replica != NULL || !belongs_here(c)) {
            continue;
        }
        const redo_table *found = find_on_disk(t->log.redo, c->created);
        if (found != NULL) {
            c->generation = found->generation;
        } else if (c->generation == 0) {
            begin_table(c, generation_in_view(c));
        }
        open_copy(c);
    }
    if (!t->opened && !t->failed) {
        t->opened = true;
        redo_forget_found(t->log.redo);
    }
}

/* ---------------------------------------------------------------- what the store says */

static table_copy *new_copy(cairn_process *p, const char *name, const cairn_kv *kv)
{
    table_copy *c = calloc(1, sizeof *c);

    if (c != NULL) {
        c->process = p;
        c->created = kv->created;
        c->opened = cairn_now_us();
        (void)snprintf(c->name, sizeof c->name, "%s", name);
        c->next = p->tables->copies;
        p->tables->copies = c;
    }
    return c;
}

static void take_record(cairn_process *p, const cairn_kv *kv)
{
    const char *name = kv->key + sizeof TB_RECORDS - 1;
    table_copy *c = tables_find_created(p, kv->created);
    tb_record record;

    if (!tb_name_is_good(name) || !tb_record_decode(kv->value, kv->bytes, &record)) {
        return; /* of a later version */
    }
    if (c == NULL) {
        c = new_copy(p, name, kv);
    }
    if (c != NULL) {
        c->seen = true;
        c->modified = kv->modified;
        c->record = record;
    }
}

static void free_copy(table_copy *c)
{
    cairn_process *p = c->process;

    tables_forget_table(p, c);
    if (c->saying != 0) {
        cairn_consensus_forget(p, c->say_tag);
    }
    if (c->proposing) {
        cairn_consensus_forget(p, c->propose_tag);
    }
    if (c->core != NULL) {
        c->core->close(c->replica);
    }
    tables_end_merging(c);
    free(c);
}

static void drop_unseen(cairn_process *p)
{
    struct tables *t = p->tables;

    for (table_copy **at = &t->copies; *at != NULL;) {
        table_copy *c = *at;

        if (c->seen) {
            at = &c->next;
            continue;
        }
        *at = c->next;
        if (c->generation != 0 && t->log.redo != NULL) {
            (void)redo_append(t->log.redo, REDO_DROPPED, c->created, NULL, 0);
            tables_log_due(p);
        }
        free_copy(c);
    }
}

static void look(cairn_process *p, uint64_t revision)
{
    struct tables *t = p->tables;
    const cairn_question question = {.op = CAIRN_OP_READ, .flags = CAIRN_REQUEST_PREFIX, .key = TB_RECORDS};
    cairn_response found;

    if (cairn_consensus_peek(p, &question, &found) != CAIRN_OK) {
        return;
    }
    if (found.kv_count > 0 || t->copies != NULL) {
        for (table_copy *c = t->copies; c != NULL; c = c->next) {
            c->seen = false;
        }
        for (size_t i = 0; i < found.kv_count; i++) {
            take_record(p, &found.kvs[i]);
        }
        drop_unseen(p);
    }
    t->looked = revision;
    t->changes++;
}

/* ---------------------------------------------------------------- driving */

static void drive_copy(table_copy *c, uint64_t now)
{
    if (c->replica == NULL) {
        return;
    }
    if (c->record.view.epoch > c->adopted) {
        c->adopted = c->record.view.epoch;
        memset(c->caught_up, 0, sizeof c->caught_up);
        c->propose_at = 0;
        if (!tables_check(c, c->core->view(c->replica, &c->record.view, now))) {
            return;
        }
        tables_note_role(c);
        tables_ask_again(c->process);
    }
    tables_note_role(c);
    tables_drive_sign(c, now);
    tables_drive_view(c, now);
    if (now >= c->core->next_tick(c->replica) && !tables_check(c, c->core->tick(c->replica, now))) {
        return;
    }
    tables_drive_merging(c, now);
}

/* This process goes on without copies; others answer for it. */
static void end_failed(struct tables *t)
{
    for (table_copy *c = t->copies; c != NULL; c = c->next) {
        if (c->replica != NULL) {
            c->core->close(c->replica);
            c->replica = NULL;
            tables_forget_table(t->process, c);
        }
    }
    tables_end_session(t->process);
    if (!t->told_failure) {
        t->told_failure = true;
        tables_note_failure(t->process, t->process->self, true);
        tables_send(t->process, CAIRN_TO_PROCESSES, SPEECH_FAILED, 0, NULL, 0);
    }
}

static struct tables *tables_of(cairn_process *p)
{
    if (p->tables == NULL && p->consensus != NULL) {
        struct tables *t = calloc(1, sizeof *t);

        if (t == NULL) {
            return NULL;
        }
        t->assemblies = calloc(p->peers, sizeof *t->assemblies);
        t->ended = calloc(p->peers, sizeof *t->ended);
        t->said = calloc(p->peers, sizeof *t->said);
        if (t->assemblies == NULL || t->ended == NULL || t->said == NULL) {
            free(t->assemblies);
            free(t->ended);
            free(t->said);
            free(t);
            return NULL;
        }
        t->process = p;
        p->tables = t;
    }
    return p->tables;
}

void cairn_tables_drive(cairn_process *p, double seconds)
{
    struct tables *t = tables_of(p);
    uint64_t now = (uint64_t)(seconds * 1e6);
    uint64_t revision;

    if (t == NULL) {
        return;
    }
    tables_send_said(p); /* first: others write to their disks while this process does */
    tables_drive_log(p, now);
    tables_send_said(p); /* who waits for this disk need not wait for what follows */
    if (now < t->next_tick) {
        return;
    }
    t->next_tick = now + TICK_US;
    if (t->merger.started) {
        cairn_writer_drive(&t->merger);
    }
    revision = cairn_consensus_revision(p);
    if (revision != t->looked) {
        look(p, revision);
    }
    if (t->failed) {
        end_failed(t);
    } else if (t->copies != NULL && p->self < p->count) {
        cairn_note_need(p); /* replicas have timers of their own */
        tables_drive_session(p, now);
        open_copies(p, now);
        for (table_copy *c = t->copies; c != NULL && !t->failed; c = c->next) {
            drive_copy(c, now);
        }
        tables_drive_log(p, now);
    }
    for (table_copy *c = t->copies; c != NULL; c = c->next) {
        if (tables_gets_stranded(c)) {
            tables_ask_stranded(p, c);
        }
    }
    if (t->open_asks > 0) {
        tables_drive_asks(p, now);
    }
    tables_send_said(p);
}

static void hear_core(cairn_process *p, uint32_t from, uint64_t created, const void *data, size_t bytes)
{
    table_copy *c = tables_find_created(p, created);

    if (c != NULL && c->replica != NULL && !p->tables->failed) {
        (void)tables_check(c, c->core->message(c->replica, from, data, bytes, cairn_now_us()));
    }
}

void cairn_tables_frame(cairn_process *p, const cairn_frame *frame)
{
    table_speech what;
    uint32_t from;
    uint64_t number;
    const void *data;
    size_t bytes;
    cairn_unpack parts;

    if (p->tables == NULL || !tables_take(p, frame, &from, &what, &number, &data, &bytes)) {
        return;
    }
    switch (what) {
    case SPEECH_CORE:
        hear_core(p, from, number, data, bytes);
        break;
    case SPEECH_CORES:
        parts = (cairn_unpack){.data = data, .bytes = bytes};
        while (cairn_unpack_left(&parts) > 0) {
            number = cairn_unpack_u64(&parts);
            data = cairn_unpack_text(&parts, &bytes);
            if (data != NULL) {
                hear_core(p, from, number, data, bytes);
            }
        }
        break;
    case SPEECH_ASK:
        tables_asked(p, from, number, data, bytes);
        break;
    case SPEECH_ANSWER:
        tables_answered(p, number, data, bytes);
        break;
    case SPEECH_DROPPED:
        tables_hear_dropped(p, from, number, data, bytes);
        break;
    case SPEECH_KNOWS_DROP:
        tables_hear_knows_drop(p, from, number);
        break;
    case SPEECH_FAILED:
        tables_note_failure(p, from, true);
        break;
    }
    /* A wait for a message gives the core away many times before it drives, unless something is
     * due. */
    if (p->tables->log.due || p->tables->said_end > 0) {
        atomic_store_explicit(&p->gate.is_due, true, memory_order_relaxed);
    }
}

void cairn_tables_ended(cairn_process *p, uint32_t process)
{
    if (p->tables != NULL) {
        tables_close_session_of(p, process);
        tables_note_failure(p, process, false);
        tables_ask_others(p, process);
    }
}

void cairn_tables_end(cairn_process *p)
{
    struct tables *t = p->tables;

    if (t == NULL) {
        return;
    }
    tables_end_asks(p);
    if (t->session.pending) {
        cairn_consensus_forget(p, t->session_tag);
    }
    if (t->disk_asking) {
        cairn_consensus_forget(p, t->disk_tag);
    }
    (void)tables_sync_losses(p); /* the log is written once more below */
    while (t->copies != NULL) {
        table_copy *c = t->copies;

        t->copies = c->next;
        tables_note_shipped(c);
        free_copy(c);
    }
    if (t->merger.started) { /* a command that runs still ends first, and is for nothing */
        cairn_writer_end(&t->merger);
        cairn_writer_drive(&t->merger);
    }
    tables_close_log(p);
    for (uint32_t i = 0; i < p->peers; i++) {
        free(t->said[i].data);
    }
    cairn_reassemblies_free(t->assemblies, p->peers);
    free(t->said);
    free(t->ended);
    free(t->pack.data);
    free(t);
    p->tables = NULL;
}
