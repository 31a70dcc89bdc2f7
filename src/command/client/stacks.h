/* Asks the ranks of a running job what they are doing, from any host that can write to DIR. */
#ifndef CAIRN_CLIENT_STACKS_H
#define CAIRN_CLIENT_STACKS_H

#include <cairn/status.h>
#include <jansson.h>

/* Sets *picture to the JSON of diagnosis/diagnosis.h, with the members "dir" and "deadlock". Waits
 * up to `timeout` seconds for the replies, and as long again for waiting ranks to confirm theirs.
 * CAIRN_E_STATE: the job is not running. CAIRN_E_TIMEOUT: `cairn run` has not taken the request. */
cairn_status cairn_stacks_take(const char *dir, double timeout, json_t **picture, cairn_error *error);

#endif
