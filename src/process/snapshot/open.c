/* Opening the parts of a committed snapshot. */
#include "process/snapshot/checkpoint_parts.h"

#include "process/coord/keys.h"

#include <stdlib.h>
#include <string.h>

void cairn_snapshot_close(opened *o)
{
    if (o->commit != NULL && o->parts != NULL) {
        for (uint32_t i = 0; i < o->commit->count; i++) {
            cairn_part_close(o->parts[i]);
        }
    }
    free(o->parts);
    if (o->commit != NULL && o->local) {
        free((void *)(uintptr_t)o->commit->lamport);
        free(o->commit);
    } else {
        cairn_store_free(o->commit);
    }
    *o = (opened){0};
}

/* On the same number of processes the own part; else all, since slabs lie across each other. */
static cairn_status open_shared(cairn_process *p, uint64_t number, opened *o)
{
    cairn_status status = cairn_store_read(p->dir, number, &o->commit, &p->error);

    if (status != CAIRN_OK) {
        return status;
    }
    o->parts = calloc(o->commit->count, sizeof(cairn_part *));
    if (o->parts == NULL) {
        return cairn_fail(&p->error, CAIRN_E_NOMEM, "%u parts", o->commit->count);
    }
    for (uint32_t i = 0; status == CAIRN_OK && i < o->commit->count; i++) {
        char path[CAIRN_PATH_BYTES];

        if (o->commit->count == p->count ? i != p->self : i > 0 && cairn_part_captured(o->parts[0], NULL) != NULL) {
            continue; /* captured state is not divided anew, which its first part is enough to tell */
        }
        cairn_store_part_path(path, p->dir, number, i);
        status = cairn_part_open_depth(&o->parts[i], path, &o->commit->parts[i], CAIRN_PART_FILE, &p->error);
        if (status == CAIRN_OK) {
            const cairn_part_head *h = cairn_part_get_head(o->parts[i]);

            if (h->process != i || h->number != number || h->count != o->commit->count ||
                strcmp(h->run, o->commit->run) != 0) {
                status = cairn_fail(&p->error, CAIRN_E_CORRUPT, "%s: is process %u of snapshot %llu", path, h->process,
                                    (unsigned long long)h->number);
            }
        }
    }
    return status;
}

char *cairn_local_value(cairn_process *p)
{
    char key[CAIRN_LOST_KEY_BYTES];
    uint64_t number;
    const bool exists = p->checkpoint->local[0] != '\0' && cairn_levels_key(p, CAIRN_LEVEL_LOCAL, key, &number) != 0;
    const cairn_kv *kv = exists ? cairn_peek_key(p, key) : NULL;

    return kv == NULL ? NULL : strndup(kv->value, kv->bytes);
}

/* What there is of a snapshot whose parts have no record beside them: this process's own. o->commit
 * is made up. */
static cairn_status open_local(cairn_process *p, const char *value, opened *o)
{
    cairn_local_record record = {0};
    cairn_status status;

    o->commit = calloc(1, sizeof *o->commit);
    o->parts = calloc(p->count, sizeof(cairn_part *));
    o->local = o->commit != NULL;
    if (o->commit == NULL || o->parts == NULL) {
        return cairn_fail(&p->error, CAIRN_E_NOMEM, "%u parts", p->count);
    }
    o->commit->count = p->count;
    o->commit->lamport = calloc(p->count, sizeof *o->commit->lamport);
    if (o->commit->lamport == NULL) {
        return cairn_fail(&p->error, CAIRN_E_NOMEM, "%u parts", p->count);
    }
    status = cairn_local_open(p, value, &record, &o->parts[p->self]);
    o->commit->number = record.number;
    o->commit->step = record.step;
    (void)snprintf(o->commit->committed, sizeof o->commit->committed, "%s", record.time);
    return status;
}

cairn_status cairn_snapshot_open(cairn_process *p, uint64_t number, const char *local, opened *o)
{
    return local != NULL ? open_local(p, local, o) : open_shared(p, number, o);
}
