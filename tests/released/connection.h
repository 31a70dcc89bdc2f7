/* The section DESCRIPTORS of an image with a closed connection. Descriptor 10 was connected to
 * 127.0.0.1:5432. */
#ifndef CAIRN_TESTS_RELEASED_CONNECTION_H
#define CAIRN_TESTS_RELEASED_CONNECTION_H

#define ZEROS_4  "\0\0\0\0"
#define ZEROS_8  ZEROS_4 ZEROS_4
#define ZEROS_32 ZEROS_8 ZEROS_8 ZEROS_8 ZEROS_8

/* clang-format off */
static char released_connection[] =
    "\5\0\0\0stone" ZEROS_4                               /* host and boot */
    "\1\0\0\0" "\12\0\0\0" "\16\0\0\0" "127.0.0.1:5432"   /* one object: a socket, and its server */
    ZEROS_32 ZEROS_32 "\100\0\0\0"                        /* its words, and the size of its content */
    "\2\0\0\0" "\1\0\0\0" "\3\0\0\0" "\20\0\0\0"          /* its domain, type, state and flags */
    "\377\377\377\377\377\377\377\377" "\7\0\0\0" ZEROS_4 /* no peer; the server's counter, and the mode */
    "\20\0\0\0" "\2\0\0\0\177\0\0\1" ZEROS_8              /* its address */
    ZEROS_4 ZEROS_4 ZEROS_4                               /* no other address, options or messages */
    "\1\0\0\0" ZEROS_4 "\2\0\0\0" ZEROS_8                 /* one description */
    "\1\0\0\0" ZEROS_4 "\12\0\0\0" ZEROS_4 ZEROS_4        /* one slot */
    ZEROS_4 ZEROS_4;                                      /* no entries of epoll sets, and no locks */
/* clang-format on */

#endif
