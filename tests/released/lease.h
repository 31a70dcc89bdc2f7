/* The name of a lease of version 1 (os/lock/lease.h). A run that is killed leaves it in DIR. */
#ifndef CAIRN_TESTS_RELEASED_LEASE_H
#define CAIRN_TESTS_RELEASED_LEASE_H

#define RELEASED_LEASE_1                                                                                               \
    "lease-1-c826755f374e2439-7-1-bcfa0a066b14b11e-11d9552b2b518f03-1b-4a2f-4a2e-effffffc-7353-5b0c41"

#endif
