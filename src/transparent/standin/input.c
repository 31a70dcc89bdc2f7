/* Appends standard input to the step's copy (rundir/stdin/copy.h). Like a launcher, it reads ahead
 * of the program, but only so far. After a rollback of the script the same bytes come again, and
 * are compared. */
#include "transparent/standin/standin.h"

#include "foundation/base/fail.h"
#include "foundation/os/durable.h"
#include "foundation/rundir/requests/news.h"
#include "foundation/rundir/stdin/arrival.h"
#include "foundation/rundir/stdin/copy.h"

#include <unistd.h>

static void fail_as_different(section *s)
{
    (void)cairn_fail(&s->error, CAIRN_E_CORRUPT,
                     "after a rollback the script gave it other standard input than step %s has read. Write input "
                     "that varies to a file first, and redirect from that",
                     cairn_path_base(s->step));
}

/* Close the copy before the section ends, also after a failure. */
static bool open_copy(cairn_input_copy *copy, section *s)
{
    cairn_input_copy_init(copy, s->step);
    return s->error.status == CAIRN_OK && cairn_input_copy_refresh(copy, &s->error) == CAIRN_OK;
}

/* Once the step has a result, nothing is added to its copy, which may thus lack the last bytes. */
static void store_end(input *in, section *s, cairn_input_copy *copy, bool has_result)
{
    in->has_ended = true;
    if (copy->bytes > in->offset) {
        fail_as_different(s);
    } else if (!has_result) {
        (void)cairn_input_copy_end(copy, &s->error);
    }
}

void input_begin(input *in, section *s)
{
    cairn_input_copy copy;

    if (!cairn_input_is_empty(STDIN_FILENO)) {
        return;
    }
    if (open_copy(&copy, s)) {
        store_end(in, s, &copy, false);
    }
    cairn_input_copy_close(&copy);
}

/* The step would wait for ever for a part of the copy that has been deleted. */
void input_review(input *in, section *s, bool has_result)
{
    cairn_input_copy copy;

    if (in->has_ended && (has_result || section_size(s, RUNDIR_STEP_INPUT_END) >= 0)) {
        in->stored = in->limit = 0;
        return;
    }
    if (open_copy(&copy, s) && !has_result && copy.bytes < in->offset) {
        (void)cairn_fail(&s->error, CAIRN_E_CORRUPT, "%s, the copy of standard input, has lost its end", copy.path);
    } else if (s->error.status == CAIRN_OK && in->has_ended) {
        store_end(in, s, &copy, has_result);
    }
    const int64_t taken = cairn_input_copy_taken(&copy);

    in->stored = copy.bytes;
    in->limit = taken >= 0 ? (uint64_t)taken + CAIRN_INPUT_AHEAD_BYTES : 0;
    in->limit = in->limit > in->stored ? in->limit : in->stored;
    cairn_input_copy_close(&copy);
}

bool input_is_wanted(const input *in)
{
    return !in->has_ended && in->offset < in->limit;
}

static void store(input *in, section *s, cairn_input_copy *copy, size_t bytes, bool has_result)
{
    const cairn_status status = has_result
                                    ? cairn_input_copy_compare(copy, in->buffer, bytes, in->offset, &s->error)
                                    : cairn_input_copy_store(copy, in->buffer, bytes, in->offset, false, &s->error);

    if (status == CAIRN_E_STATE) {
        fail_as_different(s);
    }
    in->offset += bytes;
}

bool input_pass(input *in, uint64_t number, bool has_result)
{
    const uint64_t allowed = input_is_wanted(in) ? in->limit - in->offset : 0;
    const cairn_input_arrival arrival =
        cairn_input_gather(STDIN_FILENO, in->buffer, allowed < INPUT_BYTES ? (size_t)allowed : INPUT_BYTES);
    cairn_input_copy copy;
    section s;

    if (arrival.bytes == 0 && !arrival.is_at_end && arrival.failure == 0) {
        return false;
    }
    section_begin(&s, number);
    (void)section_notices_loss(&s); /* these bytes cannot be read again */
    if (arrival.failure != 0) {
        (void)cairn_fail_errno(&s.error, arrival.failure, "standard input", "read");
    }
    if (open_copy(&copy, &s) && arrival.bytes > 0) {
        store(in, &s, &copy, arrival.bytes, has_result);
    }
    if (arrival.is_at_end && s.error.status == CAIRN_OK) {
        store_end(in, &s, &copy, has_result);
        if (s.error.status == CAIRN_OK) {
            (void)cairn_sync_directory(s.step, &s.error);
        }
    }
    cairn_input_copy_close(&copy);
    (void)cairn_news_ring(s.step);
    section_end(&s);
    return true;
}
