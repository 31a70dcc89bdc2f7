/* Fields of the text of /proc/ID/status, which may be NULL. */
#ifndef CAIRN_IMAGE_THREAD_STATUS_H
#define CAIRN_IMAGE_THREAD_STATUS_H

#include "foundation/base/parse.h"
#include "transparent/image/system_call.h"

#include <string.h>

static inline bool cairn_status_has_signal(const char *status, const char *label, int signal)
{
    const char *at = status != NULL ? strstr(status, label) : NULL;
    uint64_t set = 0;

    return cairn_take_text(&at, label) && cairn_take_hex(&at, &set) && (set & CAIRN_SIGNAL_BIT(signal)) != 0;
}

/* 0: the thread has none. */
static inline pid_t cairn_status_tracer(const char *status)
{
    const char *at = status != NULL ? strstr(status, "\nTracerPid:") : NULL;

    return cairn_take_text(&at, "\nTracerPid:") ? (pid_t)cairn_leading_u64(at, 0) : 0;
}

#endif
