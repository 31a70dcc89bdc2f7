/* What this process says of its copy of a table (`cairn kv table status`). */
#include "extras/tables/rank/tables_parts.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { STATUS_ROWS = 16, STATUS_TEXT = 160 };

typedef struct status_rows {
    tb_value values[STATUS_ROWS];
    char text[STATUS_ROWS][STATUS_TEXT];
    uint32_t count;
} status_rows;

static void add_row(status_rows *rows, const char *name, const char *format, ...) CAIRN_PRINTF(3, 4);
static void add_row(status_rows *rows, const char *name, const char *format, ...)
{
    char *text = rows->text[rows->count];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, STATUS_TEXT, format, arguments);
    va_end(arguments);
    rows->values[rows->count++] =
        (tb_value){.key = name, .key_bytes = strlen(name), .value = text, .bytes = strlen(text)};
}

/* Why this process has no copy of a table yet. */
static void refuse_status(cairn_process *p, table_ask *a)
{
    const struct tables *t = p->tables;
    uint64_t revision = cairn_consensus_revision(p);

    if (t->failed) {
        tables_refuse(p, a, CAIRN_E_STATE, "its disk is full or has failed");
    } else if (t->session.id == 0 || t->caught_up == 0) {
        tables_refuse(p, a, CAIRN_E_STATE, "it has no session in the store of the job yet");
    } else if (revision < t->caught_up) {
        tables_refuse(p, a, CAIRN_E_STATE,
                      "it knows the store of the job up to revision %" PRIu64 ", and needs %" PRIu64, revision,
                      t->caught_up);
    } else {
        tables_refuse(p, a, CAIRN_E_STATE,
                      t->log.redo == NULL ? "another rank still holds its log" : "it is being opened");
    }
}

void tables_answer_status(cairn_process *p, table_ask *a, const table_copy *c)
{
    status_rows rows = {.count = 0};
    tb_answer answer = {.text = "", .elsewhere = TB_NOBODY, .values = rows.values};
    tb_stats stats = {0};

    if (c->replica == NULL) {
        refuse_status(p, a);
        return;
    }
    c->core->stats(c->replica, &stats);
    add_row(&rows, "epoch", "%" PRIu64, c->adopted);
    add_row(&rows, "generation", "%" PRIu32, c->generation);
    add_row(&rows, "lease", "%s", c->leased > cairn_now_us() ? "yes" : "no");
    add_row(&rows, "keys", "%" PRIu64, stats.keys);
    add_row(&rows, "digest", "%016" PRIx64, c->core->digest(c->replica));
    add_row(&rows, "behind", "%" PRIu64, stats.behind);
    add_row(&rows, "writes", "%" PRIu64, stats.writes);
    add_row(&rows, "reads", "%" PRIu64, stats.reads);
    add_row(&rows, "messages", "%" PRIu64, stats.messages);
    add_row(&rows, "records", "%" PRIu64, stats.records);
    add_row(&rows, "tombstones", "%" PRIu64, stats.tombstones);
    add_row(&rows, "dropped", "%" PRIu64, stats.dropped);
    add_row(&rows, "lost", "%" PRIu64, c->losses.before + stats.lost);
    if (c->record.command[0] != '\0') {
        add_row(&rows, "unmerged", "%zu", c->merging.keys.count);
        add_row(&rows, "merge_error", "%s", c->merging.why);
    }
    answer.value_count = rows.count;
    tables_give(p, a, &answer);
}

void tables_answer_created(cairn_process *p, table_ask *a, const table_copy *c)
{
    status_rows rows = {.count = 0};
    const tb_answer answer = {.text = "", .elsewhere = TB_NOBODY, .values = rows.values, .value_count = 1};

    add_row(&rows, "created", "%" PRIu64, c->created);
    tables_give(p, a, &answer);
}
