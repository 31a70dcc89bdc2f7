/* What process 0 does: it hands out tasks and takes answers, and works when nobody asks. */
#include "farm.h"

#include "foundation/base/array.h"

#include <stdlib.h>
#include <string.h>

#define AHEAD 2 /* tasks that wait for a worker */

static void count_answer(farm *f, const answer *reply)
{
    int kind = farm_kind_of(f, reply->task);

    f->counts[COUNT_DONE]++;
    farm_kinds[kind].merge(farm_total(f, kind), &reply->found);
    cairn_progress(f->process, f->counts[COUNT_DONE], farm_tasks(f));
}

cairn_status farm_add(tasks *t, uint64_t task)
{
    if (!CAIRN_RESERVE(t->all, t->room, t->count + 1)) {
        return CAIRN_E_NOMEM;
    }
    t->all[t->count++] = task;
    return CAIRN_OK;
}

/* false: it is not there. */
static bool take_out(tasks *t, uint64_t task)
{
    for (uint64_t i = 0; i < t->count; i++) {
        if (t->all[i] == task) {
            t->all[i] = t->all[--t->count];
            return true;
        }
    }
    return false;
}

bool farm_has_task(const farm *f)
{
    return f->again.count > 0 || f->counts[COUNT_GIVEN] < farm_tasks(f);
}

static uint64_t next_task(farm *f)
{
    return f->again.count > 0 ? f->again.all[--f->again.count] : f->counts[COUNT_GIVEN]++;
}

/* The next task, if there is one. */
static cairn_status hand_out(farm *f, uint32_t to)
{
    uint64_t task;
    cairn_status status;

    if (!farm_has_task(f)) {
        return CAIRN_OK;
    }
    task = next_task(f);
    status = farm_add(&f->open, task);
    return status == CAIRN_OK ? cairn_send(f->process, to, TAG_TASK, &task, sizeof task) : status;
}

static cairn_status start(farm *f)
{
    cairn_status status = CAIRN_OK;

    job_work(f->serial);
    for (uint32_t round = 0; round < AHEAD; round++) {
        for (uint32_t i = 1; i < cairn_count(f->process) && status == CAIRN_OK; i++) {
            status = hand_out(f, i);
        }
    }
    f->counts[COUNT_STARTED] = 1;
    return status;
}

static cairn_status end(farm *f)
{
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 1; i < cairn_count(f->process) && status == CAIRN_OK; i++) {
        status = cairn_send(f->process, i, TAG_END, NULL, 0);
    }
    f->counts[COUNT_ENDED] = 1;
    return status;
}

cairn_status farm_lead(farm *f)
{
    cairn_status status = f->counts[COUNT_STARTED] == 0 ? start(f) : CAIRN_OK;

    if (status != CAIRN_OK) {
        return status;
    }
    if (farm_has_task(f)) {
        answer found = farm_do(f, next_task(f));

        count_answer(f, &found);
    }
    return f->counts[COUNT_DONE] == farm_tasks(f) ? end(f) : CAIRN_OK;
}

cairn_status farm_take_answer(farm *f, const cairn_message *message, const void *payload)
{
    answer found;

    if (message->bytes != sizeof found) {
        return CAIRN_E_CORRUPT;
    }
    memcpy(&found, payload, sizeof found);
    if (!take_out(&f->open, found.task)) {
        return CAIRN_E_CORRUPT;
    }
    count_answer(f, &found);
    return f->counts[COUNT_DONE] == farm_tasks(f) ? end(f) : hand_out(f, message->from);
}
