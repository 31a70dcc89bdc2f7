/* The section DESCRIPTORS of an image with one inotify instance, as descriptor 10. Its watch 7 is
 * on /dev, for IN_MOVE_SELF, and it has one unread event. */
#ifndef CAIRN_TESTS_RELEASED_WATCHER_H
#define CAIRN_TESTS_RELEASED_WATCHER_H

#define ZEROS_4  "\0\0\0\0"
#define ZEROS_8  ZEROS_4 ZEROS_4
#define ZEROS_32 ZEROS_8 ZEROS_8 ZEROS_8 ZEROS_8

/* clang-format off */
static char released_watcher[] =
    ZEROS_4 ZEROS_4                                       /* host and boot */
    "\1\0\0\0" "\17\0\0\0" ZEROS_4 ZEROS_32 ZEROS_32      /* one object: its kind, path and words */
    "\120\0\0\0"                                          /* the size of its content */
    "\1\0\0\0" "\7\0\0\0" "\0\10\0\0" ZEROS_4 ZEROS_4     /* one event */
    "\7\0\0\0" "\0\10\0\0" "\4\0\0\0/dev"                 /* the watch */
    "\355\101\0\0" ZEROS_4 ZEROS_32 ZEROS_4               /* its node, and no entries */
    "\1\0\0\0" ZEROS_4 "\0\10\0\0" ZEROS_8                /* one description */
    "\1\0\0\0" ZEROS_4 "\12\0\0\0" ZEROS_4 ZEROS_4        /* one slot */
    ZEROS_4 ZEROS_4;                                      /* no entries of epoll sets, and no locks */
/* clang-format on */

#endif
