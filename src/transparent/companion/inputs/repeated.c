/* Sees to it that repeated work reads what it read the first time. After a rollback the rank has a
 * list of *pending* reads (foundation/rundir/input_files/pending.h). If the file of one had changed by
 * then, the journal asks here for its copy.
 *
 * A file may also change after the rollback. So each is compared again before its read is repeated,
 * and at each snapshot if the program could pass it without an open. A difference that is not the
 * job's own work is a *misread*, which ends the program. The next launch gives the copy, or is
 * refused. */
#include "foundation/base/fail.h"
#include "foundation/rundir/input_files/kept.h"
#include "foundation/rundir/input_files/places.h"
#include "transparent/companion/inputs/parts.h"

cairn_pending_read *inputs_find_pending(const cairn_inputs *inputs, const char *name, const char *target)
{
    cairn_pending_read *const read = cairn_pending_next(&inputs->pending, name);

    return read != NULL ? read : cairn_pending_next(&inputs->pending, target);
}

bool inputs_is_unchanged(const cairn_inputs *inputs, const cairn_pending_read *read)
{
    char buffer[CAIRN_PATH_BYTES];
    cairn_present_file file = cairn_file_look_at(cairn_input_path_of(&inputs->notes, read->row.name, buffer));

    return cairn_file_compare(&read->row.facts, &file) == CAIRN_FILE_SAME;
}

/* The program may have seen the new file by a lookup, so it must roll back again to get the copy. Rank 0
 * decides that, and may not see a file on this host's own disk. */
bool inputs_confirm(cairn_inputs *inputs, const cairn_pending_read *read)
{
    cairn_error cause;
    const bool is_harmless = cairn_repeats_confirm(&inputs->notes, &read->row, &cause) == CAIRN_OK;
    const bool can_give = !is_harmless && inputs->may_give && (read->row.origin.host == 0 || inputs->rank == 0) &&
                          cairn_repeats_can_give(&inputs->notes, &read->row);

    (void)pthread_mutex_lock(&inputs->lock);
    if (is_harmless) {
        cairn_pending_drop(&inputs->pending, read->row.name);
    } else if (!inputs->has_misread) {
        (void)cairn_fail(&inputs->misread, can_give ? CAIRN_E_ROLLBACK : CAIRN_E_CORRUPT,
                         "%s, and the work that has read it is being repeated. %s", cause.text,
                         can_give ? "The job rolls back again, to read the earlier contents" : CAIRN_REPEATS_ADVICE);
        inputs->has_misread = true;
    }
    (void)pthread_mutex_unlock(&inputs->lock);
    return is_harmless;
}

bool inputs_miss(cairn_inputs *inputs, const char *path)
{
    char buffer[CAIRN_PATH_BYTES];
    const char *const name = inputs->pending.count > 0 ? cairn_input_name_given(&inputs->notes, path, buffer) : NULL;

    (void)pthread_mutex_lock(&inputs->lock);
    const cairn_pending_read *const read = name != NULL ? cairn_pending_next(&inputs->pending, name) : NULL;
    (void)pthread_mutex_unlock(&inputs->lock);
    return read == NULL || inputs_confirm(inputs, read);
}

void inputs_repeat_with_copy(cairn_inputs *inputs, cairn_pending_read *read)
{
    (void)pthread_mutex_lock(&inputs->lock);
    inputs_add_counted(inputs, read->row, read);
    (void)pthread_mutex_unlock(&inputs->lock);
}

/* Python must compile the old source, since its cache may be that of the new one. */
cairn_kept_answer cairn_inputs_find_kept(cairn_inputs *inputs, const char *path, const char *real, bool opens,
                                         char copy[static CAIRN_PATH_BYTES])
{
    char sources[2][CAIRN_PATH_BYTES];
    char names[2][CAIRN_PATH_BYTES];
    const char *const source = opens ? cairn_place_source_of(path, sources[0]) : path;
    const char *const target =
        cairn_input_name_of(&inputs->notes, opens ? cairn_place_source_of(real, sources[1]) : real, names[1]);
    const char *const given = cairn_input_name_given(&inputs->notes, source, names[0]);
    const char *const name = given != NULL ? given : target;

    (void)pthread_mutex_lock(&inputs->lock);
    cairn_pending_read *const next = inputs_find_pending(inputs, name, target);
    cairn_pending_read *read = next;

    if (next == NULL && !opens) {
        read = cairn_pending_last(&inputs->pending, name);
        read = read != NULL ? read : cairn_pending_last(&inputs->pending, target);
    }
    const bool is_given = read != NULL && read->is_given && !inputs_is_fresh(inputs, read->row.target);
    (void)pthread_mutex_unlock(&inputs->lock);

    if (!is_given || inputs_is_unchanged(inputs, read)) {
        return CAIRN_KEPT_NONE;
    }
    if (source != path) {
        return CAIRN_KEPT_ABSENT;
    }
    (void)cairn_kept_path(&inputs->notes, &read->row, copy);
    if (opens) {
        inputs_repeat_with_copy(inputs, read);
    }
    return next != NULL ? CAIRN_KEPT_NEXT : CAIRN_KEPT_LAST;
}

cairn_status cairn_inputs_check(const cairn_inputs *inputs, cairn_error *error)
{
    return inputs->has_misread ? cairn_fail(error, inputs->misread.status, "%s", inputs->misread.text) : CAIRN_OK;
}

/* A temporary input may yet be staged again, and under another name. The caller holds `lock`. */
static bool may_be_staged(const cairn_inputs *inputs, const cairn_pending_read *read, bool has_ended)
{
    return read->row.kind == CAIRN_NOTED_TEMPORARY &&
           (!has_ended || jn_table_get(&inputs->staged, 1, read->row.facts.size) != 0 ||
            names_get(&inputs->staged, cairn_path_base(read->row.name)) != 0);
}

/* Whether the program may pass this read without a call that is compared in time. */
static bool may_be_missed(const cairn_inputs *inputs, const cairn_input_note *read)
{
    char buffer[CAIRN_PATH_BYTES];

    if (read->kind == CAIRN_NOTED_FOLLOWED) {
        return cairn_link_compare(&read->facts, cairn_input_path_of(&inputs->notes, read->target, buffer)) !=
               CAIRN_FILE_SAME;
    }
    return read->kind != CAIRN_NOTED_LISTING && (read->origin.way & CAIRN_WAY_COUNTED) != 0 &&
           access(cairn_input_path_of(&inputs->notes, read->name, buffer), F_OK) != 0;
}

cairn_status cairn_inputs_review_pending(cairn_inputs *inputs, bool has_ended, cairn_error *error)
{
    for (size_t i = 0; i < inputs->pending.count && !inputs->has_misread; i++) {
        const cairn_pending_read *const read = &inputs->pending.items[i];

        (void)pthread_mutex_lock(&inputs->lock);
        const bool is_awaited = !read->is_given && !inputs_is_borrowed(inputs, read) && !read->is_made &&
                                cairn_pending_last(&inputs->pending, read->row.name) == NULL &&
                                !may_be_staged(inputs, read, has_ended);
        (void)pthread_mutex_unlock(&inputs->lock);

        if (is_awaited && may_be_missed(inputs, &read->row)) {
            (void)inputs_confirm(inputs, read);
        }
    }
    return cairn_inputs_check(inputs, error);
}
