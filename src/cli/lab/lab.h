/* cairn lab partition: a cut through a running job, and what clients on each side can do then. */
#ifndef CAIRN_CLI_LAB_H
#define CAIRN_CLI_LAB_H

#include "os/child.h"
#include "os/path.h"
#include "os/time.h"

#include <stdatomic.h>
#include <stdio.h>

#define LAB_PROCESSES 9
#define LAB_SIDES     4
#define LAB_ALL       LAB_SIDES /* a side: the whole job */
#define LAB_TABLES    5         /* the store of the job is the last one */
#define LAB_STORE     (LAB_TABLES - 1)
#define LAB_MERGED    3    /* lazy, any: the first write of each side is to the same key */
#define LAB_WRITES    4096 /* of one client */

typedef struct lab_plan {
    unsigned side_of[LAB_PROCESSES], processes, sides;
    bool one_way; /* the first side hears nothing of the second one, which hears it */
    double seconds;
    uint32_t keys;              /* that each side writes to the lazy table of any copy, besides */
    const char *dir;            /* of the job */
    const char *cut, *heal;     /* commands of the user; NULL: hosts are made */
    const char *via[LAB_SIDES]; /* before the clients of a side, to run them there */
    unsigned via_count;
    bool json;
    bool absent[LAB_TABLES];        /* the job is of a version without this mode */
    char self[CAIRN_PATH_BYTES];    /* this program */
    char scratch[CAIRN_PATH_BYTES]; /* for files of the drill */
    pid_t hosts[LAB_PROCESSES];     /* their first processes; 0: not made here */
} lab_plan;

typedef enum lab_what { LAB_WRITE, LAB_STRONG, LAB_SESSION, LAB_WEAK, LAB_WHATS } lab_what;

/* What became of one client's requests. Times are seconds after the cut. */
typedef struct lab_cell {
    uint32_t done, refused;
    double first_done, last_done, first_refused, last_refused;
    double age; /* of the oldest that was read */
    bool acknowledged[LAB_WRITES];
} lab_cell;

typedef struct lab_result {
    atomic_bool stop;
    double cut_at, seconds; /* of the cut */
    lab_cell cells[LAB_TABLES][LAB_SIDES][LAB_WHATS];
    /* After the healing. */
    double equal_after[LAB_TABLES]; /* seconds; below 0: they never were */
    uint32_t written[LAB_TABLES], missing[LAB_TABLES], reported[LAB_TABLES];
    uint32_t siblings; /* of a key that all sides wrote */
    atomic_uint keys[LAB_SIDES];
} lab_result;

extern const char *const lab_names[LAB_TABLES], *const lab_titles[LAB_TABLES];

/* hosts.c: make hosts and a job on them, and call the drill there. Whatever happens, nothing is
 * left of them. Returns its exit status. */
int lab_on_hosts(lab_plan *plan, int (*drill)(lab_plan *plan));
/* A process that removes the directory when this one and its children have ended in any way. */
bool lab_leave_sweeper(const char *scratch);
void lab_sweep(const char *scratch);
/* The sockets of each side in a directory of their own, so that its clients reach no other rank. */
bool lab_link_sides(const lab_plan *plan);
const char *lab_side_dir(char path[CAIRN_PATH_BYTES], const lab_plan *plan, unsigned side);
bool lab_cut(const lab_plan *plan);
bool lab_heal(const lab_plan *plan);

/* clients.c: `cairn kv ARGUMENTS` on a side; *output: what it printed, both streams, to free(); may
 * be NULL. The exit status. */
int lab_kv(const lab_plan *plan, unsigned side, char **output, const char *const *arguments);
bool lab_prepare(lab_plan *plan);                                 /* tables, with a key */
void lab_clean(const lab_plan *plan);                             /* and deletes them */
bool lab_start_clients(const lab_plan *plan, lab_result *result); /* until result->stop */
void lab_wait_for_clients(void);

/* keys.c: writes plan->keys keys to the table LAB_MERGED on a side, many at once, until result->stop. */
void lab_write_keys(const lab_plan *plan, lab_result *result, unsigned side);

/* after.c */
/* At once after the healing, while the clients may still wait for their last answers. */
void lab_time_healing(const lab_plan *plan, lab_result *result);
void lab_count_losses(const lab_plan *plan, lab_result *result);
bool lab_guarantees_held(const lab_result *result); /* false: a mode has violated its guarantee */
/* A table that the side with the majority has not written to during the cut; LAB_TABLES: none. */
unsigned lab_stalled(const lab_plan *plan, const lab_result *result);
int lab_print(const lab_plan *plan, const lab_result *result);

#endif
