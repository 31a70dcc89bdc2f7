/* What the files of this directory share. */
#ifndef CAIRN_COMPANION_CONNECTIONS_PARTS_H
#define CAIRN_COMPANION_CONNECTIONS_PARTS_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* members.c: a job is a run with all its steps, and `dir` is the DIR of any of these parts. */
void members_add_host(const char *dir);
bool members_have_host(const char *dir, const struct in6_addr *host);
bool members_have_socket(const char *dir, uint64_t inode);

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
