/* What the replicated tables do in a rank. */
#include "extras/tables/rank/coord_record.h"
#include "extras/tables/rank/tables.h"
#include "extras/tables/replication/common/table.h"
#include "extras/tables/replication/redo/redo.h"
#include "extras/tables/replication/txn/participant.h"
#include "foundation/rundir/paths.h"
#include "rank/runtime/modules.h"

#include <stdlib.h>

/* Tables are opened later, but a job must not start without replicas that a newer Cairn wrote. */
static cairn_status check_format(cairn_process *p, cairn_error *error)
{
    char replicas[CAIRN_PATH_BYTES];

    (void)cairn_rundir_numbered(replicas, p->dir, RUNDIR_REPLICA, p->self, NULL);
    const bool is_newer = p->self < TB_REPLICAS_MAX && redo_check_format(replicas, error) == CAIRN_E_VERSION;
    return is_newer ? CAIRN_E_VERSION : CAIRN_OK;
}

/* The others get the last writes of lazy tables, since the next launch may be without this process.
 * One that is cut off or hangs is not waited for long. */
static cairn_status ship_tables(cairn_process *p)
{
    const uint64_t until = cairn_now_us() + UINT64_C(5000000);
    waiting w = {0};
    cairn_status status = CAIRN_OK;

    cairn_tables_hurry(p);
    while (status == CAIRN_OK && !cairn_tables_have_shipped(p) && cairn_now_us() < until) {
        status = cairn_pause(p, &w);
        status = status == CAIRN_E_STOPPED ? CAIRN_OK : status;
    }
    return status == CAIRN_E_TIMEOUT ? CAIRN_OK : status;
}

static void on_answer(void *context, const tb_answer *answer)
{
    cairn_module_request *request = context;
    cairn_pack pack = {0};

    tb_answer_encode(&pack, answer);
    request->answered(request, &pack);
    free(pack.data);
}

static cairn_status ask(cairn_process *p, const void *data, size_t bytes, cairn_module_request *request)
{
    return cairn_tables_ask(p, data, bytes, on_answer, request, &request->tag);
}

const cairn_rank_module cairn_rank_module_tables = {.check = check_format,
                                                    .drive = cairn_tables_drive,
                                                    .frame_kind = CAIRN_KIND_TABLE,
                                                    .frame = cairn_tables_frame,
                                                    .rank_ended = cairn_tables_ended,
                                                    .leave = ship_tables,
                                                    .end = cairn_tables_end,
                                                    .request_op = CAIRN_OP_TABLE,
                                                    .ask = ask,
                                                    .forget = cairn_tables_forget,
                                                    .client_keys = CM_RECORDS,
                                                    .recording = &cairn_store_recording};
