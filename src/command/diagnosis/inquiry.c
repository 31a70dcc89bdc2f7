#include "command/diagnosis/inquiry.h"

#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <stdlib.h>

bool cairn_inquiry_open(cairn_inquiry *inquiry, const char *dir, uint32_t launch, uint32_t count)
{
    *inquiry = (cairn_inquiry){.dir = dir,
                               .launch = launch,
                               .replies = calloc(count, sizeof *inquiry->replies),
                               .earlier = calloc(count, sizeof *inquiry->earlier),
                               .latest = calloc(count, sizeof *inquiry->latest),
                               .is_awaited = calloc(count, sizeof *inquiry->is_awaited),
                               .stuck = calloc(count, sizeof *inquiry->stuck),
                               .cycle = calloc(count, sizeof *inquiry->cycle)};
    if (inquiry->replies == NULL || inquiry->earlier == NULL || inquiry->latest == NULL ||
        inquiry->is_awaited == NULL || inquiry->stuck == NULL || inquiry->cycle == NULL) {
        return false;
    }
    inquiry->count = count;
    return true;
}

static void forget_waits(cairn_inquiry *inquiry)
{
    for (uint32_t rank = 0; rank < inquiry->count; rank++) {
        cairn_blocked_free(&inquiry->earlier[rank]);
        cairn_blocked_free(&inquiry->latest[rank]);
    }
}

void cairn_inquiry_close(cairn_inquiry *inquiry)
{
    forget_waits(inquiry);
    free(inquiry->replies);
    free(inquiry->earlier);
    free(inquiry->latest);
    free(inquiry->is_awaited);
    free(inquiry->stuck);
    free(inquiry->cycle);
}

void cairn_inquiry_begin(cairn_inquiry *inquiry)
{
    forget_waits(inquiry);
    inquiry->is_confirming = false;
    for (uint32_t rank = 0; rank < inquiry->count; rank++) {
        inquiry->is_awaited[rank] = true;
        inquiry->replies[rank] = (cairn_stack_reply){0};
    }
}

uint32_t cairn_inquiry_collect(cairn_inquiry *inquiry, uint32_t previous_request)
{
    cairn_blocked *const sample = inquiry->is_confirming ? inquiry->latest : inquiry->earlier;
    char path[CAIRN_PATH_BYTES];
    uint32_t awaited = 0;

    (void)cairn_rundir_path(path, inquiry->dir, RUNDIR_STATUS, NULL);
    cairn_fs_refresh(AT_FDCWD, path);
    for (uint32_t rank = 0; rank < inquiry->count; rank++) {
        cairn_stack_reply reply;

        if (inquiry->is_awaited[rank] && cairn_stack_reply_read(inquiry->dir, rank, &reply) &&
            reply.launch == inquiry->launch && reply.request > previous_request) {
            inquiry->is_awaited[rank] = false;
            inquiry->replies[rank] = reply;
            (void)cairn_rundir_numbered(path, inquiry->dir, RUNDIR_BLOCKED, rank, NULL);
            (void)cairn_blocked_read(path, inquiry->launch, inquiry->count, &sample[rank]);
        }
        awaited += inquiry->is_awaited[rank];
    }
    return awaited;
}

bool cairn_inquiry_confirm(cairn_inquiry *inquiry)
{
    bool does_any_wait = false;

    inquiry->is_confirming = true;
    for (uint32_t rank = 0; rank < inquiry->count; rank++) {
        inquiry->is_awaited[rank] = inquiry->earlier[rank].serial != 0;
        if (inquiry->is_awaited[rank]) {
            inquiry->replies[rank] = (cairn_stack_reply){0};
            does_any_wait = true;
        }
        if (inquiry->earlier[rank].is_active != 0) { /* it may act between the two samples */
            cairn_blocked_free(&inquiry->earlier[rank]);
        }
    }
    return does_any_wait;
}

cairn_diagnosis cairn_inquiry_conclude(cairn_inquiry *inquiry)
{
    const cairn_deadlock_look earlier = {.blocked = inquiry->earlier, .outside = true};
    const cairn_deadlock_look latest = {.blocked = inquiry->latest, .outside = true};

    inquiry->stuck_count = cairn_deadlock_find(&earlier, &latest, inquiry->count, inquiry->stuck);
    return (cairn_diagnosis){.count = inquiry->count,
                             .blocked = inquiry->latest,
                             .stuck = inquiry->stuck,
                             .cycle = inquiry->cycle,
                             .cycle_length =
                                 cairn_deadlock_cycle(inquiry->latest, inquiry->stuck, inquiry->count, inquiry->cycle),
                             .replies = inquiry->replies};
}
