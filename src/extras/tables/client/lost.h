/* Finds the acknowledged writes that a table has lost, from the files in DIR. No job has to run.
 *
 * A lazy primary that was replaced reports its lost writes when it rejoins. Until then they are read
 * from its log. Where that is impossible, the report has a gap. */
#ifndef CAIRN_CLIENT_LOST_H
#define CAIRN_CLIENT_LOST_H

#include <cairn/status.h>
#include <jansson.h>

/* The caller releases both arrays, also after a failure. */
typedef struct cairn_losses {
    json_t *writes; /* as from redo_loss_json */
    json_t *gaps;   /* {"process", "what": "failover" or "disk", "later": it may be filled yet, "why"} */
} cairn_losses;

/* CAIRN_E_NOT_FOUND: DIR has no record of such a table. */
cairn_status cairn_losses_read(const char *dir, const char *table, cairn_losses *losses, cairn_error *error);

#endif
