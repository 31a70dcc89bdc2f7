/* What cairn_descriptors_send asks of cairn_descriptors_receive. Each request is answered by an
 * int32_t: 0 or an errno. Both sides are of the same build. */
#ifndef CAIRN_IMAGE_DESCRIPTORS_REQUEST_H
#define CAIRN_IMAGE_DESCRIPTORS_REQUEST_H

#include <fcntl.h>
#include <stdint.h>
#include <sys/epoll.h>

typedef enum fd_operation {
    FD_PLACE,       /* the descriptor that comes with the request gets `number` */
    FD_WATCH,       /* `number` is the epoll set */
    FD_SPENT_WATCH, /* the same, and its event is taken */
    FD_LOCK,
    FD_FLOCK, /* again, so that the kernel names this process as its owner; `range` has the type */
    FD_LISTEN,
    FD_FOREGROUND, /* of the terminal that comes with the request */
    FD_DONE
} fd_operation;

typedef struct fd_request {
    fd_operation operation;
    int number;
    int argument; /* the flags of F_SETFD, a watch's target, a backlog or a process group */
    union {
        struct flock range;
        struct epoll_event event;
    };
} fd_request;

#endif
