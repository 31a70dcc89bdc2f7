/* The parts among which calls.c divides the system calls. */
#ifndef CAIRN_JOURNAL_CALLS_H
#define CAIRN_JOURNAL_CALLS_H

#include "foundation/arch/arch.h"
#include "transparent/journal/intercept/memory.h"
#include "transparent/journal/state.h"

#include <fcntl.h>

/* Reads the caller's memory, and returns whether it could. */
static inline bool jn_fetch(jn_request *request, uint64_t address, void *data, size_t bytes)
{
    return jn_succeeds(request, jn_peek(&request->journal->channel, request->call->thread, address, data, bytes));
}

/* `flags` are those of an open. */
static inline bool jn_only_reads(uint64_t flags)
{
    return (flags & (O_WRONLY | O_RDWR | O_CREAT | O_TRUNC | O_PATH | O_DIRECTORY)) == 0;
}

/* ranges.c */
jn_entry jn_resize_to(uint64_t size);
/* Returns false if the call is of another kind. `a` has its arguments. */
bool jn_decode_contents(jn_request *request, long number, const uint64_t *a);

/* operation.c */
jn_operation jn_decode_operation(const jn_request *request, cairn_arch_call call);

/* paths.c */
void jn_read_file(jn_request *request, const jn_operation *open);
void jn_record_names(jn_request *request, const jn_operation *operation);

#endif
