/* What trees/guest.c asks of the test guest. */
#ifndef CAIRN_TESTS_UNIT_GUEST_REQUEST_H
#define CAIRN_TESTS_UNIT_GUEST_REQUEST_H

#include <stdatomic.h>

#define GUEST_FILLED_BYTES (8 << 20)

typedef enum test_operation {
    TEST_COUNT,     /* `value` is the number of these requests so far */
    TEST_ACQUIRE,   /* memory, sockets, a device and a library; `value` is a socket, `data` memory */
    TEST_USE,       /* all of that */
    TEST_MISBEHAVE, /* tries to change the process */
    TEST_SIGNAL,    /* the thread gets the signal `value` twice, and `data` must stay 0 */
    TEST_STORE,     /* to `data` */
    TEST_SPIN,      /* until a signal waits for the thread; `data` is odd meanwhile */
    TEST_EXIT,
    TEST_ABORT
} test_operation;

typedef struct test_request {
    test_operation operation;
    long value;
    _Atomic unsigned long *data;
    int failed_line; /* in the guest, or 0 */
} test_request;

#endif
