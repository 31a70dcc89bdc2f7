/* A rank's host, or its container, may offer less than the one that `cairn run` has examined. */
#ifndef CAIRN_JOURNAL_INTERCEPT_HOST_H
#define CAIRN_JOURNAL_INTERCEPT_HOST_H

#include "transparent/journal/journal.h"

/* The first rank of each host warns of that, once. The caller must not have the filter. No other
 * thread may start a program meanwhile: while that waits for the journal, it would hold a pipe of
 * the probe open. */
void jn_warn_of_host(const cairn_journal_options *options, const char *tools);

#endif
