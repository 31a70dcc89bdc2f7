/* The invariants of the snapshot core. Checking them takes constant time.
 *
 *   I1  In IDLE nothing of an attempt is left.
 *   I2  A marker means that the cut is decided.
 *   I3  Only a process that has recorded, and has not answered GO, waits for acknowledgements.
 *   I4  A process answers a wave only after all its children, and after it has done its share.
 *   I5  A process has not passed its pledge, or S, before it records.
 *   I6  Late markers are sent from the recording to the end of the attempt, or after a loss.
 *   I7  A process that has finished has nothing left to record.
 *   I8  After a loss no attempt is under way.
 *   I9  The counters are within their bounds. */
#include "protocols/snapshot/chandy_lamport_parts.h"

static const char *first_broken(const cl *core)
{
    const phase now = core->phase;
    const cl_wave *wave = &core->wave;

    if (now == IDLE && (wave->pending != 0 || wave->answered || core->has_marker)) {
        return "I1: something is left of an attempt that has ended";
    }
    if (core->has_marker && now < DECIDED) {
        return "I2: a marker has come, but the cut is not decided";
    }
    if (core->unacknowledged != 0 && (now != RECORDED || wave->answered)) {
        return "I3: a marker is not acknowledged, but the process does not wait for that";
    }
    if (wave->answered && (wave->pending != 0 || now == DECIDED || now == COMPLETE)) {
        return "I4: a wave was answered too early";
    }
    if ((now == PLEDGED || now == DECIDED) && has_passed(core, core->step)) {
        return "I5: S was passed unrecorded";
    }
    if (core->sends_late_markers != (now >= RECORDED) && !core->lost) {
        return "I6: late markers do not match the phase";
    }
    if (core->program.finished && now != IDLE && now < RECORDED) {
        return "I7: something is to be recorded after the end of the program";
    }
    if (core->lost && now != IDLE) {
        return "I8: an attempt is under way after a loss";
    }
    if (core->lead < 1 || core->lead > LEAD_MAX || core->repeats > REPEATS_MAX || core->committed > core->latest) {
        return "I9: a counter is out of its bounds";
    }
    return NULL;
}

bool cl_check(const cl *core, const char **broken)
{
    *broken = first_broken(core);
    return *broken == NULL;
}
