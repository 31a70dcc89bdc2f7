/* The debug log: each decision of Cairn with its reason, for the maintainer who must explain a run
 * from its files. A line has the time, the host, the writer and the topic. Messages for the user go
 * through os/notify.h instead. */
#ifndef CAIRN_OS_DEBUG_LOG_H
#define CAIRN_OS_DEBUG_LOG_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stdint.h>

typedef enum cairn_debug_topic {
    DEBUG_SNAPSHOT, /* why a snapshot began, and why it was committed or abandoned */
    DEBUG_RESTORE,  /* which snapshot was chosen or passed over, and what was restored */
    DEBUG_JOURNAL,  /* what a rollback did to which file */
    DEBUG_FAILURE,  /* why a rank or a host was declared lost */
    DEBUG_LAUNCH,   /* what was launched, the verdict on it, and what followed */
    DEBUG_STEPS,    /* the life of a job script's steps */
    DEBUG_BATCH,    /* what was asked of the batch system, and its reply */
    DEBUG_MESSAGE   /* a copy of each message for the user */
} cairn_debug_topic;

/* A bit for each topic that is on. */
extern unsigned cairn_debug_topics;

#define CAIRN_DEBUG_IS_ON(topic) ((cairn_debug_topics & 1U << (topic)) != 0)

/* Writes a line, from any thread, and keeps errno. Unless the topic is on, the arguments are not
 * evaluated. They must not include the user's data or the values of environment variables. */
#define CAIRN_DEBUG(topic, ...) (CAIRN_DEBUG_IS_ON(topic) ? cairn_debug_write(topic, __VA_ARGS__) : (void)0)

void cairn_debug_write(cairn_debug_topic topic, const char *format, ...) CAIRN_PRINTF(2, 3) __attribute__((cold));

/* The rest sets the log up; rundir/debug.h does that for a run. */

/* Reads names of topics, or `all`, separated by commas. The error lists the topics. */
cairn_status cairn_debug_parse(const char *list, unsigned *topics, cairn_error *error);
/* Switches topics on, before other threads write. `name` is the writer, or what precedes its rank. */
void cairn_debug_start(unsigned topics, const char *host, const char *name);
void cairn_debug_set_rank(uint32_t number, bool is_spare);
/* Lines are held in memory until this names their file, to which only this host may append. At `limit`
 * bytes the file replaces PATH.old. Call it only once. */
void cairn_debug_open(const char *path, uint64_t limit);
bool cairn_debug_is_open(void);
/* If no file was named, prints the held lines on standard error. */
void cairn_debug_end(void);

#endif
