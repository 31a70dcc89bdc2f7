/* Runs the scenarios of a range of seeds, and prints a line for each. progress.h has the method.
 *
 * Built as it is, the program knows nothing of Cairn. With SAFE_POINTS it is for libcairnmpi, and
 * has a safe point before each scenario. */
#include "progress.h"

#include <getopt.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#ifdef SAFE_POINTS
#include <cairn/mpi.h>
#endif

enum { STATUS_USAGE = 3, DESCRIPTION_BYTES = 600 };

static const char usage[] = "usage: progress [OPTION...] FIRST-SEED LAST-SEED\n"
                            "The seeds must be of one hundred. Seeds 0 to 99 need 4 ranks, and the\n"
                            "following hundreds need 5, 6, 3, 4 and so on.\n"
                            "  --describe          print the scenarios, and run nothing\n"
                            "  --threads           give the subject a second thread\n"
                            "  --watchdog SECONDS  end the job if a scenario takes so long (default 60)\n"
                            "  --give-up MS        let a late rank report a hang after so long, and go on\n"
                            "  --while FILE        repeat the seeds as long as the file exists\n";

static struct {
    bool describes;
    bool has_threads;
    int watchdog_seconds;
    const char *repeat_file;
    int first, last;
} options = {.watchdog_seconds = 60};

/* This is all the state that outlives a scenario. */
static struct {
    int32_t seed;
    int32_t steps;
} position;

int world_rank;

static _Noreturn void refuse(void)
{
    (void)fputs(usage, stderr);
    exit(STATUS_USAGE);
}

static int parse_number(const char *text)
{
    char *end;
    const long number = strtol(text, &end, 10);

    if (end == text || *end != '\0' || number < 0 || number >= INT_MAX) {
        refuse();
    }
    return (int)number;
}

static void parse_options(int argc, char **argv)
{
    static const struct option known[] = {
        {"describe", no_argument, NULL, 'd'},       {"threads", no_argument, NULL, 't'},
        {"watchdog", required_argument, NULL, 'w'}, {"give-up", required_argument, NULL, 'g'},
        {"while", required_argument, NULL, 'r'},    {0},
    };
    int letter;

    while ((letter = getopt_long(argc, argv, "", known, NULL)) != -1) {
        switch (letter) {
        case 'd':
            options.describes = true;
            break;
        case 't':
            options.has_threads = true;
            break;
        case 'w':
            options.watchdog_seconds = parse_number(optarg);
            break;
        case 'g':
            late_set_limit(parse_number(optarg));
            break;
        case 'r':
            options.repeat_file = optarg;
            break;
        default:
            refuse();
        }
    }
    if (argc - optind != 2) {
        refuse();
    }
    options.first = parse_number(argv[optind]);
    options.last = parse_number(argv[optind + 1]);
    if (options.first > options.last) {
        refuse();
    }
}

static void describe_all(void)
{
    char text[DESCRIPTION_BYTES];

    for (int seed = options.first; seed <= options.last; seed++) {
        const scenario s = scenario_draw(seed, options.has_threads);

        scenario_describe(&s, text, sizeof text);
        printf("%d %s\n", seed, text);
    }
}

static void join_job(void)
{
    const int wanted = options.has_threads ? MPI_THREAD_MULTIPLE : MPI_THREAD_SINGLE;
    int provided, ranks;

    MPI_Init_thread(NULL, NULL, wanted, &provided);
    MPI_Comm_rank(MPI_COMM_WORLD, &world_rank);
    MPI_Comm_size(MPI_COMM_WORLD, &ranks);
    if (ranks != scenario_ranks(options.first) || options.first / BATCH != options.last / BATCH) {
        refuse();
    }
    require(provided >= wanted, "the MPI has no threads");
    data_init();
}

/* The sum also keeps the messages of one scenario apart from those of the next. After MPI_Finalize
 * there can be none, so that digest is the subject's alone. */
static void run_seed(int seed)
{
    const scenario s = scenario_draw(seed, options.has_threads);
    const bool is_last = scenario_finalizes(seed);

    verdict_watch(&s, options.watchdog_seconds);
    uint64_t digest = play(&s);

    verdict_stage("has finished");
    if (!is_last) {
        MPI_Allreduce(MPI_IN_PLACE, &digest, 1, MPI_UINT64_T, MPI_SUM, MPI_COMM_WORLD);
    }
    if (world_rank == (is_last ? s.subject : 0)) {
        verdict_ok(digest);
    }
}

static int seed_after(int seed)
{
    const bool ends_round = seed == options.last || scenario_finalizes(seed + 1);

    if (options.repeat_file == NULL || !ends_round || scenario_finalizes(seed)) {
        return seed + 1;
    }
    int repeats = access(options.repeat_file, F_OK) == 0;

    MPI_Bcast(&repeats, 1, MPI_INT, 0, MPI_COMM_WORLD);
    return repeats ? options.first : seed + 1;
}

int main(int argc, char **argv)
{
    parse_options(argc, argv);
    if (options.describes) {
        describe_all();
        return 0;
    }
    join_job();
    position.seed = options.first;
#ifdef SAFE_POINTS
    cairn_process *process = cairn_mpi_process();

    cairn_mpi_check(cairn_protect_replicated(process, "seed", CAIRN_I32, 0, NULL, &position.seed, NULL));
    cairn_mpi_check(cairn_protect_replicated(process, "steps", CAIRN_I32, 0, NULL, &position.steps, NULL));
    cairn_mpi_check(cairn_mpi_restore(process, NULL));
#endif
    for (; position.seed <= options.last; position.steps++) {
#ifdef SAFE_POINTS
        cairn_mpi_check(cairn_safepoint(process, (uint64_t)position.steps));
#endif
        run_seed(position.seed);
        position.seed = seed_after(position.seed);
    }
    if (!scenario_finalizes(options.last)) {
        MPI_Finalize();
    }
    return 0;
}
