#include "foundation/os/debug_log.h"

#include "foundation/os/notify.h"

#include <errno.h>
#include <stdio.h>

unsigned cairn_debug_topics;

void cairn_debug_write(cairn_debug_topic topic, const char *format, ...)
{
    const int saved = errno;
    char text[CAIRN_NOTIFY_LINE_BYTES];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    cairn_notify(CAIRN_NOTE, "%d: %s", (int)topic, text);
    errno = saved;
}
