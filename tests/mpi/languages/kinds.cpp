/* cairn.hpp with state of every kind. Without an argument, or with "loop" for recovery in place,
 * all of it changes in each step and enters the result. "first" stops itself, "second" continues
 * that on any number of ranks, "wider" has another shape, and "mistakes" checks errors. */
#include <cairn/cairn.hpp>
#include <cstdio>
#include <list>
#include <map>
#include <mpi.h>
#include <numeric>
#include <random>

namespace
{

struct particle {
    double x[3];
    long id;
};

int rank, ranks;
cairn::state outlives_mpi;

void check(bool holds, const std::string &what)
{
    if (!holds) {
        std::printf("wrong: %s\n", what.c_str());
    }
}

template <class Function> void refused(cairn_status status, const std::string &why, Function function)
{
    try {
        function();
        check(false, "accepted: " + why);
    } catch (const cairn::error &e) {
        check(e.status() == status && std::string(e.what()).find(why) != std::string::npos, why + ": " + e.what());
    }
}

void every_kind(bool in_place)
{
    const int steps = 100;
    static int step;
    long total = 0;
    short grid[2][3] = {};
    std::array<std::complex<float>, 2> waves = {};
    particle one = {};
    std::string log;
    std::mt19937 engine(static_cast<unsigned>(rank));
    std::vector<double> u(10, 1), v(3), shrinks(90, 2), extra;
    std::vector<particle> particles;
    std::vector<bool> flags;
    std::map<std::string, std::vector<int>> tables;
    std::list<long> queue;
    std::unique_ptr<int[]> raw(new int[6]());
    cairn::state state, temporary;

    outlives_mpi.protect_replicated("step", step);
    state.protect_replicated("total", total);
    state.protect_replicated("log", log);
    state.protect("grid", grid);
    state.protect("waves", waves);
    state.protect("one", one);
    state.protect("engine", engine);
    state.protect("u", u);
    state.protect("v", v);
    state.protect("shrinks", shrinks);
    state.protect("particles", particles);
    state.protect("flags", flags);
    state.protect("tables", tables);
    state.protect("raw", raw.get(), {2, 3});
    state.protect_callbacks(
        "queue", [&](cairn::writer &out) { out.write(queue); }, [&](cairn::reader &in) { in.read(queue); });
    cairn::on_restore([&] { /* `extra` is added before the snapshot, and dropped before the kill */
                            temporary.clear();
                            if (cairn::is_stored("extra")) {
                                temporary.protect("extra", extra);
                            }
    });
    const auto run = [&] {
        check(cairn::restored() == (step > 0), "restored");
        for (; step < steps; step++) {
            cairn::safepoint(step);
            cairn::progress(step, steps);
            if (step == 20 && rank == 0 && std::getenv("CAIRN_DIR") != nullptr) {
                cairn::snapshot();
            }
            if (step == 3) {
                temporary.protect("extra", extra);
            } else if (step == 66) {
                temporary.drop("extra");
                extra.clear();
            } else if (step > 3 && step < 66) {
                extra.push_back(step);
            }
            v.assign(u.size() + 1, u.back() + static_cast<double>(engine() % 5));
            u.swap(v);
            shrinks.resize(shrinks.empty() ? 0 : shrinks.size() - 1);
            shrinks.shrink_to_fit();
            particles.push_back({{1, 2, 3}, step + rank});
            flags.push_back(step % 3 == 0);
            tables[std::to_string(step % 7)].push_back(step);
            queue.push_front(step);
            log += "x";
            grid[1][2]++;
            waves[1] += std::complex<float>(1, 2);
            one.id += step;
            raw[5] += step;

            long mine = grid[1][2] + one.id + raw[5] + static_cast<long>(waves[1].imag()) + queue.back(), all;
            for (const std::vector<double> *values : {&u, &v, &shrinks, &extra}) {
                mine = mine * 3 + std::accumulate(values->begin(), values->end(), 0L);
            }
            for (const particle &p : particles) {
                mine += p.id;
            }
            for (const auto &table : tables) {
                mine += std::stol(table.first) * std::accumulate(table.second.begin(), table.second.end(), 0L);
            }
            mine += std::count(flags.begin(), flags.end(), true) + static_cast<long>(log.size() + queue.size());
            MPI_Allreduce(&mine, &all, 1, MPI_LONG, MPI_SUM, MPI_COMM_WORLD);
            total = (total * 31 + all) % 1000000007;
        }
        if (rank == 0) {
            std::printf("result %ld\n", total);
        }
    };

    if (in_place) {
        cairn::loop(run);
    } else {
        cairn::restore();
        run();
    }
}

void versions(const std::string &mode)
{
    const int rows = 6, columns = mode == "wider" ? 5 : 4, first = rank * rows / ranks, mine = rows / ranks;
    static std::uint64_t step;
    std::vector<int> field(static_cast<std::size_t>(mine * columns)), expected(field);
    int obsolete = 1, added = 7, tokens = 0, all_tokens;
    cairn::state state;

    std::iota(expected.begin(), expected.end(), first * columns);
    outlives_mpi.protect_replicated("step", step);
    state.protect_slab("field", field, {rows, columns}, {first, 0}, {mine, columns});
    state.protect_callbacks(
        "tokens", [&](cairn::writer &out) { out.write(tokens); }, [&](cairn::reader &in) { tokens += in.read<int>(); },
        CAIRN_REDIVIDE);
    if (mode == "first") {
        state.protect_replicated("obsolete", obsolete);
        check(!cairn::restore() && !cairn::stop_requested(), "a new run");
        field.swap(expected);
        tokens = 10 + rank;
        check(!cairn::should_stop(60) && cairn::should_stop(2e6) && cairn::seconds_left() < 2e6, "the time left");
        cairn::request_stop();
        cairn::safepoint(step); /* nothing catches cairn::stopped */
        check(false, "the stop");
    }
    check(cairn::stored_shape("field") == std::vector<std::uint64_t>{6, 4}, "the stored shape");
    check(cairn::stored_names() == std::vector<std::string>{"field", "obsolete", "step", "tokens"}, "the stored names");
    cairn::ignore_stored("obsolete");
    state.protect_replicated("added", added);
    state.optional("added");
    check(cairn::restore() && cairn::restored("field") && field == expected, "the slab");
    check(!cairn::restored("added") && added == 7, "optional state");
    MPI_Allreduce(&tokens, &all_tokens, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
    if (rank == 0) {
        std::printf("tokens %d\n", all_tokens);
    }
}

void mistakes()
{
    std::vector<int> values(4);
    cairn::state state;

    {
        cairn::state scoped;

        scoped.protect("values", values);
        refused(CAIRN_E_INVALID, "values is protected already", [&] { state.protect("values", values); });
    }
    state.protect("values", values);
    refused(CAIRN_E_INVALID, "not a name", [&] { state.protect("two words", values); });
    refused(CAIRN_E_NOT_FOUND, "other is not protected", [&] { state.drop("other"); });
    refused(CAIRN_E_INVALID, "another size", [&] { state.protect_slab("slab", values, {8}, {0}, {3}); });
    refused(CAIRN_E_INVALID, "differ in length", [&] { state.protect_slab("slab", values, {8, 1}, {0}, {4}); });
    refused(CAIRN_E_INVALID, "outside", [&] { state.protect_slab("slab", values, {8}, {-1}, {4}); });
    refused(CAIRN_E_INVALID, "negative", [] { cairn::safepoint(-1); });
    refused(CAIRN_E_MISMATCH, "more than was saved", [&] {
        const std::uint64_t count = UINT64_MAX;

        cairn::reader(&count, sizeof count, 0, 1).read(values);
    });
    state.protect_callbacks(
        "throws", [](cairn::writer &) { throw std::domain_error("from save"); }, [](cairn::reader &) {});
    cairn::restore();
    cairn::snapshot();
    try {
        for (long step = 0;; step++) {
            cairn::safepoint(step);
        }
    } catch (const std::domain_error &e) {
        std::printf("%s\n", e.what());
    }
    state.protect("values", values); /* nothing catches this error */
}

} // namespace

int main(int argc, char **argv)
{
    const std::string mode = argc > 1 ? argv[1] : "";

    refused(CAIRN_E_STATE, "before MPI_Init", [] { cairn::restore(); });
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &ranks);
    if (mode.empty() || mode == "loop") {
        every_kind(mode == "loop");
    } else if (mode == "mistakes") {
        mistakes();
    } else {
        versions(mode);
    }
    MPI_Finalize();
}
