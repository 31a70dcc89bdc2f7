/* Folds the sentences of many ranks into a few lines.
 *
 * A story is a sentence about one rank, whose numbers are kept apart from its words. Stories with
 * the same words become one line, which says for each number how it depends on the rank r:
 *
 *     each rank r of 0-999 waits in MPI_Recv for tag 7 from rank r-1 */
#ifndef CAIRN_DIAGNOSIS_FOLD_H
#define CAIRN_DIAGNOSIS_FOLD_H

#include "foundation/base/pack.h"

#include <cairn/status.h>
#include <jansson.h>

#define STORY_NUMBERS_MAX 24

/* Set `rank` and `section`, and leave the rest zero. */
typedef struct story {
    uint32_t rank;
    uint32_t section;   /* lines are ordered by it, and then by their lowest rank */
    const char *prefix; /* a constant that precedes the subject, or NULL */
    cairn_pack words;   /* what follows the subject, with a placeholder for each number */
    uint32_t count;
    uint32_t numbers[STORY_NUMBERS_MAX];
    bool is_peer[STORY_NUMBERS_MAX];
} story;

typedef struct stories {
    story *items;
    size_t count, capacity;
    bool failed; /* there was no memory */
} stories;

void story_say(story *s, const char *format, ...) CAIRN_PRINTF(2, 3);
void story_peer(story *s, uint32_t rank);
/* A number that tells stories apart, such as a tag, unless too many of them differ only in that. */
void story_number(story *s, uint32_t number);
/* A name that the program has chosen. Its digits are numbers as above. */
void story_name(story *s, const char *name);

/* Takes over the story's memory. */
void stories_add(stories *all, story *s);
/* Returns [{"ranks": [...], "text": LINE}], or NULL if there is no memory. Frees the stories. */
json_t *stories_fold(stories *all, uint32_t rank_count);

/* Appends an array of rising ranks as "0-3, 8, 10, ..., 30". */
void fold_print_ranks(const json_t *ranks, cairn_pack *out);

#endif
