#include "extras/viewers/export/text.h"

#include "foundation/base/parse.h"

#include <inttypes.h>
#include <stdio.h>

void cairn_trace_line_name(const cairn_trace_line *l, char name[TRACE_LINE_NAME_BYTES])
{
    static const char *const prefixes[] = {"", "c", "k"};

    if (l->incarnation == 0) {
        (void)snprintf(name, TRACE_LINE_NAME_BYTES, "%s%" PRIu32, prefixes[l->role], l->process);
    } else {
        (void)snprintf(name, TRACE_LINE_NAME_BYTES, "%s%" PRIu32 ".%" PRIu32, prefixes[l->role], l->process,
                       l->incarnation);
    }
}

const char *cairn_trace_role_name(cairn_trace_role role)
{
    static const char *const names[] = {"process", "consensus", "clients"};

    return names[role];
}

const char *cairn_trace_phase_name(const cairn_trace_event *e)
{
    static const char *const names[] = {"prepare", "promise", "accept", "accepted"};

    return names[e->stream % 4];
}

void cairn_trace_name(const cairn_past *h, uint64_t id, char name[TRACE_NAME_BYTES])
{
    const uint32_t line = cairn_past_line(h, id);
    char of[TRACE_LINE_NAME_BYTES];

    cairn_trace_line_name(&h->lines[line], of);
    (void)snprintf(name, TRACE_NAME_BYTES, "%s:%" PRIu64, of, h->lines[line].dropped + id - h->first[line] + 1);
}

/* Digits up to `end`, which is left behind. */
static bool take_number(const char **at, char end, uint64_t most, uint64_t *number)
{
    const char *rest = *at;

    if (!cairn_take_u64(&rest, number) || *rest != end || *number > most) {
        return false;
    }
    *at = end == '\0' ? rest : rest + 1;
    return true;
}

bool cairn_trace_named(const cairn_past *h, const char *name, uint64_t *id, char why[TRACE_TEXT_BYTES])
{
    const cairn_trace_role role = name[0] == 'c' ? ROLE_CONSENSUS : name[0] == 'k' ? ROLE_CLIENTS : ROLE_PROGRAM;
    const char *at = name + (role != ROLE_PROGRAM);
    uint64_t process;
    uint64_t incarnation = 0;
    uint64_t number;
    bool good = take_number(&at, ':', UINT32_MAX, &process) ||
                (take_number(&at, '.', UINT32_MAX, &process) && take_number(&at, ':', UINT32_MAX, &incarnation));

    if (!good || !take_number(&at, '\0', UINT64_MAX - 1, &number)) {
        (void)snprintf(why, TRACE_TEXT_BYTES, "is not an event; PROCESS:NUMBER is needed, such as 2:17");
        return false;
    }
    uint32_t line = 0;
    while (line < h->line_count && (h->lines[line].role != role || h->lines[line].process != process ||
                                    h->lines[line].incarnation != incarnation)) {
        line++;
    }
    if (line == h->line_count) {
        (void)snprintf(why, TRACE_TEXT_BYTES, "there is no trace of this process");
        return false;
    }
    const cairn_trace_line *l = &h->lines[line];
    if (number <= l->dropped || number > l->dropped + l->event_count) {
        (void)snprintf(why, TRACE_TEXT_BYTES, "the trace has events %" PRIu64 " to %" PRIu64 " of this process",
                       l->dropped + 1, l->dropped + l->event_count);
        return false;
    }
    *id = h->first[line] + number - l->dropped - 1;
    return true;
}

static void describe_access(const cairn_trace_event *e, const char *key, char text[TRACE_TEXT_BYTES])
{
    const char *whom = (e->stream & TRACE_OUTSIDE) != 0 ? ", for a client outside" : "";
    bool second = (e->stream & TRACE_SECOND) != 0;

    if (e->kind == TRACE_READ || e->kind == TRACE_WRITE) {
        (void)snprintf(text, TRACE_TEXT_BYTES, "%s the key %s%s, revision %" PRIu32 "%s",
                       e->kind == TRACE_READ ? "reads" : "writes", key,
                       e->kind == TRACE_WRITE && second ? " on a condition" : "", e->number, whom);
    } else if (second) {
        (void)snprintf(text, TRACE_TEXT_BYTES, "%s %s%s", e->kind == TRACE_ACQUIRE ? "leaves" : "comes to", key, whom);
    } else if (e->kind == TRACE_ACQUIRE) {
        (void)snprintf(text, TRACE_TEXT_BYTES, "gets %s, token %" PRIu32 "%s", key, e->number, whom);
    } else {
        (void)snprintf(text, TRACE_TEXT_BYTES, "gives %s back%s", key, whom);
    }
}

static void describe_paxos(const cairn_trace_event *e, char text[TRACE_TEXT_BYTES])
{
    const bool sends = e->kind == TRACE_PAXOS_SEND;

    (void)snprintf(text, TRACE_TEXT_BYTES, "%s %s for %s %" PRIu32 " %s %u", sends ? "sends" : "receives",
                   cairn_trace_phase_name(e), e->stream < TRACE_ACCEPT ? "ballot" : "slot", e->number,
                   sends ? "to" : "from", e->peer);
}

void cairn_trace_describe(const cairn_trace_set *set, const cairn_past *h, uint64_t id, char text[TRACE_TEXT_BYTES])
{
    uint32_t line = cairn_past_line(h, id);
    const cairn_trace_event *e = &h->lines[line].events[id - h->first[line]];
    const char *what = e->stream == 1 ? "collective message" : "message";

    switch ((cairn_trace_kind)e->kind) {
    case TRACE_LOCAL:
        (void)snprintf(text, TRACE_TEXT_BYTES, "local event%s%s", e->number > 0 ? ": " : "",
                       set->labels[line][e->number]);
        break;
    case TRACE_SEND:
        (void)snprintf(text, TRACE_TEXT_BYTES, "sends %s %" PRIu32 " to %u", what, e->number, e->peer);
        break;
    case TRACE_RECEIVE:
        (void)snprintf(text, TRACE_TEXT_BYTES, "receives %s %" PRIu32 " from %u", what, e->number, e->peer);
        break;
    case TRACE_MARKER:
        (void)snprintf(text, TRACE_TEXT_BYTES, "marker of snapshot %" PRIu32 " from %u", e->number, e->peer);
        break;
    case TRACE_RECORD:
        (void)snprintf(text, TRACE_TEXT_BYTES, "is recorded for snapshot %" PRIu32, e->number);
        break;
    case TRACE_STATE:
        (void)snprintf(text, TRACE_TEXT_BYTES, "the snapshot has %s %" PRIu32 " from %u in its channel", what,
                       e->number, e->peer);
        break;
    case TRACE_COMMIT:
        (void)snprintf(text, TRACE_TEXT_BYTES, "snapshot %" PRIu32 " is committed", e->number);
        break;
    case TRACE_SUSPICION:
        (void)snprintf(text, TRACE_TEXT_BYTES, "suspects process %u", e->peer);
        break;
    case TRACE_DEATH:
        (void)snprintf(text, TRACE_TEXT_BYTES, "process %u is lost", e->peer);
        break;
    case TRACE_RECOVERY:
        (void)snprintf(text, TRACE_TEXT_BYTES, "resumes from snapshot %" PRIu32, e->number);
        break;
    case TRACE_READ:
    case TRACE_WRITE:
    case TRACE_ACQUIRE:
    case TRACE_RELEASE:
        describe_access(e, set->labels[line][e->peer], text);
        break;
    case TRACE_JOIN:
        (void)snprintf(text, TRACE_TEXT_BYTES, "joins");
        break;
    case TRACE_LEAVE:
        (void)snprintf(text, TRACE_TEXT_BYTES, "leaves");
        break;
    case TRACE_WAIT:
        (void)snprintf(text, TRACE_TEXT_BYTES, "has waited %" PRIu32 " us", e->number);
        break;
    case TRACE_BALLOT:
        (void)snprintf(text, TRACE_TEXT_BYTES, "stands for election with ballot %" PRIu32, e->number);
        break;
    case TRACE_PROMISE:
        (void)snprintf(text, TRACE_TEXT_BYTES, "promises ballot %" PRIu32 " of %u", e->number, e->peer);
        break;
    case TRACE_CHOSEN:
        (void)snprintf(text, TRACE_TEXT_BYTES, "slot %" PRIu32 " is chosen", e->number);
        break;
    case TRACE_VALUE:
        (void)snprintf(text, TRACE_TEXT_BYTES, "the value chosen there is %08" PRIx32, e->number);
        break;
    case TRACE_MATCH:
        (void)snprintf(text, TRACE_TEXT_BYTES, "gets message %" PRIu32 " of %u%s", e->number, e->peer,
                       (e->stream & TRACE_ANY_SOURCE) != 0 ? ", and asked for one from any source" : "");
        break;
    case TRACE_TAG:
        (void)snprintf(text, TRACE_TEXT_BYTES, "that message has tag %" PRIu32, e->number);
        break;
    case TRACE_PAXOS_SEND:
    case TRACE_PAXOS_RECEIVE:
        describe_paxos(e, text);
        break;
    case TRACE_UNRECEIVED:
        (void)snprintf(text, TRACE_TEXT_BYTES, "no receive has matched message %" PRIu32 " from %u", e->number,
                       e->peer);
        break;
    default:
        (void)snprintf(text, TRACE_TEXT_BYTES, "nothing");
        break;
    }
}

void cairn_trace_blame(const cairn_past *h, const cairn_violation *v, char text[2 * TRACE_TEXT_BYTES])
{
    char with[TRACE_NAME_BYTES] = "";
    size_t bytes = (size_t)2 * TRACE_TEXT_BYTES;

    if (v->with != TRACE_NOWHERE) {
        cairn_trace_name(h, v->with, with);
    }
    switch (v->rule) {
    case RULE_FIFO:
        (void)snprintf(text, bytes, "FIFO: message %" PRIu32 " of this channel is due", v->due);
        break;
    case RULE_SENT:
        (void)snprintf(text, bytes, "process %" PRIu32 " never sent it", v->from);
        break;
    case RULE_CLOCK:
        (void)snprintf(text, bytes, "clock condition: its clock is %" PRIu64 ", and that of %s before it is %" PRIu64,
                       cairn_past_event(h, v->at)->lamport, with, cairn_past_event(h, v->with)->lamport);
        break;
    case RULE_VECTOR:
        (void)snprintf(text, bytes, "strong clock condition: its vector is not what follows from %s", with);
        break;
    case RULE_CUT:
        (void)snprintf(text, bytes,
                       "snapshot %" PRIu64 " is not a consistent cut: it has this receive, and not the send%s%s",
                       v->snapshot, with[0] != '\0' ? " " : "", with);
        break;
    case RULE_CHANNEL:
        (void)snprintf(text, bytes, "snapshot %" PRIu64 ": message %" PRIu32 " from %" PRIu32 " to %" PRIu32 " %s",
                       v->snapshot, v->number, v->from, v->to,
                       v->missing ? "crosses the cut, and is not in the channel state"
                                  : "is in the channel state, and does not cross the cut");
        break;
    case RULE_SLOT:
        (void)snprintf(text, bytes, "consensus: %s has another value in slot %" PRIu32, with, v->number);
        break;
    case RULE_COUNT:
        break;
    }
}

size_t cairn_trace_character(const char *text)
{
    unsigned char c = (unsigned char)text[0];
    size_t bytes = c < 0x80 ? 1 : c >= 0xc2 && c < 0xe0 ? 2 : c >= 0xe0 && c < 0xf0 ? 3 : c >= 0xf0 && c < 0xf5 ? 4 : 0;

    for (size_t i = 1; i < bytes; i++) {
        if (((unsigned char)text[i] & 0xc0) != 0x80) {
            return 0;
        }
    }
    return c < 0x20 || c == 0x7f ? 0 : bytes;
}
