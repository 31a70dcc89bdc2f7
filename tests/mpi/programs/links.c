/* Goal: links cost nothing for ranks that are not talked to, and an error of MPI is the peer's failure.
 *
 *   links ring      a ring of messages of all lengths; prints the links and receives of rank 0
 *   links memory N  the same between 2 ranks whose MPI claims N, and the resident memory that it took
 *   links crowd     every rank sends bursts to rank 0, under more names than there are slots
 *   links lanes     lanes that fall silent are not polled, and are heard again
 *   links error     MPI fails a send to rank 1; a whole job, which must end with an error
 *
 * All but the last open the runtime alone, without the protocols above it. The functions of MPI that
 * are defined here stand between Cairn and Open MPI. */
#include "mpi/match/match.h"
#include "rank/runtime/runtime_parts.h"

#include <mpi.h>
#include <string.h>
#include <unistd.h>

enum { NEIGHBOURS = 26, NAMES = 40, BURST = 6, BURSTS = 4, LONGEST = 400000, PAGE = 4096 };

static int claimed;   /* the size of the job; 0: the true one */
static int names = 1; /* rank R has R, R + true_size, ...: the name is in the tag of a message */
static int true_size, name;
static bool fails_sends;

static void require(bool holds, const char *what)
{
    if (!holds) {
        fprintf(stderr, "links: %s\n", what);
        PMPI_Abort(MPI_COMM_WORLD, 1);
    }
}

/* ---------------------------------------------------------------- MPI as Cairn sees it */

enum { TAG_BITS = 8 };

int MPI_Comm_size(MPI_Comm comm, int *size)
{
    static bool is_asked; /* the first question is about the job, the second about the host */
    const int code = PMPI_Comm_size(comm, size);

    if (!is_asked) {
        true_size = *size;
        *size = claimed > 0 ? claimed : *size * names;
    }
    is_asked = true;
    return code;
}

int MPI_Isend(const void *data, int count, MPI_Datatype type, int to, int tag, MPI_Comm comm, MPI_Request *request)
{
    if (fails_sends && to == 1) {
        return MPI_ERR_OTHER;
    }
    require(count < LONGEST / 2 || ((uintptr_t)data + 8) % PAGE >= 72, "a long message begins at a page boundary");
    return PMPI_Isend(data, count, type, to < true_size ? to : MPI_PROC_NULL, tag | name << TAG_BITS, comm, request);
}

int MPI_Recv_init(void *data, int count, MPI_Datatype type, int from, int tag, MPI_Comm comm, MPI_Request *request)
{
    require(from != MPI_ANY_SOURCE, "a receive for any source is posted");
    return PMPI_Recv_init(data, count, type, from % true_size, tag | from / true_size << TAG_BITS, comm, request);
}

int MPI_Improbe(int from, int tag, MPI_Comm comm, int *found, MPI_Message *message, MPI_Status *status)
{
    const int code = PMPI_Improbe(from, names > 1 ? MPI_ANY_TAG : tag, comm, found, message, status);

    if (*found) {
        status->MPI_SOURCE += true_size * (status->MPI_TAG >> TAG_BITS);
    }
    return code;
}

int MPI_Issend(const void *data, int count, MPI_Datatype type, int to, int tag, MPI_Comm comm, MPI_Request *request)
{
    return PMPI_Issend(data, count, type, to, tag | name << TAG_BITS, comm, request);
}

/* ---------------------------------------------------------------- the runtime alone */

static void do_nothing(cairn_process *p)
{
    (void)p;
}

static void first_send(cairn_process *p, uint32_t to)
{
    cairn_channel_snapshot(p, to)->is_used = true;
}

static cairn_process *open_runtime(int *argc, char ***argv)
{
    static const cairn_hooks hooks = {.drive = do_nothing, .timers = do_nothing, .first_send = first_send};
    cairn_process *p = cairn_process_new(&hooks);

    require(p != NULL && cairn_process_meet(p, argc, argv, &(cairn_link_options){0}) == CAIRN_OK &&
                cairn_process_open(p, false, argc, argv) == CAIRN_OK,
            "the runtime cannot be opened");
    return p;
}

static size_t resident_bytes(void)
{
    char text[100] = "";
    FILE *file = fopen("/proc/self/statm", "re");

    require(file != NULL && fgets(text, sizeof text, file) != NULL && fclose(file) == 0, "statm");
    return strtoul(strchr(text, ' '), NULL, 10) * (size_t)sysconf(_SC_PAGESIZE);
}

/* Passes a message on, and takes one: with a request, or from anybody. */
static void pass_on(cairn_process *p, const char *out, char *in, size_t bytes, bool has_request)
{
    const uint32_t count = (uint32_t)true_size;
    cairn_request *requests[2] = {NULL, NULL};

    memset(in, 0, bytes + 1);
    require(cairn_isend(p, (p->self + 1) % count, 0, out, bytes, &requests[0]) == CAIRN_OK, "a send");
    require((has_request ? cairn_irecv(p, (p->self + count - 1) % count, in, bytes, &requests[1])
                         : cairn_recv(p, CAIRN_ANY, in, bytes, NULL)) == CAIRN_OK &&
                cairn_wait_all(p, requests, 2) == CAIRN_OK,
            "a receive");
    require(memcmp(in, out, bytes) == 0 && in[bytes] == 0, "a payload is wrong");
}

/* Lengths on both sides of each limit: of a frame, of the eager messages behind it, and of TCP's.
 * Then long payloads that begin around a page boundary. `out` begins at one. */
static void ring(cairn_process *p, const char *out, char *in)
{
    static const size_t lengths[] = {0,     8,     17,    3976,  3992,   3993,   4096,   7952,   11927,  11928,
                                     65352, 65368, 65369, 65536, 130704, 131072, 326759, 326760, LONGEST};
    static const size_t starts[] = {1, 16, 127, 128, PAGE - 33, PAGE - 32, PAGE - 1};

    for (size_t i = 0; i < 2 * sizeof lengths / sizeof *lengths; i++) {
        pass_on(p, out, in, lengths[i / 2], i % 2 == 0);
    }
    for (size_t i = 0; i < 2 * sizeof starts / sizeof *starts; i++) {
        pass_on(p, out + starts[i / 2], in, LONGEST - PAGE, i % 2 == 0);
    }
}

/* The neighbours of a stencil in three dimensions, far apart in the tables. Sends to them go nowhere. */
static void *use_neighbours(cairn_process *p)
{
    match *core = match_init(malloc(match_bytes(p->count)), p->count);

    cairn_flow_begin(p);
    for (uint32_t i = 1; i <= NEIGHBOURS; i++) {
        const uint32_t peer = (uint32_t)true_size + (i * (p->count - (uint32_t)true_size - 1) / NEIGHBOURS);
        match_receive receive = {.envelope.from = peer};

        require(cairn_send(p, peer, 0, &i, sizeof i) == CAIRN_OK, "a send to a neighbour");
        require(match_post(core, &receive) == NULL && match_cancel(core, &receive), "a receive");
    }
    return core;
}

static void send_bursts(cairn_process *p)
{
    for (uint64_t burst = 0; burst < BURSTS; burst++) {
        for (name = 0; name < names; name++) {
            for (uint64_t i = 0; i < BURST; i++) {
                const cairn_envelope e = {.sequence = (burst * BURST) + i, .magic = CAIRN_MAGIC};

                require(cairn_link_send(p->link, 0, &e, NULL, NULL) == CAIRN_OK, "a frame");
            }
            while (cairn_link_backlog(p->link, 0) > 0) { /* a frame that waits would get another name */
                cairn_drive(p);
                cairn_sleep(1e-5);
            }
        }
    }
}

static void take_bursts(cairn_process *p)
{
    uint64_t *next = calloc(p->count, sizeof *next);
    uint32_t most = 0;

    require(next != NULL, "memory");
    for (int left = (true_size - 1) * names * BURSTS * BURST; left > 0;) {
        cairn_frame frame;

        if (cairn_link_poll_any(p->link, &frame)) {
            require(frame.envelope->sequence == next[frame.from]++, "a frame is missing or out of order");
            cairn_link_consume(p->link, &frame);
            left--;
        }
        most = cairn_link_usage(p->link).receives > most ? cairn_link_usage(p->link).receives : most;
    }
    printf("%u links, at most %u receives\n", cairn_link_usage(p->link).links, most);
    free(next);
}

static void lanes(cairn_process *p)
{
    for (int round = 0; round < 2; round++) {
        if (p->self != 0) {
            require(cairn_send(p, 0, 0, NULL, 0) == CAIRN_OK && cairn_recv(p, 0, NULL, 0, NULL) == CAIRN_OK, "a round");
            continue;
        }
        for (uint32_t i = 1; i < p->count; i++) {
            require(cairn_recv(p, CAIRN_ANY, NULL, 0, NULL) == CAIRN_OK, "a silent lane is not heard again");
        }
        for (int i = 0; i < 100000; i++) {
            cairn_drive(p);
        }
        printf("%u lanes polled\n", cairn_link_usage(p->link).lanes);
        for (uint32_t i = 1; i < p->count; i++) {
            require(cairn_send(p, i, 0, NULL, 0) == CAIRN_OK, "an answer");
        }
    }
}

/* Rank 1 lives, but misses a message. It must not get the next one in its place. */
static int fail_a_send(int argc, char **argv)
{
    cairn_process *p;
    cairn_status status = cairn_init(&p, &argc, &argv);

    require(status == CAIRN_OK, "cairn_init");
    if (cairn_id(p) == 0) {
        fails_sends = true;
        require(cairn_send(p, 1, 0, NULL, 0) == CAIRN_OK, "the error is the sender's");
        fails_sends = false;
        status = cairn_send(p, 1, 0, NULL, 0);
    }
    status = status == CAIRN_OK ? cairn_recv(p, 1 - cairn_id(p), NULL, 0, NULL) : status;
    require(status != CAIRN_OK, "a message has come after a gap");
    return cairn_leave(p, status, "links");
}

int main(int argc, char **argv)
{
    static _Alignas(PAGE) char out[LONGEST + 1];
    static char in[LONGEST + 1];
    const char *mode = argc > 1 ? argv[1] : "";

    if (strcmp(mode, "error") == 0) {
        return fail_a_send(argc, argv);
    }
    claimed = argc > 2 ? (int)strtol(argv[2], NULL, 10) : 0;
    names = strcmp(mode, "crowd") == 0 ? NAMES : 1;
    for (size_t i = 0; i < sizeof out; i++) {
        in[i] = out[i] = (char)(1 + (i % 251));
    }
    MPI_Init_thread(&argc, &argv, MPI_THREAD_MULTIPLE, &(int){0});
    const size_t before = resident_bytes();
    cairn_process *p = open_runtime(&argc, &argv);

    if (names > 1) {
        (p->self == 0 ? take_bursts : send_bursts)(p);
    } else if (strcmp(mode, "lanes") == 0) {
        lanes(p);
    } else {
        void *core = claimed > 0 ? use_neighbours(p) : NULL;

        ring(p, out, in);
        if (p->self == 0) {
            printf("%u links, %u channels, resident %zu bytes, %u receives\n", cairn_link_usage(p->link).links,
                   runtime_of(p)->channels.count, resident_bytes() - before, cairn_link_usage(p->link).receives);
        }
        free(core);
    }
    cairn_link_close(p->link);
    MPI_Finalize();
    return 0;
}
