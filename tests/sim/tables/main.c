/* Replicated tables over many seeds: world.h has what happens, judges.c what must hold. */
#include "world.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static tb_mode mode = TB_PRIMARY_EAGER;
static tw_world *world;

static const char *take(int letter, const char *value)
{
    static const char *const names[] = {"primary_eager", "primary_lazy", "any_eager", "any_lazy"};

    (void)letter;
    for (uint32_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strcmp(value, names[i]) == 0) {
            mode = (tb_mode)(TB_PRIMARY_EAGER + i);
            return tb_core_of(mode) == NULL ? "this mode has no core" : NULL;
        }
    }
    return "no mode";
}

static void run(uint64_t seed, FILE *trace, void *totals, seeds_outcome *outcome)
{
    memset(world, 0, sizeof *world);
    world->mode = mode;
    world->merge = mode == TB_ANY_LAZY ? (tb_merge)(TB_SIBLINGS + seed % 4) : TB_SIBLINGS;
    world->core = tb_core_of(mode);
    world->trace = trace;
    world->totals = totals;
    world->outcome = outcome;
    tw_run(world, seed);
}

static void add(void *sum, const void *one)
{
    uint64_t *to = sum;
    const uint64_t *from = one;

    for (size_t i = 0; i < sizeof(tw_totals) / sizeof *to; i++) {
        to[i] += from[i];
    }
}

static void print(const void *sum)
{
    const tw_totals *t = sum;

    printf("%" PRIu64 " events, %" PRIu64 " messages (%" PRIu64 " lost), %" PRIu64 " images, %" PRIu64
           " views, %" PRIu64 " of them failovers\n",
           t->events, t->messages, t->lost_messages, t->images, t->views, t->failovers);
    printf("%" PRIu64 " crashes, %" PRIu64 " pauses, %" PRIu64 " cuts, %" PRIu64 " lost disks\n", t->crashes, t->pauses,
           t->cuts, t->disks);
    printf("%" PRIu64 " operations, %" PRIu64 " asked again, %" PRIu64 " refused, %" PRIu64 " rolled back; %" PRIu64
           " told to be lost\n",
           t->ops, t->repeated, t->refused, t->rollbacks, t->told_lost);
    printf("%" PRIu64 " histories of a key, %" PRIu64 " without an order\n", t->histories, t->not_linear);
}

/* The search for an order must find that weak reads have none, or it finds nothing anywhere. */
static void judge(const void *sum, uint64_t seeds, seeds_outcome *outcome)
{
    const tw_totals *t = sum;

    if ((mode == TB_PRIMARY_LAZY || mode == TB_ANY_LAZY) && seeds >= 50 && t->not_linear == 0) {
        outcome->broken = "teeth";
        (void)snprintf(outcome->detail, sizeof outcome->detail, "a lazy table looks linearizable");
    }
}

/* A bug is looked for without options, so the mode can come from the environment, too. */
static void take_environment(void)
{
    const char *name = getenv("TABLES_MODE");

    if (name != NULL && take('m', name) != NULL) {
        (void)fprintf(stderr, "sim_tables: TABLES_MODE=%s: no such mode\n", name);
        exit(2);
    }
}

int main(int argc, char **argv)
{
    static const struct option options[] = {{"mode", required_argument, NULL, 'm'}, {NULL, 0, NULL, 0}};
    const char *name = strrchr(argv[0], '/'); /* test_tables_small has other limits */
    const seeds_kind kind = {
        .name = name == NULL ? argv[0] : name + 1,
        .help = "  --mode NAME  primary_eager, primary_lazy, any_eager, any_lazy\n",
        .options = options,
        .totals_bytes = sizeof(tw_totals),
        .take = take,
        .run = run,
        .add = add,
        .print = print,
        .judge = judge,
    };
    int status;

    take_environment();
    world = calloc(1, sizeof *world);
    if (world == NULL) {
        abort();
    }
    status = seeds_main(&kind, argc, argv);
    free(world);
    return status;
}
