/* A resumed script still has the variables of an earlier allocation, such as the numbers of its
 * GPUs. The programs that it starts get the present ones (cairn_tree_options.renewals). */
#include "transparent/image/agent/parts.h"

#include <string.h>
#include <unistd.h>

static const char *next_string(const char *text)
{
    return text + strlen(text) + 1;
}

/* Returns the variable to use instead, which may be the same, or NULL to remove it. */
static char *renew(const char *pairs, char *variable)
{
    for (const char *earlier = pairs; *earlier != '\0'; earlier = next_string(next_string(earlier))) {
        if (strcmp(earlier, variable) == 0) {
            return strchr(next_string(earlier), '=') != NULL ? (char *)(uintptr_t)next_string(earlier) : NULL;
        }
    }
    return variable;
}

/* It runs before the agent is ready for a cut, so no restore changes the pairs meanwhile. The array
 * is changed in place, because shells take it from main's argument and have their own setenv. */
__attribute__((constructor(102))) static void renew_environment(void)
{
    const cairn_tree_control *const control = cairn_agent_attach();
    cairn_agent_buffer pairs = {0}; /* a copy that a restore leaves alone */
    char **kept = environ;

    if (control == NULL || control->renewals[0] == '\0' || environ == NULL ||
        !cairn_agent_reserve(&pairs, sizeof control->renewals)) {
        return;
    }
    memcpy(pairs.data, control->renewals, sizeof control->renewals);
    for (char **at = environ; *at != NULL; at++) {
        *kept = renew(pairs.data, *at);
        kept += *kept != NULL;
    }
    *kept = NULL;
}
