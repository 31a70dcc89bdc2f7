/* What `cairn check` and the programs that it launches (command/probe) agree on. */
#ifndef CAIRN_SITE_PROTOCOL_H
#define CAIRN_SITE_PROTOCOL_H

/* cairn-probe DIRECTORY MODES MEMORY SECONDS [FABRIC]
 *
 *   DIRECTORY  an empty one on DIR's file system, or PROBE_NO_DIRECTORY
 *   MODES      the set of cairn_probe_mode that is checked
 *   MEMORY     the bytes that the job saves on each host; 0: the host's limit
 *   SECONDS    how long to wait for something that should happen at once
 *   FABRIC     the path of cairn-fabric
 *
 * It prints lines of PROBE_PREFIX and a JSON object:
 *
 *   {"started": HOST, "rank": N, "results": []}  every rank, before MPI_Init
 *   {"step": TOPIC}                              this is tried next
 *   {"host": HOST, "results": [], "facts": {}}   what a host has found in a step
 *   {"silent": [RANK...]}                        these have not finished the step; nothing follows
 *   {"done": true} */
#define PROBE_PREFIX       "cairn-probe: "
#define PROBE_NO_DIRECTORY "none"

/* cairn-trial DIR [FILES [SECONDS]], and cairn-trial-plain, which knows nothing of Cairn. FILES
 * begins the paths of files that must roll back. It waits for snapshot 1, and then a rank kills
 * itself. Its messages go to standard error, which does not roll back. */
#define TRIAL_BEGAN    "cairn-trial: began"
#define TRIAL_FINISHED "cairn-trial: finished"
/* With SECONDS, the ranks then exchange messages in a ring until all go directly, or for that long.
 * Each prints TRIAL_FOUND and a JSON object:
 *
 *   host
 *   threads           what is wrong with a restored thread, or ""
 *   settings, others  the names of variables in which the rank differs from rank 0
 *   route             the cairn_route to the next rank
 *   device, pinned, pinned_limit, short_seconds, long_bytes_per_second
 *                     only with CAIRN_ROUTE_FABRIC; a limit of -1 is none */
#define TRIAL_FOUND "cairn-trial: found: "

#endif
