/* Lanes with stamps (src/transparent/port/stamped.h), in histories with snapshots and rollbacks.
 *
 * A writer sends numbered pieces to a reader: through their lane or, when that is shut, through
 * `up`, a channel with markers, and `down`. Both programs take single steps of the core, so a cut
 * falls between any two loads and stores of a put and a take. Attempts are abandoned at any point,
 * also before a side has recorded, or when its program cannot be stopped. A rollback may put the
 * two on different hosts.
 *
 *   content   the reader takes each piece whole, once, and in order
 *   cut       a committed snapshot has exactly the pieces that its writer has sent and its reader not taken
 *   valid     no lane is ever damaged, none is written to outside its span, and a saved one is restored
 *   liveness  in the end all pieces are taken, and the lane of two neighbours is open */
#include "../chance.h"
#include "../seeds.h"
#include "transparent/port/stamped.h"

#include <inttypes.h>
#include <string.h>

#define SPAN        1024U
#define LIMIT_FIRST 512U
#define GUARD       256U
#define BODY_MAX    180U
#define PIECES_MAX  120U
#define QUEUE_MAX   512U
#define STORM_STEPS 4000U
#define CALM_STEPS  100000U
#define MARKER      UINT32_MAX

typedef struct totals {
    uint64_t steps, by_lane, relayed, committed, abandoned, rollbacks, cut_in_put, cut_in_take;
} totals;

typedef struct memory {
    stamped_control control;
    char data[SPAN + GUARD];
} memory;

typedef struct saved_lane {
    stamped_contents contents;
    char bytes[SPAN + GUARD];
} saved_lane;

typedef struct writer_program {
    uint32_t sent;
    uint32_t epoch; /* in which it has connected */
    bool has_lane;
    enum { IDLE, INTO_LANE, INTO_UP } doing;
    stamped_writer lane, up;
    stamped_putting put;
    uint64_t header;
    char body[BODY_MAX];
} writer_program;

typedef struct reader_program {
    uint32_t taken;
    enum { LOAD_TAIL, PEEK, READ_HEADER, READ_BODY, RELEASE } stage;
    const stamped_lane *from;
    stamped_record record;
    uint32_t head; /* of the lane, as for stamped_peek_next */
} reader_program;

/* Pieces by their numbers, and markers. */
typedef struct queue {
    struct entry {
        uint32_t piece;
        uint64_t attempt;
    } entries[QUEUE_MAX];
    uint32_t count;
} queue;

typedef struct snapshot {
    uint32_t epoch; /* 0: there is none */
    writer_program writer;
    reader_program reader;
    saved_lane lane, up, down;
    queue channel;
} snapshot;

typedef struct companion {
    bool has_begun; /* it has stamped the new lane, and started its program */
    uint64_t passed;
} companion;

static memory lane_memory, up_memory, down_memory, zeros;
static const stamped_lane lane = {&lane_memory.control, lane_memory.data, SPAN};
static const stamped_lane up = {&up_memory.control, up_memory.data, SPAN};
static const stamped_lane down = {&down_memory.control, down_memory.data, SPAN};

static struct world {
    uint64_t seed;
    uint32_t goal, epoch;
    bool are_neighbours;
    writer_program writer;
    reader_program reader;
    companion companions[2]; /* by stamped_side */
    stamped_writer down;
    queue channel;
    uint64_t attempt; /* the latest */
    bool is_active, has_marker;
    snapshot taking, committed;
} w;

static chance random_numbers;
static totals *seen;
static seeds_outcome *outcome;
static FILE *trace;

static void fail(const char *property, const char *what, uint64_t number)
{
    if (outcome->broken == NULL) {
        outcome->broken = property;
        (void)snprintf(outcome->detail, sizeof outcome->detail, "%s %" PRIu64, what, number);
    }
}

static void note(const char *what, uint64_t number)
{
    outcome->digest = (outcome->digest * 31) + number + (uint64_t)what[0];
    if (trace != NULL) {
        (void)fprintf(trace, "%s %" PRIu64 "\n", what, number);
    }
}

static bool one_in(uint64_t n)
{
    return chance_one_in(&random_numbers, n);
}

/* Fills in the body of a piece, and returns its length. */
static uint32_t body_of(uint64_t piece, char *body)
{
    chance numbers = chance_begin((w.seed * PIECES_MAX) + piece);
    const uint32_t bytes = (uint32_t)chance_below(&numbers, BODY_MAX + 1);

    for (uint32_t i = 0; i < bytes; i++) {
        body[i] = (char)(1 + ((piece * 7 + i) % 120));
    }
    return bytes;
}

static uint64_t number_of(const stamped_record *record)
{
    uint64_t number = 0;

    memcpy(&number, record->data, sizeof number);
    return number;
}

static void check_body(const stamped_record *record, uint64_t piece)
{
    char body[BODY_MAX];
    const uint32_t bytes = body_of(piece, body);

    if (record->bytes != sizeof piece + bytes || memcmp(record->data + sizeof piece, body, bytes) != 0) {
        fail("content", "wrong bytes in piece", piece);
    }
}

/* ---------------------------------------------------------------- the programs */

static void begin_put(writer_program *p, bool into_lane)
{
    p->header = p->sent;
    p->put = (stamped_putting){.header = &p->header,
                               .header_bytes = sizeof p->header,
                               .body = p->body,
                               .body_bytes = body_of(p->sent, p->body)};
    p->doing = into_lane ? INTO_LANE : INTO_UP;
}

static void step_writer(writer_program *p)
{
    if (p->doing == IDLE) {
        if (p->epoch != w.epoch) {
            p->epoch = w.epoch;
            p->has_lane = w.are_neighbours;
            p->lane = stamped_writer_open(lane, LIMIT_FIRST);
        }
        if (p->sent < w.goal) {
            begin_put(p, p->has_lane);
        }
        return;
    }
    stamped_writer *writer = p->doing == INTO_LANE ? &p->lane : &p->up;

    if (stamped_put_step(writer, &p->put)) {
        return;
    }
    if (p->put.stage == STAMPED_SHUT && p->doing == INTO_LANE) {
        begin_put(p, false);
        return;
    }
    if (p->put.stage == STAMPED_DONE) {
        note(p->doing == INTO_LANE ? "lane gets" : "up gets", p->sent++);
        ++*(p->doing == INTO_LANE ? &seen->by_lane : &seen->relayed);
    } else if (one_in(8)) {
        writer->limit = SPAN;
    }
    p->doing = IDLE;
}

/* A piece that is not due stays where it is. */
static void step_reader(reader_program *p)
{
    switch (p->stage) {
    case LOAD_TAIL:
        p->from = one_in(2) ? &lane : &down;
        p->record = (stamped_record){.at = stamped_tail(p->from), .head = p->from == &lane ? p->head : 0};
        p->stage = PEEK;
        break;
    case PEEK:
        if (!stamped_peek_step(p->from, &p->record)) {
            p->stage = p->record.stage == STAMPED_FOUND ? READ_HEADER : LOAD_TAIL;
            p->head = p->from == &lane ? p->record.head : p->head;
        }
        if (p->record.stage == STAMPED_DAMAGED) {
            fail("valid", "the reader finds damage at", p->record.at);
        }
        break;
    case READ_HEADER:
        if (number_of(&p->record) < p->taken) {
            fail("content", "the reader finds a second copy of piece", number_of(&p->record));
        }
        p->stage = number_of(&p->record) == p->taken ? READ_BODY : LOAD_TAIL;
        break;
    case READ_BODY:
        check_body(&p->record, p->taken);
        p->stage = RELEASE;
        break;
    case RELEASE:
        stamped_release(p->from, p->record.end);
        note("reader takes", p->taken++);
        p->stage = LOAD_TAIL;
        break;
    }
}

/* ---------------------------------------------------------------- snapshots */

static void push(queue *q, uint32_t piece, uint64_t attempt)
{
    if (q->count == QUEUE_MAX) {
        fail("liveness", "the channel overflows with piece", piece);
        return;
    }
    q->entries[q->count++] = (struct entry){piece, attempt};
}

static void save_lane(const stamped_lane *from, uint32_t head, saved_lane *to)
{
    if (!stamped_describe(from, stamped_tail(from), head, &to->contents) ||
        (uint64_t)to->contents.tail + to->contents.first > SPAN || to->contents.first + to->contents.second > SPAN) {
        fail("valid", "a companion finds damage in attempt", w.attempt);
        return;
    }
    memcpy(to->bytes, from->data + to->contents.tail, to->contents.first);
    memcpy(to->bytes + to->contents.first, from->data, to->contents.second);
}

static void restore_lane(memory *into, const saved_lane *from)
{
    memset(into, 0, sizeof *into);
    if (!stamped_restore(&(stamped_lane){&into->control, into->data, SPAN}, &from->contents, from->bytes)) {
        fail("valid", "a saved lane is refused, with its tail at", from->contents.tail);
    }
}

static void count_piece(uint64_t piece, uint8_t *copies)
{
    copies[piece < PIECES_MAX ? piece : PIECES_MAX]++;
}

static void count_lane(const saved_lane *saved, uint8_t *copies)
{
    static memory copy;
    const stamped_lane view = {&copy.control, copy.data, SPAN};
    stamped_record record = {0};

    restore_lane(&copy, saved);
    for (uint32_t at = saved->contents.tail;
         outcome->broken == NULL && stamped_peek(&view, at, &record) == STAMPED_FOUND; at = record.end) {
        count_piece(number_of(&record), copies);
    }
}

static void commit(void)
{
    const snapshot *s = &w.taking;
    uint8_t copies[PIECES_MAX + 1] = {0};

    count_lane(&s->lane, copies);
    count_lane(&s->up, copies);
    count_lane(&s->down, copies);
    for (uint32_t i = 0; i < s->channel.count; i++) {
        count_piece(s->channel.entries[i].piece, copies);
    }
    for (uint32_t piece = 0; piece <= PIECES_MAX; piece++) {
        if (copies[piece] + (piece < s->reader.taken) != (piece < s->writer.sent)) {
            fail("cut", "the snapshot has not exactly the sent copies of piece", piece);
        }
    }
    note("commit", w.attempt);
    seen->committed++;
    seen->cut_in_put += s->writer.doing != IDLE && s->writer.put.stage != STAMPED_LOAD_STATE;
    seen->cut_in_take += s->reader.stage != LOAD_TAIL;
    w.committed = *s;
    w.is_active = false;
}

/* Returns the head of the lane. */
static uint32_t stamp(stamped_side side, uint64_t attempt)
{
    w.companions[side].passed = attempt;
    return w.are_neighbours ? stamped_stamp(lane.control, side, attempt) : stamped_head(&lane);
}

static void abandon(void)
{
    note("abandon", w.attempt);
    seen->abandoned += w.is_active;
    w.is_active = false;
}

/* The other program may take steps between the stamp and the copy. */
static void record(stamped_side side)
{
    note(side == STAMPED_WRITER ? "writer records" : "reader records", w.attempt);
    const uint32_t head = stamp(side, w.attempt);

    if (one_in(12)) { /* the program could not be stopped */
        abandon();
    }
    if (side == STAMPED_WRITER) {
        w.taking.epoch = w.epoch;
        w.taking.writer = w.writer;
        save_lane(&up, stamped_head(&up), &w.taking.up);
        push(&w.channel, MARKER, w.attempt);
        return;
    }
    while (w.companions[STAMPED_WRITER].has_begun && !one_in(3)) {
        step_writer(&w.writer);
    }
    w.taking.reader = w.reader;
    w.taking.channel.count = 0;
    save_lane(&lane, head, &w.taking.lane);
    save_lane(&down, stamped_head(&down), &w.taking.down);
}

static void roll_back(void)
{
    const snapshot *s = &w.committed;

    note("rollback to epoch", s->epoch);
    seen->rollbacks++;
    w.is_active = false;
    w.are_neighbours = !one_in(4);
    w.epoch = s->epoch + 1;
    w.writer = s->epoch != 0 ? s->writer : (writer_program){.up = {.lane = up, .limit = LIMIT_FIRST}};
    w.reader = s->reader;
    w.channel = s->channel;
    restore_lane(&lane_memory, &s->lane);
    restore_lane(&up_memory, &s->up);
    restore_lane(&down_memory, &s->down);
    memset(&zeros, 0, sizeof zeros);
    w.writer.lane.lane = (stamped_lane){&zeros.control, zeros.data, SPAN};
    w.down = stamped_writer_open(down, SPAN);
    for (stamped_side side = STAMPED_WRITER; side <= STAMPED_READER; side++) {
        (void)stamped_stamp(up.control, side, w.epoch);
        (void)stamped_stamp(down.control, side, w.epoch);
        w.companions[side].has_begun = false;
    }
}

/* ---------------------------------------------------------------- the companions */

static void forward(void)
{
    stamped_record piece;
    const stamped_peek_stage found = stamped_peek(&up, stamped_tail(&up), &piece);

    if (found == STAMPED_FOUND) {
        check_body(&piece, number_of(&piece));
        push(&w.channel, (uint32_t)number_of(&piece), 0);
        stamped_release(&up, piece.end);
    } else if (found != STAMPED_EMPTY) {
        fail("valid", "the writer's companion finds damage at", piece.at);
    }
}

static void deliver(void)
{
    const struct entry first = w.channel.entries[0];
    const bool has_recorded = w.companions[STAMPED_READER].passed == w.attempt;
    const uint64_t header = first.piece;
    char body[BODY_MAX];

    if (first.piece != MARKER) {
        if (stamped_put(&w.down, &header, sizeof header, body, body_of(header, body)) != STAMPED_DONE) {
            return;
        }
        if (w.is_active && has_recorded && !w.has_marker) {
            push(&w.taking.channel, first.piece, 0);
        }
    } else if (w.is_active && first.attempt == w.attempt) {
        if (!has_recorded) {
            record(STAMPED_READER);
        }
        w.has_marker = true;
    }
    memmove(w.channel.entries, w.channel.entries + 1, --w.channel.count * sizeof first);
}

static void step_companion(stamped_side side)
{
    companion *c = &w.companions[side];

    if (!c->has_begun) {
        c->has_begun = true;
        (void)stamp(side, w.attempt - w.is_active);
    } else if (c->passed < w.attempt && one_in(6)) {
        if (w.is_active || one_in(2)) { /* it may not have heard that the attempt is abandoned */
            record(side);
        } else {
            (void)stamp(side, w.attempt);
        }
    } else if (side == STAMPED_WRITER) {
        forward();
    } else if (w.channel.count > 0) {
        deliver();
    }
}

/* ---------------------------------------------------------------- a history */

static void disturb(uint64_t calm)
{
    if (!w.is_active && one_in(calm)) {
        w.is_active = true;
        w.has_marker = false;
        note("attempt", ++w.attempt);
    } else if (w.is_active && one_in(8 * calm)) {
        abandon();
    } else if (one_in(6 * calm)) {
        roll_back();
    }
}

static void step(uint64_t writer_share)
{
    const stamped_side side = chance_below(&random_numbers, 8) < writer_share ? STAMPED_WRITER : STAMPED_READER;

    seen->steps++;
    if (!w.companions[side].has_begun || one_in(5)) {
        step_companion(side);
    } else if (side == STAMPED_WRITER) {
        step_writer(&w.writer);
    } else {
        step_reader(&w.reader);
    }
    if (w.is_active && w.has_marker && one_in(4)) {
        commit();
    }
    if (lane_memory.data[SPAN] != 0 || up_memory.data[SPAN] != 0 || down_memory.data[SPAN] != 0) {
        fail("valid", "a store has gone past the span, at piece", w.writer.sent);
    }
}

static bool is_settled(void)
{
    return w.reader.taken == w.goal && !w.is_active && w.companions[0].has_begun && w.companions[1].has_begun &&
           w.companions[0].passed == w.attempt && w.companions[1].passed == w.attempt;
}

static void run(uint64_t seed, FILE *to, void *one, seeds_outcome *result)
{
    random_numbers = chance_begin(seed);
    outcome = result;
    seen = one;
    trace = to;
    memset(&w, 0, sizeof w);
    w.seed = seed;
    w.goal = (uint32_t)chance_between(&random_numbers, 1, PIECES_MAX);
    w.attempt = one_in(4) ? (1U << 20) - chance_below(&random_numbers, 8) : 0; /* stamps wrap around */
    const uint64_t calm = chance_scale(&random_numbers, 4, 100);
    const uint64_t writer_share = chance_between(&random_numbers, 1, 7);

    (void)snprintf(result->world, sizeof result->world, "%u pieces", w.goal);
    roll_back();
    for (uint32_t i = 0; i < STORM_STEPS && w.reader.taken < w.goal && outcome->broken == NULL; i++) {
        disturb(calm);
        step(writer_share);
    }
    for (uint32_t i = 0; i < CALM_STEPS && !is_settled() && outcome->broken == NULL; i++) {
        step(4);
    }
    stamped_writer last = stamped_writer_open(lane, SPAN);

    if (!is_settled()) {
        fail("liveness", "the reader waits for ever for piece", w.reader.taken);
    } else if ((stamped_put(&last, &seed, sizeof seed, NULL, 0) == STAMPED_DONE) != w.are_neighbours) {
        fail("liveness", "the lane is not open exactly between neighbours, after attempt", w.attempt);
    }
}

static void add(void *sum, const void *one)
{
    uint64_t *to = sum;
    const uint64_t *from = one;

    for (size_t i = 0; i < sizeof(totals) / sizeof *to; i++) {
        to[i] += from[i];
    }
}

static void print(const void *sum)
{
    const totals *t = sum;

    printf("%" PRIu64 " steps, %" PRIu64 " pieces by lanes and %" PRIu64 " relayed, %" PRIu64 " snapshots (%" PRIu64
           " inside a put, %" PRIu64 " inside a take), %" PRIu64 " abandoned, %" PRIu64 " rollbacks\n",
           t->steps, t->by_lane, t->relayed, t->committed, t->cut_in_put, t->cut_in_take, t->abandoned, t->rollbacks);
}

int main(int argc, char **argv)
{
    static const seeds_kind kind = {
        .name = "sim_lanes", .help = "", .totals_bytes = sizeof(totals), .run = run, .add = add, .print = print};

    return seeds_main(&kind, argc, argv);
}
