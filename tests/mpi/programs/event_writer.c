/* For files/undo_limits.sh: the ranks pass a token round, and each appends it to one file. */
#include <cairn/cairn.h>
#include <stdio.h>
#include <unistd.h>

#define TOKENS            200
#define STEP_MICROSECONDS 1000

static FILE *shared;

static cairn_next on_message(cairn_process *process, const cairn_message *message, const void *data, void *context,
                             cairn_status *status)
{
    const uint32_t token = message->tag;

    (void)data, (void)context;
    cairn_progress(process, token, TOKENS);
    (void)usleep(STEP_MICROSECONDS);
    if (fprintf(shared, "token %u at rank %u\n", token, cairn_id(process)) < 0 || fflush(shared) != 0) {
        return CAIRN_FAIL;
    }
    if (token + 1 < TOKENS) {
        *status = cairn_send(process, (cairn_id(process) + 1) % cairn_count(process), token + 1, NULL, 0);
    }
    if (*status != CAIRN_OK) {
        return CAIRN_FAIL;
    }
    return token + cairn_count(process) >= TOKENS ? CAIRN_STOP : CAIRN_WAIT;
}

int main(int argc, char **argv)
{
    cairn_process *process = NULL;
    cairn_restored restored = {0};
    cairn_status status = cairn_init(&process, &argc, &argv);

    if (status != CAIRN_OK || (shared = fopen("tokens", "a")) == NULL) {
        return CAIRN_EXIT_FAILURE;
    }
    if (cairn_id(process) == 0) {
        puts("a banner");
        fputs("# a header\n", shared);
        (void)fflush(shared);
    }
    status = cairn_restore(process, &restored);
    if (status == CAIRN_OK && !restored.restored && cairn_id(process) == 0) {
        status = cairn_send(process, 0, 0, NULL, 0);
    }
    status = status == CAIRN_OK ? cairn_serve(process, &(cairn_handlers){.on_message = on_message}, NULL) : status;
    return cairn_leave(process, status, "passing tokens");
}
