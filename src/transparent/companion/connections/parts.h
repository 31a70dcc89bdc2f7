/* What the files of this directory share. */
#ifndef CAIRN_COMPANION_CONNECTIONS_PARTS_H
#define CAIRN_COMPANION_CONNECTIONS_PARTS_H

#include <cairn/status.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct companion;

/* talk.c. A program begins after the cut of this attempt. */
void talk_begin(uint64_t attempt);
/* Records a conversation at or after the last cut. Any thread may call it. */
cairn_status talk_record(const struct companion *c, const char *server, cairn_error *error);
/* Whether this is the port of a name service, or the process a command of a batch system. */
bool talk_is_exempt(pid_t process, uint16_t port);
/* The stopped program was examined. It `is_silent` if it can be saved without closing anything. */
void talk_note_capture(bool is_silent);

/* members.c: a job is a run with all its steps, and `dir` is the DIR of any of these parts. Any
 * thread may ask. */
void members_add_host(const char *dir);
bool members_have_host(const char *dir, const struct in6_addr *host);
/* false also for a socket that has just been closed, so the caller looks for it again afterwards. */
bool members_have_socket(const char *dir, uint64_t inode);
/* A process of the job calls this port, which is none of an outside server. */
void members_note_call(const char *dir, uint16_t port);
bool members_have_called(const char *dir, uint16_t port);

/* readers.c */
typedef struct awaited_sockets {
    uint64_t *inodes;
    size_t count, capacity;
} awaited_sockets;

/* Replaces the list by the sockets from which a thread below `keeper` waits to read. */
void readers_find(awaited_sockets *list, pid_t keeper);
/* The inode of the socket that a link of /proc/PID/fd names by this text, or 0. */
uint64_t readers_socket_of(const char *target);

#endif
