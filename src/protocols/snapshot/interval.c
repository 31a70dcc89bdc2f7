/* Daly's interval; see interval.h. Pure: no clock, no state. */
#include "protocols/snapshot/interval.h"

#include "foundation/base/duration.h"
#include "foundation/base/parse.h"

#include <math.h>
#include <string.h>

/* What is negative or no number counts as nothing. */
static double sane(double seconds)
{
    return seconds > 0.0 ? seconds : 0.0;
}

double cairn_interval_daly(double cost, double mtbf)
{
    cost = sane(cost);
    mtbf = sane(mtbf);
    if (cost == 0.0 || mtbf == 0.0) {
        return 0.0;
    }
    if (cost >= 2.0 * mtbf) {
        return mtbf;
    }
    if (isinf(mtbf)) {
        return INFINITY;
    }
    double ratio = cost / (2.0 * mtbf);

    return sqrt(2.0 * cost * mtbf) * (1.0 + sqrt(ratio) / 3.0 + ratio / 9.0) - cost;
}

double cairn_interval_floor(double cost, double share)
{
    cost = sane(cost);
    share = sane(share);
    if (cost == 0.0 || share >= 1.0) {
        return 0.0;
    }
    if (share == 0.0) {
        return INFINITY;
    }
    return cost * (1.0 - share) / share;
}

static cairn_interval_choice choose_by_cost(const cairn_interval_facts *facts)
{
    const bool is_given = facts->mtbf > 0.0;
    const double most = is_given ? facts->mtbf : CAIRN_MTBF_MAX;
    const double observed = sane(facts->seconds) / fmax(facts->failures, 1.0);
    const bool is_observed = facts->failures >= 2.0 && observed < most;
    const double mtbf = is_given && !is_observed ? most : fmin(observed, most);
    const double optimum = fmin(cairn_interval_daly(facts->cost, mtbf), CAIRN_MTBF_MAX);
    const double shortest = fmin(CAIRN_INTERVAL_SHORTEST, most);
    const double affordable = is_given || is_observed ? 0.0 : cairn_interval_floor(facts->cost, CAIRN_INTERVAL_SHARE);

    if (affordable > fmax(optimum, shortest)) {
        return (cairn_interval_choice){affordable, mtbf, CAIRN_INTERVAL_BY_SHARE};
    }
    return optimum > shortest ? (cairn_interval_choice){optimum, mtbf, CAIRN_INTERVAL_BY_OPTIMUM}
                              : (cairn_interval_choice){shortest, mtbf, CAIRN_INTERVAL_BY_SHORTEST};
}

cairn_interval_choice cairn_interval_choose(const cairn_interval_facts *facts)
{
    const cairn_interval_choice choice = choose_by_cost(facts);
    const double safe = CAIRN_INTERVAL_AT_RISK - (2.0 * sane(facts->cost));
    const double affordable = cairn_interval_floor(facts->cost, CAIRN_INTERVAL_SHARE_MAX);

    if (facts->mtbf > 0.0 || choice.seconds <= fmax(safe, affordable)) {
        return choice;
    }
    if (affordable > safe) {
        return (cairn_interval_choice){affordable, choice.mtbf, CAIRN_INTERVAL_BY_SHARE};
    }
    return (cairn_interval_choice){safe, choice.mtbf, CAIRN_INTERVAL_BY_RISK};
}

/* ---------------------------------------------------------------- as text */

static bool take_seconds(const char **at, double *seconds)
{
    return cairn_take_duration(at, seconds) && *seconds >= 0.0 && *seconds <= 1e9;
}

static bool take_shared(const char **at, cairn_intervals *out)
{
    out->shared_auto = cairn_take_text(at, "auto");
    out->shared = out->shared_auto ? CAIRN_INTERVAL_SHORTEST : -1.0;
    return out->shared_auto || cairn_take_text(at, "off") || take_seconds(at, &out->shared);
}

bool cairn_intervals_parse(const char *text, cairn_intervals *out)
{
    bool shared = false;

    *out = (cairn_intervals){.shared = -1.0, .local = -1.0, .memory = -1.0, .flush = -1.0};
    if (strchr(text, '=') == NULL) {
        return take_shared(&text, out) && *text == '\0';
    }
    do {
        bool good = false;

        if (cairn_take_text(&text, "shared=")) {
            good = !shared && take_shared(&text, out);
            shared = true;
        } else if (cairn_take_text(&text, "local=")) {
            good = out->local < 0.0 && take_seconds(&text, &out->local);
        } else if (cairn_take_text(&text, "memory=")) {
            good = out->memory < 0.0 && take_seconds(&text, &out->memory);
        } else if (cairn_take_text(&text, "flush=")) {
            good = out->flush < 0.0 && take_seconds(&text, &out->flush);
        }
        if (!good) {
            return false;
        }
    } while (cairn_take_text(&text, ","));
    if (out->flush < 0.0 && !shared) {
        out->shared_auto = true;
        out->shared = CAIRN_INTERVAL_SHORTEST;
    }
    return *text == '\0' && (out->flush < 0.0 || out->local >= 0.0);
}
