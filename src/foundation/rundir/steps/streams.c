#include "foundation/rundir/steps/streams.h"

#include "foundation/base/format.h"
#include "foundation/base/parse.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/checked_text.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <stdio.h>

#define LAYOUT_PREFIX "cairn streams "
#define LAYOUT_FORMAT 1
#define LAYOUT_BYTES  100

static bool take_field(const char **at, const char *name, uint32_t highest, uint32_t *value)
{
    return cairn_take_text(at, name) && cairn_take_u32(at, value) && *value <= highest;
}

cairn_status cairn_stream_layout_read(const char *directory, cairn_stream_layout *layout, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char text[LAYOUT_BYTES];
    const char *at = text;
    uint32_t format;
    uint32_t errors;
    uint32_t input;
    uint32_t rank;

    (void)cairn_rundir_child(path, directory, RUNDIR_STREAMS, 0, NULL);
    if (cairn_file_read_start(path, text, sizeof text) < 0) {
        return cairn_fail_errno(error, errno, path, "read");
    }
    const cairn_status status = cairn_format_check(path, cairn_format_after(text, LAYOUT_PREFIX), LAYOUT_FORMAT, error);
    if (status != CAIRN_OK) {
        return status;
    }
    if (!take_field(&at, LAYOUT_PREFIX, LAYOUT_FORMAT, &format) ||
        !take_field(&at, "\nerrors ", CAIRN_ERRORS_APART, &errors) ||
        !take_field(&at, "\ninput ", CAIRN_INPUT_NONE, &input) || !take_field(&at, " ", UINT32_MAX, &rank) ||
        !cairn_take_text(&at, "\n") || !cairn_checksum_line_holds(text, at)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s is damaged", path);
    }
    *layout = (cairn_stream_layout){
        .errors = (cairn_errors_mode)errors, .input = (cairn_input_mode)input, .input_rank = rank};
    return CAIRN_OK;
}

cairn_status cairn_stream_layout_write(const char *directory, const cairn_stream_layout *layout, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char text[LAYOUT_BYTES];
    const size_t bytes = (size_t)snprintf(text, sizeof text, LAYOUT_PREFIX "%d\nerrors %d\ninput %d %u\n",
                                          LAYOUT_FORMAT, (int)layout->errors, (int)layout->input, layout->input_rank);

    (void)cairn_rundir_child(path, directory, RUNDIR_STREAMS, 0, NULL);
    return cairn_replace_file(path, text, bytes + cairn_checksum_line(text, bytes, text + bytes), error);
}
