/* What a person should know, and what ends this member for good. */
#include "protocols/coord/replica/core.h"

#include <stdarg.h>
#include <stdio.h>

cairn_status replica_fail(cairn_replica *r, cairn_status status, const char *format, ...)
{
    va_list arguments;

    if (r->fatal == CAIRN_OK) {
        r->fatal = status;
        r->error.status = status;
        va_start(arguments, format);
        (void)vsnprintf(r->error.text, sizeof r->error.text, format, arguments);
        va_end(arguments);
    }
    return r->fatal;
}

void replica_say(cairn_replica *r, const char *format, ...)
{
    char line[600];
    va_list arguments;

    if (r->host.say != NULL) {
        va_start(arguments, format);
        (void)vsnprintf(line, sizeof line, format, arguments);
        va_end(arguments);
        r->host.say(r->host.context, line);
    }
}
