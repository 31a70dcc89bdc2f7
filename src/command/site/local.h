/* The probes that need no other host, write nothing and take a few milliseconds. `cairn check` runs
 * them on every host, and `cairn run` on its own. Each appends to `results` (result.h). */
#ifndef CAIRN_SITE_LOCAL_H
#define CAIRN_SITE_LOCAL_H

#include "command/site/result.h"

#include <stdint.h>

/* `lacking`: from cairn_features_lacking on this host. Only `modes` are judged. */
void cairn_probe_judge_kernel(json_t *results, uint32_t lacking, unsigned modes);
/* For bug reports: whether the host has each feature, by its name. */
json_t *cairn_probe_describe_features(uint32_t lacking);
/* Adds a result only if the host has RDMA devices, and too little memory may be locked for them. */
void cairn_probe_try_locked_memory(json_t *results);

/* `wanted`: what a job saves on this host, or 0 if that is unknown. Returns the host's limit. */
uint64_t cairn_probe_try_memory(json_t *results, uint64_t wanted);

/* `snapshot`: the size of one, or 0 if that is unknown. Returns the bytes that snapshots may take. */
uint64_t cairn_probe_try_space(json_t *results, const char *dir, uint64_t snapshot);

/* For bug reports: {"kernel", "machine", "libc"}. */
json_t *cairn_probe_describe_host(void);
/* The mount that holds a path, as {"path", "type", "source", "options"}, or JSON's null. Options
 * that may be credentials are left out. */
json_t *cairn_probe_describe_mount(const char *path);

#endif
