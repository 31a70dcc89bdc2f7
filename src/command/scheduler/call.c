#include "command/scheduler/call.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/time.h"

#define COMMAND_BYTES   200
#define REPLY_BYTES     120
#define COMMAND_SECONDS 30

static const char *describe(char text[COMMAND_BYTES], const cairn_scheduler_call *call)
{
    const char *const *word = call->child.argv;

    text[0] = '\0';
    (void)cairn_text_append(text, COMMAND_BYTES, "%s", *word);
    while (!call->has_user_arguments && *++word != NULL) {
        (void)cairn_text_append(text, COMMAND_BYTES, " %s", *word);
    }
    return text;
}

/* Only the first line is logged: the others may have a job's command, or the site's settings. */
static int gist_length(const char *reply)
{
    const size_t length = strcspn(reply, "\n");

    return length < REPLY_BYTES ? (int)length : REPLY_BYTES;
}

int cairn_scheduler_run(const cairn_scheduler_call *call, char **output, cairn_error *error)
{
    char command[COMMAND_BYTES];
    cairn_error own;
    cairn_error *const why = error != NULL ? error : &own;
    const double began = cairn_monotonic();
    const int status = cairn_child_run(&call->child, call->with_stderr, call->timeout, output, why);
    const char *const printed = *output != NULL ? *output : "";
    const char *const reply = status < 0 ? why->text : printed;

    CAIRN_DEBUG(DEBUG_BATCH, "`%s` took %.2f s, with status %d: %.*s", describe(command, call),
                cairn_monotonic() - began, status, gist_length(reply), reply);
    return status;
}

char *cairn_scheduler_query(const char *const *argv)
{
    const cairn_scheduler_call call = {.child = {.argv = argv, .env = CAIRN_ARGV("TZ=UTC0", "LC_ALL=C")},
                                       .timeout = CAIRN_SCHEDULER_QUERY_SECONDS};
    char *output = NULL;

    if (cairn_scheduler_run(&call, &output, NULL) != 0) {
        free(output);
        return NULL;
    }
    return output;
}

int cairn_scheduler_request(const char *const *argv, char **output)
{
    sigset_t warnings;
    char *text = NULL;

    (void)sigemptyset(&warnings);
    (void)sigaddset(&warnings, SIGTERM);
    (void)sigaddset(&warnings, SIGUSR1);
    (void)sigaddset(&warnings, SIGUSR2);
    const cairn_scheduler_call call = {
        .child = {.argv = argv, .env = CAIRN_ARGV("TZ=UTC0", "LC_ALL=C"), .blocked = &warnings},
        .timeout = COMMAND_SECONDS};
    const int status = cairn_scheduler_run(&call, output != NULL ? output : &text, NULL);

    free(text);
    return status;
}

bool cairn_scheduler_take_time(const char **at, double *seconds)
{
    uint64_t parts[4] = {0}; /* the seconds are the last */
    size_t count = 0;

    do {
        memmove(parts, parts + 1, sizeof parts - sizeof *parts);
        if (++count > sizeof parts / sizeof *parts || !cairn_take_u64(at, &parts[3])) {
            return false;
        }
    } while (cairn_take_text(at, ":"));
    *seconds = (((((double)parts[0] * 24) + (double)parts[1]) * 60 + (double)parts[2]) * 60) + (double)parts[3];
    return true;
}
