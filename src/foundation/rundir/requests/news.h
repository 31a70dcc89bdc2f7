/* Tells a process when to look at DIR, so that it need not poll (docs/internals/polling.md).
 *
 * Whoever has changed a file that another process waits for rings the bell of that DIR's supervisor.
 * The supervisor counts the rings, and passes the count on to the root of the ranks. A ring says
 * nothing but "look": the files remain the only truth, and the run's supervisor also rings now and
 * then by itself, so a lost ring costs only time. */
#ifndef CAIRN_RUNDIR_NEWS_H
#define CAIRN_RUNDIR_NEWS_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>

/* A stand-in is saved, and so can hold no bell. It gets signals that a released one ignores. */
#define CAIRN_NEWS_OF_OUTPUT SIGURG   /* the step's standard output has grown */
#define CAIRN_NEWS_OF_STEP   SIGWINCH /* any file of the step may have changed */

/* --- For those who change a file. --- */

/* Returns whether the supervisor of `dir` is on this host. */
bool cairn_news_ring(const char *dir);
/* The same for a request from any host. If the supervisor is not here, this touches a directory that
 * the supervisor of the whole run examines once a second. */
void cairn_news_send(const char *dir);

/* --- For the supervisor and the root. --- */

/* The supervisor's bell (os/host/bell.h), or -1. A process has one, which stays open. */
int cairn_news_bell(const char *dir);
/* The rings that this process knows of. */
uint64_t cairn_news_count(void);
/* Until that time of cairn_monotonic, the count reflects all changes that this process waits for. */
void cairn_news_set(uint64_t count, double trusted_until);
/* On the root this also means that its supervisor is on this host, and has just been at work. */
bool cairn_news_is_trusted(void);

/* --- For those who wait. Any thread may, with a cairn_look of its own that starts as all zeros. --- */

typedef struct cairn_look {
    double first, last; /* by cairn_monotonic */
    uint64_t count;
} cairn_look;

/* Polling that slows down: the pause is 0.1 s after 2 s, 1 s after 6 s, 5 s after 14 s, and at most
 * `longest` seconds. So a short job is followed closely, and a long one costs little. Returns true
 * if the caller is to look now, as it is the first time. */
bool cairn_look_is_due(cairn_look *look, double longest);
/* The same for one of so many pollers, whose pauses are that many times as long. */
bool cairn_look_is_due_among(cairn_look *look, double longest, double pollers);
/* True after a ring. It polls like that only while the count cannot be trusted. */
bool cairn_news_is_due(cairn_look *look, double longest);

#endif
