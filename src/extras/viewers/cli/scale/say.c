/* What a sweep has shown: for people, and as JSON. */
#include "command/cli/common.h"
#include "extras/viewers/cli/scale/scale.h"

#include <math.h>

#define SMALL 0.05 /* of the time: no cause to speak of */
#define VAGUE 0.5  /* an interval of a share that says nothing */

/* ---------------------------------------------------------------- what limits it */

/* The time that processes waited, in all, and how much of it comes of what. */
static const char *cause_of(const scale_sweep *sweep, const scale_point *p)
{
    const cairn_limits *l = &p->limits;
    double count = l->processes;
    double waited = count * (l->seconds - l->busy);
    double serial = (count - 1) * l->alone;
    double unequal = count * (l->busiest - l->busy);
    const cairn_limits *one = &sweep->points[0].limits;
    double grows = sweep->options->weak ? 1 : count;

    if (waited < SMALL * count * l->seconds) {
        bool more = sweep->points[0].traced && one->processes == 1 && l->busy * grows > (1 + 2 * SMALL) * one->busy;

        return more ? "more work: in all the processes compute longer than one does alone"
                    : "nothing: they hardly wait";
    }
    if (serial > waited / 2) {
        return "a serial part: one process works while all others wait";
    }
    return unequal > waited / 2 ? "unequal work: some processes have more to do than others"
                                : "messages: the processes wait for each other's";
}

static const scale_point *last_traced(const scale_sweep *sweep)
{
    const scale_point *last = NULL;

    for (uint32_t i = 0; i < sweep->options->count; i++) {
        const scale_point *p = &sweep->points[i];

        last = p->traced && p->limits.processes > 1 && (last == NULL || !scale_shares_cores(p)) ? p : last;
    }
    return last;
}

static double waiting(const cairn_limits *l)
{
    return 1 - l->busy / l->seconds;
}

static double unequal(const cairn_limits *l)
{
    return l->busiest > 0 ? 1 - l->busy / l->busiest : 0;
}

/* ---------------------------------------------------------------- the table */

static void print_share(const char *name, const scale_share *share)
{
    printf("%s: %.1f %% ", name, 100 * share->value);
    if (isfinite(share->low)) {
        printf("(95 %%: %.1f to %.1f) ", 100 * share->low, 100 * share->high);
    }
}

/* A dash stands for an unknown value. */
static void print_number(int width, int decimals, double value)
{
    if (isfinite(value)) {
        printf(" %*.*f", width, decimals, value);
    } else {
        printf(" %*s", width, "-");
    }
}

static double sequential_median(const scale_point *p)
{
    const scale_times *times = p->times.processes == 1 ? &p->times : &p->sequential;

    return times->count > 0 ? scale_median(times) : NAN;
}

static void print_weak_columns(const scale_point *p)
{
    printf(" %21.0f %%", 100 * p->efficiency);
    print_number(8, 3, sequential_median(p));
    print_number(15, 2, p->speedup.value);
}

static void print_strong_columns(const scale_point *p)
{
    scale_share e = scale_karp_flatt_of(p->speedup, p->times.processes);
    char range[40] = "";

    print_number(8, 2, p->speedup.value);
    if (isfinite(p->efficiency)) {
        printf(" %5.0f %%", 100 * p->efficiency);
    } else {
        printf(" %7s", "-");
    }
    if (isfinite(e.low)) {
        (void)snprintf(range, sizeof range, "%.3f to %.3f", e.low, e.high);
    }
    print_number(7, 3, e.value);
    printf(" %16s", range);
}

static void print_point(const scale_sweep *sweep, const scale_point *p)
{
    printf("%8u%c %9.3f", p->times.processes, scale_shares_cores(p) ? '*' : ' ', scale_median(&p->times));
    if (sweep->options->weak) {
        print_weak_columns(p);
    } else {
        print_strong_columns(p);
    }
    if (p->traced) {
        printf(" %4.0f %% %5.0f %% %4.0f %%", 100 * waiting(&p->limits), 100 * unequal(&p->limits),
               100 * scale_alone(p));
    }
    (void)putchar('\n');
}

static void print_laws(const scale_sweep *sweep)
{
    const scale_share *serial = &sweep->fit.serial;

    if (serial->high - serial->low > VAGUE) {
        printf("Equal runs took too different times to tell a serial share: it is between %.0f and %.0f %%.\n"
               "A quiet machine, longer runs or a higher --repeat help\n",
               100 * serial->low, 100 * serial->high);
        return;
    }
    uint32_t most = sweep->fitted_most;

    if (serial->value > 1) {
        printf("%s: more processes are slower than one, which no serial share explains: the job costs more than it "
               "saves\n",
               sweep->options->weak ? "Gustafson" : "Amdahl");
        return;
    }
    if (sweep->options->weak) {
        print_share("Gustafson", serial);
        printf("of the time is serial: %u processes do %.2f times the work of one\n", most,
               scale_gustafson(serial->value, most));
        if (sweep->from_trace) {
            printf("That is estimated from the trace (`alone`), since no grown problem ran on one process\n");
        }
        return;
    }
    print_share("Amdahl", serial);
    printf("of the work is serial");
    if (serial->value > 0) {
        printf(": at most %.4g times as fast", 1 / serial->value);
    }
    printf("\nGustafson: if the problem grew with them, %u processes would do %.2f times the work\n", most,
           scale_gustafson(serial->value, most));
}

void scale_print(const scale_sweep *sweep)
{
    const scale_point *limited = last_traced(sweep);
    bool shares = false;

    printf("processes   seconds %s%s\n",
           sweep->options->weak ? "weak-scaling efficiency   on one scaled speed-up"
                                : "speed-up effic. Karp-Flatt              ",
           limited != NULL ? " waits unequal alone" : "");
    for (uint32_t i = 0; i < sweep->options->count; i++) {
        print_point(sweep, &sweep->points[i]);
        shares = shares || scale_shares_cores(&sweep->points[i]);
    }
    if (shares) {
        printf("* more processes than cores (%u): what is measured is how they share them. Not in the fits\n",
               sweep->points[0].cores);
    }
    if (sweep->points[0].whole) {
        printf("The times include the launch, since the program runs without Cairn\n");
    }
    if (sweep->has_fit) {
        print_laws(sweep);
        if (!sweep->options->weak && sweep->points[0].times.processes != 1) {
            printf("The time of one process was not measured: by the fit it is %.3f s\n", sweep->one);
        }
    } else if (sweep->options->weak && sweep->fitted_count > 1) {
        printf("Gustafson: the serial share is unknown: it needs a trace, or a grown problem run on one process\n");
    }
    if (limited != NULL) {
        printf("What limits it on %u processes: %s\n", limited->times.processes, cause_of(sweep, limited));
    }
}

/* ---------------------------------------------------------------- JSON */

static json_t *real(double value)
{
    return isfinite(value) ? json_real(value) : json_null();
}

static json_t *share_json(const scale_share *share)
{
    return json_pack("{s:o, s:o, s:o}", "value", real(share->value), "low", real(share->low), "high",
                     real(share->high));
}

static json_t *point_json(const scale_sweep *sweep, const scale_point *p)
{
    json_t *seconds = json_array();
    scale_share e = scale_karp_flatt_of(p->speedup, p->times.processes);
    bool weak = sweep->options->weak;

    for (uint32_t i = 0; i < p->times.count; i++) {
        (void)json_array_append_new(seconds, json_real(p->times.seconds[i]));
    }
    return json_pack("{s:i, s:b, s:o, s:f, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "processes",
                     (int)p->times.processes, "shares_cores", scale_shares_cores(p), "seconds", seconds, "median",
                     scale_median(&p->times), "speedup", real(p->speedup.value), "efficiency", real(p->efficiency),
                     "weak_efficiency", real(weak ? p->efficiency : NAN), "sequential",
                     real(weak ? sequential_median(p) : NAN), "karp_flatt", share_json(&e), "messages",
                     p->messages < 0 ? json_null() : json_integer((json_int_t)p->messages), "bytes",
                     p->bytes < 0 ? json_null() : json_integer((json_int_t)p->bytes), "waiting",
                     real(p->traced ? waiting(&p->limits) : NAN), "unequal",
                     real(p->traced ? unequal(&p->limits) : NAN), "alone", real(p->traced ? scale_alone(p) : NAN));
}

int scale_print_json(const scale_sweep *sweep)
{
    const scale_point *limited = last_traced(sweep);
    json_t *points = json_array();

    for (uint32_t i = 0; i < sweep->options->count; i++) {
        (void)json_array_append_new(points, point_json(sweep, &sweep->points[i]));
    }
    json_t *all =
        json_pack("{s:s, s:b, s:b, s:o, s:o, s:o, s:o}", "law", sweep->options->weak ? "gustafson" : "amdahl", "weak",
                  sweep->options->weak, "with_launch", sweep->points[0].whole, "points", points, "serial",
                  sweep->has_fit ? share_json(&sweep->fit.serial) : json_null(), "one", real(sweep->one), "limit",
                  limited == NULL ? json_null() : json_string(cause_of(sweep, limited)));
    return cairn_cli_print_json("scale", all);
}
