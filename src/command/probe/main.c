#include "command/probe/probe.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/host/features.h"
#include "foundation/os/rank/launcher_numbers.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/preloads.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool read_arguments(probe *p, int argc, char **argv)
{
    if (argc != 5 && argc != 6) {
        return false;
    }
    p->dir = strcmp(argv[1], PROBE_NO_DIRECTORY) != 0 ? argv[1] : NULL;
    return cairn_parse_u32(argv[2], 1, SITE_ALL_MODES, &p->modes) &&
           cairn_parse_u64(argv[3], 0, INT64_MAX, &p->wanted) && cairn_parse_real(argv[4], 0, 1e9, &p->timeout);
}

/* Leaves the lowest rank of each host in p->hosts. Returns whether this is one of them. */
static bool choose_ranks(probe *p)
{
    char place[24];

    (void)snprintf(place, sizeof place, "%" PRIx64, cairn_place_host());
    json_t *const places = probe_exchange(p, json_string(place));
    json_t *const seen = json_object();
    bool is_chosen = false;

    if (!CAIRN_RESIZE(p->ranks, (size_t)p->count)) {
        (void)MPI_Abort(MPI_COMM_WORLD, CAIRN_EXIT_FAILURE);
        return false;
    }
    for (int rank = 0; rank < p->count; rank++) {
        const char *const other = json_string_value(json_array_get(places, (size_t)rank));

        if (json_object_get(seen, other) == NULL) {
            p->ranks[json_object_size(seen)] = rank;
            (void)json_object_set_new(seen, other, json_true());
            is_chosen = is_chosen || rank == p->self;
        }
    }
    json_decref(seen);
    json_decref(places);
    (void)MPI_Comm_split(MPI_COMM_WORLD, is_chosen ? 0 : MPI_UNDEFINED, 0, &p->hosts);
    if (is_chosen) {
        (void)MPI_Comm_rank(p->hosts, &p->self);
        (void)MPI_Comm_size(p->hosts, &p->count);
    }
    return is_chosen;
}

/* With another MPI's launcher, each rank takes itself for the only one. */
static bool probe_mpi(probe *p)
{
    const int launched = (int)cairn_config_number(CONFIG_RANKS, 1);
    char version[MPI_MAX_LIBRARY_VERSION_STRING] = "";
    int length = 0;
    int ranks = 0;

    (void)MPI_Comm_size(MPI_COMM_WORLD, &ranks);
    (void)MPI_Get_library_version(version, &length);
    version[strcspn(version, ",\n")] = '\0';
    if (ranks < launched) {
        SITE_ADD_IMPOSSIBLE(p->results, "mpi", "use the launcher of the Open MPI that Cairn was built with",
                            "%d ranks were launched, but %s has joined only %d", launched, version, ranks);
    } else {
        SITE_ADD_OK(p->results, "mpi", "%s%s", version,
                    p->count > 1 ? " carries messages between the hosts" : " starts");
    }
    (void)json_object_update_new(p->facts, cairn_probe_describe_host());
    (void)json_object_set_new(p->facts, "mpi", cairn_probe_string(version));
    return probe_agree(p, ranks >= launched);
}

static void probe_host(probe *p)
{
    probe_step(p, "memory");
    const uint64_t limit = cairn_probe_try_memory(p->results, p->wanted);

    (void)json_object_set_new(p->facts, "memory_limit", json_integer((json_int_t)limit));
    (void)probe_agree(p, true);

    probe_step(p, "kernel");
    cairn_probe_judge_kernel(p->results, p->lacking, p->modes);
    (void)json_object_set_new(p->facts, "features", cairn_probe_describe_features(p->lacking));
    (void)probe_agree(p, true);
}

static void take_steps(probe *p)
{
    if (!probe_mpi(p)) {
        return;
    }
    probe_host(p);
    probe_processors(p);
    probe_devices(p);
    probe_ports(p);
    if (p->dir != NULL && probe_directory(p)) {
        probe_visibility(p);
        probe_lock(p);
        probe_space_and_speed(p);
    }
}

/* It includes what may keep MPI_Init from returning. */
static void announce(probe *p)
{
    const uint32_t rank = cairn_launcher_numbers_read().rank;
    json_t *const results = json_array();

    cairn_probe_try_locked_memory(results);
    probe_print(json_pack("{s:o, s:I, s:o}", "started", cairn_probe_string(cairn_host_name(p->name)), "rank",
                          (json_int_t)rank, "results", results));
}

CAIRN_SHEDS_PRELOADS;

int main(int argc, char **argv)
{
    probe p = {.hosts = MPI_COMM_WORLD};
    int threads = 0;

    if (!read_arguments(&p, argc, argv)) {
        (void)fputs(PROBE_PREFIX "only `cairn check` starts this program\n", stderr);
        return CAIRN_EXIT_JOB_USAGE;
    }
    announce(&p);
    p.lacking = cairn_features_lacking(); /* it forks, which some networks forbid after MPI_Init */
    if (argc == 6) {
        probe_find_libfabric(&p, argv[5]);
    }
    (void)MPI_Init_thread(&argc, &argv, MPI_THREAD_FUNNELED, &threads);
    (void)MPI_Comm_rank(MPI_COMM_WORLD, &p.self);
    (void)MPI_Comm_size(MPI_COMM_WORLD, &p.count);
    p.results = json_array();
    p.facts = json_object();
    if (choose_ranks(&p)) {
        take_steps(&p);
        if (p.self == 0) {
            probe_print(json_pack("{s:b}", "done", true));
        }
        (void)MPI_Comm_free(&p.hosts);
    }
    json_decref(p.results);
    json_decref(p.facts);
    free(p.ranks);
    (void)MPI_Finalize();
    return CAIRN_EXIT_OK;
}
