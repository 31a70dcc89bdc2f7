/* The part of the control block that lists the System V objects which the tree uses. */
#ifndef CAIRN_IMAGE_IPC_TABLE_H
#define CAIRN_IMAGE_IPC_TABLE_H

#include <stdint.h>

typedef struct cairn_ipc_table {
    _Atomic uint32_t count;
} cairn_ipc_table;

#endif
