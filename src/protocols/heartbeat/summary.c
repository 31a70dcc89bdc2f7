#include "protocols/heartbeat/summary.h"

#include <string.h>

static uint64_t larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

double beat_fraction_value(beat_fraction fraction)
{
    if (fraction.done >= fraction.total) {
        return fraction.total > 0 ? 1 : 0;
    }
    return (double)fraction.done / (double)fraction.total;
}

beat_summary beat_summary_of(const cairn_heartbeat *heartbeat, uint64_t idle_ms, bool is_blocked)
{
    const beat_fraction fraction = {heartbeat->done, heartbeat->total};
    beat_summary summary = {.ranks = 1,
                            .blocked = is_blocked,
                            .behind = 1,
                            .lost = heartbeat->lost,
                            .lacks_consensus = heartbeat->vote == CAIRN_VOTE_OVER,
                            .snapshot = heartbeat->attempt,
                            .most_steps = heartbeat->step + 1,
                            .most = fraction,
                            .idle_ms = idle_ms,
                            .fewest_steps = heartbeat->step + 1,
                            .least = fraction,
                            .activity = heartbeat->activity,
                            .done = heartbeat->done,
                            .messages = heartbeat->messages,
                            .bytes = heartbeat->bytes,
                            .slowest = {{.process = heartbeat->process}}};

    summary.in_phase[heartbeat->phase] = 1;
    memcpy(summary.slowest[0].host, heartbeat->host, sizeof heartbeat->host);
    return summary;
}

/* The greater one times `sign`. Ties are broken so that the order of merging does not matter. */
static beat_fraction extreme(beat_fraction a, beat_fraction b, double sign)
{
    const double difference = sign * (beat_fraction_value(a) - beat_fraction_value(b));

    if (difference > 0 || difference < 0) {
        return difference > 0 ? a : b;
    }
    return a.total > b.total || (a.total == b.total && a.done > b.done) ? a : b;
}

static bool is_named_before(const beat_name *a, const beat_name *b)
{
    return a->is_silent != b->is_silent ? a->is_silent > b->is_silent : a->process < b->process;
}

static void merge_slowest(beat_summary *into, const beat_summary *other)
{
    beat_name names[BEAT_NAMED] = {{0}};
    uint32_t ours = 0;
    uint32_t theirs = 0;

    if (other->fewest_steps > into->fewest_steps) {
        return;
    }
    if (other->fewest_steps < into->fewest_steps) {
        into->fewest_steps = other->fewest_steps;
        into->behind = 0;
    }
    for (uint32_t i = 0; i < BEAT_NAMED && (ours < into->behind || theirs < other->behind); i++) {
        const bool takes_ours = theirs == other->behind ||
                                (ours < into->behind && is_named_before(&into->slowest[ours], &other->slowest[theirs]));

        names[i] = takes_ours ? into->slowest[ours++] : other->slowest[theirs++];
    }
    memcpy(into->slowest, names, sizeof names);
    into->behind += other->behind;
}

static void merge_transfer(beat_transfer *into, const beat_transfer *other)
{
    if (other->snapshot == into->snapshot && other->kind == into->kind) {
        into->done += other->done;
        into->total += other->total;
        into->age_ms = larger(into->age_ms, other->age_ms);
        into->moving_ms = larger(into->moving_ms, other->moving_ms);
    } else if (other->snapshot != into->snapshot ? other->snapshot > into->snapshot : other->kind > into->kind) {
        *into = *other;
    }
}

void beat_summary_merge(beat_summary *into, const beat_summary *other)
{
    if (other->ranks == 0) {
        return;
    }
    if (into->ranks == 0) {
        *into = *other;
        return;
    }
    if (other->silent > 0 && (into->silent == 0 || other->first_silent.process < into->first_silent.process)) {
        into->first_silent = other->first_silent;
    }
    merge_slowest(into, other);
    merge_transfer(&into->transfer, &other->transfer);

    into->ranks += other->ranks;
    into->silent += other->silent;
    into->hidden += other->hidden;
    for (int phase = 0; phase <= CAIRN_PHASE_FINISHED; phase++) {
        into->in_phase[phase] += other->in_phase[phase];
    }
    into->blocked += other->blocked;

    into->lost = (uint32_t)larger(into->lost, other->lost);
    into->lacks_consensus |= other->lacks_consensus;
    into->snapshot = larger(into->snapshot, other->snapshot);
    into->most_steps = larger(into->most_steps, other->most_steps);
    into->most = extreme(into->most, other->most, 1);

    into->idle_ms = other->idle_ms < into->idle_ms ? other->idle_ms : into->idle_ms;
    into->least = extreme(into->least, other->least, -1);

    into->gained_mib += other->gained_mib;
    into->activity += other->activity;
    into->done += other->done;
    into->messages += other->messages;
    into->bytes += other->bytes;
}
