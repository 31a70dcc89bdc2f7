/* Writes the row of a read. It needs the file's digest, and a program may open one file thousands of
 * times. So the rank remembers the facts of each file, and reads it again only if its times differ.
 *
 * A *counted* read has a row of its own, which is written before the program goes on. One that repeats
 * a pending read gets the time of that, by which a later rollback matches the two. Counting stops the
 * program, so it has limits, which begin anew at each cut. */
#include "foundation/base/array.h"
#include "foundation/os/time.h"
#include "foundation/rundir/input_files/kept.h"
#include "transparent/companion/inputs/parts.h"

#define DECK_BYTES   ((uint64_t)1 << 20)
#define SYNC_SECONDS 1.0 /* the least time for which the rows of counted reads stay unsynced */

bool inputs_describe(cairn_inputs *inputs, const char *path, cairn_input_note *note)
{
    const cairn_present_file file = cairn_file_look_at(path);

    (void)pthread_mutex_lock(&inputs->lock);
    uint32_t place = names_get(&inputs->measured, note->name);
    const bool is_known = place > 0 && cairn_facts_are_untouched(&inputs->facts[place - 1], &file.now);

    note->facts = is_known ? inputs->facts[place - 1] : file.now;
    (void)pthread_mutex_unlock(&inputs->lock);
    if (is_known || !cairn_input_describe(&inputs->notes, path, note)) {
        return is_known;
    }
    (void)pthread_mutex_lock(&inputs->lock);
    if (place == 0 && CAIRN_RESERVE(inputs->facts, inputs->fact_capacity, inputs->fact_count + 1)) {
        place = (uint32_t)++inputs->fact_count;
        names_set(&inputs->measured, note->name, place);
    }
    if (place > 0) {
        inputs->facts[place - 1] = note->facts;
    }
    (void)pthread_mutex_unlock(&inputs->lock);
    return true;
}

void inputs_keep(cairn_inputs *inputs, const char *path, const cairn_input_note *note)
{
    (void)pthread_mutex_lock(&inputs->lock);
    const bool is_own = inputs_is_written(inputs, note->target);
    (void)pthread_mutex_unlock(&inputs->lock);
    cairn_kept_add(&inputs->notes, note, path, is_own);
}

/* A link may be the job's own, so its target gets a row too. One outside the working directory does
 * only if this rank, its script or an earlier launch may have made the link. */
void inputs_add_read(cairn_inputs *inputs, cairn_input_note note)
{
    const bool may_be_own = note.name[0] != '/' &&
                            (inputs_is_written(inputs, note.name) || inputs->reader.step != 0 || inputs->is_repeated);

    cairn_input_notes_add(&inputs->notes, &note);
    if (note.name[0] != '/' && note.facts.size <= DECK_BYTES) {
        names_set(&inputs->decks, note.target, 1);
    }
    if ((note.target[0] != '/' || may_be_own) && strcmp(note.target, note.name) != 0) {
        note.name = note.target;
        cairn_input_notes_add(&inputs->notes, &note);
    }
}

bool inputs_is_borrowed(const cairn_inputs *inputs, const cairn_pending_read *read)
{
    return cairn_repeats_rank_of(&read->row) != inputs->rank;
}

bool inputs_may_count(cairn_inputs *inputs, const char *name)
{
    const uint32_t count = names_get(&inputs->counts, name);

    if (count >= CAIRN_READS_COUNTED || inputs->count_of_all >= COUNTED_MAX) {
        return false;
    }
    names_set(&inputs->counts, name, count + 1);
    inputs->count_of_all++;
    return true;
}

/* The next snapshot reports a failure. */
static void flush(cairn_inputs *inputs)
{
    (void)cairn_input_notes_flush(&inputs->notes, NULL);
    inputs->sync_due = inputs->sync_due > 0 ? inputs->sync_due : cairn_monotonic() + SYNC_SECONDS;
}

void inputs_add_counted(cairn_inputs *inputs, cairn_input_note note, cairn_pending_read *repeated)
{
    const uint64_t now = cairn_wall_ns();

    inputs->reader.time_ns = now > inputs->reader.time_ns ? now : inputs->reader.time_ns + 1;
    note.origin.writer = inputs->reader.writer;
    note.origin.step = inputs->reader.step;
    note.origin.attempt = inputs->reader.attempt;
    note.origin.time_ns = inputs->reader.time_ns;
    if (repeated != NULL && inputs_is_borrowed(inputs, repeated)) {
        note.origin.way |= CAIRN_WAY_BORROWED;
    } else if (repeated != NULL) {
        note.origin.time_ns = repeated->row.origin.time_ns;
        note.origin.way = (repeated->row.origin.way & CAIRN_WAY_COUNTED) != 0 ? note.origin.way : 0;
    }
    if (repeated != NULL) {
        cairn_pending_make(&inputs->pending, repeated);
    }
    if (note.kind == CAIRN_NOTED_TEMPORARY && repeated == NULL) {
        (void)jn_table_set(&inputs->staged, 1, note.facts.size, 1);
        names_set(&inputs->staged, cairn_path_base(note.name), 1);
    }
    names_set(&inputs->counted, note.name, 1);
    names_set(&inputs->counted, note.target, 1);
    inputs_add_read(inputs, note);
    flush(inputs);
}

cairn_note_origin inputs_origin_of(const cairn_inputs *inputs, uint64_t attempt)
{
    return (cairn_note_origin){
        .writer = inputs->reader.writer, .step = inputs->reader.step, .attempt = attempt, .time_ns = cairn_wall_ns()};
}

void inputs_add_unopened(cairn_inputs *inputs, const char *path, cairn_input_note note)
{
    const cairn_input_kind kind = note.kind;

    if (note.name[0] == '/') {
        inputs_set_place(inputs, path, &note);
    }
    note.kind = kind; /* also in a temporary directory */
    note.origin.way = CAIRN_WAY_UNOPENED;
    (void)pthread_mutex_lock(&inputs->lock);
    cairn_pending_drop(&inputs->pending, note.name);
    cairn_input_notes_add(&inputs->notes, &note);
    flush(inputs);
    (void)pthread_mutex_unlock(&inputs->lock);
}
