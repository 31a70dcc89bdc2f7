/* A system call of a simulated program. */
#ifndef CAIRN_TESTS_SIM_JOURNAL_CALL_H
#define CAIRN_TESTS_SIM_JOURNAL_CALL_H

#include "transparent/journal/core/needs.h"
#include "world.h"

typedef enum kind { WRITE, APPEND, RESIZE, CHMOD, CREATE, MKDIR, SYMLINK, LINK, REMOVE, RENAME, EXCHANGE, KINDS } kind;

typedef struct call {
    kind kind;
    uint32_t nodes[2], parents[2]; /* 0: not involved */
    char names[2][2];
    char paths[2][PATH_BYTES];
    uint64_t offset, length;
    char data[FILE_BYTES];
    bool is_store;   /* a WRITE through a mapping */
    bool is_counted; /* by the grant */
    uint32_t file;
    jn_creation creation;
    jn_outcome outcome;
    bool has_failed;

    /* If the programs race. */
    bool is_by_name;
    bool is_futile; /* it has no entry, since it fails unless another call comes in between */
    jn_needs needs; /* while it has its turn */
    jn_effect effects[2];
    jn_state before[2];
} call;

static inline bool moves_directory(const call *c)
{
    return c->kind >= RENAME && (S_ISDIR(the.fs.nodes[c->nodes[0]].mode) || S_ISDIR(the.fs.nodes[c->nodes[1]].mode));
}

/* races.c */
void races_begin(void);
/* Returns whether the call is one that has lost a race: it fails, or truncates the winner's file. */
bool races_pick_loser(call *c);
void races_find_needs(call *c, jn_recorder *recorder, uint32_t rank);
/* For two calls that are under way at once. */
void races_check_apart(const call *a, const call *b);
/* A turn receives the clocks that its needs name, and leaves its own in its exclusive cells. */
void races_receive_clock(const call *c, uint64_t *clock);
void races_send_clock(const call *c, uint64_t clock);
void races_end_turn(call *c, uint64_t clock);
/* Finds the nodes that the call's paths lead to now. */
void races_look_up(call *c);
void races_note_result(const call *c, jn_recorder *recorder);

#endif
