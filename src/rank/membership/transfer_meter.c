#include "rank/membership/transfer_meter.h"

#include "foundation/base/meter.h"
#include "foundation/os/time.h"

#include <stdatomic.h>

/* Like the heartbeat, it belongs to the one process that a program carries. */
static struct {
    beat_transfer_kind kind;
    uint64_t snapshot, total;
    double began, moving_since;
    uint64_t before[CAIRN_METERS];
} state;

static struct {
    _Atomic uint64_t snapshot, done, total, began_ms;
} rollback;

static void begin(beat_transfer_kind kind, uint64_t snapshot, uint64_t total)
{
    state.kind = kind;
    state.snapshot = snapshot;
    state.total = total;
    state.moving_since = cairn_monotonic();
    for (cairn_meter meter = 0; meter < CAIRN_METERS; meter++) {
        state.before[meter] = cairn_meter_get(meter);
    }
}

static uint64_t counted(cairn_meter meter)
{
    return cairn_meter_get(meter) - state.before[meter];
}

void cairn_transfer_saves(uint64_t snapshot, uint64_t bytes, double recorded_at)
{
    begin(BEAT_SAVING, snapshot, bytes);
    state.began = recorded_at > 0 ? recorded_at : state.moving_since;
}

void cairn_transfer_checks(uint64_t snapshot)
{
    begin(BEAT_CHECKING, snapshot, 0);
    state.began = state.moving_since;
}

void cairn_transfer_restores(uint64_t snapshot, uint64_t bytes)
{
    const bool follows_check = state.kind == BEAT_CHECKING;

    begin(BEAT_RESTORING, snapshot, bytes);
    state.began = follows_check ? state.began : state.moving_since;
}

void cairn_transfer_end_saving(void)
{
    state.kind = state.kind == BEAT_SAVING ? BEAT_NO_TRANSFER : state.kind;
}

void cairn_transfer_end_restoring(void)
{
    state.kind = state.kind == BEAT_SAVING ? BEAT_SAVING : BEAT_NO_TRANSFER;
}

void cairn_transfer_rolls_back(uint64_t snapshot, uint64_t done, uint64_t total)
{
    if (atomic_load(&rollback.total) == 0) {
        atomic_store(&rollback.snapshot, snapshot);
        atomic_store(&rollback.began_ms, (uint64_t)(cairn_monotonic() * 1000));
    }
    atomic_store(&rollback.done, done);
    atomic_store(&rollback.total, total);
}

/* The phases of a rollback differ in speed, so it gives no basis for the time left. */
static beat_transfer rollback_now(uint64_t total)
{
    const uint64_t began_ms = atomic_load(&rollback.began_ms);

    return (beat_transfer){.snapshot = state.kind == BEAT_RESTORING ? state.snapshot : atomic_load(&rollback.snapshot),
                           .kind = BEAT_ROLLBACK,
                           .done = atomic_load(&rollback.done),
                           .total = total,
                           .age_ms = (uint64_t)(cairn_monotonic() * 1000) - began_ms};
}

/* Some bytes are counted twice, such as unchanged blocks that are written after all. */
beat_transfer cairn_transfer_now(void)
{
    const uint64_t journal_bytes = atomic_load(&rollback.total);

    if (journal_bytes > 0) {
        return rollback_now(journal_bytes);
    }
    if (state.kind == BEAT_NO_TRANSFER) {
        return (beat_transfer){0};
    }
    const double now = cairn_monotonic();
    const uint64_t done = counted(state.kind == BEAT_SAVING ? CAIRN_METER_SAVED : CAIRN_METER_READ);
    const uint64_t total = state.kind == BEAT_CHECKING ? counted(CAIRN_METER_TO_CHECK) : state.total;

    return (beat_transfer){.snapshot = state.snapshot,
                           .kind = state.kind,
                           .done = done < total ? done : total,
                           .total = total,
                           .age_ms = (uint64_t)((now - state.began) * 1000),
                           .moving_ms = (uint64_t)((now - state.moving_since) * 1000)};
}
