/* Which member of the coordination service this process speaks for, when that changes: it takes the
 * place of another process, or stands in for an acceptor that died. */
#include "rank/coord/consensus_parts.h"

#define PAUSE_SECONDS 0.005

void cairn_consensus_moved(cairn_process *p, uint32_t member, uint32_t from)
{
    consensus *c = p->consensus;

    if (c == NULL) {
        return;
    }
    /* The new carrier may not know of the move yet, and a stand-in for `member` may be its only way
     * to learn of it. So the stand-in goes on sending to the carrier's old number. */
    const bool stands_in = c->self == member && p->self != member;

    for (uint32_t i = c->speaker_count; i-- > 0;) {
        if (c->speakers[i].peer == from) {
            consensus_set_speaker(c, c->speakers[i].member, stands_in ? member : c->speakers[i].member);
        }
    }
    if (stands_in) {
        consensus_set_speaker(c, from, member);
        c->announce_until = 0;
    }
    if (member < p->peers) {
        consensus_set_speaker(c, member, member);
        consensus_drop_fragments(c, member); /* the rest of them was sent to nobody */
    }
}

void cairn_consensus_suspend(cairn_process *p)
{
    consensus *c = p->consensus;

    while (c->has_disk && p->writer.started &&
           !cairn_writer_idle(&p->writer)) { /* it may be writing an image of this replica */
        cairn_writer_drive(&p->writer);
        cairn_sleep(PAUSE_SECONDS);
    }
    consensus_refuse_all(c); /* who asked is told, and asks again */
    consensus_end_log(c);
    cairn_replica_close(c->replica);
    if (c->has_disk) {
        cairn_disk_close(&c->disk);
        c->has_disk = false;
    }
    c->replica = NULL;
    c->next_tick = 0;
    c->leads = c->has_moved = false;
    c->announce_at = c->announce_until = 0;
    consensus_drop_fragments(c, CAIRN_TO_ALL);
}

cairn_status cairn_consensus_resume(cairn_process *p, double seconds, cairn_error *error)
{
    consensus *c = p->consensus;
    double end = cairn_monotonic() + seconds;
    cairn_status status;

    c->self = p->self;
    while ((status = consensus_open_replica(p, error)) == CAIRN_E_BUSY && cairn_monotonic() < end) {
        cairn_drive(p); /* a later recovery may make all this idle: then it is over, too */
        cairn_sleep(PAUSE_SECONDS);
    }
    if (status == CAIRN_OK && c->has_disk) {
        status = consensus_start_log(p, error);
    }
    if (status == CAIRN_OK && c->has_disk) {
        c->has_moved = true;
        c->announce_until = cairn_now_us() + CONSENSUS_ANNOUNCE_US;
    }
    return status == CAIRN_OK ? cairn_socket_start(p, error) : status;
}

cairn_status cairn_consensus_stand_in(cairn_process *p, uint32_t member, cairn_error *error)
{
    consensus *c = p->consensus;
    cairn_disk disk;
    cairn_status status;

    cairn_group_folder(c->folder, p->dir, &c->group, member);
    status = cairn_disk_open(&disk, c->folder, error);
    if (status != CAIRN_OK) {
        return status; /* another one does already */
    }
    cairn_consensus_suspend(p);
    c->self = member;
    c->disk = disk;
    c->has_disk = true;
    status = consensus_open_replica(p, error);
    if (status == CAIRN_OK) {
        status = consensus_start_log(p, error);
    }
    if (status == CAIRN_OK) {
        consensus_set_speaker(c, member, p->self);
        c->announce_until = UINT64_MAX;
        consensus_announce(p, cairn_now_us());
    }
    return status;
}

cairn_status cairn_consensus_step_back(cairn_process *p, cairn_error *error)
{
    consensus *c = p->consensus;

    cairn_consensus_suspend(p);
    consensus_set_speaker(c, c->self, c->self);
    c->self = p->self;
    return consensus_open_replica(p, error);
}
