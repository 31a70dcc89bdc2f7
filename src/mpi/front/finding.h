/* Reports mistakes in the program's use of MPI (docs/reference/mpi-checks.md). When the launch has
 * ended, `cairn run` prints
 *
 *     mistake (KIND): TEXT
 *       ranks 1, 3-7: MPI_Recv at halo.c:17 in exchange
 *       rank 0: MPI_Send at halo.c:12 in exchange
 *
 * with the text of the lowest rank that has reported this kind at these calls, and fails the run. */
#ifndef CAIRN_MPI_FINDING_H
#define CAIRN_MPI_FINDING_H

#include "mpi/front/front.h"

extern back_watch finding_watch; /* from MPI_Init on */

void finding_begin(void); /* in MPI_Init */

static inline bool finding_checks_mpi(void)
{
    return __builtin_expect(finding_watch == BACK_WATCH_MPI, 0);
}

/* In collective and one-sided calls, Open MPI would follow the pointer. */
static inline bool finding_refuses_null_buffers(void)
{
    return ABI_REFUSES_NULL_BUFFERS || finding_checks_mpi();
}

typedef struct finding_call {
    uint32_t rank; /* in MPI_COMM_WORLD; UINT32_MAX before MPI_Init */
    const char *function;
    uint64_t site; /* of cairn_site_pack, so it is valid in every rank; 0: unknown */
} finding_call;

/* The call that this thread is in. This unwinds the stack, which takes microseconds. */
finding_call finding_this_call(const char *function);
/* The call of another thread, from its return address. */
finding_call finding_call_at(const char *function, const void *caller);

/* `kind` is a literal such as "type-mismatch", and `other` may be NULL. A rank reports a kind only
 * once for the same calls. The job continues, unless there is no `cairn run` to record the mistake. */
void finding_report(const char *kind, const finding_call *call, const finding_call *other, const char *format, ...)
    CAIRN_PRINTF(4, 5);
/* The same for what does not fail the run. */
void finding_warn(const char *kind, const finding_call *call, const finding_call *other, const char *format, ...)
    CAIRN_PRINTF(4, 5);
/* finding_report and finding_end at once. Any thread may call it, without the front's lock. */
_Noreturn void finding_fatal(const char *kind, const finding_call *call, const finding_call *other, const char *format,
                             ...) CAIRN_PRINTF(4, 5);
/* Ends the job with this status after a fatal error of MPI in this thread's call, at any time of
 * the process's life. `values` may be "", and `other` NULL. */
_Noreturn void finding_error(int exit_status, const char *function, const char *why, const char *values,
                             const finding_call *other);
/* Ends the job after a mistake with which it cannot continue. */
_Noreturn void finding_end(void);

/* Writes the name that the program has given it, or a description, and returns `name`. */
const char *finding_communicator(const communicator *c, char name[MPI_MAX_OBJECT_NAME]);

#endif
