/* program_deadlock token|barrier|semaphore|watch|monitor [large]: a job of Cairn's own for deadlock.sh.
 *
 *     token      a token goes around, and process 1 loses it: all are idle
 *     barrier    process 0 is in a barrier of the service, and the others wait for its message
 *     semaphore  process 0 has the only permit, and waits for a message of one that wants it
 *     watch      process 0 waits for a change of a key, and the others wait for its message
 *     monitor    the same, for a condition in a monitor
 *
 * But for `token` they wait in the middle of a step, in which `state` is 41 plus the process, and
 * the memory of `buffer` is gone.
 * With `large` 4 MiB more is protected. */
#include <cairn/cairn.h>
#include <string.h>
#include <sys/mman.h>

enum { BUFFER = 4096 };

static uint64_t state;
static void *buffer;

/* May be called at safe points only. */
static cairn_status save_list(void *context, cairn_sink *sink)
{
    (void)context;
    return state == 0 ? cairn_sink_write(sink, "list", 4) : CAIRN_E_BUG;
}

static cairn_status load_list(void *context, const void *data, size_t bytes, uint32_t old_process, uint32_t old_count)
{
    (void)context;
    (void)data;
    (void)old_process;
    (void)old_count;
    return bytes == 4 ? CAIRN_OK : CAIRN_E_CORRUPT;
}

static cairn_next on_message(cairn_process *process, const cairn_message *message, const void *payload, void *context,
                             cairn_status *status)
{
    uint64_t round = *(const uint64_t *)payload + (cairn_id(process) == 0);

    (void)message;
    (void)context;
    if (cairn_id(process) == 1 && round == 2) {
        return CAIRN_WAIT;
    }
    *status = cairn_send(process, (cairn_id(process) + 1) % cairn_count(process), 0, &round, sizeof round);
    return *status == CAIRN_OK ? CAIRN_WAIT : CAIRN_FAIL;
}

static cairn_status pass_token(cairn_process *process)
{
    static const cairn_handlers handlers = {.on_message = on_message};
    const uint64_t round = 0;
    cairn_status status = CAIRN_OK;

    if (cairn_id(process) == 0) {
        status = cairn_send(process, 1, 0, &round, sizeof round);
    }
    return status == CAIRN_OK ? cairn_serve(process, &handlers, NULL) : status;
}

static cairn_status use_service(cairn_process *process, const char *what)
{
    const uint64_t step = 7;
    bool first = cairn_id(process) == 0;
    cairn_coord *coord = NULL;
    cairn_watch *watch = NULL;
    cairn_change change;
    uint64_t token;
    cairn_status status = cairn_coord_open(process, 0, &coord);

    status = status == CAIRN_OK ? cairn_safepoint(process, step) : status;
    state = 41 + cairn_id(process);
    (void)munmap(buffer, BUFFER);
    if (status == CAIRN_OK && first && strcmp(what, "barrier") == 0) {
        status = cairn_coord_barrier(coord, "all", cairn_count(process), -1);
    }
    if (status == CAIRN_OK && first && strcmp(what, "watch") == 0) {
        status = cairn_coord_watch(coord, "go", true, 0, &watch);
        status = status == CAIRN_OK ? cairn_watch_next(watch, -1, &change) : status;
    }
    if (status == CAIRN_OK && first && strcmp(what, "monitor") == 0) {
        status = cairn_coord_lock(coord, "kitchen", -1, &token);
        status = status == CAIRN_OK ? cairn_coord_await(coord, "kitchen", "served", -1, &token) : status;
    }
    if (status == CAIRN_OK && strcmp(what, "semaphore") == 0) {
        status = first ? cairn_coord_acquire(coord, "one", 1, -1, &token) : CAIRN_OK;
        status = status == CAIRN_OK ? cairn_barrier(process) : status;
        status = status == CAIRN_OK && !first ? cairn_coord_acquire(coord, "one", 1, -1, &token) : status;
    }
    return status == CAIRN_OK ? cairn_recv(process, first ? 1 : 0, NULL, 0, NULL) : status;
}

int main(int argc, char **argv)
{
    static char pages[4 << 20];
    const uint64_t bytes = sizeof pages;
    const char *what = argc > 1 ? argv[1] : "token";
    cairn_process *process;
    cairn_status status = cairn_init(&process, &argc, &argv);

    if (status != CAIRN_OK) {
        return cairn_exit_code(status);
    }
    status = cairn_protect_replicated(process, "state", CAIRN_U64, 0, NULL, &state, NULL);
    buffer = mmap(NULL, BUFFER, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (status == CAIRN_OK) {
        status = cairn_protect_array(process, "buffer", CAIRN_U8, 1, &(const uint64_t){BUFFER}, buffer, NULL);
    }
    if (status == CAIRN_OK && argc > 2) {
        status = cairn_protect_array(process, "pages", CAIRN_U8, 1, &bytes, pages, NULL);
    }
    if (status == CAIRN_OK) {
        status = cairn_protect_callbacks(process, "list", save_list, load_list, NULL, 0, NULL);
    }
    if (status == CAIRN_OK) {
        status = cairn_restore(process, NULL);
    }
    if (status == CAIRN_OK) {
        status = strcmp(what, "token") == 0 ? pass_token(process) : use_service(process, what);
    }
    return cairn_leave(process, status, what);
}
