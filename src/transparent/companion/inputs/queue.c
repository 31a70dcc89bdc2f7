/* The paths that wait for the thread (thread.c). The program must not wait while a large file is
 * digested, and most of its opens never reach the journal. So the agents put each opened path into a
 * slot of the control block (image/reads.h), and the journal's thread adds what it leaves undone.
 * Between two cuts, a path is queued once for each reason. */
#include "foundation/base/array.h"
#include "foundation/os/time.h"
#include "transparent/companion/inputs/parts.h"

#include <linux/futex.h>
#include <sys/syscall.h>

void inputs_ring(cairn_reads *reads)
{
    reads->bell++;
    (void)syscall(SYS_futex, &reads->bell, FUTEX_WAKE, 1, NULL, NULL, 0);
}

void inputs_rouse(cairn_inputs *inputs)
{
    if (inputs->dozes) {
        inputs->dozes = false;
        inputs_ring(inputs->reads);
    }
}

/* The caller holds `lock`. A lack of memory fails the next flush. */
static void enqueue(cairn_inputs *inputs, const char *path, uint64_t time, report why)
{
    const uint32_t earlier = names_get(&inputs->seen, path);

    if ((earlier & why) != 0 && why != REPORT_LARGE) {
        return;
    }
    char *const copy = CAIRN_RESERVE(inputs->queue, inputs->capacity, inputs->count + 1) ? strdup(path) : NULL;

    if (copy == NULL) {
        inputs->notes.lines.failed = true;
        return;
    }
    names_set(&inputs->seen, path, earlier | why | (why < REPORT_FOLLOWED ? REPORT_SEEN : 0));
    inputs->queue[inputs->count++] = (opened_file){copy, time, inputs->reader.attempt, why};
}

void inputs_leave_to_thread(cairn_inputs *inputs, const char *path, report why)
{
    (void)pthread_mutex_lock(&inputs->lock);
    enqueue(inputs, path, cairn_wall_ns(), why);
    inputs_rouse(inputs);
    (void)pthread_mutex_unlock(&inputs->lock);
}

/* The end of a file that was opened after the cut does not matter, since the row of that open has it. */
static bool is_wanted(const cairn_inputs *inputs, const char *path, report why)
{
    char buffer[CAIRN_PATH_BYTES];

    return why != REPORT_AT_END || names_get(&inputs->open, cairn_input_name_of(&inputs->notes, path, buffer)) != 0;
}

void inputs_collect(cairn_inputs *inputs)
{
    static const report reports[] = {[CAIRN_READ_FULL] = REPORT_SEEN,
                                     [CAIRN_READ_PASSED] = REPORT_UNCOUNTED,
                                     [CAIRN_READ_FOLLOWED] = REPORT_FOLLOWED,
                                     [CAIRN_READ_AT_END] = REPORT_AT_END,
                                     [CAIRN_READ_TAILED] = REPORT_TAILED};
    cairn_reads *const reads = inputs->reads;

    inputs_rouse(inputs); /* no agent would, after the next two lines */
    inputs->bell = reads->bell;
    reads->next = 0; /* so that the same few pages are used */
    for (uint32_t i = 0; i < CAIRN_COUNT_OF(reads->states); i++) {
        const uint8_t state = reads->states[i];

        if (state >= CAIRN_READ_FULL && state < CAIRN_COUNT_OF(reports)) {
            const cairn_read_slot slot = cairn_read_slot_at(reads, i);

            if (strnlen(slot.path, slot.bytes) < slot.bytes && is_wanted(inputs, slot.path, reports[state])) {
                enqueue(inputs, slot.path, *slot.time, reports[state]);
            }
            reads->states[i] = CAIRN_READ_FREE;
        }
    }
}
