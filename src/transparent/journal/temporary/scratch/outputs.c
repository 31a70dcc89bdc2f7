/* The files of `srun --output` and `--error` may be temporary, as with `--output=/tmp/out.%t`.
 * Cairn itself writes them, on the script's host, so no journal sees them change, and they would be
 * taken for another job's.
 *
 * So rank 0 of the step writes their paths, each with a NUL, into the file `outputs-PART` in the
 * log of the script's host. When the step has ended, the next part that appends a list there saves
 * those files too (record.c). */
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/task.h"
#include "transparent/journal/state.h"

#include <inttypes.h>

#define OUTPUTS "outputs-"

/* Adds the path of a rank's file, with its NUL. In the pattern, "%%" stands for a percent sign, and
 * "%t" or "%3t" for the rank. Returns whether the ranks have different files. */
static bool expand(const char *pattern, uint32_t rank, cairn_pack *paths)
{
    bool has_rank = false;

    for (const char *at = pattern; *at != '\0'; at += *at != '\0') {
        uint32_t width = 0;

        if (*at != '%' || *++at == '%') {
            cairn_pack_u8(paths, (uint8_t)*at);
        } else {
            (void)cairn_take_u32(&at, &width);
            cairn_pack_printf(paths, "%0*" PRIu32, (int)width, rank);
            has_rank = true;
        }
    }
    cairn_pack_u8(paths, 0);
    return has_rank;
}

void jn_scratch_announce_outputs(const cairn_journal *journal)
{
    static const cairn_task_field fields[] = {TASK_OUTPUT, TASK_ERRORS};
    const jn_scratch *scratch = &journal->temporary.scratch;
    char path[CAIRN_PATH_BYTES];
    cairn_step_task first = {0};
    cairn_pack paths = {0};

    (void)cairn_rundir_path(path, cairn_config_text(CONFIG_DIR), RUNDIR_TASK_TABLE, NULL);
    (void)cairn_task_read(path, 0, &first, NULL, NULL);
    for (size_t i = 0; i < CAIRN_COUNT_OF(fields); i++) {
        const char *pattern = cairn_task_get(&first, fields[i]);
        bool has_more = pattern != NULL && strcmp(pattern, "/dev/null") != 0 && jn_is_temporary(journal, pattern);

        for (uint32_t rank = 0; has_more && rank < journal->options.ranks; rank++) {
            has_more = expand(pattern, rank, &paths);
        }
    }
    if (paths.bytes > 0 && cairn_pack_ok(&paths)) {
        (void)cairn_path_format(path, NULL, "%s/" OUTPUTS "%" PRIu64,
                                jn_logical_host_path(path, scratch, JN_SCRIPT_HOST), scratch->part);
        (void)cairn_replace_file(path, paths.data, paths.bytes, NULL);
    }
    free(paths.data);
    cairn_strings_free(&first);
}

bool jn_is_list_of_outputs(const char *name, uint64_t *part)
{
    return cairn_take_text(&name, OUTPUTS) && cairn_take_u64(&name, part) && *name == '\0';
}
