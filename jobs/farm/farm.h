/* What the files of farm share. */
#ifndef CAIRN_JOBS_FARM_H
#define CAIRN_JOBS_FARM_H

#include "../options.h"

enum { TAG_TASK = 1, TAG_ANSWER, TAG_END };

/* Kept as an array of u64 in this order. */
enum {
    COUNT_STARTED, /* 1: everybody has its first tasks */
    COUNT_GIVEN,   /* tasks below this were handed out */
    COUNT_DONE,    /* answers that came back           */
    COUNT_PRIMES,
    COUNT_SUM,   /* of the primes, mod 2^64   */
    COUNT_ENDED, /* 1: END was sent, or came  */
    COUNTS
};

/* What the run was asked for; protected, so that no restart takes a wrong one for it. */
enum { PLAN_BELOW, PLAN_TASK, PLANS };

/* A snapshot stores a set of kinds as bits in this order. */
enum { KIND_PRIMES, KIND_COLLATZ, KIND_PALINDROMES, KINDS };

/* What a task has found, or several tasks of one kind together. */
typedef struct result {
    uint64_t values[2];
} result;

typedef struct task_kind {
    const char *name;
    const char *labels[2]; /* of the values, in the output */
    result (*compute)(uint64_t first, uint64_t end);
    void (*merge)(uint64_t total[2], const result *found); /* in any order, with the same outcome */
} task_kind;

typedef struct answer {
    uint64_t task;
    result found;
} answer;

typedef struct tasks {
    uint64_t *all;
    uint64_t count, room;
} tasks;

typedef struct farm {
    cairn_process *process;
    uint64_t plan[PLANS];
    uint64_t kinds; /* the bits of --kinds; 0 without that option, which means primes */
    uint64_t counts[COUNTS];
    uint64_t totals[KINDS - 1][2]; /* of the other kinds than primes */
    tasks open;                    /* handed out, and not answered */
    tasks again;                   /* to be handed out once more */
    uint64_t work;                 /* microseconds a task */
    uint64_t serial;               /* microseconds before the first task */
} farm;

/* ---------------------------------------------------------------- task.c */

extern const task_kind farm_kinds[KINDS];

bool farm_has_kind(const farm *f, int kind);
uint64_t farm_tasks(const farm *f);
int farm_kind_of(const farm *f, uint64_t task);
/* The merged results of a kind. */
uint64_t *farm_total(farm *f, int kind);
answer farm_do(const farm *f, uint64_t task);

/* ---------------------------------------------------------------- lead.c: process 0 */

bool farm_has_task(const farm *f); /* one is not handed out yet */
cairn_status farm_add(tasks *t, uint64_t task);
/* Nobody wants anything: it does a task itself. */
cairn_status farm_lead(farm *f);
cairn_status farm_take_answer(farm *f, const cairn_message *message, const void *payload);

/* ---------------------------------------------------------------- state.c */

void farm_forget(farm *f);
/* What a snapshot has of a farm. */
cairn_status farm_protect(farm *f);

#endif
