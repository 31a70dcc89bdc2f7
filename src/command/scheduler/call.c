#include "command/scheduler/call.h"

#include "foundation/base/text.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/time.h"

#define COMMAND_BYTES 200
#define REPLY_BYTES   120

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
