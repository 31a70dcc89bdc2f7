#include "extras/tables/client/lost.h"

#include "extras/tables/client/replay.h"
#include "extras/tables/replication/common/lazy.h"
#include "extras/tables/replication/redo/lost.h"
#include "foundation/base/json.h"

enum { EPOCHS_MAX = 64 };

typedef struct audit {
    const char *dir;
    uint64_t created; /* the revision that created the table */
    json_t *notes;    /* replication/redo/lost.h */
    json_t *known;    /* the writes as a set of texts; NULL until one is added */
    cairn_losses *losses;
    bool out_of_memory;
} audit;

static const json_t *note_at(const audit *a, size_t index)
{
    return json_array_get(a->notes, index);
}

static bool same_rank(const json_t *note, const json_t *other)
{
    return redo_number(note, "process") == redo_number(other, "process");
}

static bool same_replica(const json_t *note, const json_t *other)
{
    return same_rank(note, other) && redo_number(note, "generation") == redo_number(other, "generation");
}

static void add_gap(audit *a, const json_t *note, const char *what, bool later, const char *why)
{
    json_t *gap =
        json_pack("{s:I, s:s, s:b}", "process", (json_int_t)redo_number(note, "process"), "what", what, "later", later);

    cairn_json_bytes(gap, "why", why, strlen(why));
    a->out_of_memory |= json_array_append_new(a->losses->gaps, gap) != 0;
}

/* --- The log of a replaced primary --- */

/* Returns true if the write was not known. */
static bool remember(audit *a, const json_t *write)
{
    char *text = json_dumps(write, JSON_COMPACT);
    const bool is_new = text != NULL && json_object_get(a->known, text) == NULL;

    a->out_of_memory |= text == NULL || json_object_set_new(a->known, text, json_true()) != 0;
    free(text);
    return is_new;
}

static void add_loss(void *context, const tb_loss *loss)
{
    audit *a = context;
    json_t *write = redo_loss_json(loss);

    if (a->known == NULL) {
        a->known = json_object();
        for (size_t i = 0; i < json_array_size(a->losses->writes); i++) {
            (void)remember(a, json_array_get(a->losses->writes, i));
        }
    }
    a->out_of_memory |= remember(a, write) && json_array_append(a->losses->writes, write) != 0;
    json_decref(write);
}

/* Adds the writes of a replica that lie beyond the epochs in its successor's note. */
static cairn_status add_unshipped(audit *a, const redo_table *table, uint32_t rank, const json_t *successor,
                                  cairn_error *error)
{
    const json_t *pairs = json_object_get(successor, "epochs");
    const size_t count = json_array_size(pairs);
    cairn_replay replay = {.lost = add_loss, .context = a};
    pl_epoch epochs[EPOCHS_MAX];

    if (count == 0 || count > EPOCHS_MAX) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "the note of the next primary is damaged");
    }
    for (size_t i = 0; i < count; i++) {
        const json_t *pair = json_array_get(pairs, i);

        epochs[i] = (pl_epoch){(uint64_t)json_integer_value(json_array_get(pair, 0)),
                               (uint64_t)json_integer_value(json_array_get(pair, 1))};
    }
    const cairn_status status = cairn_replay_table(&replay, table, rank);
    if (status != CAIRN_OK) {
        return cairn_fail(error, status, "its replica: %s", cairn_status_text(status));
    }
    const bool compared =
        pl_tell_beyond(replay.replica, epochs, (uint32_t)count, json_is_true(json_object_get(successor, "all")));

    replay.core->close(replay.replica);
    return compared ? CAIRN_OK : cairn_fail(error, CAIRN_E_BUSY, "its replica is too old to be compared here");
}

static bool has_newer_replica(const audit *a, const json_t *note)
{
    for (size_t i = 0; i < json_array_size(a->notes); i++) {
        if (same_rank(note_at(a, i), note) &&
            redo_number(note_at(a, i), "generation") > redo_number(note, "generation")) {
            return true;
        }
    }
    return false;
}

/* CAIRN_E_BUSY: the losses will be known later. */
static cairn_status read_replaced_primary(audit *a, const json_t *primary, const json_t *successor, cairn_error *error)
{
    static const char gone[] = "its replica of that time is gone";
    const uint32_t rank = (uint32_t)redo_number(primary, "process");
    redo *log = NULL;
    size_t count;
    cairn_status status = has_newer_replica(a, primary) ? cairn_fail(error, CAIRN_E_NOT_FOUND, gone)
                                                        : cairn_replay_open(&log, a->dir, rank, error);

    if (status != CAIRN_OK) {
        return status;
    }
    const redo_table *tables = redo_tables(log, &count);

    status = cairn_fail(error, CAIRN_E_NOT_FOUND, gone);
    for (size_t i = 0; i < count; i++) {
        if (tables[i].created == a->created && tables[i].mode == TB_PRIMARY_LAZY &&
            tables[i].generation == redo_number(primary, "generation")) {
            status = add_unshipped(a, &tables[i], rank, successor, error);
        }
    }
    redo_close(log);
    return status;
}

/* --- The notes --- */

/* Returns the note of the primary that replaced the one at `index`. NULL: there is none, or the
 * replaced one has reported its losses since. */
static const json_t *successor_of(const audit *a, size_t index)
{
    const json_t *primary = note_at(a, index);
    const json_t *successor = NULL;

    for (size_t i = 0; i < json_array_size(a->notes); i++) {
        const json_t *note = note_at(a, i);
        const uint64_t epoch = redo_number(note, "epoch");
        const bool leads = redo_note_is(note, REDO_LEADS);

        if (i > index && same_replica(note, primary) && (leads || redo_note_is(note, REDO_FOLLOWS))) {
            return NULL;
        }
        if (leads && !same_replica(note, primary) && epoch > redo_number(primary, "epoch") &&
            (successor == NULL || epoch < redo_number(successor, "epoch"))) {
            successor = note;
        }
    }
    return successor;
}

static void check_note(audit *a, size_t index)
{
    const json_t *note = note_at(a, index);
    const json_t *next = note_at(a, index + 1);
    const json_t *successor = redo_note_is(note, REDO_LEADS) ? successor_of(a, index) : NULL;
    cairn_error error;
    const cairn_status status = successor == NULL ? CAIRN_OK : read_replaced_primary(a, note, successor, &error);

    if (status != CAIRN_OK) {
        add_gap(a, note, "failover", status == CAIRN_E_BUSY, error.text);
    }
    /* The rank came back with another disk, and had not noted that all was shipped. */
    if (redo_note_is(note, REDO_OPENS) && redo_number(note, "mode") == TB_ANY_LAZY && redo_note_is(next, REDO_OPENS) &&
        same_rank(next, note) && !same_replica(next, note)) {
        add_gap(a, note, "disk", false, "its replica is gone, with what it had not shipped");
    }
}

/* A log that a job has open counts as present: the job notes it if it is not. */
static bool has_log(const audit *a, uint32_t rank)
{
    cairn_error error;
    redo *log = NULL;
    const cairn_status status = cairn_replay_open(&log, a->dir, rank, &error);

    if (status != CAIRN_OK) {
        return status != CAIRN_E_NOT_FOUND && status != CAIRN_E_CORRUPT;
    }
    const bool is_born = redo_is_born(log);

    redo_close(log);
    return is_born;
}

/* Either a job has noted that all replicas were gone, or they went after the last job. */
static void check_total_loss(audit *a)
{
    uint64_t checked = 0; /* a bit for each rank */
    bool any_log = false;
    const json_t *gone = NULL;

    for (size_t i = 0; i < json_array_size(a->notes) && gone == NULL; i++) {
        const uint64_t rank = redo_number(note_at(a, i), "process");

        gone = redo_note_is(note_at(a, i), REDO_GONE) ? note_at(a, i) : NULL;
        if (!any_log && rank < TB_REPLICAS_MAX && (checked >> rank & 1) == 0) {
            checked |= UINT64_C(1) << rank;
            any_log = has_log(a, (uint32_t)rank);
        }
    }
    gone = gone == NULL && !any_log ? note_at(a, 0) : gone;
    if (gone != NULL) {
        add_gap(a, gone, "disk", false, "all intact replicas of the table are or were gone or damaged");
    }
}

cairn_status cairn_losses_read(const char *dir, const char *table, cairn_losses *losses, cairn_error *error)
{
    audit a = {.dir = dir, .losses = losses};

    *losses = (cairn_losses){.gaps = json_array()};
    /* The notes come first: then all that they call reported is among the writes. */
    cairn_status status = redo_read_notes(dir, table, &a.notes, &a.created, error);

    status = status == CAIRN_OK ? redo_read_lost(dir, table, TB_NOBODY, &losses->writes, error) : status;
    if (status == CAIRN_OK) {
        for (size_t i = 0; i < json_array_size(a.notes); i++) {
            check_note(&a, i);
        }
        check_total_loss(&a);
        if (a.out_of_memory) {
            status = cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
        } else if (a.created == 0 && json_array_size(losses->writes) == 0) {
            status =
                cairn_fail(error, CAIRN_E_NOT_FOUND, "%s: the list of losses in %s knows no such table", table, dir);
        }
    }
    json_decref(a.notes);
    json_decref(a.known);
    return status;
}
