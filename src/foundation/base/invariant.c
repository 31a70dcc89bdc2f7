#include "foundation/base/invariant.h"

#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#ifdef NDEBUG
bool cairn_cores_are_checked = false;
#else
bool cairn_cores_are_checked = true;
#endif

void cairn_broken(const char *format, ...)
{
    char text[500];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    fprintf(stderr,
            "cairn: internal error: %s\n"
            "cairn: this process ends before it writes anything wrong; what is on disk stays as it is\n",
            text);
    _exit(CAIRN_EXIT_BUG);
}
