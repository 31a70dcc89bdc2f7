/* Makes the provider under the endpoint as strict as a card: it asks for FI_MR_LOCAL and
 * FI_MR_ENDPOINT, and aborts the process if a descriptor is not that of an enabled region which
 * contains the buffer. Link with --wrap=dlsym. */
#ifndef CAIRN_TESTS_UNIT_ENDPOINT_STRICT_H
#define CAIRN_TESTS_UNIT_ENDPOINT_STRICT_H

#include <stdbool.h>
#include <stddef.h>

typedef struct strict_state {
    bool is_on; /* set it before the endpoint is opened */
    /* A buffer without a descriptor counts too, since a provider would register it by itself. */
    size_t registrations;
    size_t pinned; /* bytes */
} strict_state;

extern strict_state strict;

#endif
