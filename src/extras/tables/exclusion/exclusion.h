/* Distributed mutual exclusion: the processes agree by messages alone on who may enter a section, one
 * at a time. Nobody leads, and nobody else is asked. Two pure cores with the same functions:
 *
 *   lamport_queue.c     each process has the whole queue; 3(N-1) messages an entry
 *   ricart_agrawala.c   a reply is a permission, and may be late; 2(N-1) messages an entry
 *
 * What both keep, as long as no message is lost and whoever is inside leaves:
 *
 *   safety    one at most is inside
 *   liveness  whoever asks gets in
 *   order     if one request came before another one, in Lamport's sense, so do the entries
 *
 * A dead process stops both: all others wait for its word. */
#ifndef CAIRN_EXCLUSION_EXCLUSION_H
#define CAIRN_EXCLUSION_EXCLUSION_H

#include <stdbool.h>
#include <stdint.h>

typedef enum cairn_exclusion_word {
    EXCLUSION_REQUEST = 1, /* I want to enter                  */
    EXCLUSION_REPLY,       /* I know; or: you may              */
    EXCLUSION_RELEASE,     /* I have left (Lamport's queue)    */
    EXCLUSION_WORDS
} cairn_exclusion_word;

typedef struct cairn_exclusion_message {
    uint32_t peer; /* to whom, or from whom */
    uint32_t word; /* cairn_exclusion_word  */
    uint64_t clock;
} cairn_exclusion_message;

/* A process. Its functions change it; the owner gives the memory, and sets all else to 0. */
typedef struct cairn_exclusion {
    uint32_t self, count;
    uint32_t missing; /* replies (Ricart and Agrawala) */
    uint64_t clock;   /* the highest timestamp that it knows */
    uint64_t asked;   /* the timestamp of its own request, until it has left; 0: none */
    uint64_t *waits;  /* [count] the timestamp of a request that is kept here; 0: none */
    uint64_t *heard;  /* [count] the timestamp of the newest message (Lamport's queue) */
} cairn_exclusion;

/* `out` has room for count messages. They are to be sent in this order; the result says how many. */
typedef struct cairn_exclusion_algorithm {
    const char *name;
    uint32_t words; /* an entry costs so many messages for each other process */
    bool in_order;  /* it needs channels that keep the order of messages */
    uint32_t (*ask)(cairn_exclusion *x, cairn_exclusion_message *out);
    uint32_t (*hear)(cairn_exclusion *x, const cairn_exclusion_message *message, cairn_exclusion_message *out);
    /* It has asked, and may be inside from now on until it leaves. */
    bool (*may_enter)(const cairn_exclusion *x);
    uint32_t (*leave)(cairn_exclusion *x, cairn_exclusion_message *out);
    /* Its invariants: false, and *broken says which one. */
    bool (*check)(const cairn_exclusion *x, const char **broken);
} cairn_exclusion_algorithm;

extern const cairn_exclusion_algorithm cairn_lamport_queue, cairn_ricart_agrawala;

/* Lamport's total order "=>" of requests: by timestamp, then by process. */
static inline bool cairn_exclusion_before(uint64_t clock_a, uint32_t process_a, uint64_t clock_b, uint32_t process_b)
{
    return clock_a < clock_b || (clock_a == clock_b && process_a < process_b);
}

/* The same message to all others. */
static inline uint32_t cairn_exclusion_tell_all(const cairn_exclusion *x, cairn_exclusion_word word, uint64_t clock,
                                                cairn_exclusion_message *out)
{
    uint32_t sent = 0;

    for (uint32_t i = 0; i < x->count; i++) {
        if (i != x->self) {
            out[sent++] = (cairn_exclusion_message){i, word, clock};
        }
    }
    return sent;
}

#endif
