/* plain_churn with named state. */
#define NAMED
#include "../transparent/plain_churn.c" // NOLINT(bugprone-suspicious-include): one source for both
