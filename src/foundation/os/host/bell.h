/* Short messages between the processes of one host that work on the same directory.
 *
 * A bell is a datagram socket with an abstract name, so it leaves nothing behind, needs no file
 * system, and counts against no limit but that of descriptors. No call waits. A message may be lost,
 * and any user of the host may send one, or take a name first. */
#ifndef CAIRN_OS_HOST_BELL_H
#define CAIRN_OS_HOST_BELL_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/socket.h>
#include <sys/un.h>

typedef struct cairn_bell_address {
    socklen_t bytes; /* 0: there is none */
    struct sockaddr_un name;
} cairn_bell_address;

/* It is the same by every path to the directory. There is none if that cannot be examined. */
cairn_bell_address cairn_bell_address_of(const char *directory, const char *role);
/* Returns a descriptor that is readable when there is a message, or -1. With NULL the bell has no
 * known address, and gets only replies. */
int cairn_bell_open(const cairn_bell_address *address);
/* Returns whether a bell of this host has that address. With -1 for `bell` there can be no reply. */
bool cairn_bell_send(int bell, const cairn_bell_address *to, const void *data, size_t bytes);
/* Takes the waiting messages, and keeps the last that has this size and comes from this user.
 * Returns whether there was one; otherwise the outputs are unchanged. `from` may be NULL. */
bool cairn_bell_receive(int bell, void *data, size_t bytes, cairn_bell_address *from);
/* Takes the waiting messages of any sender, and returns whether there was one. */
bool cairn_bell_clear(int bell);

#endif
