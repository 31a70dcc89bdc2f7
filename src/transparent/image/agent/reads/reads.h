/* Tells the owner which files the program reads (image/reads.h).
 *
 *     reads.c     opened files, and the working directory
 *     ends.c      reads that meet the end of a file
 *     opens.c     lets opens pass the journal's filter
 *
 * The functions that note keep errno, and are async-signal-safe. */
#ifndef CAIRN_IMAGE_AGENT_READS_H
#define CAIRN_IMAGE_AGENT_READS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

/* openat, and fopen or its like in `next`. The caller must note what they have opened. They set
 * *has_passed if the journal has not seen the call. */
int cairn_opens_at(int directory, const char *path, int flags, mode_t mode, bool *has_passed);
FILE *cairn_opens_stream(FILE *(*next)(const char *, const char *), const char *path, const char *mode,
                         bool *has_passed);
/* fcntl, or its like in `next`. */
int cairn_opens_control(int (*next)(int, int, ...), int fd, int command, void *argument);

/* openat has returned a descriptor from which the program can read. */
void cairn_reads_opened(int directory, const char *path, bool has_passed);
/* The program has learnt where the path leads, and may go on under that name. */
void cairn_reads_followed(int directory, const char *path);
/* Counts an open that is about to be made. Returns whether this process has made so many of that path
 * since the cut that the journal would not count it. */
bool cairn_reads_is_frequent(const char *path);
/* For ends.c: reports the file of a descriptor with this state of a slot. */
void cairn_reads_report_end(int fd, uint8_t state, uint64_t size);
/* The count of this process's cuts, and the time of day in nanoseconds. */
uint64_t cairn_reads_cuts(void);
uint64_t cairn_reads_time(void);

/* The program has opened a file, and is at its start. */
void cairn_ends_opened(int fd);
/* A call that has asked for so many bytes of the descriptor has returned `got`, which this returns. */
ssize_t cairn_ends_count(int fd, size_t asked, ssize_t got);

/* At a cut: the owner is to hear again of each file that is opened from now on. */
void cairn_reads_forget(void);

#endif
