/* A library for the test guest to load. */
#include <string.h>

__attribute__((visibility("default"))) int plugin_count(void);

static char pages[1 << 20];

int plugin_count(void)
{
    static _Thread_local int count;

    memset(pages, ++count, sizeof pages);
    return pages[count];
}
