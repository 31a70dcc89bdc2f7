/* Descriptors that refer to processes do so after a restore, with real and with translated ids. */
#include "support/tree_bed.h"

static void peer_credentials(void)
{
    bed_run_case("peers");
}

static void controlling_terminal(void)
{
    bed_run_case("terminal");
}

static void pidfds(void)
{
    bed_run_case("pidfds");
}

UNIT_MAIN("tree: descriptors", {"peer credentials", peer_credentials}, {"a controlling terminal", controlling_terminal},
          {"pidfds", pidfds})
