#include "protocols/recovery/roll_call.h"

#include "protocols/spanning/spanning.h"

#include <string.h>

#define BLOCK_WORDS (ROLL_BLOCK / 64)

enum direction { UP, DOWN, DIRECTIONS };
typedef enum roll_phase { CALLING, COMPLETE, RELEASED, OVER } roll_phase;

/* 64 processes. */
typedef struct roll_word {
    uint64_t answered, absent, confirmed;
} roll_word;

/* After the words come the blocks' flags: one bit for each direction in which a block has news. */
struct roll_call {
    roll_options options;
    spanning_range subtree; /* empty for a listener */
    roll_phase phase;
    uint32_t missing, missing_below; /* neither answered nor absent: in all; in the subtree */

    uint32_t unsent[DIRECTIONS]; /* blocks with news */
    uint32_t turn[DIRECTIONS];   /* the block that is next */
    uint64_t pause_end;
    bool is_answer_due, is_complete_due, has_timed_out;
    uint32_t informer;     /* the neighbour that has sent COMPLETE, and needs none */
    uint32_t confirmed_to; /* the parent that has this subtree's CONFIRM */
    uint64_t deadline;     /* for RELEASE; 0: not set yet */
    roll_word words[];
};

static uint32_t word_count(uint32_t count)
{
    return (count / 64) + (count % 64 != 0);
}

static uint32_t block_count(uint32_t count)
{
    return (word_count(count) + BLOCK_WORDS - 1) / BLOCK_WORDS;
}

static uint8_t *block_flags(roll_call *call)
{
    return (uint8_t *)&call->words[word_count(call->options.count)];
}

static uint64_t bit_of(uint32_t process)
{
    return UINT64_C(1) << (process % 64);
}

/* The bits of a word that stand for processes below `end`. */
static uint64_t bits_below(uint32_t word, uint32_t end)
{
    if (end / 64 != word) {
        return end / 64 > word ? UINT64_MAX : 0;
    }
    return bit_of(end) - 1;
}

static uint64_t subtree_bits(const roll_call *call, uint32_t word)
{
    return bits_below(word, call->subtree.end) & ~bits_below(word, call->subtree.begin);
}

/* The builtin would call libgcc. */
static uint32_t bit_count(uint64_t bits)
{
    bits -= (bits >> 1) & UINT64_C(0x5555555555555555);
    bits = (bits & UINT64_C(0x3333333333333333)) + ((bits >> 2) & UINT64_C(0x3333333333333333));
    return (uint32_t)((((bits + (bits >> 4)) & UINT64_C(0x0f0f0f0f0f0f0f0f)) * UINT64_C(0x0101010101010101)) >> 56);
}

size_t roll_bytes(uint32_t count)
{
    return sizeof(roll_call) + (word_count(count) * sizeof(roll_word)) + block_count(count);
}

roll_call *roll_init(void *memory, const roll_options *options)
{
    const spanning_tree tree = spanning_of(options->count);
    roll_call *call = memset(memory, 0, roll_bytes(options->count));

    call->options = *options;
    if (options->self < options->count) {
        call->subtree = (spanning_range){options->self, spanning_end(&tree, options->self)};
    }
    call->missing = options->count;
    call->missing_below = call->subtree.end - call->subtree.begin;
    call->informer = call->confirmed_to = ROLL_NONE;
    return call;
}

/* ---------------------------------------------------------------- the tree */

static bool is_listener(const roll_call *call)
{
    return call->options.self >= call->options.count;
}

/* A process that is suspected wrongly still does its share. */
static bool is_absent(const void *context, uint32_t process)
{
    const roll_call *call = context;

    return process != call->options.self && (call->words[process / 64].absent & bit_of(process)) != 0;
}

static spanning_tree tree_of(const roll_call *call)
{
    return (spanning_tree){
        .count = call->options.count, .fanout = SPANNING_FANOUT, .is_absent = is_absent, .context = call};
}

static uint32_t parent_of(const roll_call *call, uint32_t process)
{
    const spanning_tree tree = tree_of(call);

    return spanning_parent(&tree, process);
}

static uint32_t next_child(const roll_call *call, uint32_t previous)
{
    const spanning_tree tree = tree_of(call);

    return spanning_next_child(&tree, call->options.self, previous);
}

static uint32_t process_before(const roll_call *call, uint32_t process)
{
    return (process == 0 ? call->options.count : process) - 1;
}

/* Listener i belongs to process i mod count, or to the next one that is present. This is the
 * nearest present process whose listeners this rank does not serve, or itself. */
static uint32_t predecessor(const roll_call *call)
{
    uint32_t process = process_before(call, call->options.self);

    while (is_absent(call, process)) {
        process = process_before(call, process);
    }
    return process;
}

static bool is_neighbour(const roll_call *call, uint32_t process)
{
    const uint32_t self = call->options.self;

    return parent_of(call, self) == process || parent_of(call, process) == self || predecessor(call) == process;
}

/* ---------------------------------------------------------------- events */

static void note_news(roll_call *call, uint32_t block, enum direction direction)
{
    uint8_t *flags = &block_flags(call)[block];

    call->unsent[direction] += (*flags >> direction & 1) == 0;
    *flags |= (uint8_t)(1 << direction);
}

/* The blocks that have absent processes, or answers while those matter. */
static void note_all_known(roll_call *call)
{
    for (uint32_t i = 0; i < word_count(call->options.count); i++) {
        if (call->words[i].absent != 0 || (call->phase == CALLING && call->words[i].answered != 0)) {
            note_news(call, i / BLOCK_WORDS, UP);
            note_news(call, i / BLOCK_WORDS, DOWN);
        }
    }
}

static void repeat(roll_call *call)
{
    note_all_known(call);
    call->is_complete_due = call->phase == COMPLETE;
    call->informer = ROLL_NONE;
}

static void complete(roll_call *call, uint32_t informer)
{
    if (call->phase != CALLING) {
        return;
    }
    call->phase = COMPLETE;
    call->informer = informer;
    call->is_complete_due = true;
    call->is_answer_due = false;
    /* Answers are no news any more. */
    for (uint32_t block = 0; block < block_count(call->options.count); block++) {
        uint64_t absent = 0;

        for (uint32_t i = block * BLOCK_WORDS; i < word_count(call->options.count) && i / BLOCK_WORDS == block; i++) {
            absent |= call->words[i].absent;
        }
        if (absent == 0) {
            call->unsent[UP] -= block_flags(call)[block] >> UP & 1;
            call->unsent[DOWN] -= block_flags(call)[block] >> DOWN & 1;
            block_flags(call)[block] = 0;
        }
    }
}

/* Returns true if a neighbour is among them. */
static bool add_absent(roll_call *call, uint32_t word, uint64_t added)
{
    bool has_neighbour = false;

    for (uint32_t process = word * 64; added != 0; process++, added >>= 1) {
        if ((added & 1) != 0) {
            has_neighbour = has_neighbour || (!is_listener(call) && is_neighbour(call, process));
            call->words[word].absent |= bit_of(process);
        }
    }
    return has_neighbour;
}

static void merge(roll_call *call, uint32_t word, uint64_t answered, uint64_t absent, bool is_from_parent)
{
    roll_word *own = &call->words[word];
    const uint64_t valid = bits_below(word, call->options.count);
    const uint64_t new_answers = call->phase == CALLING ? answered & valid & ~own->answered : 0;
    const uint64_t new_absent = absent & valid & ~own->absent;
    const uint64_t found = (new_answers | new_absent) & ~(own->answered | own->absent);

    if ((new_answers | new_absent) == 0) {
        return;
    }
    call->missing -= bit_count(found);
    call->missing_below -= bit_count(found & subtree_bits(call, word));
    own->answered |= new_answers;
    note_news(call, word / BLOCK_WORDS, DOWN);
    if (!is_from_parent) {
        note_news(call, word / BLOCK_WORDS, UP);
    }
    if (add_absent(call, word, new_absent)) {
        repeat(call);
    }
    if (call->missing == 0) {
        complete(call, ROLL_NONE);
    }
}

void roll_answer(roll_call *call)
{
    const uint32_t self = call->options.self;

    if (!is_listener(call) && !roll_has_answered(call, self)) {
        call->is_answer_due = true;
        merge(call, self / 64, bit_of(self), 0, false);
    }
}

void roll_set_absent(roll_call *call, uint32_t process)
{
    if (process < call->options.count) {
        merge(call, process / 64, 0, bit_of(process), false);
    }
}

static void take_news(roll_call *call, const roll_message *news)
{
    const bool is_from_parent = is_listener(call) || news->from == parent_of(call, call->options.self);

    for (uint32_t i = 0; i < news->word_count; i++) {
        const uint64_t word = ((uint64_t)news->block * BLOCK_WORDS) + i;

        if (word < word_count(call->options.count)) {
            merge(call, (uint32_t)word, news->words[i].answered, news->words[i].absent, is_from_parent);
        }
    }
}

static size_t message_bytes(const roll_message *message)
{
    return offsetof(roll_message, words) + (message->word_count * sizeof message->words[0]);
}

void roll_receive(roll_call *call, const roll_message *message, size_t bytes)
{
    if (bytes < offsetof(roll_message, words) || message->word_count > BLOCK_WORDS || bytes != message_bytes(message) ||
        message->from >= call->options.count || call->phase == OVER) {
        return;
    }
    switch ((roll_kind)message->kind) {
    case ROLL_NEWS:
        take_news(call, message);
        break;
    case ROLL_COMPLETE:
        complete(call, message->from);
        break;
    case ROLL_CONFIRM:
        complete(call, message->from);
        call->words[message->from / 64].confirmed |= bit_of(message->from);
        break;
    case ROLL_RELEASE:
        call->phase = RELEASED;
        break;
    }
}

/* ---------------------------------------------------------------- sending */

static void send_to(const roll_call *call, uint32_t to, const roll_message *message)
{
    if (to != ROLL_NONE && to != call->options.self && (message->kind != ROLL_COMPLETE || to != call->informer)) {
        call->options.send(call->options.context, to, message, message_bytes(message));
    }
}

static void send_to_listeners(const roll_call *call, uint32_t process, const roll_message *message)
{
    const uint32_t count = call->options.count;

    if (message->kind == ROLL_RELEASE) { /* they have exited at COMPLETE */
        return;
    }
    for (uint64_t rank = (uint64_t)count + process; rank < call->options.ranks; rank += count) {
        send_to(call, (uint32_t)rank, message);
    }
}

static void send_along(const roll_call *call, enum direction direction, const roll_message *message)
{
    const uint32_t self = call->options.self;

    if (direction == UP) {
        send_to(call, parent_of(call, self), message);
        return;
    }
    const uint32_t end = predecessor(call);
    uint32_t served = self;

    do {
        send_to_listeners(call, served, message);
        served = process_before(call, served);
    } while (served != end);
    for (uint32_t child = next_child(call, self); child != SPANNING_NONE; child = next_child(call, child)) {
        send_to(call, child, message);
    }
}

/* An absent process may only be slow, and is in nobody's subtree. Its former parent tells it, and
 * also its listeners: the process that takes those over may exit before it learns of the absence. */
static void send_to_absent(const roll_call *call, const roll_message *message)
{
    const spanning_tree tree = tree_of(call);
    const uint32_t self = call->options.self;
    const spanning_range range = spanning_root(&tree) == self ? (spanning_range){0, tree.count} : call->subtree;

    for (uint32_t process = range.begin; process < range.end; process++) {
        if (is_absent(call, process) && (process < self || parent_of(call, process) == self)) {
            send_to(call, process, message);
            send_to_listeners(call, process, message);
        }
    }
}

static roll_message notice(const roll_call *call, roll_kind kind)
{
    return (roll_message){.kind = kind, .from = call->options.self};
}

/* Returns false if the block has no news for this direction. */
static bool send_block(roll_call *call, uint32_t block, enum direction direction)
{
    uint8_t *flags = &block_flags(call)[block];

    if ((*flags >> direction & 1) == 0) {
        return false;
    }
    roll_message news = notice(call, ROLL_NEWS);

    *flags &= (uint8_t) ~(1 << direction);
    call->unsent[direction]--;
    news.block = block;
    for (uint32_t i = block * BLOCK_WORDS; i < word_count(call->options.count) && i / BLOCK_WORDS == block; i++) {
        news.words[news.word_count].answered = call->words[i].answered;
        news.words[news.word_count++].absent = call->words[i].absent;
    }
    send_along(call, direction, &news);
    return true;
}

static void send_next_block(roll_call *call, enum direction direction)
{
    for (bool is_sent = call->unsent[direction] == 0; !is_sent;) {
        is_sent = send_block(call, call->turn[direction], direction);
        call->turn[direction] = (call->turn[direction] + 1) % block_count(call->options.count);
    }
}

static void send_news(roll_call *call, uint64_t now)
{
    const uint32_t own_block = call->subtree.begin / ROLL_BLOCK;

    if (call->is_answer_due) {
        call->is_answer_due = false;
        (void)send_block(call, own_block, UP);
        (void)send_block(call, own_block, DOWN);
    }
    for (uint32_t block = own_block; call->missing_below == 0 && block <= (call->subtree.end - 1) / ROLL_BLOCK;
         block++) {
        (void)send_block(call, block, UP);
    }
    if (call->unsent[UP] + call->unsent[DOWN] > 0 && now >= call->pause_end) {
        call->pause_end = now + call->options.pause;
        send_next_block(call, UP);
        send_next_block(call, DOWN);
    }
}

static bool have_children_confirmed(const roll_call *call)
{
    uint32_t child = next_child(call, call->options.self);

    while (child != SPANNING_NONE && (call->words[child / 64].confirmed & bit_of(child)) != 0) {
        child = next_child(call, child);
    }
    return child == SPANNING_NONE;
}

/* If this rank fails meanwhile, either no rank has exited or all know that the call is complete. */
static void release_directly(roll_call *call)
{
    static const roll_kind passes[] = {ROLL_COMPLETE, ROLL_RELEASE};

    for (size_t pass = 0; pass < 2; pass++) {
        const roll_message message = notice(call, passes[pass]);

        for (uint32_t rank = 0; rank < call->options.ranks; rank++) {
            send_to(call, rank, &message);
        }
    }
    call->has_timed_out = true;
    call->phase = OVER;
}

static void await_release(roll_call *call, uint64_t now)
{
    const uint32_t parent = parent_of(call, call->options.self);

    if (call->deadline == 0) { /* a few ranks near the root release the deeper ones */
        const spanning_tree tree = spanning_of(call->options.count);

        call->deadline = now + (call->options.timeout * (2 + spanning_depth(&tree, call->options.self)) / 2);
    }
    if (have_children_confirmed(call)) {
        if (parent == SPANNING_NONE) {
            call->phase = RELEASED;
            return;
        }
        if (parent != call->confirmed_to) {
            const roll_message confirm = notice(call, ROLL_CONFIRM);

            call->confirmed_to = parent;
            send_to(call, parent, &confirm);
        }
    }
    if (now >= call->deadline) {
        release_directly(call);
    }
}

void roll_send_due(roll_call *call, uint64_t now)
{
    if (roll_is_idle(call)) {
        return;
    }
    if (call->is_complete_due) {
        const roll_message message = notice(call, ROLL_COMPLETE);

        call->is_complete_due = false;
        send_along(call, UP, &message);
        send_along(call, DOWN, &message);
        send_to_absent(call, &message);
    }
    send_news(call, now);
    if (call->phase == COMPLETE && call->options.confirms) {
        await_release(call, now);
    }
    if (call->phase == RELEASED) {
        const roll_message release = notice(call, ROLL_RELEASE);

        send_along(call, DOWN, &release);
        send_to_absent(call, &release);
        call->phase = OVER;
    }
}

/* ---------------------------------------------------------------- queries */

bool roll_is_idle(const roll_call *call)
{
    if (is_listener(call) || call->phase == OVER) {
        return true;
    }
    return call->unsent[UP] + call->unsent[DOWN] == 0 && !call->is_complete_due &&
           (call->phase == CALLING || !call->options.confirms);
}

bool roll_has_answered(const roll_call *call, uint32_t process)
{
    return call->phase != CALLING || (call->words[process / 64].answered & bit_of(process)) != 0;
}

bool roll_is_complete(const roll_call *call)
{
    return call->phase != CALLING;
}

bool roll_is_over(const roll_call *call)
{
    if (is_listener(call)) {
        return roll_is_complete(call);
    }
    return call->options.confirms ? call->phase == OVER : roll_is_complete(call) && !call->is_complete_due;
}

bool roll_has_timed_out(const roll_call *call)
{
    return call->has_timed_out;
}

uint32_t roll_answer_count(const roll_call *call)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < word_count(call->options.count); i++) {
        count += bit_count(call->words[i].answered);
    }
    return count;
}

uint32_t roll_first_missing(const roll_call *call)
{
    for (uint32_t process = 0; process < call->options.count; process++) {
        if (!roll_has_answered(call, process) && !is_absent(call, process)) {
            return process;
        }
    }
    return ROLL_NONE;
}

bool roll_check(const roll_call *call, const char **broken)
{
    const char *name = NULL;
    uint32_t missing = 0;
    uint32_t missing_below = 0;

    for (uint32_t i = 0; i < word_count(call->options.count); i++) {
        const uint64_t bits = bits_below(i, call->options.count) & ~(call->words[i].answered | call->words[i].absent);

        missing += bit_count(bits);
        missing_below += bit_count(bits & subtree_bits(call, i));
    }
    if (missing != call->missing || missing_below != call->missing_below) {
        name = "C1: the missing processes are counted wrongly";
    } else if (missing == 0 && call->phase == CALLING) {
        name = "C2: no process is missing, but the call is not complete";
    }
    if (broken != NULL) {
        *broken = name;
    }
    return name == NULL;
}
