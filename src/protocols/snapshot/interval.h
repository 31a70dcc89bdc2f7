/* How long to compute between two snapshots, as pure functions.
 *
 * Young, "A First Order Approximation to the Optimum Checkpoint Interval" (1974), and Daly, "A higher order
 * estimate of the optimum checkpoint interval for restart dumps" (2006), equation 37. Both weigh what snapshots
 * cost against what is computed again after a failure.
 *
 * cost    seconds that one snapshot takes (delta).
 * mtbf    mean time between failures of the whole job in seconds (M): of one node divided by how many nodes there are.
 * result  seconds of computing from the end of one snapshot to the begin of the next (tau); from begin to begin it is
 *         tau + cost. 0: as often as can be; INFINITY: never.
 *
 * A cost that is negative or no number counts as 0, so does such an mtbf; both give 0. */
#ifndef CAIRN_SNAPSHOT_INTERVAL_H
#define CAIRN_SNAPSHOT_INTERVAL_H

#include <stdbool.h>

/* sqrt(2 cost mtbf) (1 + 1/3 sqrt(cost / (2 mtbf)) + 1/9 (cost / (2 mtbf))) - cost, and mtbf when cost >= 2 mtbf. */
double cairn_interval_daly(double cost, double mtbf);

/* The shortest interval with which snapshots take at most `share` of the time, cost / (tau + cost) <= share.
 * share <= 0: INFINITY (if they cost anything); share >= 1: 0. */
double cairn_interval_floor(double cost, double share);

#define CAIRN_INTERVAL_SHORTEST  30.0    /* seconds */
#define CAIRN_INTERVAL_SHARE     0.005   /* of the time: half of the 1 % that a whole job may lose */
#define CAIRN_INTERVAL_AT_RISK   3600.0  /* the seconds of work that a failure may cost, */
#define CAIRN_INTERVAL_SHARE_MAX 0.05    /* unless snapshots would then take more of the time than this */
#define CAIRN_MTBF_MAX           86400.0 /* the most that is inferred from a run's experience */

typedef struct cairn_interval_facts {
    double cost;
    double mtbf;     /* as the user has given it; 0: not given */
    double seconds;  /* for which the run has computed, in all of its launches */
    double failures; /* in that time, without those that came within the shortest interval */
} cairn_interval_facts;

typedef enum cairn_interval_bound {
    CAIRN_INTERVAL_BY_OPTIMUM,
    CAIRN_INTERVAL_BY_SHORTEST,
    CAIRN_INTERVAL_BY_SHARE,
    CAIRN_INTERVAL_BY_RISK
} cairn_interval_bound;

typedef struct cairn_interval_choice {
    double seconds;
    double mtbf; /* that was assumed */
    cairn_interval_bound bound;
} cairn_interval_choice;

/* The default interval, `auto`: Daly's optimum, but at least CAIRN_INTERVAL_SHORTEST (or a given
 * mtbf that is shorter still).
 *
 * Unless it is given, the mtbf is the run's time divided by its failures. A run that has had none
 * has shown no more than its age. The rate of failures is known once it is given, or two have been
 * seen. Until then the optimum is a guess, and snapshots take at most CAIRN_INTERVAL_SHARE.
 *
 * Without a given mtbf, CAIRN_INTERVAL_AT_RISK limits all that. The work at risk reaches from one
 * snapshot's begin to the end of the next, so it is the interval and twice the cost. */
cairn_interval_choice cairn_interval_choose(const cairn_interval_facts *facts);

/* What CAIRN_INTERVAL and --interval say: seconds, "auto" or "off" for snapshots in DIR. Or a list
 * of levels, each once, separated by commas: shared=SECONDS|auto|off, local=SECONDS for those on
 * the hosts of their processes, memory=SECONDS for those in memory only, and with local,
 * flush=SECONDS for how often the newest local one is copied to DIR. A level that is not named is
 * off, except that shared is auto unless there is a flush. */
typedef struct cairn_intervals {
    double shared; /* < 0: off. With auto: CAIRN_INTERVAL_SHORTEST */
    bool shared_auto;
    double local, memory, flush; /* < 0: none */
} cairn_intervals;
bool cairn_intervals_parse(const char *text, cairn_intervals *out);

#endif
