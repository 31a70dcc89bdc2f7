/* The section DESCRIPTORS of an image with the addresses of its hosts. Descriptor 10 listens on
 * 198.51.100.7:24681, whose alias is 127.18.48.0. */
#ifndef CAIRN_TESTS_RELEASED_ADDRESSES_H
#define CAIRN_TESTS_RELEASED_ADDRESSES_H

#define ZEROS_4  "\0\0\0\0"
#define ZEROS_8  ZEROS_4 ZEROS_4
#define ZEROS_32 ZEROS_8 ZEROS_8 ZEROS_8 ZEROS_8

/* The offsets of the table's key, and of its port. */
#define RELEASED_KEY_AT  93
#define RELEASED_PORT_AT 125

/* clang-format off */
static char released_addresses[] =
    "\5\0\0\0stone" ZEROS_4                               /* host and boot */
    "\2\0\0\0" ZEROS_4 ZEROS_4 ZEROS_32 ZEROS_32          /* two objects; the first one's kind, path and words */
    "\44\0\0\0" "\43\1\0\0" "\1\0\0\0"                    /* the size of its content, the key, one address */
    ZEROS_8 "\0\0\377\377\306\63\144\7" ZEROS_4           /* its host and scope */
    ZEROS_4 "\151\140\0\0"                                /* a port that is bound */
    "\12\0\0\0" ZEROS_4 ZEROS_32 ZEROS_32 "\100\0\0\0"    /* the socket */
    "\2\0\0\0" "\1\0\0\0" "\1\0\0\0" ZEROS_4              /* its domain, type, state and flags */
    "\377\377\377\377\377\377\377\377" "\7\0\0\0" ZEROS_4 /* no peer; its backlog and mode */
    "\20\0\0\0" "\2\0\140\151\306\63\144\7" ZEROS_8       /* its address */
    ZEROS_4 ZEROS_4 ZEROS_4                               /* no other address, options or messages */
    "\1\0\0\0" "\1\0\0\0" "\2\0\0\0" ZEROS_8              /* one description */
    "\1\0\0\0" ZEROS_4 "\12\0\0\0" ZEROS_4 ZEROS_4        /* one slot */
    ZEROS_4 ZEROS_4;                                      /* no entries of epoll sets, and no locks */
/* clang-format on */

#endif
