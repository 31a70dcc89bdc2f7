/* What a plan is made of, and tables of shards, of which a catalogue says what they are. */
#include "extras/scan/plan/plan_parts.h"
#include "extras/scan/table/catalogue.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/path.h"

#include <stdio.h>
#include <stdlib.h>

cairn_status plan_add_path(cairn_plan *plan, const char *path)
{
    char *copy = CAIRN_RESIZE(plan->files, plan->file_count + (size_t)1) ? strdup(path) : NULL;

    if (copy == NULL) {
        return CAIRN_E_NOMEM;
    }
    plan->files[plan->file_count++] = (cairn_plan_file){.path = copy};
    return CAIRN_OK;
}

cairn_status plan_add_replica(cairn_plan *plan, const char *replica, cairn_error *error)
{
    if (strlen(replica) > PATH_BYTES_MAX / 2) {
        return cairn_fail(error, CAIRN_E_INVALID, "%.100s...: the path is too long", replica);
    }
    for (uint32_t i = 0; i < plan->replica_count; i++) {
        if (strcmp(plan->replica[i], replica) == 0) {
            return CAIRN_OK;
        }
    }
    if (plan->replica_count == CAIRN_REPLICAS_MAX) {
        return cairn_fail(error, CAIRN_E_INVALID, "more than %d replicas", CAIRN_REPLICAS_MAX);
    }
    char *copy = CAIRN_RESIZE(plan->replica, plan->replica_count + (size_t)1) ? strdup(replica) : NULL;
    if (copy == NULL) {
        return CAIRN_E_NOMEM;
    }
    plan->replica[plan->replica_count++] = copy;
    return CAIRN_OK;
}

/* With replicas the first one that can be read counts; but one of an import that is not finished
 * says that there is no table. */
static cairn_status find_catalogue(const cairn_plan *plan, const char *folder, cairn_catalogue *catalogue,
                                   cairn_error *error)
{
    cairn_status status = CAIRN_E_NOT_FOUND;
    cairn_error first = {CAIRN_E_NOT_FOUND, ""};
    char path[PATH_BYTES_MAX];

    for (uint32_t i = 0; i <= plan->replica_count; i++) {
        const char *place = i == 0 ? folder : plan_folder_here(plan, i - 1);

        if (place == NULL) {
            continue;
        }
        status = cairn_catalogue_read(catalogue, cairn_path_join(path, place, CAIRN_CATALOGUE_NAME), error);
        if (status == CAIRN_OK || status == CAIRN_E_MISMATCH || status == CAIRN_E_VERSION || status == CAIRN_E_NOMEM) {
            return status;
        }
        first = first.status == CAIRN_E_NOT_FOUND ? *error : first;
    }
    *error = first;
    return first.status;
}

cairn_status plan_add_table(cairn_plan *plan, const char *folder, bool *taken, cairn_error *error)
{
    cairn_catalogue catalogue = {0};
    cairn_status status = find_catalogue(plan, folder, &catalogue, error);
    char path[PATH_BYTES_MAX];

    if (status == CAIRN_E_NOT_FOUND) {
        return CAIRN_OK;
    }
    *taken = true;
    for (uint32_t i = 0; i < catalogue.place_count && status == CAIRN_OK; i++) {
        status = plan_add_replica(plan, catalogue.places[i], error);
    }
    for (uint32_t i = 0; i < catalogue.shard_count && status == CAIRN_OK; i++) {
        const cairn_catalogue_shard *shard = &catalogue.shards[i];

        status = plan_join(path, folder, shard->file, error);
        status = status == CAIRN_OK ? plan_add_path(plan, path) : status;
        if (status == CAIRN_OK) {
            cairn_plan_file *file = &plan->files[plan->file_count - 1];
            file->sealed = true;
            file->bytes = shard->seal.bytes;
            file->ends = shard->seal.digest;
            file->rows = shard->rows;
        }
    }
    cairn_catalogue_free(&catalogue);
    return status;
}

cairn_status plan_ask_table(const cairn_plan *plan, const char *shard, char **header, size_t *bytes,
                            cairn_kinds **kinds, cairn_error *error)
{
    cairn_catalogue catalogue = {0};
    char folder[PATH_BYTES_MAX];
    int length = (int)(cairn_path_base(shard) - shard);

    (void)snprintf(folder, sizeof folder, "%.*s", length == 0 ? 1 : length, length == 0 ? "." : shard);
    cairn_status status = find_catalogue(plan, folder, &catalogue, error);
    if (status == CAIRN_OK && plan->columns.count > 0 && plan->columns.count != catalogue.column_count) {
        status = cairn_fail(error, CAIRN_E_MISMATCH, "%s: has %u column%s, but the catalogue says %u", shard,
                            plan->columns.count, cairn_plural(plan->columns.count), catalogue.column_count);
    }
    char **names = calloc(catalogue.column_count + (size_t)1, sizeof *names);
    *kinds = calloc(catalogue.column_count + (size_t)1, sizeof **kinds);
    if (names == NULL || *kinds == NULL) {
        status = CAIRN_E_NOMEM;
    }
    for (uint32_t i = 0; i < catalogue.column_count && status == CAIRN_OK; i++) {
        const cairn_catalogue_column *column = &catalogue.columns[i];

        names[i] = column->name;
        /* So the same is known of a column as of the text that it was made of. */
        if (!column->numbers || !column->texts) {
            (*kinds)[i] = (cairn_kinds){.numbers = !column->texts, .texts = !column->numbers};
        }
        if (column->has_times) {
            (*kinds)[i].times[column->times] = 1;
        }
    }
    if (status == CAIRN_OK) {
        status = cairn_hdf5_text_header(names, catalogue.column_count, plan->delimiter, header, bytes);
    }
    free(names);
    cairn_catalogue_free(&catalogue);
    return status;
}
