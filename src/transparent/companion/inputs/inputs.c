/* Keeps the state of a rank's inputs in step with its snapshots. Each row of a read has the attempt
 * of the last cut, which tells whether a rollback takes the read back. So a cut begins the counts
 * anew, and a rollback makes the rank a new reader, whose pending reads rank 0 lists. */
#include "foundation/base/fail.h"
#include "foundation/os/host.h"
#include "transparent/companion/inputs/parts.h"

void cairn_inputs_cut(cairn_inputs *inputs, uint64_t attempt)
{
    (void)pthread_mutex_lock(&inputs->lock);
    if (inputs->reads != NULL) {
        inputs_collect(inputs);
    }
    names_clear(&inputs->seen);
    names_clear(&inputs->counts);
    names_clear(&inputs->fresh);
    names_clear(&inputs->fresh_trees);
    inputs->count_of_all = inputs->count_of_listings = inputs->count_of_renames = 0;
    names_clear(&inputs->found_open);
    names_clear(&inputs->listed);
    inputs->reader.attempt = attempt;
    (void)pthread_mutex_unlock(&inputs->lock);
}

cairn_status cairn_inputs_begin(cairn_inputs *inputs, uint64_t attempt, bool is_repeated, bool is_forced,
                                cairn_error *error)
{
    const cairn_repeat repeat = {.step = inputs->reader.step,
                                 .attempt = attempt,
                                 .is_forced = is_forced,
                                 .may_give = is_repeated && cairn_journal_can_hide()};
    uint32_t random = 0;

    if (cairn_random(&random, sizeof random, error) != CAIRN_OK) {
        return error->status;
    }
    cairn_inputs_cut(inputs, attempt);
    (void)pthread_mutex_lock(&inputs->examining);
    inputs->reader.writer = cairn_repeats_reader(random, inputs->rank);
    inputs->is_repeated = is_repeated;
    inputs->is_forced = is_forced;
    inputs->may_give = repeat.may_give;
    inputs->packages_noted = 0;
    inputs->has_misread = false;
    cairn_pending_free(&inputs->pending);
    names_clear(&inputs->counted);
    names_clear(&inputs->staged);
    names_clear(&inputs->relists);
    names_clear(&inputs->changed_by);
    names_clear(&inputs->followed);
    cairn_input_list_free(&inputs->earlier);
    inputs->has_earlier = false;
    (void)pthread_mutex_unlock(&inputs->examining);
    return is_repeated && inputs->rank == 0 ? cairn_repeats_prepare(inputs->notes.dir, repeat, error) : CAIRN_OK;
}

cairn_status cairn_inputs_load_pending(cairn_inputs *inputs, cairn_journal *journal, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    if (inputs->is_repeated) {
        status = cairn_pending_load(&inputs->pending, &inputs->notes, inputs->reader.step, inputs->rank, error);
    }
    cairn_journal_give_inputs(journal, inputs->pending.has_given);
    if (status != CAIRN_OK) {
        return status;
    }
    inputs_review_renames(inputs);
    return cairn_inputs_check(inputs, error);
}

cairn_status cairn_inputs_open(cairn_inputs **out, const cairn_inputs_options *options, cairn_error *error)
{
    cairn_inputs *const inputs = calloc(1, sizeof *inputs);
    struct stat about;

    if (inputs == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the notes of input files");
    }
    const cairn_status status = cairn_input_notes_open(&inputs->notes, options->dir, NULL, true, error);

    if (status != CAIRN_OK) {
        cairn_input_notes_close(&inputs->notes);
        free(inputs);
        return status;
    }
    inputs->tools = options->tools;
    inputs->notes_packages = options->notes_packages;
    inputs->rank = options->rank;
    inputs->reader.step = options->step;
    inputs->dir_device = stat(options->dir, &about) == 0 ? about.st_dev : 0;
    inputs_read_foreign(inputs);
    (void)pthread_mutex_init(&inputs->examining, NULL);
    (void)pthread_mutex_init(&inputs->lock, NULL);
    *out = inputs;
    return CAIRN_OK;
}
