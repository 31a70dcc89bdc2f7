/* The present allocation, as opposed to the earlier ones that a restored script remembers. Outside
 * a batch job, the hostfile of `cairn run` is the allocation. */
#ifndef CAIRN_SUPERVISOR_TRANSLATION_PRESENT_H
#define CAIRN_SUPERVISOR_TRANSLATION_PRESENT_H

#include "command/supervisor/launcher/allocation.h"
#include "foundation/base/string_list.h"

typedef struct cairn_present {
    cairn_allocation whole;    /* with the hosts that are lost; empty: only this host is known */
    bool is_allocated;         /* by a batch system */
    cairn_strings lost, hosts; /* `hosts` are those that are left */
    uint32_t slots;            /* of them */
    cairn_strings variables;   /* the job's, as if the allocation had only `hosts` */
    cairn_strings known;       /* the job's variables when the script started */
    cairn_strings renewals;    /* of other variables (rundir/steps/renewal.h) */
    /* The hosts of all allocations: first the one in which the script started, then the newest. */
    cairn_strings *earlier;
    uint32_t earlier_count;
    bool has_moved; /* Cairn's hostfile has a host that it did not have when the run began */
    bool is_short;  /* it has fewer hosts than a list that it has taken over */
    /* `lost` comes from trying each host, which overrules what other steps have noted. */
    bool are_hosts_tried;
} cairn_present;

/* Reads the allocation from this process's environment, or from `hostfile` unless that is NULL.
 * `dir` is the script's DIR, and `environment` the script's. Free it in any case. */
cairn_status cairn_present_open(cairn_present *present, const char *dir, const char *hostfile,
                                const cairn_strings *environment, cairn_error *error);
void cairn_present_free(cairn_present *present);
/* Reads which hosts other steps have lost, and with `asks_system` which have failed. Returns whether
 * any is new. */
bool cairn_present_find_lost(cairn_present *present, const char *dir, bool asks_system);
bool cairn_present_is_lost(const cairn_present *present, const char *name);
/* If the run has moved, the present hosts take the places of those that a launcher's options name.
 * Returns false without memory. */
bool cairn_present_take_over(cairn_present *present, const cairn_nodelist *named);
/* Whether a request that would have fitted when the script started may not fit now. */
bool cairn_present_is_smaller(const cairn_present *present);

/* The script's environment with the present allocation. Variables that the script has changed or
 * removed stay so, apart from the names of hosts in them. */
void cairn_present_environment(const cairn_present *present, const cairn_strings *of_script, cairn_strings *result);
/* The present name of a host, which is `name` unless that is known to be gone. */
const char *cairn_present_host(const cairn_present *present, const char *name);
/* Appends a text with the present names of its hosts. Lists such as n[1-4] are expanded. */
void cairn_present_rename(const cairn_present *present, const char *text, cairn_pack *result);
/* The slots of a host, or 0 if it is not in the allocation. */
uint32_t cairn_present_slots(const cairn_present *present, const char *name);

#endif
