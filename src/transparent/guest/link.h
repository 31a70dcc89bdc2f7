/* What a guest and its host share. An image has the host's code, and a restored host starts the
 * guest of the present release. So this may be extended, but not changed. */
#ifndef CAIRN_GUEST_LINK_H
#define CAIRN_GUEST_LINK_H

/* The entry of the guest's auxiliary vector that has the host's guest_system_call_function. */
#define GUEST_AT_HOST 0x43616972UL

/* Makes, changes or refuses a system call. A failure is a negative errno. */
typedef long guest_system_call_function(long number, const long arguments[6]);

/* It takes these numbers too. */
enum {
    GUEST_CALL_SERVE = 0x10000, /* ends the start; the argument is the function for guest_call */
    GUEST_CALL_ADOPT            /* the loader has mapped this address and length */
};

#endif
