/* The checks of --watch. The companion records what they find, so that no snapshot has a program
 * that holds the file. The program records its last finding itself, since any thread may have one,
 * and there may be no port. */
#include "transparent/remote/remote.h"

#include "foundation/base/pack.h"
#include "foundation/os/time.h"
#include "foundation/rundir/findings.h"
#include "transparent/image/agent/agent.h"

#include <limits.h>

#define DELIVERY_SECONDS 0.001 /* between two looks at whether the companion has a finding */

static back_watch watch; /* as of MPI_Init: all ranks must make the same checks */

back_watch back_watched(void)
{
    watch = (back_watch)remote_port.header->watch;
    return watch;
}

void findings_close(void)
{
    static const char text[] = "--watch mpi has looked only for deadlocks, since the run began without it";

    if (remote_port.header->watch == BACK_WATCH_MPI && watch != BACK_WATCH_MPI) {
        outbox_post(back_rank(), PIECE_NOTICE, 0, 0, text, sizeof text - 1);
    }
}

/* The program may abort next, so this returns only when the companion has the piece. */
static void deliver(const port_piece *piece, const cairn_pack *body)
{
    bool is_put = false;

    remote_enter();
    while (!is_put || stamped_tail(&remote_port.up) != stamped_head(&remote_port.up)) {
        is_put = is_put || routes_relay(piece, body->data, (uint32_t)body->bytes);
        (void)inbox_poll(NULL); /* another rank may be doing the same behind a full window */
        remote_ring_companion();
        cairn_sleep(DELIVERY_SECONDS);
    }
    remote_leave();
}

static bool record_last(const back_finding *finding)
{
    char dir[PATH_MAX];
    cairn_finding line = {.keeps_status = finding->keeps_status, .kind = finding->kind, .text = finding->text};

    for (int i = 0; i < 2; i++) {
        line.calls[i] =
            (cairn_finding_call){finding->calls[i].rank, finding->calls[i].function, finding->calls[i].site};
    }
    if (remote_port.header != NULL) {
        atomic_store(&remote_port.header->has_erred, true);
        if (remote_port.header->scratch[0] != '\0') { /* a step has its own DIR, and its own report */
            return cairn_findings_append(remote_port.header->scratch, &line);
        }
    }
    return cairn_agent_run_dir(dir) && cairn_findings_append(dir, &line);
}

bool back_record_finding(const back_finding *finding)
{
    if (finding->is_last) {
        return record_last(finding);
    }
    if (watch == BACK_WATCH_NOTHING || remote_port.header == NULL) {
        return false;
    }
    const char *const texts[] = {finding->kind,
                                 finding->text,
                                 finding->calls[0].function,
                                 finding->calls[0].site,
                                 finding->calls[1].function,
                                 finding->calls[1].site};
    const port_piece piece = {.kind = PIECE_FINDING,
                              .peer = back_rank(),
                              .word = finding->is_warning,
                              .value = (uint64_t)finding->calls[1].rank << 32U | finding->calls[0].rank};
    cairn_pack body = {0};

    for (size_t i = 0; i < CAIRN_COUNT_OF(texts); i++) {
        cairn_pack_bytes(&body, texts[i], strlen(texts[i]) + 1);
    }
    memory_require(cairn_pack_ok(&body));
    deliver(&piece, &body);
    free(body.data);
    return true;
}
