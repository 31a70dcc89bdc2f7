/* Goal: `trace check` names just those writes that have overwritten what their process knew nothing
 * of, and just those receives that could have taken another message, and reads that could have found
 * another value. Method: runs of a few
 * processes with a shared store are played step by step, with all that each process knows in a set
 * of events. The core sees the traces only, and has to say the same; so have `why` and the
 * clocks. Then the lecture's lost
 * update, by hand. */
#include "extras/viewers/analysis/clocks.h"
#include "extras/viewers/analysis/path.h"
#include "extras/viewers/analysis/races.h"
#include "support/unit.h"

#include <stdlib.h>

#define PROCESSES  4
#define EVENTS_MAX 60
#define KEYS       2
#define IDS        (PROCESSES * EVENTS_MAX)
#define LOCK_LABEL 5
#define MEET_LABEL 6

typedef struct knowledge {
    bool of[PROCESSES][EVENTS_MAX];
} knowledge;

typedef struct message {
    uint32_t event;
    knowledge knows;
} message;

static cairn_trace_event events[PROCESSES][EVENTS_MAX];
static uint8_t any[PROCESSES][EVENTS_MAX];
static uint32_t counts[PROCESSES];
static knowledge knows[PROCESSES];
static knowledge pasts[PROCESSES][EVENTS_MAX];
static message channels[PROCESSES][PROCESSES][EVENTS_MAX]; /* from, to */
static uint32_t sent[PROCESSES][PROCESSES], received[PROCESSES][PROCESSES];
static struct {
    bool is;
    uint32_t process, event;
    knowledge knows;
} written[KEYS];
static struct {
    uint32_t key, revision;
    knowledge knows;
} writes[PROCESSES * EVENTS_MAX];
static uint32_t write_count;
static knowledge released;
static int holder;
static uint32_t revision, lost;
static uint64_t random_state;

static uint32_t draw(uint32_t below)
{
    random_state ^= random_state << 13;
    random_state ^= random_state >> 7;
    random_state ^= random_state << 17;
    return (uint32_t)(random_state >> 20) % below;
}

static void join(knowledge *to, const knowledge *from)
{
    for (int i = 0; i < PROCESSES; i++) {
        for (int j = 0; j < EVENTS_MAX; j++) {
            to->of[i][j] = to->of[i][j] || from->of[i][j];
        }
    }
}

static uint32_t add(uint32_t process, cairn_trace_event event)
{
    uint32_t at = counts[process]++;

    events[process][at] = event;
    knows[process].of[process][at] = true;
    pasts[process][at] = knows[process];
    return at;
}

static void write_key(uint32_t process, uint32_t key, bool informed)
{
    if (informed && written[key].is) {
        join(&knows[process], &written[key].knows);
    }
    lost += written[key].is && !knows[process].of[written[key].process][written[key].event];
    written[key].event =
        add(process, (cairn_trace_event){
                         .kind = TRACE_WRITE, .peer = (uint16_t)(key + 1), .number = ++revision, .stream = informed});
    written[key].is = true;
    written[key].process = process;
    written[key].knows = knows[process];
    writes[write_count].key = key;
    writes[write_count].revision = revision;
    writes[write_count++].knows = knows[process];
}

static void act(uint32_t process)
{
    uint32_t other = draw(PROCESSES);
    uint32_t key = draw(KEYS);
    uint32_t what = draw(12);

    if (what < 3) {
        message *m = &channels[process][other][sent[process][other]++];

        m->event = add(
            process, (cairn_trace_event){.kind = TRACE_SEND, .peer = (uint16_t)other, .number = sent[process][other]});
        m->knows = knows[process];
    } else if (what < 6 && received[other][process] < sent[other][process]) {
        join(&knows[process], &channels[other][process][received[other][process]++].knows);
        any[process][counts[process]] = (uint8_t)draw(2);
        (void)add(process, (cairn_trace_event){
                               .kind = TRACE_RECEIVE, .peer = (uint16_t)other, .number = received[other][process]});
    } else if (what < 8) {
        if (written[key].is) {
            join(&knows[process], &written[key].knows);
        }
        (void)add(process, (cairn_trace_event){.kind = TRACE_READ, .peer = (uint16_t)(key + 1), .number = revision});
    } else if (what < 10) {
        write_key(process, key, what == 8 && draw(2) == 0);
    } else if (holder < 0) {
        holder = (int)process;
        join(&knows[process], &released);
        (void)add(process, (cairn_trace_event){.kind = TRACE_ACQUIRE, .peer = LOCK_LABEL, .number = ++revision});
    } else if (holder == (int)process) {
        holder = -1;
        (void)add(process, (cairn_trace_event){.kind = TRACE_RELEASE, .peer = LOCK_LABEL, .number = ++revision});
        released = knows[process];
    }
}

/* The next message of another channel was sent without knowing of this receive. */
static bool could_differ(uint32_t process, uint32_t at)
{
    bool seen[PROCESSES] = {false};

    for (uint32_t i = at + 1; i < counts[process]; i++) {
        const cairn_trace_event *e = &events[process][i];

        if (e->kind == TRACE_RECEIVE && e->peer != events[process][at].peer && !seen[e->peer]) {
            seen[e->peer] = true;
            if (!channels[e->peer][process][e->number - 1].knows.of[process][at]) {
                return true;
            }
        }
    }
    return false;
}

/* The next write to the key knew nothing of this read, and its process does not look again. */
static bool is_overtaken(uint32_t process, uint32_t at)
{
    const cairn_trace_event *e = &events[process][at];

    for (uint32_t i = at + 1; i < counts[process]; i++) {
        if (events[process][i].kind == TRACE_WRITE && events[process][i].peer == e->peer) {
            if (events[process][i].stream == 1) {
                return false;
            }
            break;
        }
    }
    for (uint32_t i = 0; i < write_count; i++) {
        if (writes[i].key + 1 == e->peer && writes[i].revision > e->number) {
            return !writes[i].knows.of[process][at];
        }
    }
    return false;
}

static void count_told(void *context, const cairn_race *race)
{
    (void)race;
    ++*(uint64_t *)context;
}

/* The last `clients` lines are those of the clients of ranks 0, 1 ... */
static void build(cairn_past *history, uint32_t clients)
{
    static cairn_trace_line lines[PROCESSES];

    for (uint32_t i = 0; i < PROCESSES; i++) {
        const bool is_client = i + clients >= PROCESSES;

        lines[i] = (cairn_trace_line){.role = is_client ? ROLE_CLIENTS : ROLE_PROGRAM,
                                      .process = is_client ? i + clients - PROCESSES : i,
                                      .count = PROCESSES - clients,
                                      .event_count = counts[i],
                                      .events = events[i],
                                      .any = any[i]};
    }
    CU_ASSERT_FATAL(cairn_past_build(history, lines, PROCESSES));
}

static cairn_races found_with(uint64_t *told, uint32_t clients)
{
    cairn_past history;
    cairn_races races;

    *told = 0;
    build(&history, clients);
    CU_ASSERT_FATAL(cairn_past_races(&history, true, &races, count_told, told));
    cairn_past_free(&history);
    return races;
}

static cairn_races found(uint64_t *told)
{
    return found_with(told, 0);
}

static bool has_path(const cairn_past *h, uint64_t a, uint64_t b)
{
    uint64_t *path;
    size_t length;

    CU_ASSERT_FATAL(cairn_past_path(h, a, b, &path, &length));
    free(path);
    return length > 0;
}

static uint64_t vectors[IDS][PROCESSES];

static void keep_vector(void *context, uint32_t line, uint64_t id, uint64_t *vector)
{
    cairn_vector_tick(context, line, id, vector);
    memcpy(vectors[id], vector, sizeof vectors[id]);
}

static bool is_less(const uint64_t *a, const uint64_t *b)
{
    bool is_above = false;

    for (int i = 0; i < PROCESSES; i++) {
        is_above = is_above || a[i] > b[i];
    }
    return !is_above && memcmp(a, b, sizeof vectors[0]) != 0;
}

/* The pairs of events for which `why`, the vectors or the Lamport clocks disagree with the run. */
static uint64_t count_disagreements(void)
{
    cairn_past h;
    uint64_t wrong = 0;

    build(&h, 0);
    CU_ASSERT_FATAL(cairn_past_walk(&h, cairn_vector_width(&h), keep_vector, &h));
    for (uint64_t i = 0; i < h.events * h.events; i++) {
        const uint64_t a = i / h.events;
        const uint64_t b = i % h.events;
        const uint32_t from = cairn_past_line(&h, a);
        const uint32_t to = cairn_past_line(&h, b);
        const bool is_before = a != b && pasts[to][b - h.first[to]].of[from][a - h.first[from]];

        wrong += has_path(&h, a, b) != is_before || is_less(vectors[a], vectors[b]) != is_before ||
                 (is_before && h.clocks[a] >= h.clocks[b]);
    }
    cairn_past_free(&h);
    return wrong;
}

static void clear(void)
{
    memset(events, 0, sizeof events);
    memset(any, 0, sizeof any);
    memset(counts, 0, sizeof counts);
    memset(knows, 0, sizeof knows);
    memset(sent, 0, sizeof sent);
    memset(received, 0, sizeof received);
    memset(written, 0, sizeof written);
    memset(&released, 0, sizeof released);
    holder = -1;
    revision = lost = write_count = 0;
}

static void random_runs(void)
{
    uint64_t all[3] = {0, 0, 0};

    random_state = 88172645463325252u;
    for (int run = 0; run < 1000; run++) {
        uint64_t raced = 0;
        uint64_t overtaken = 0;
        uint64_t told;
        cairn_races races;
        uint32_t steps = 10 + draw(100);

        clear();
        for (uint32_t i = 0; i < steps; i++) {
            uint32_t process = draw(PROCESSES);

            if (counts[process] < EVENTS_MAX) {
                act(process);
            }
        }
        for (uint32_t i = 0; i < PROCESSES; i++) {
            for (uint32_t j = 0; j < counts[i]; j++) {
                raced += any[i][j] != 0 && events[i][j].kind == TRACE_RECEIVE && could_differ(i, j);
                overtaken += events[i][j].kind == TRACE_READ && is_overtaken(i, j);
            }
        }
        races = found(&told);
        CU_ASSERT(races.concurrent == lost);
        CU_ASSERT(races.raced == raced);
        CU_ASSERT(races.overtaken == overtaken);
        CU_ASSERT(told == lost + raced + overtaken);
        CU_ASSERT(run % 20 != 0 || count_disagreements() == 0);
        all[0] += lost;
        all[1] += raced;
        all[2] += overtaken;
    }
    CU_ASSERT(all[0] > 1000 && all[1] > 100 && all[2] > 1000);
}

/* Both read 0 and write 1; then the same after a barrier, one after the other. */
static void lost_update(void)
{
    static const cairn_trace_event meets[] = {{.kind = TRACE_RELEASE, .peer = MEET_LABEL, .stream = 1},
                                              {.kind = TRACE_ACQUIRE, .peer = MEET_LABEL, .stream = 1}};
    uint64_t told;

    clear();
    for (uint32_t i = 0; i < 2; i++) {
        (void)add(i, (cairn_trace_event){.kind = TRACE_READ, .peer = 1, .number = 0});
    }
    for (uint32_t i = 0; i < 2; i++) {
        (void)add(i, (cairn_trace_event){.kind = TRACE_WRITE, .peer = 1, .number = i + 1});
    }
    cairn_races races = found(&told);
    CU_ASSERT(races.concurrent == 1 && races.overtaken == 1 && told == 2);
    for (uint32_t i = 0; i < 2; i++) {
        (void)add(i, meets[0]);
        (void)add(i, meets[1]);
    }
    (void)add(0, (cairn_trace_event){.kind = TRACE_WRITE, .peer = 1, .number = 3});
    CU_ASSERT(found(&told).concurrent == 1);
    (void)add(1, (cairn_trace_event){.kind = TRACE_WRITE, .peer = 1, .number = 4});
    CU_ASSERT(found(&told).concurrent == 2);
}

/* Process 0 serves a client outside of the job, and then overwrites what that has written. All
 * clients count as one, whichever rank serves them. */
static void clients(void)
{
    enum { OF_0 = 2, OF_1 = 3 };
    uint64_t told;

    clear();
    (void)add(OF_1, (cairn_trace_event){.kind = TRACE_WRITE, .peer = 1, .number = 1, .time = 1});
    (void)add(OF_0, (cairn_trace_event){.kind = TRACE_WRITE, .peer = 1, .number = 2, .time = 2});
    CU_ASSERT(found_with(&told, 2).concurrent == 0);
    (void)add(0, (cairn_trace_event){.kind = TRACE_WRITE, .peer = 1, .number = 3, .time = 3});
    CU_ASSERT(found_with(&told, 2).concurrent == 1);
    (void)add(OF_0, (cairn_trace_event){.kind = TRACE_READ, .peer = 1, .number = 3, .time = 4});
    (void)add(OF_1, (cairn_trace_event){.kind = TRACE_WRITE, .peer = 1, .number = 4, .time = 5});
    CU_ASSERT(found_with(&told, 2).concurrent == 1);
}

/* Process 0 has the response to an asynchronous write only after a message of a reader of it. */
static void late_response_makes_no_cycle(void)
{
    cairn_past h;

    clear();
    (void)add(0, (cairn_trace_event){.kind = TRACE_RECEIVE, .peer = 1, .number = 1});
    (void)add(0, (cairn_trace_event){.kind = TRACE_WRITE, .peer = 1, .number = 1});
    (void)add(1, (cairn_trace_event){.kind = TRACE_READ, .peer = 1, .number = 1});
    (void)add(1, (cairn_trace_event){.kind = TRACE_SEND, .peer = 0, .number = 1});
    build(&h, 0);
    CU_ASSERT(has_path(&h, 2, 1) && !has_path(&h, 1, 2) && h.clocks[2] < h.clocks[1]);
    cairn_past_free(&h);
}

/* An MPI program: process 0 gets a message of process 1 that it has asked anybody for, and later one
 * of process 2. Both had come before it asked. `caused`: 2 sends because of what 0 has got. */
static uint64_t raced(uint32_t wish, uint32_t context, uint32_t tag, bool caused)
{
    const cairn_trace_event messages[] = {{.kind = TRACE_RECEIVE, .peer = 1, .number = 1},
                                          {.kind = TRACE_RECEIVE, .peer = 2, .number = 1}};
    const cairn_trace_event to_2 = {.kind = TRACE_SEND, .peer = 2, .number = 1};
    const cairn_trace_event from_0 = {.kind = TRACE_RECEIVE, .peer = 0, .number = 1};
    uint64_t told;

    clear();
    (void)add(1, (cairn_trace_event){.kind = TRACE_SEND, .peer = 0, .number = 1});
    (void)add(0, messages[0]);
    if (!caused) {
        (void)add(0, messages[1]);
    }
    (void)add(0, (cairn_trace_event){.kind = TRACE_MATCH, .peer = 1, .number = 1, .stream = (uint8_t)wish});
    (void)add(0, (cairn_trace_event){.kind = TRACE_TAG, .peer = 3, .number = 7});
    if (caused) {
        (void)add(0, to_2);
        (void)add(2, from_0);
        (void)add(0, messages[1]);
    }
    (void)add(2, (cairn_trace_event){.kind = TRACE_SEND, .peer = 0, .number = 1});
    (void)add(0, (cairn_trace_event){.kind = TRACE_MATCH, .peer = 2, .number = 1});
    (void)add(0, (cairn_trace_event){.kind = TRACE_TAG, .peer = (uint16_t)context, .number = tag});
    cairn_races races = found(&told);
    CU_ASSERT(races.receives == ((wish & TRACE_ANY_SOURCE) != 0) && told == races.raced);
    return races.raced;
}

static void matches(void)
{
    CU_ASSERT(raced(TRACE_ANY_SOURCE, 3, 7, false) == 1);
    CU_ASSERT(raced(0, 3, 7, false) == 0);                                /* it wanted the one of 1 */
    CU_ASSERT(raced(TRACE_ANY_SOURCE, 3, 8, false) == 0);                 /* that has another tag, */
    CU_ASSERT(raced(TRACE_ANY_SOURCE | TRACE_ANY_TAG, 3, 8, false) == 1); /* which it would take */
    CU_ASSERT(raced(TRACE_ANY_SOURCE | TRACE_ANY_TAG, 4, 7, false) == 0); /* another communicator */
    CU_ASSERT(raced(TRACE_ANY_SOURCE, 3, 7, true) == 0);                  /* that came of this one */
}

UNIT_MAIN("trace_races", {"random runs", random_runs}, {"the lost update", lost_update}, {"clients", clients},
          {"a late response makes no cycle", late_response_makes_no_cycle}, {"receives of an MPI program", matches})
