/* Tells the owner which files the program reads (image/reads.h).
 *
 *     reads.c     opened files, and the working directory
 *     opens.c     lets opens pass the journal's filter
 *     objects.c   programs and libraries, which the kernel and the dynamic linker open
 *
 * The functions that note keep errno, and all of them but cairn_objects_loading are
 * async-signal-safe. */
#ifndef CAIRN_IMAGE_AGENT_READS_H
#define CAIRN_IMAGE_AGENT_READS_H

#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

/* openat, and fopen or its like in `next`. The caller must note what they have opened. */
int cairn_opens_at(int directory, const char *path, int flags, mode_t mode);
FILE *cairn_opens_stream(FILE *(*next)(const char *, const char *), const char *path, const char *mode);
/* fcntl, or its like in `next`. */
int cairn_opens_control(int (*next)(int, int, ...), int fd, int command, void *argument);

/* openat has returned a descriptor from which the program can read. */
void cairn_reads_opened(int directory, const char *path);
/* The program has read this file at `time`, or will try to. 0: the time is unknown. */
void cairn_reads_note(const char *path, uint64_t time);
/* The program is about to execute or load this name. One without a slash is searched for, and is
 * noted once it is loaded. */
void cairn_reads_note_code(const char *name);
/* The time for cairn_reads_note. */
uint64_t cairn_reads_now(void);

/* At a cut: the owner is to hear again of each file that is opened from now on. */
void cairn_reads_forget(void);

/* Before dlopen. */
void cairn_objects_loading(const char *name);
/* At a cut, while all threads are stopped, and at the exit. */
void cairn_objects_save(void);

#endif
