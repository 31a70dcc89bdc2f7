/* cairn kv lost: the acknowledged writes that a table has lost, without a job.
 *
 * A lazy primary that was replaced tells its lost writes when it is back. Until then they are read
 * from its log. Where that cannot be done, the list is said to be incomplete. */
#include "cli/kv/table.h"
#include "cli/kv/table_disk.h"

#include "base/json.h"
#include "os/durable.h"
#include "replication/common/lazy.h"
#include "replication/redo/lost.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { EPOCHS_MOST = 64 };

typedef struct account {
    const char *dir, *table;
    uint64_t created;
    json_t *notes;
    json_t *writes;
    json_t *known; /* of `writes`, as texts; NULL until one is added */
    json_t *open;  /* what is not accounted for */
    bool short_of_memory;
} account;

static cairn_status read_log(const account *a, uint32_t process, redo **log, cairn_error *error)
{
    char folder[CAIRN_PATH_BYTES];
    char said[500];

    (void)snprintf(folder, sizeof folder, "%.3800s/tables/copy-%06" PRIu32, a->dir, process);
    return redo_open(log, folder, process, true, said, error);
}

/* ---------------------------------------------------------------- the log of an old primary */

/* true: it was not known before. */
static bool learn(account *a, const json_t *line)
{
    char *text = json_dumps(line, JSON_COMPACT);
    bool is_new = text != NULL && json_object_get(a->known, text) == NULL;

    if (text == NULL || json_object_set_new(a->known, text, json_true()) != 0) {
        a->short_of_memory = true;
    }
    free(text);
    return is_new;
}

static void add_loss(void *context, const tb_loss *loss)
{
    account *a = context;
    json_t *line = redo_loss_json(loss);

    if (a->known == NULL) {
        a->known = json_object();
        for (size_t i = 0; i < json_array_size(a->writes); i++) {
            (void)learn(a, json_array_get(a->writes, i));
        }
    }
    if (learn(a, line) && json_array_append(a->writes, line) != 0) {
        a->short_of_memory = true;
    }
    json_decref(line);
}

/* next: the note of the primary that took over. */
static cairn_status tell_beyond(account *a, const redo_table *table, uint32_t process, const json_t *next,
                                cairn_error *error)
{
    const json_t *list = json_object_get(next, "epochs");
    kv_table_loaded copy = {.lost = add_loss, .context = a};
    pl_epoch epochs[EPOCHS_MOST];
    uint32_t count = 0;
    cairn_status status;

    if (json_array_size(list) == 0 || json_array_size(list) > EPOCHS_MOST) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "the note of the next primary is damaged");
    }
    for (; count < json_array_size(list); count++) {
        const json_t *pair = json_array_get(list, count);

        epochs[count] = (pl_epoch){(uint64_t)json_integer_value(json_array_get(pair, 0)),
                                   (uint64_t)json_integer_value(json_array_get(pair, 1))};
    }
    status = kv_table_load(table, process, &copy);
    if (status != CAIRN_OK) {
        return cairn_fail(error, status, "its copy: %s", cairn_status_text(status));
    }
    if (!pl_tell_beyond(copy.replica, epochs, count, json_is_true(json_object_get(next, "all")))) {
        status = cairn_fail(error, CAIRN_E_BUSY, "its copy is too old to be compared here");
    }
    copy.core->close(copy.replica);
    return status;
}

/* The process has opened a later copy of the table. */
static bool has_begun_anew(const account *a, const json_t *led)
{
    const json_t *note;
    size_t i;

    json_array_foreach(a->notes, i, note)
    {
        if (redo_number(note, "process") == redo_number(led, "process") &&
            redo_number(note, "generation") > redo_number(led, "generation")) {
            return true;
        }
    }
    return false;
}

/* CAIRN_E_BUSY: it will be known later. */
static cairn_status read_old_primary(account *a, const json_t *led, const json_t *next, cairn_error *error)
{
    uint32_t process = (uint32_t)redo_number(led, "process");
    redo *log = NULL;
    const redo_table *tables;
    size_t count;
    cairn_status status;

    if (has_begun_anew(a, led)) {
        return cairn_fail(error, CAIRN_E_NOT_FOUND, "its copy of that time is gone");
    }
    status = read_log(a, process, &log, error);
    if (status != CAIRN_OK) {
        return status;
    }
    status = cairn_fail(error, CAIRN_E_NOT_FOUND, "its copy of that time is gone");
    tables = redo_tables(log, &count);
    for (size_t i = 0; i < count; i++) {
        if (tables[i].created == a->created && tables[i].mode == TB_PRIMARY_LAZY &&
            tables[i].generation == redo_number(led, "generation")) {
            status = tell_beyond(a, &tables[i], process, next, error);
        }
    }
    redo_close(log);
    return status;
}

/* ---------------------------------------------------------------- what the notes say */

static bool same_copy(const json_t *one, const json_t *other)
{
    return redo_number(one, "process") == redo_number(other, "process") &&
           redo_number(one, "generation") == redo_number(other, "generation");
}

static void leave_open(account *a, const json_t *note, const char *what, bool later, const char *why)
{
    json_t *line =
        json_pack("{s:I, s:s, s:b}", "process", (json_int_t)redo_number(note, "process"), "what", what, "later", later);

    kv_json_bytes(line, "why", why, strlen(why));
    if (json_array_append_new(a->open, line) != 0) {
        a->short_of_memory = true;
    }
}

/* The primary that came after this one. NULL: there is none, or this copy has told its losses
 * since. */
static const json_t *replaced_by(const account *a, size_t at)
{
    const json_t *led = json_array_get(a->notes, at);
    const json_t *next = NULL;
    const json_t *note;
    size_t i;

    json_array_foreach(a->notes, i, note)
    {
        if (i > at && same_copy(note, led) && (redo_note_is(note, REDO_FOLLOWS) || redo_note_is(note, REDO_LEADS))) {
            return NULL;
        }
        if (redo_note_is(note, REDO_LEADS) && !same_copy(note, led) &&
            redo_number(note, "epoch") > redo_number(led, "epoch") &&
            (next == NULL || redo_number(note, "epoch") < redo_number(next, "epoch"))) {
            next = note;
        }
    }
    return next;
}

/* The process had another disk when it next opened its copy, and had not shipped all at its end. */
static bool lost_its_tail(const account *a, size_t at)
{
    const json_t *opened = json_array_get(a->notes, at);
    const json_t *next = json_array_get(a->notes, at + 1);

    return redo_note_is(next, REDO_OPENS) && redo_number(next, "process") == redo_number(opened, "process") &&
           !same_copy(next, opened);
}

/* A log that a job has open counts as there: the job says so if it is not. */
static bool has_log(const account *a, uint32_t process)
{
    cairn_error error;
    redo *log = NULL;
    const cairn_status status = read_log(a, process, &log, &error);

    if (status != CAIRN_OK) {
        return status != CAIRN_E_NOT_FOUND && status != CAIRN_E_CORRUPT;
    }
    const bool is_born = redo_is_born(log);
    redo_close(log);
    return is_born;
}

/* A job has found so, or none has looked since the logs went. */
static void look_if_all_is_gone(account *a)
{
    uint64_t looked = 0; /* bits: processes */
    bool one_is_there = false;
    const json_t *gone = NULL;
    const json_t *note;
    size_t i;

    json_array_foreach(a->notes, i, note)
    {
        const uint64_t process = redo_number(note, "process");

        gone = gone == NULL && redo_note_is(note, REDO_GONE) ? note : gone;
        if (!one_is_there && process < TB_REPLICAS_MAX && (looked >> process & 1) == 0) {
            looked |= UINT64_C(1) << process;
            one_is_there = has_log(a, (uint32_t)process);
        }
    }
    gone = gone == NULL && !one_is_there ? json_array_get(a->notes, 0) : gone;
    if (gone != NULL) {
        leave_open(a, gone, "disk", false, "all whole copies of the table are or were gone or damaged");
    }
}

static void look_at_notes(account *a)
{
    const json_t *note;
    size_t i;

    json_array_foreach(a->notes, i, note)
    {
        const json_t *next = redo_note_is(note, REDO_LEADS) ? replaced_by(a, i) : NULL;
        cairn_error error = {.text = ""};
        cairn_status status = next == NULL ? CAIRN_OK : read_old_primary(a, note, next, &error);

        if (status != CAIRN_OK) {
            leave_open(a, note, "failover", status == CAIRN_E_BUSY, error.text);
        }
        if (redo_note_is(note, REDO_OPENS) && redo_number(note, "mode") == TB_ANY_LAZY && lost_its_tail(a, i)) {
            leave_open(a, note, "disk", false, "its copy is gone, with what it had not shipped");
        }
    }
}

/* ---------------------------------------------------------------- printing */

static void print_bytes_of(const json_t *line, const char *name)
{
    size_t bytes;
    char *data = cairn_json_bytes_of(line, name, &bytes);

    if (data != NULL) {
        kv_print_bytes(data, bytes);
    }
    free(data);
}

static void print_text(const account *a)
{
    const json_t *line;
    size_t i;

    json_array_foreach(a->writes, i, line)
    {
        printf("%" PRIu64 "\t%s\t", redo_number(line, "number"), json_string_value(json_object_get(line, "why")));
        print_bytes_of(line, "key");
        if (json_object_get(line, "deleted") == NULL) {
            (void)putchar('\t');
            print_bytes_of(line, "value");
        }
        (void)putchar('\n');
    }
    json_array_foreach(a->open, i, line)
    {
        fprintf(stderr, "cairn: kv: %s: what was lost with process %" PRIu64 " %s: %s\n", a->table,
                redo_number(line, "process"),
                json_is_true(json_object_get(line, "later")) ? "is not accounted for yet" : "cannot be known",
                json_string_value(json_object_get(line, "why")));
    }
    fprintf(stderr, "cairn: kv: %s: %zu acknowledged writes %s\n", a->table, json_array_size(a->writes),
            json_array_size(a->open) == 0 ? "were lost" : "are known to be lost, and there may be more");
}

static int print_account(const kv *k, const account *a)
{
    int code = json_array_size(a->open) == 0 ? CAIRN_EXIT_OK : CAIRN_EXIT_AGAIN;
    json_t *object;

    for (size_t i = 0; i < json_array_size(a->open); i++) {
        code = json_is_true(json_object_get(json_array_get(a->open, i), "later")) ? code : CAIRN_EXIT_FAILURE;
    }
    if (!k->options->json) {
        print_text(a);
        return kv_flush(code);
    }
    object = json_object();
    (void)json_object_set_new(object, "table", json_string(a->table));
    kv_json_number(object, "lost", json_array_size(a->writes));
    (void)json_object_set_new(object, "complete", json_boolean(code == CAIRN_EXIT_OK));
    (void)json_object_set(object, "unaccounted", a->open);
    (void)json_object_set(object, "writes", a->writes);
    return kv_print_json(object, code);
}

int kv_lost(kv *k)
{
    account a = {.dir = k->options->dir, .table = k->options->words[0], .open = json_array()};
    cairn_error error = {.text = ""};
    /* The notes come first: what they say to be told is among the writes then. */
    cairn_status status = redo_read_notes(a.dir, a.table, &a.notes, &a.created, &error);
    int code = CAIRN_EXIT_FAILURE;

    status = status == CAIRN_OK ? redo_read_lost(a.dir, a.table, TB_NOBODY, &a.writes, &error) : status;
    if (status == CAIRN_OK) {
        look_at_notes(&a);
        look_if_all_is_gone(&a);
        status = a.short_of_memory ? cairn_fail(&error, CAIRN_E_NOMEM, "out of memory") : CAIRN_OK;
    }
    if (status != CAIRN_OK) {
        code = cairn_cli_fail("kv", &error);
    } else if (a.created == 0 && json_array_size(a.writes) == 0) {
        fprintf(stderr, "cairn: kv: %s: %s/tables/lost knows no such table\n", a.table, a.dir);
    } else {
        code = print_account(k, &a);
    }
    json_decref(a.notes);
    json_decref(a.writes);
    json_decref(a.known);
    json_decref(a.open);
    return code;
}
