/* Bearer tokens and their roles. The token file has "ROLE TOKEN" on each line. */
#ifndef CAIRN_SERVE_HTTP_TOKENS_H
#define CAIRN_SERVE_HTTP_TOKENS_H

#include <cairn/status.h>
#include <stdbool.h>

/* Each role includes those before it. */
typedef enum serve_role { SERVE_ANONYMOUS, SERVE_READ, SERVE_WRITE, SERVE_RUN } serve_role;
extern const char *const serve_role_names[];

#define SERVE_KEY_BYTES 33

typedef struct serve_tokens serve_tokens;

/* With `create`, a missing file is written with a random token for each role. free() *out. */
cairn_status serve_tokens_load(serve_tokens **out, const char *path, bool create, cairn_error *error);
/* Creates the sign-in key, and *tokens if that is NULL. The key has the role SERVE_RUN, but only for
 * the server's own user (peer.h), so it is of no use to others who find it in a log. */
cairn_status serve_tokens_add_key(serve_tokens **tokens, char key[SERVE_KEY_BYTES], cairn_error *error);
/* `authorization` is the value of that header, or NULL. *is_key: it has the sign-in key. */
serve_role serve_tokens_role(const serve_tokens *tokens, const char *authorization, bool *is_key);

#endif
