/* A second back for the front of libcairnmpi (mpi/back.h): one rank, whose only channel is a list
 * in memory. It has no snapshots, no trace and no flow control. At the end it prints how many
 * messages it has carried. */
#include "mpi/back.h"

#include <mpi.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

typedef struct queued {
    struct queued *next;
    back_message message;
    char data[];
} queued;

static const back_events *front;
static queued *first;
static queued **end = &first;
static uint64_t sent;

/* ---------------------------------------------------------------- the job */

void back_init(int *argc, char ***argv, bool threads, const back_events *events)
{
    int provided;

    front = events;
    if (PMPI_Init_thread(argc, argv, threads ? MPI_THREAD_MULTIPLE : MPI_THREAD_SERIALIZED, &provided) != MPI_SUCCESS) {
        back_abort(CAIRN_EXIT_FAILURE, "Open MPI does not start");
    }
}

back_library_join *back_find_library(void)
{
    return nullptr;
}

void back_finalize(void)
{
    (void)PMPI_Finalize();
    fprintf(stderr, "loopback: %llu messages\n", (unsigned long long)sent);
}

void back_abort(int exit_status, const char *format, ...)
{
    if (format != NULL) {
        va_list arguments;

        va_start(arguments, format);
        (void)fputs("loopback: ", stderr);
        (void)vfprintf(stderr, format, arguments);
        (void)fputc('\n', stderr);
        va_end(arguments);
    }
    exit(exit_status);
}

void back_refuse(const char *format, ...)
{
    back_abort(CAIRN_EXIT_JOB_USAGE, "%s", format);
}

void back_out_of_memory(void)
{
    back_abort(CAIRN_EXIT_FAILURE, "out of memory");
}

void back_report_missing(const char *function)
{
    fprintf(stderr, "loopback: missing %s\n", function);
}

back_watch back_watched(void)
{
    return BACK_WATCH_NOTHING;
}

bool back_record_finding(const back_finding *finding)
{
    (void)finding;
    return false;
}

uint32_t back_rank(void)
{
    return 0;
}

uint32_t back_size(void)
{
    return 1;
}

/* ---------------------------------------------------------------- messages */

void back_post(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    queued *one = malloc(sizeof *one + bytes);

    if (to != 0 || one == NULL) {
        back_abort(CAIRN_EXIT_FAILURE, "cannot send %zu bytes to rank %u", bytes, to);
    }
    *one = (queued){.message = {.word = word, .bytes = bytes, .number = ++sent}};
    if (bytes > 0) {
        memcpy(one->data, data, bytes);
    }
    *end = one;
    end = &one->next;
}

bool back_try_send(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    back_post(to, word, data, bytes);
    return true;
}

back_sending *back_send_begin(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    back_post(to, word, data, bytes);
    return NULL;
}

back_sending *back_send_local(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    return back_send_begin(to, word, data, bytes);
}

void back_fetch(const back_message *message, void *data)
{
    queued *one = first;

    if (one == NULL || one->message.bytes != message->bytes) {
        back_abort(CAIRN_EXIT_FAILURE, "the front fetches a message that is not first in the channel");
    }
    if (message->bytes > 0) {
        memcpy(data, one->data, message->bytes);
    }
    first = one->next;
    end = first == NULL ? &first : end;
    free(one);
}

bool back_poll(uint32_t from, void *data, size_t capacity, back_message *message)
{
    (void)from;
    if (first == NULL) {
        return false;
    }
    *message = first->message;
    if (message->bytes <= capacity) {
        back_fetch(message, data);
    }
    return true;
}

void back_take_next(uint32_t from, void *data, size_t capacity, back_message *message)
{
    if (!back_poll(from, data, capacity, message)) {
        back_abort(CAIRN_EXIT_FAILURE, "deadlock: nothing will come from rank %u", from);
    }
}

back_outcome back_await(const back_need *need, void *data, size_t capacity, back_message *message)
{
    if (need->until_end && first == NULL) {
        return BACK_ENDED;
    }
    back_take_next(need->from, data, capacity, message);
    return BACK_MESSAGE;
}

bool back_serve(void)
{
    const bool has_message = first != NULL;

    while (front->poll(BACK_ANY)) {
    }
    return has_message;
}

bool back_serve_in_background(bool will_doze)
{
    (void)will_doze;
    return back_serve();
}

void back_doze(double seconds)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = (long)(seconds * 1e9)}, NULL);
}

void back_rouse(void)
{
}

/* ---------------------------------------------------------------- shared memory */

void *back_shared_map(const back_sharers *sharers, size_t bytes)
{
    (void)sharers;
    return calloc(1, bytes);
}

void back_shared_unmap(const back_sharers *sharers, void *memory, size_t bytes)
{
    (void)sharers;
    (void)bytes;
    free(memory);
}

/* ---------------------------------------------------------------- what this back does without */

#pragma GCC diagnostic ignored "-Wunused-parameter"
// NOLINTBEGIN(misc-unused-parameters)
// clang-format off
bool back_is_replaying(void) { return false; }
bool back_is_recorded(void) { return false; }
uint64_t back_run_id(void) { return 0; }
const char *back_scratch_directory(void) { return NULL; }
uint64_t back_epoch(void) { return 0; }
bool back_is_elsewhere(uint32_t rank) { return false; }
bool back_has_met_oldest(void) { return false; }
void back_mpi_begin(void) {}
void back_mpi_end(void) {}
void back_thread_begins(void) {}
back_landing *back_fetch_begin(const back_message *message, void *data) { back_fetch(message, data); return NULL; }
bool back_is_zero_copy(uint32_t to, size_t bytes) { return false; }
bool back_is_congested(uint32_t to, size_t bytes) { return false; }
bool back_may_defer(void) { return false; }
bool back_takes_pieces(uint32_t peer, size_t bytes) { return false; }
bool back_needs_buffering(void) { return false; }
void back_count_buffered(uint32_t from, size_t bytes, bool begins) {}
void *back_segment_create(const uint32_t *ranks, uint32_t count, size_t bytes, back_segment *segment) { return NULL; }
void back_wait_ends(void)
{
}

void back_yielded(void) {}
void back_attend(bool begins) { (void)begins; }
void back_idle(void) {}
void back_trace_call(const char *function) {}
bool back_trace_match(const back_match *match) { return false; }
bool back_trace_unmatched(const back_match *message, bool is_unmatched) { return false; }

/* By back.h, the front has no reason to call these. */
cairn_status back_write(back_sink *sink, const void *data, size_t bytes) { abort(); }
bool back_send_is_complete(back_sending *sending) { abort(); }
bool back_fetch_await(back_landing *landing) { abort(); }
back_sending *back_send_deferred(uint32_t to, uint32_t word, const void *data, size_t bytes) { abort(); }
back_sending *back_send_pieces(uint32_t to, uint32_t word, cairn_copier *copier, size_t bytes, bool defers) { abort(); }
back_landing *back_fetch_pieces(const back_message *message, cairn_copier *copier) { abort(); }
const void *back_deferred_bytes(const back_deferred *deferred) { abort(); }
void back_discard(back_deferred *deferred) { abort(); }
void back_segment_free(const back_segment *segment, void *memory, size_t bytes) { abort(); }
void *back_segment_map(uint32_t rank, const back_segment *segment, size_t bytes) { abort(); }
bool back_direct_begin(uint32_t rank) { abort(); }
void back_direct_end(void) { abort(); }
// clang-format on
// NOLINTEND(misc-unused-parameters)
