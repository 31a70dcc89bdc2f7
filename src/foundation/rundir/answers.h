/* RUNDIR_ANSWERS: what the user has typed on one program's /dev/tty. A program that rolls back asks
 * its questions again, while the screen still shows a later one. So it must get the old answers.
 *
 * The supervisor appends each answer that it gives, and the companion each cut and each rollback.
 * From that order follows which answers the program has taken, and which are *pending*. After
 * "answer a, cut 1, answer b, rollback to 1", for example, b is pending. Of an answer that was typed
 * without an echo, the file says only that there was one.
 *
 * A writer holds cairn_flock while the file and the pseudo-terminal disagree. */
#ifndef CAIRN_RUNDIR_ANSWERS_H
#define CAIRN_RUNDIR_ANSWERS_H

#include "foundation/base/pack.h"

/* These letters are stored. */
typedef enum cairn_answer_kind {
    CAIRN_ANSWER_LINE = 'l',
    CAIRN_ANSWER_LAST = 'e', /* Ctrl-D has ended it */
    CAIRN_ANSWER_KEYS = 'k', /* the program was reading single keys */
    CAIRN_ANSWER_SECRET = 's'
} cairn_answer_kind;

typedef struct cairn_answer {
    cairn_answer_kind kind;
    const char *keys;
    size_t bytes;
} cairn_answer;

typedef struct cairn_answers {
    int fd;
    char *text; /* into which the keys point */
    cairn_answer *items;
    size_t count, capacity;
    size_t next;  /* the first that is pending */
    size_t taken; /* of its bytes */
} cairn_answers;

/* Reads the file, which is open for reading and appending, and owns `fd` from now on. */
void cairn_answers_load(cairn_answers *answers, int fd);
void cairn_answers_close(cairn_answers *answers);
/* Sets what is left of the first pending answer. Returns false if there is none. */
bool cairn_answers_peek(const cairn_answers *answers, cairn_answer *answer);
/* The program gets that answer again. */
void cairn_answers_repeat(cairn_answers *answers);
/* The program will never get the pending ones. */
void cairn_answers_forget(cairn_answers *answers);
/* The program gets a new answer. None may be pending. */
void cairn_answers_add(const cairn_answers *answers, cairn_answer answer);

/* The program is stopped for this attempt, and has not read the last bytes that it was given. */
void cairn_answers_note_cut(int fd, uint64_t attempt, uint64_t unread);
/* It rolls back to this attempt, or with 0 to its start. */
void cairn_answers_note_rollback(int fd, uint64_t attempt);

#endif
