/* Tells the owner which files the program reads (image/reads.h).
 *
 *     reads.c     opened files, and the working directory
 *     objects.c   programs and libraries, which the kernel and the dynamic linker open
 *
 * All functions keep errno, and all but cairn_objects_loading are async-signal-safe. */
#ifndef CAIRN_IMAGE_AGENT_READS_H
#define CAIRN_IMAGE_AGENT_READS_H

#include <stdint.h>

/* openat has returned `fd`, from which the program can read. With AT_FDCWD, `fd` is not used. */
void cairn_reads_opened(int directory, const char *path, int fd);
/* The program has read this file at `time`, or will try to. 0: the time is unknown. */
void cairn_reads_note(const char *path, uint64_t time);
/* The program is about to execute or load this name. One without a slash is searched for, and is
 * noted once it is loaded. */
void cairn_reads_note_code(const char *name);
/* The time for cairn_reads_note. */
uint64_t cairn_reads_now(void);

/* Before dlopen. */
void cairn_objects_loading(const char *name);
/* At a cut, while all threads are stopped, and at the exit. */
void cairn_objects_save(void);

#endif
