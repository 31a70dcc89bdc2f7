/* The fast network cards and the GPUs of this host, as sysfs lists them. No device is opened. As
 * for libibverbs, the variable SYSFS_PATH names another directory in place of /sys. */
#ifndef CAIRN_OS_HOST_DEVICES_H
#define CAIRN_OS_HOST_DEVICES_H

#include <stdbool.h>
#include <stdint.h>

#define CAIRN_CARDS_MAX       64U
#define CAIRN_CARD_NAME_BYTES 64U

/* The fastest first. InfiniBand and RoCE are CAIRN_CARD_VERBS. */
typedef enum cairn_card_kind {
    CAIRN_CARD_SLINGSHOT,
    CAIRN_CARD_EFA,
    CAIRN_CARD_OMNI_PATH,
    CAIRN_CARD_VERBS,
    CAIRN_CARD_KINDS
} cairn_card_kind;

typedef struct cairn_card {
    char name[CAIRN_CARD_NAME_BYTES];
    cairn_card_kind kind;
    const char *network; /* its name for people, such as "InfiniBand" */
    bool is_near;        /* to a processor on which the caller may run; true if that is unknown */
} cairn_card;

typedef struct cairn_cards {
    uint32_t count;
    cairn_card items[CAIRN_CARDS_MAX];
} cairn_cards;

/* Finds the cards that have a port which is up. */
void cairn_cards_find(cairn_cards *cards);

/* Counts the GPUs that have a driver for computing. Sets *vendor if there are any. */
uint32_t cairn_gpus_count(const char **vendor);

#endif
