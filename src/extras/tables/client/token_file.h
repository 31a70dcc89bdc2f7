/* Session tokens in a file, so that a later process sees at least what an earlier one has seen of a
 * table. The file is one JSON object: "TABLE": {"created": R, "epoch": E, "seen": [...]}. */
#ifndef CAIRN_CLIENT_TOKEN_FILE_H
#define CAIRN_CLIENT_TOKEN_FILE_H

#include "extras/tables/client/core/client.h"

typedef struct cairn_saved_token {
    tb_token token;
    uint64_t created; /* the revision that created the table; tells it from a dropped one of its name */
} cairn_saved_token;

/* The token is empty if the file or its entry is missing, or is of a table that was dropped. */
cairn_status cairn_token_file_load(cairn_client *client, const char *path, const char *table, cairn_saved_token *saved,
                                   cairn_error *error);
/* Keeps the entries of other tables. */
cairn_status cairn_token_file_save(const char *path, const char *table, const cairn_saved_token *saved,
                                   cairn_error *error);

#endif
