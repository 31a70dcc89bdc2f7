/* Choosing among the providers and devices of libfabric, once endpoint_load (serve.h) has loaded
 * it. */
#ifndef CAIRN_FABRIC_PROVIDER_H
#define CAIRN_FABRIC_PROVIDER_H

#include <cairn/status.h>
#include <rdma/fabric.h>
#include <stdbool.h>
#include <stdint.h>

/* Opens an endpoint on `fabric`, which it owns from then on, also if it fails. */
typedef cairn_status provider_attempt(struct fid_fabric *fabric, struct fi_info *info, cairn_error *error);

/* Calls `attempt` for each suitable provider, the fastest first, until it succeeds. */
cairn_status provider_choose(uint32_t ranks, provider_attempt *attempt, cairn_error *error);

/* Whether the result of a call of libfabric is a failure, which `error` then describes. */
bool provider_failed(long result, const char *call, cairn_error *error);

#endif
