#include "transparent/container/parts.h"

#include <stdio.h>
#include <string.h>

int main(int argc, char **argv)
{
    if (argc > 3 && strcmp(argv[1], "replace") == 0) {
        return replace_main(argv[2], argv + 3);
    }
    if (argc == 3 && strcmp(argv[1], "start") == 0) {
        return start_main(argv[2]);
    }
    if (argc == 4 && strcmp(argv[1], "hold") == 0) {
        return hold_main(argv[2], argv[3]);
    }
    (void)fputs("cairn: " CAIRN_CONTAINER_TOOL " is started for the containers of a transparent run\n", stderr);
    return CAIRN_EXIT_USAGE;
}
