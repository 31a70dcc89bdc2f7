#include "command/diagnosis/fold.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"

#include <ctype.h>
#include <inttypes.h>
#include <limits.h>

#define PLACEHOLDER      "\1"
#define FOLDED_MIN       3 /* fewer ranks get a line each, unless their numbers are equal */
#define VARIANTS_MAX     4 /* lines for stories that differ only in numbers other than peers */
#define ALTERNATIVES_MAX 3 /* in "r+1 or r-31" */
#define RANGES_MAX       8 /* in a list of ranks */

/* ---------------------------------------------------------------- one story */

void story_say(story *s, const char *format, ...)
{
    const size_t begin = s->words.bytes;
    va_list arguments;

    va_start(arguments, format);
    cairn_pack_vprintf(&s->words, format, arguments);
    va_end(arguments);
    for (size_t i = begin; i < s->words.bytes; i++) {
        s->words.data[i] = iscntrl(s->words.data[i]) ? '?' : s->words.data[i];
    }
}

static void add_number(story *s, uint32_t number, bool is_peer)
{
    if (s->count == STORY_NUMBERS_MAX) {
        story_say(s, "%" PRIu32, number);
        return;
    }
    cairn_pack_printf(&s->words, PLACEHOLDER);
    s->is_peer[s->count] = is_peer;
    s->numbers[s->count++] = number;
}

void story_peer(story *s, uint32_t rank)
{
    add_number(s, rank, true);
}

void story_number(story *s, uint32_t number)
{
    add_number(s, number, false);
}

void story_name(story *s, const char *name)
{
    for (const char *at = name; *at != '\0';) {
        uint32_t number;

        if ((at[0] != '0' || !isdigit((unsigned char)at[1])) && cairn_take_u32(&at, &number)) {
            story_number(s, number);
        } else {
            story_say(s, "%c", *at++);
        }
    }
}

void stories_add(stories *all, story *s)
{
    if (cairn_pack_string(&s->words) != NULL && CAIRN_RESERVE(all->items, all->capacity, all->count + 1)) {
        all->items[all->count++] = *s;
    } else {
        all->failed = true;
        free(s->words.data);
    }
}

/* ---------------------------------------------------------------- order */

static int compare_u32(uint32_t a, uint32_t b)
{
    return (a > b) - (a < b);
}

static int compare_words(const story *a, const story *b)
{
    const int order = compare_u32(a->section, b->section);

    return order != 0 ? order : strcmp((const char *)a->words.data, (const char *)b->words.data);
}

/* For stories with the same words. */
static int compare_numbers(const story *a, const story *b, bool are_peers)
{
    for (uint32_t i = 0; i < a->count; i++) {
        if (a->is_peer[i] == are_peers && a->numbers[i] != b->numbers[i]) {
            return compare_u32(a->numbers[i], b->numbers[i]);
        }
    }
    return 0;
}

static int by_rank(const void *left, const void *right)
{
    return compare_u32(((const story *)left)->rank, ((const story *)right)->rank);
}

static int by_variant(const void *left, const void *right)
{
    int order = compare_words(left, right);

    order = order != 0 ? order : compare_numbers(left, right, false);
    return order != 0 ? order : by_rank(left, right);
}

/* ---------------------------------------------------------------- one line */

/* Stories with the same words, by ascending rank. A rank may have several, one for each thread. */
typedef struct line {
    const story *members;
    size_t count;
} line;

static int by_section(const void *left, const void *right)
{
    const story *const a = ((const line *)left)->members;
    const story *const b = ((const line *)right)->members;

    return a->section != b->section ? compare_u32(a->section, b->section)
           : a->rank != b->rank     ? by_rank(a, b)
                                    : by_variant(a, b);
}

static uint32_t rank_at(const json_t *ranks, size_t i)
{
    return (uint32_t)json_integer_value(json_array_get(ranks, i));
}

void fold_print_ranks(const json_t *ranks, cairn_pack *out)
{
    const size_t count = json_array_size(ranks);
    size_t i = 0;

    for (int ranges = 0; i < count && ranges < RANGES_MAX; ranges++) {
        const uint32_t first = rank_at(ranks, i);
        const uint32_t stride = rank_at(ranks, i + 1) - first;
        size_t last = i;

        while (last + 1 < count && rank_at(ranks, last + 1) - rank_at(ranks, last) == stride) {
            last++;
        }
        cairn_pack_printf(out, "%s%" PRIu32, i == 0 ? "" : ", ", first);
        if (stride == 1 && last > i) {
            cairn_pack_printf(out, "-%" PRIu32, rank_at(ranks, last));
        } else if (last >= i + 4) {
            cairn_pack_printf(out, ", %" PRIu32 ", ..., %" PRIu32, first + stride, rank_at(ranks, last));
        } else {
            last = i;
        }
        i = last + 1;
    }
    if (i < count) {
        cairn_pack_printf(out, " and %zu more", count - i);
    }
}

typedef enum relation { RELATION_CONSTANT, RELATION_OFFSET, RELATION_XOR, RELATIONS } relation;

/* The different values of one number in a line, each related to its rank. */
typedef struct alternatives {
    size_t count; /* ALTERNATIVES_MAX + 1: too many */
    int64_t values[ALTERNATIVES_MAX + 1];
} alternatives;

/* Offsets wrap around, so that the ends of a ring are like the rest. */
static int64_t relate(relation by, uint32_t number, uint32_t rank, uint32_t rank_count)
{
    if (by != RELATION_OFFSET) {
        return by == RELATION_XOR ? number ^ rank : number;
    }
    if (number >= rank_count) {
        return (int64_t)number - rank;
    }
    const int64_t ahead = ((int64_t)number + rank_count - rank) % rank_count;
    return ahead > rank_count / 2 ? ahead - rank_count : ahead;
}

static alternatives find_alternatives(const line *l, uint32_t index, relation by, uint32_t rank_count)
{
    alternatives found = {0};

    for (size_t i = 0; i < l->count && found.count <= ALTERNATIVES_MAX; i++) {
        size_t known = 0;

        found.values[found.count] = relate(by, l->members[i].numbers[index], l->members[i].rank, rank_count);
        while (found.values[known] != found.values[found.count]) {
            known++;
        }
        found.count += known == found.count;
    }
    return found;
}

/* Prints the simplest description of a number. Returns whether that mentions r. */
static bool print_number(const line *l, uint32_t index, uint32_t rank_count, cairn_pack *out)
{
    relation best = RELATION_CONSTANT;
    alternatives fewest = find_alternatives(l, index, best, rank_count);

    for (relation by = RELATION_OFFSET; by < RELATIONS; by++) {
        const alternatives found = find_alternatives(l, index, by, rank_count);

        if (found.count < fewest.count && (by != RELATION_XOR || found.count == 1)) {
            best = by;
            fewest = found;
        }
    }
    if (fewest.count > ALTERNATIVES_MAX) {
        cairn_pack_printf(out, "(varies; %" PRIu32 " for rank %" PRIu32 ")", l->members[0].numbers[index],
                          l->members[0].rank);
        return false;
    }
    for (size_t i = 0; i < fewest.count; i++) {
        const int64_t value = fewest.values[i];

        cairn_pack_printf(out, "%s%s", i == 0 ? "" : " or ", best == RELATION_CONSTANT ? "" : "r");
        if (best == RELATION_CONSTANT || value != 0) {
            cairn_pack_printf(out, "%s%" PRId64,
                              best == RELATION_XOR                   ? "^"
                              : best == RELATION_OFFSET && value > 0 ? "+"
                                                                     : "",
                              value);
        }
    }
    return best != RELATION_CONSTANT;
}

/* Names need not be UTF-8. */
static json_t *string_of(cairn_pack *text)
{
    if (cairn_pack_string(text) == NULL) {
        return NULL;
    }
    json_t *const string = json_string((const char *)text->data);
    for (size_t i = 0; string == NULL && i < text->bytes; i++) {
        text->data[i] = text->data[i] > SCHAR_MAX ? '?' : text->data[i];
    }
    return string != NULL ? string : json_string((const char *)text->data);
}

static json_t *line_to_json(const line *l, uint32_t rank_count)
{
    json_t *const ranks = json_array();
    const char *at = (const char *)l->members->words.data;
    cairn_pack predicate = {0};
    cairn_pack text = {0};
    bool mentions_r = false;

    for (size_t i = 0; i < l->count; i++) {
        if (i == 0 || l->members[i].rank != l->members[i - 1].rank) {
            (void)json_array_append_new(ranks, json_integer(l->members[i].rank));
        }
    }
    for (uint32_t i = 0; i < l->members->count; i++) {
        const int length = (int)strcspn(at, PLACEHOLDER);

        cairn_pack_printf(&predicate, "%.*s", length, at);
        mentions_r = print_number(l, i, rank_count, &predicate) || mentions_r;
        at += length + 1;
    }
    cairn_pack_printf(&predicate, "%s", at);
    cairn_pack_printf(&text, "%s%s", l->members->prefix != NULL ? l->members->prefix : "",
                      json_array_size(ranks) == 1 ? "rank "
                      : mentions_r                ? "each rank r of "
                                                  : "each of ranks ");
    fold_print_ranks(ranks, &text);
    cairn_pack_bytes(&text, predicate.data, predicate.bytes);
    json_t *const json = json_pack("{s:o, s:o}", "ranks", ranks, "text", predicate.failed ? NULL : string_of(&text));
    free(predicate.data);
    free(text.data);
    return json;
}

/* ---------------------------------------------------------------- all lines */

/* These two append to `lines`, and return the new number of lines. */

static size_t add_variant(story *members, size_t count, line *lines, size_t used)
{
    qsort(members, count, sizeof *members, by_rank);
    if (count >= FOLDED_MIN || compare_numbers(&members[0], &members[count - 1], true) == 0) {
        lines[used++] = (line){members, count};
        return used;
    }
    for (size_t i = 0; i < count; i++) {
        lines[used++] = (line){&members[i], 1};
    }
    return used;
}

/* `members` have the same words. */
static size_t add_variants(story *members, size_t count, line *lines, size_t used)
{
    size_t variants = 1;

    for (size_t i = 1; i < count; i++) {
        variants += compare_numbers(&members[i - 1], &members[i], false) != 0;
    }
    for (size_t begin = 0, end = 0; begin < count; begin = end) {
        while (end < count &&
               (variants > VARIANTS_MAX || compare_numbers(&members[begin], &members[end], false) == 0)) {
            end++;
        }
        used = add_variant(members + begin, end - begin, lines, used);
    }
    return used;
}

json_t *stories_fold(stories *all, uint32_t rank_count)
{
    line *const lines = all->failed ? NULL : calloc(all->count + 1, sizeof *lines);
    json_t *const json = lines == NULL ? NULL : json_array();
    size_t used = 0;

    if (lines != NULL && all->count > 0) {
        qsort(all->items, all->count, sizeof *all->items, by_variant);
        for (size_t begin = 0, end = 0; begin < all->count; begin = end) {
            while (end < all->count && compare_words(&all->items[begin], &all->items[end]) == 0) {
                end++;
            }
            used = add_variants(all->items + begin, end - begin, lines, used);
        }
        qsort(lines, used, sizeof *lines, by_section);
    }
    for (size_t i = 0; i < used; i++) {
        (void)json_array_append_new(json, line_to_json(&lines[i], rank_count));
    }
    for (size_t i = 0; i < all->count; i++) {
        free(all->items[i].words.data);
    }
    free(all->items);
    free(lines);
    *all = (stories){0};
    return json;
}
