/* An awkward program for the tests of process images. Its first argument names a case, which sets
 * something up, lets the test save and restore it at a gate, and checks that it is still so. */
#ifndef CAIRN_TESTS_UNIT_SUBJECT_SUBJECT_H
#define CAIRN_TESTS_UNIT_SUBJECT_SUBJECT_H

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define PAGE ((size_t)getpagesize())

#define CHECK(condition) ((condition) ? (void)0 : fail(__FILE__, __LINE__, #condition))
_Noreturn void fail(const char *file, int line, const char *condition);

/* Prints "gate", and waits for a line of input. */
void gate(void);
/* Maps a page of the test's external. Cases that are busy at a gate count their steps in its first
 * word. */
_Atomic uint64_t *map_external(size_t page);
pthread_t start_thread(void *(*function)(void *), void *argument);
void *join_thread(pthread_t thread);
/* Returns the child's status, as waitpid gives it. */
int reap(pid_t pid);

void case_memory(void);
void case_sparse(void);
void case_low_memory(void);
void case_shared(void);
void case_name_cache(void);
void case_attributes(void);
void case_locks(void);
void case_thread_ids(void);
void case_affinity(void);
void case_main_exits(void);
void case_busy(void);
void case_signals(void);
void case_timers(void);
void case_expired_timer(void);
void case_signal_filter(void);
void case_children(void);
void case_own_kills(void);
void case_shell(void);
void case_new_ids(void);

#endif
