/* Choosing among the devices that one provider of libfabric lists. */
#ifndef CAIRN_FABRIC_DEVICE_H
#define CAIRN_FABRIC_DEVICE_H

#include <rdma/fabric.h>
#include <stddef.h>

#define DEVICES_MAX 64U

/* Fills `order` with the devices that this rank should try, its own first, and returns their
 * number. `interface` is NULL or the name of the only one that is allowed. */
size_t device_order(struct fi_info *list, const char *interface, struct fi_info *order[static DEVICES_MAX]);

#endif
