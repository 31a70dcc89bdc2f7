/* Tables whose siblings are merged by a command (`--merge COMMAND`).
 *
 * The result is written like a client's, with the context of the values that were read. So it
 * replaces exactly these at every copy, and it does not matter which process merges, nor whether
 * several do: equal values are one, and different ones are siblings that are merged again.
 *
 * Whose turn a key is follows from its name. The others look after a second whether it was done:
 * that process may be dead, or cut off. The command runs in a thread of its own. */
#include "extras/tables/rank/tables_parts.h"

#include "extras/tables/replication/merger/merge_command.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LATER_US     UINT64_C(1000000)
#define PAUSE_MOST   UINT64_C(60000000) /* between two tries of a command that fails */
#define LOOKS        100                /* keys of one tick */
#define MOST_SECONDS 5.0                /* for two values */
#define WRITE_MS     1000

/* A key that may have siblings. */
typedef struct split_key {
    tb_entry entry;
    bool waits;
    uint64_t due;
} split_key;

typedef struct merge_task {
    cairn_task task;
    uint64_t created; /* of the table */
    char command[TB_COMMAND_MAX + 1];
    cairn_pack key, values, context, merged; /* values: each as cairn_pack_text writes it */
    uint32_t count;
} merge_task;

/* ---------------------------------------------------------------- which keys */

static void add_key(table_copy *c, const char *key, size_t key_bytes, bool mine, uint64_t due)
{
    table_merging *m = &c->merging;
    split_key *split = (split_key *)tb_map_make(&m->keys, key, key_bytes, sizeof *split);

    if (split == NULL || split->waits) {
        return; /* without memory it keeps its siblings until it changes again */
    }
    split->waits = tb_queue_add(mine ? &m->mine : &m->others, (void *)&split, sizeof(split_key *));
    split->due = due;
    if (!split->waits) {
        tb_map_remove(&m->keys, &split->entry);
    }
}

void tables_note_siblings(table_copy *c, const char *key, size_t key_bytes)
{
    const tb_view *view = &c->record.view;
    uint64_t turn = view->count == 0 ? 0 : tb_hash(key, key_bytes) % view->count;
    bool mine = view->count > 0 && view->members[turn].id == c->process->self;

    if (c->record.command[0] != '\0') {
        add_key(c, key, key_bytes, mine, cairn_now_us() + (mine ? 0 : LATER_US));
    }
}

static split_key *first_due(table_merging *m, uint64_t now)
{
    tb_queue *queues[] = {&m->mine, &m->others};

    for (size_t i = 0; i < 2; i++) {
        split_key *split = queues[i]->count == 0 ? NULL : *(split_key **)tb_queue_at(queues[i], 0, sizeof(split_key *));

        if (split != NULL && now >= split->due) {
            tb_queue_drop(queues[i]);
            return split;
        }
    }
    return NULL;
}

/* ---------------------------------------------------------------- merging one */

static void free_task(merge_task *t) /* the driver of the thread frees the rest */
{
    free(t->key.data);
    free(t->values.data);
    free(t->context.data);
    free(t->merged.data);
}

static void run_command(cairn_process *p, cairn_task *task)
{
    merge_task *t = (merge_task *)(void *)task;
    cairn_merge_value *values = calloc(t->count, sizeof *values);
    cairn_unpack from = {.data = t->values.data, .bytes = t->values.bytes};

    (void)p;
    for (uint32_t i = 0; values != NULL && i < t->count; i++) {
        values[i].data = cairn_unpack_text(&from, &values[i].bytes);
    }
    task->status = values == NULL ? cairn_fail(&task->error, CAIRN_E_NOMEM, "out of memory")
                                  : cairn_merge_run_all(t->command, values, t->count, TB_VALUE_MAX, MOST_SECONDS,
                                                        &t->merged, &task->error);
    free(values);
}

static void on_written(void *context, const tb_answer *answer)
{
    (void)context;
    (void)answer; /* the key is looked at again */
}

static void write_merged(table_copy *c, const merge_task *t)
{
    const tb_write write = {.kind = TB_PUT,
                            .key = (const char *)t->key.data,
                            .key_bytes = t->key.bytes,
                            .value = t->merged.data,
                            .bytes = t->merged.bytes,
                            .context = t->context.data,
                            .context_bytes = t->context.bytes};
    tb_question question = {.topic = TB_TOPIC_DATA,
                            .at = TB_NOBODY,
                            .patience = WRITE_MS,
                            .request = {.writes = true, .write_count = 1, .write = &write}};
    cairn_pack pack = {0};
    uint64_t tag;

    memcpy(question.table, c->name, sizeof question.table);
    tb_question_encode(&pack, &question);
    if (cairn_pack_ok(&pack)) {
        (void)cairn_tables_ask(c->process, pack.data, pack.bytes, on_written, NULL, &tag);
    }
    free(pack.data);
}

/* It is said once, until the command works again. */
static void note_failure(table_copy *c, const cairn_error *error, uint64_t now)
{
    table_merging *m = &c->merging;

    if (m->why[0] == '\0') {
        fprintf(stderr, "cairn: rank %u: table %s: siblings are not merged, because the merge command fails: %s: %s\n",
                c->process->self, c->name, c->record.command, error->text);
    }
    (void)snprintf(m->why, sizeof m->why, "%.159s", error->text);
    m->pause = m->pause == 0 ? LATER_US : m->pause * 2 < PAUSE_MOST ? m->pause * 2 : PAUSE_MOST;
    m->again = now + m->pause;
}

static void on_merged(cairn_process *p, cairn_task *task)
{
    merge_task *t = (merge_task *)(void *)task;
    table_copy *c = tables_find_created(p, t->created);
    uint64_t now = cairn_now_us();

    if (c != NULL) {
        c->merging.running = false;
        if (task->status == CAIRN_OK) {
            c->merging.why[0] = '\0';
            c->merging.pause = 0;
            write_merged(c, t);
        } else {
            note_failure(c, &task->error, now);
        }
        add_key(c, (const char *)t->key.data, t->key.bytes, false, now + LATER_US);
    }
    free_task(t);
}

static void on_read(void *context, const tb_answer *answer)
{
    merge_task *t = context;

    t->count = answer->value_count;
    for (uint32_t i = 0; i < answer->value_count; i++) {
        cairn_pack_text(&t->values, answer->values[i].value, answer->values[i].bytes);
    }
    cairn_pack_bytes(&t->context, answer->context, answer->context_bytes);
}

/* false: it has no siblings any more, or memory is short. */
static bool begin_merge(table_copy *c, const split_key *split)
{
    struct tables *tables = c->process->tables;
    tb_request request = {.level = TB_WEAK, .key = split->entry.key, .key_bytes = split->entry.key_bytes, .limit = 1};
    merge_task *t = calloc(1, sizeof *t);
    bool good = t != NULL && tables_read_at_once(c->process, c->name, &request, on_read, t) && t->count > 1;

    if (good) {
        cairn_pack_bytes(&t->key, split->entry.key, split->entry.key_bytes);
        t->created = c->created;
        memcpy(t->command, c->record.command, sizeof t->command);
        t->task = (cairn_task){.work = run_command, .done = on_merged};
        good = cairn_pack_ok(&t->key) && cairn_pack_ok(&t->values) && cairn_pack_ok(&t->context) &&
               (tables->merger.started || cairn_writer_start(c->process, &tables->merger) == CAIRN_OK);
    }
    if (good) {
        c->merging.running = true;
        cairn_writer_post(&tables->merger, &t->task);
    } else if (t != NULL) {
        free_task(t);
        free(t);
    }
    return good;
}

void tables_drive_merging(table_copy *c, uint64_t now)
{
    table_merging *m = &c->merging;
    split_key *split;

    for (int i = 0; i < LOOKS && !m->running && now >= m->again && (split = first_due(m, now)) != NULL; i++) {
        (void)begin_merge(c, split);
        tb_map_remove(&m->keys, &split->entry);
    }
}

void tables_end_merging(table_copy *c)
{
    tb_map_free(&c->merging.keys);
    free(c->merging.mine.items);
    free(c->merging.others.items);
}
