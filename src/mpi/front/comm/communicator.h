/* Making communicators, for those calls that do. */
#ifndef CAIRN_MPI_COMMUNICATOR_H
#define CAIRN_MPI_COMMUNICATOR_H

#include "mpi/front/front.h"

/* Some of the processes of a communicator. */
typedef struct side {
    int size;
    const uint32_t *members;
} side;

/* Collective over `parent`. size 0: this process is in none, and gets MPI_COMM_NULL. All processes get
 * an error, through the handler of `parent`, if Open MPI has no handle left on one of them. */
int communicator_create(const char *call, communicator *parent, int size, const uint32_t *members, MPI_Comm *out);
/* The same with two sides. None is made if one of them is empty. `among` has the processes of both
 * at least. */
int communicator_create_inter(const char *call, communicator *among, const communicator *parent, const side *mine,
                              const side *theirs, MPI_Comm *out);
/* A duplicate, without a wait: `s` gives all the same number for it. */
communicator *communicator_numbered_later(const communicator *c, schedule *s);

/* These processes, for collective calls until it is forgotten. Only they take part. With another
 * tag, others can do the same at the same time. */
communicator *communicator_among(const communicator *parent, int size, const uint32_t *members, uint32_t tag);
/* The context for such a call. Threads may make several at once, which must differ in `parent` or in
 * `name`, and tags are too few to keep those apart. Without threads it is the parent's. */
uint32_t communicator_context_apart(const communicator *parent, uint64_t name);
void communicator_forget(communicator *among);

/* fault.c: in MPI_Init. */
void fault_begin(void);
/* A communicator of Open MPI's with this process alone, on which errors are returned. */
MPI_Comm fault_quiet(void);
void fault_inherit(MPI_Comm parent, MPI_Comm child);
/* Calls the error handler of a file, or of MPI_FILE_NULL, and returns the code. */
int fault_on_file(MPI_File file, int code, const char *call);
/* For fault_because: a code that stands for any, until fault_forget, and a common text. */
#define FAULT_ANY          (-1)
#define FAULT_NULL_POINTER "a pointer among the arguments is null"
/* The program's handler has let an error pass, so what fault_because has said is obsolete. */
void fault_forget(void);
/* MPI_ERRORS_ARE_FATAL: reports the error and ends the run, which is not restarted. */
_Noreturn void fault_end(int code, const char *call);

/* Tags: those of MPI_Comm_create_group are lower. */
#define AMONG_GROUP_TAGS 1024
#define AMONG_BOTH_SIDES AMONG_GROUP_TAGS
#define AMONG_LEADERS    (AMONG_GROUP_TAGS + 1)
#define AMONG_NEW        (AMONG_GROUP_TAGS + 2) /* and as many more as MPI_Intercomm_create has tags */
#define AMONG_NEW_TAGS   512

/* group.c: the processes of a group, or NULL if the handle is none. */
roster *group_roster(MPI_Group handle);

/* intercommunicator.c: the processes of two sides, as communicator_among has them. *first: the rank
 * of the first one of `mine` there. */
communicator *inter_among(const communicator *parent, const side *mine, const side *theirs, uint32_t tag, int *first);
/* intercommunicator.c: both sides of one, in an order that they agree on. *first: the rank that the
 * first one of this side has there. */
communicator *inter_both(const communicator *c, int *first);

#endif
