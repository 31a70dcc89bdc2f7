/* The time of day and the times of files, without the gaps of --pause-clock. */
#ifndef CAIRN_IMAGE_AGENT_CALENDAR_H
#define CAIRN_IMAGE_AGENT_CALENDAR_H

#include <stdbool.h>
#include <sys/stat.h>

/* These change the kernel's times of a file into the program's. */
void cairn_calendar_show(struct stat *status);
void cairn_calendar_show_extended(struct statx *status);

/* For syscall(2). Returns false if the call is not one with such a time. */
bool cairn_calendar_syscall(long number, const long arguments[6], long *result);

#endif
