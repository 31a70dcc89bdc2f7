/* The side of a restored process in cairn_descriptors_send. receive.c makes its system calls itself
 * and needs only memcpy and memset, so the loader and a signal handler can both call it. */
#ifndef CAIRN_IMAGE_DESCRIPTORS_RECEIVE_H
#define CAIRN_IMAGE_DESCRIPTORS_RECEIVE_H

/* Installs the descriptors at their numbers, replacing what is there, with their close-on-exec
 * flags, epoll entries and POSIX locks. Other descriptors stay open. If the socket's own number is
 * needed, the socket moves. Returns its number, or -1 after a failure, which the owner reports.
 *
 * Closing any descriptor of a file releases the process's POSIX locks on it. So call this after the
 * last exec, and after the descriptors of mapped files are closed. */
int cairn_descriptors_receive(int socket);

#endif
