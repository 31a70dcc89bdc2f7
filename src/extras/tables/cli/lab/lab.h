/* cairn lab partition: a network partition in a running job, and what clients on each side can do. */
#ifndef CAIRN_CLI_LAB_H
#define CAIRN_CLI_LAB_H

#include "foundation/os/child.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"

#include <stdatomic.h>
#include <stdio.h>

#define LAB_RANKS  9
#define LAB_SIDES  4
#define LAB_ALL    LAB_SIDES /* as a side: the whole job */
#define LAB_WRITES 4096      /* of one client */

/* The job's store counts as a table. In LAB_LAZY_ANY the first write of each side is to the same key. */
enum { LAB_EAGER_PRIMARY, LAB_LAZY_PRIMARY, LAB_EAGER_ANY, LAB_LAZY_ANY, LAB_STORE, LAB_TABLES };
/* Each table has a client of each kind on each side. */
enum { LAB_WRITE, LAB_STRONG, LAB_SESSION, LAB_WEAK, LAB_KINDS };

extern const char *const lab_names[LAB_STORE], *const lab_titles[LAB_TABLES], *const lab_kinds[LAB_KINDS];

typedef struct lab_plan {
    unsigned side_of[LAB_RANKS], ranks, sides;
    bool one_way; /* packets still pass from the first side to the second */
    double seconds;
    uint32_t keys;              /* further keys that each side writes to LAB_LAZY_ANY */
    const char *dir;            /* of the job */
    const char *cut, *heal;     /* the user's commands; NULL: hosts are simulated */
    const char *via[LAB_SIDES]; /* prefixes of the clients' commands */
    unsigned via_count;
    bool json;
    char self[CAIRN_PATH_BYTES];    /* this program */
    char scratch[CAIRN_PATH_BYTES]; /* a temporary directory */
    pid_t hosts[LAB_RANKS];         /* the first process of each simulated host */
} lab_plan;

/* The requests of one client. Times are seconds after the partition began. */
typedef struct lab_cell {
    uint32_t done, refused;
    double first_done, last_done, first_refused, last_refused;
    double age; /* of the oldest result that was read */
    bool acknowledged[LAB_WRITES];
} lab_cell;

/* Shared with the clients' processes. */
typedef struct lab_result {
    atomic_bool stop;
    double cut_at, seconds; /* of the partition */
    lab_cell cells[LAB_TABLES][LAB_SIDES][LAB_KINDS];
    atomic_uint keys;               /* acknowledged, of --keys */
    double equal_after[LAB_TABLES]; /* seconds from healing to convergence; negative: never */
    uint32_t written[LAB_TABLES], missing[LAB_TABLES], reported[LAB_TABLES];
    uint32_t siblings; /* of the key that all sides wrote */
} lab_result;

/* --- hosts.c --- */

/* Simulates hosts, starts a job on them, and returns the exit status of `drill`. Nothing is left of
 * them, whatever happens. */
int lab_on_hosts(lab_plan *plan, int (*drill)(lab_plan *plan));
/* Starts a process that removes the directory when this one and its children have ended in any way. */
bool lab_leave_sweeper(const char *scratch);
void lab_sweep(const char *scratch);
/* Links the sockets of each side into a directory, so that its clients reach no other rank. */
bool lab_link_sides(const lab_plan *plan);
bool lab_cut(const lab_plan *plan);
bool lab_heal(const lab_plan *plan);

/* --- clients.c --- */

const char *lab_side_dir(char path[CAIRN_PATH_BYTES], const lab_plan *plan, unsigned side);
/* Runs `cairn kv` on a side, and returns its exit status. *output (may be NULL) gets both of its
 * streams, or NULL, in place of what it pointed to, which is freed. */
int lab_kv(const lab_plan *plan, unsigned side, char **output, const char *const *arguments);
const char *lab_key(char key[32], unsigned table, unsigned side, uint32_t number); /* of a client's write */
bool lab_prepare(const lab_plan *plan); /* creates the tables, with one key */
void lab_clean(const lab_plan *plan);
bool lab_start_clients(const lab_plan *plan, lab_result *result); /* they run until result->stop */
void lab_wait_for_clients(void);

/* --- results.c --- */

/* Waits until the replicas of each table are equal, for a limited time, and sets `equal_after`. */
void lab_await_convergence(const lab_plan *plan, double healed_at, double equal_after[LAB_TABLES]);
/* After the clients have ended: counts the losses, prints the results, and returns the exit status. */
int lab_evaluate(const lab_plan *plan, lab_result *result);
/* Returns a table that the majority has not written to during the partition, or LAB_TABLES. */
unsigned lab_stalled(const lab_plan *plan, const lab_result *result);

#endif
