/* For programs that write a file while signals come whose handlers lack SA_RESTART. */
#ifndef CAIRN_TESTS_SUPPORT_SIGNALLED_H
#define CAIRN_TESTS_SUPPORT_SIGNALLED_H

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MUST(condition)                                                                                                \
    ((condition) ? (void)0                                                                                             \
                 : (fprintf(stderr, "%s:%d: %s (%s)\n", __FILE__, __LINE__, #condition, strerror(errno)), _exit(9)))

#define SIGNALS_WANTED 300

static atomic_int signals;
static atomic_bool is_sending;
static int sent_signal;

static void count_signal(int signal)
{
    (void)signal;
    signals++;
}

static void *send_signals(void *thread)
{
    while (is_sending) {
        MUST(pthread_kill(*(pthread_t *)thread, sent_signal) == 0);
        (void)usleep(50);
    }
    return NULL;
}

/* The signal must fail no call on a file, and must still end a wait for a pipe. */
static void write_under_signal(int signal)
{
    pthread_t self = pthread_self();
    pthread_t sender;
    int ends[2];

    signals = 0;
    sent_signal = signal;
    is_sending = true;
    MUST(pipe(ends) == 0 && pthread_create(&sender, NULL, send_signals, &self) == 0);
    while (signals < SIGNALS_WANTED) {
        FILE *file = fopen("lines", "a");

        MUST(file != NULL && fputs("line\n", file) >= 0 && fclose(file) == 0);
    }
    MUST(read(ends[0], &(char){0}, 1) < 0 && errno == EINTR);
    is_sending = false;
    MUST(pthread_join(sender, NULL) == 0);
}

static bool is_traced(void)
{
    char text[4096] = "";
    const int fd = open("/proc/self/status", O_RDONLY);

    MUST(read(fd, text, sizeof text - 1) > 0 && close(fd) == 0);
    return strstr(text, "TracerPid:\t0\n") == NULL;
}

#endif
