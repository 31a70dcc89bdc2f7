/* What the owner and cairn-loader tell each other. The loader decides nothing: it makes the system
 * calls that it is sent, until its memory is that of the saved process.
 *
 * A message on the socket is a batch of orders with some descriptors. The loader executes it up to
 * the first failure, closes the descriptors, and replies. A new loader begins with a reply, whose
 * result is the address of its vDSO. */
#ifndef CAIRN_IMAGE_LOADER_ORDERS_H
#define CAIRN_IMAGE_LOADER_ORDERS_H

#include <stdint.h>

#define CAIRN_LOADER_NAME "cairn-loader"

/* The loader first moves to addresses that the image does not use (restore/place.c). It stays there,
 * and is in no later image. Its code comes first, and these are offsets from there. */
#define CAIRN_LOADER_SCRATCH UINT64_C(0x70000) /* for the arguments of system calls */
#define CAIRN_LOADER_VDSO    UINT64_C(0x80000) /* for a vDSO that is not the one of the image */
#define CAIRN_LOADER_BYTES   UINT64_C(0x100000)

enum { CAIRN_LOADER_SOCKET = 0, CAIRN_LOADER_PIPE = 1 };
enum { CAIRN_BATCH_ORDERS = 256, CAIRN_BATCH_FDS = 16 };

typedef enum cairn_order_kind {
    CAIRN_ORDER_CALL,        /* a system call */
    CAIRN_ORDER_TRY,         /* one that may fail */
    CAIRN_ORDER_MAP,         /* mmap, with an index in the batch's descriptors */
    CAIRN_ORDER_FILL,        /* address, bytes: from the pipe */
    CAIRN_ORDER_FORK,        /* flags of clone. The child is a loader, whose socket is the batch's descriptor. */
    CAIRN_ORDER_NEXT_ID,     /* image/next_id.h */
    CAIRN_ORDER_EXECUTABLE,  /* tries PR_SET_MM_MAP: the address of its argument, and an index as for MAP */
    CAIRN_ORDER_TERMINAL,    /* TIOCSCTTY, with an index as for MAP */
    CAIRN_ORDER_JOIN,        /* container/holder.h, with two indexes as for MAP */
    CAIRN_ORDER_DESCRIPTORS, /* descriptors/receive.h; no reply follows */
    CAIRN_ORDER_ENTER,       /* a function and its two arguments; no reply follows */
    CAIRN_ORDER_POINTER,     /* sets the thread pointer */
    CAIRN_ORDER_FLUSH,       /* address, bytes: code that has been filled */
    CAIRN_ORDER_MOVE         /* starts a copy of the loader, which is so many bytes higher; that replies */
} cairn_order_kind;

typedef struct cairn_order {
    uint32_t kind, number;
    uint64_t arguments[6];
} cairn_order;

typedef struct cairn_order_reply {
    int64_t result; /* of the last order that was executed; a negative errno if it has failed */
    uint32_t index; /* of that order */
    int32_t pid;
} cairn_order_reply;

#endif
