/* The runtime's member of the coordination service: the log's thread, messages in frames,
 * timers. */
#include "foundation/os/notify.h"
#include "rank/coord/consensus_parts.h"
#include "rank/runtime/tracing.h"

#include <stdlib.h>

#define BACKLOG_MAX 512u /* frames to a process that does not take them: more are left out */
#define TICK_US     UINT64_C(1000)

/* ---------------------------------------------------------------- the log's thread */

static cairn_status write_group(void *context, cairn_error *error)
{
    return cairn_replica_write(((cairn_process *)context)->consensus->replica, error);
}

static void host_write(void *context)
{
    cairn_process *p = context;

    p->consensus->log_due = true;
    /* A wait for a message gives the core away many times before it drives, unless something is
     * due. */
    atomic_store_explicit(&p->gate.is_due, true, memory_order_relaxed);
}

static void begin_write(consensus *c)
{
    if (c->log_due) {
        c->log_due = false;
        cairn_log_thread_write(&c->log, cairn_replica_write_bytes(c->replica));
    }
}

cairn_status consensus_start_log(cairn_process *p, cairn_error *error)
{
    return cairn_log_thread_start(p, &p->consensus->log, write_group, p, error);
}

void consensus_end_log(consensus *c)
{
    cairn_log_thread_end(&c->log);
    c->log_due = false;
}

/* ---------------------------------------------------------------- messages */

/* A message's origin is a member, not a rank: a rank may stand in for a failed one (stand_in.c), or
 * not know yet which one it is. Responses go to the peer that last sent in the member's name.
 *
 * Nothing is sent to a peer that takes nothing (paused, failed): the protocol tolerates the loss. */
static void host_send(void *context, uint32_t member, const void *data, size_t bytes)
{
    cairn_process *p = context;
    uint32_t to = cairn_consensus_speaker(p, member);

    if (cairn_link_urgent_backlog(p->link, to) <= BACKLOG_MAX) {
        (void)cairn_send_fragments(p, to, CAIRN_KIND_CONSENSUS, p->consensus->self, bytes, 0, data, bytes);
    }
}

void cairn_consensus_frame(cairn_process *p, const cairn_frame *frame)
{
    consensus *c = p->consensus;
    const cairn_envelope *e = frame->envelope;
    const uint32_t from = cairn_fragment_origin(e);

    if (c == NULL || c->failed || from >= p->peers || e->tag > CAIRN_REPLICA_MESSAGE_MAX(CONSENSUS_VALUE_MAX)) {
        return;
    }
    if (e->tag == 0) {
        consensus_take_announcement(p, frame);
        return;
    }
    consensus_set_speaker(c, from, frame->from);
    const void *message = c->replica != NULL ? consensus_reassemble(c, frame) : NULL;

    if (message != NULL) {
        consensus_check(p, cairn_replica_message(c->replica, from, message, e->tag, cairn_now_us()));
    }
}

/* ---------------------------------------------------------------- driving */

/* An image of the replicated state, for the writer: it is in no hurry. */
typedef struct image_task {
    cairn_task task;
    cairn_image image;
} image_task;

static void write_image(cairn_process *p, cairn_task *task)
{
    task->status = cairn_disk_verify(&p->consensus->disk, &task->error);
    if (task->status == CAIRN_OK) {
        task->status = cairn_image_write(p->consensus->folder, &((image_task *)(void *)task)->image, &task->error);
    }
}

static void image_written(cairn_process *p, cairn_task *task)
{
    cairn_image *image = &((image_task *)(void *)task)->image;

    if (task->status != CAIRN_OK) {
        cairn_notify(CAIRN_ERROR, "rank %u: %s", p->self, task->error.text);
    }
    if (!p->consensus->failed) {
        consensus_check(p, cairn_replica_imaged(p->consensus->replica, image->slot, task->status, cairn_now_us()));
    }
    cairn_image_free(image);
}

static void host_image(void *context, cairn_image *image)
{
    cairn_process *p = context;
    image_task *t = p->writer.started ? calloc(1, sizeof *t) : NULL;

    if (t == NULL) {
        (void)cairn_replica_imaged(p->consensus->replica, image->slot, CAIRN_E_NOMEM, cairn_now_us());
        cairn_image_free(image);
        return;
    }
    t->task = (cairn_task){.work = write_image, .done = image_written};
    t->image = *image;
    cairn_writer_post(&p->writer, &t->task);
}

static void host_say(void *context, const char *line)
{
    cairn_notify(CAIRN_NOTE, "rank %u: %s", ((cairn_process *)context)->self, line);
}

static cairn_trace_phase phase_of(mp_kind message)
{
    switch (message) {
    case MP_PREPARE:
        return TRACE_PREPARE;
    case MP_PROMISE:
        return TRACE_PROMISED;
    case MP_ACCEPT:
        return TRACE_ACCEPT;
    default:
        return TRACE_ACCEPTED;
    }
}

/* A spare's number is no process, and it has no trace. */
static void host_note(void *context, const cairn_replica_note *note)
{
    cairn_process *p = context;
    const uint32_t peer = cairn_consensus_speaker(p, note->member);

    if (note->kind == REPLICA_CHOSEN) {
        const bool is_told = note->member != p->consensus->self && peer < p->count;

        cairn_note(p, TRACE_CHOSEN, is_told ? peer : 0, is_told, note->number);
        cairn_note(p, TRACE_VALUE, 0, 0, note->digest);
    } else if (note->kind == REPLICA_STANDS || note->kind == REPLICA_PROMISES) {
        if (note->member < p->count) {
            cairn_note(p, note->kind == REPLICA_STANDS ? TRACE_BALLOT : TRACE_PROMISE, note->member, 0, note->number);
        }
    } else if (peer < p->count) {
        cairn_note(p, note->kind == REPLICA_SENDS ? TRACE_PAXOS_SEND : TRACE_PAXOS_RECEIVE, peer,
                   phase_of(note->message), note->number);
    }
}

static cairn_status host_image_read(void *context, cairn_image *image, char passed_over[500], cairn_error *error)
{
    return cairn_image_read(((cairn_process *)context)->consensus->folder, image, passed_over, error);
}

/* A short group may be written at once, and its end may bring the next one. */
static void drive_log(cairn_process *p)
{
    consensus *c = p->consensus;

    begin_write(c);
    while (cairn_log_thread_has_written(&c->log)) {
        cairn_note_progress(p);
        consensus_check(p, cairn_replica_written(c->replica, c->log.status, cairn_now_us()));
        begin_write(c);
    }
}

void cairn_consensus_drive(cairn_process *p, double seconds)
{
    consensus *c = p->consensus;
    uint64_t now = (uint64_t)(seconds * 1e6);

    if (c == NULL || c->replica == NULL) {
        return;
    }
    drive_log(p);
    if (!c->failed && now >= c->next_tick) {
        c->next_tick = now + TICK_US;
        cairn_set_routine(p, true);
        consensus_check(p, cairn_replica_tick(c->replica, now));
        cairn_set_routine(p, false);
        /* Learners send their requests to the leader, and hear nothing else from it directly. */
        if (c->has_moved && !c->leads && cairn_consensus_leads(p) && c->announce_until < now + CONSENSUS_ANNOUNCE_US) {
            c->announce_until = now + CONSENSUS_ANNOUNCE_US;
        }
        c->leads = cairn_consensus_leads(p);
        consensus_announce(p, now);
    }
    if (c->serves) {
        cairn_socket_drive(p);
    }
    if (p->coords != NULL) {
        cairn_coord_drive(p);
    }
    /* What all that has brought: nothing is left to do when this process sleeps now. */
    do {
        drive_log(p);
        if (c->first != NULL) {
            consensus_give_deferred(c);
        }
    } while (c->log_due);
}

cairn_replica_host consensus_host(cairn_process *p)
{
    return (cairn_replica_host){.context = p,
                                .send = host_send,
                                .answer = consensus_answer,
                                .write = host_write,
                                .image = host_image,
                                .image_read = host_image_read,
                                .say = host_say,
                                .note = p->trace == NULL ? NULL : host_note};
}
