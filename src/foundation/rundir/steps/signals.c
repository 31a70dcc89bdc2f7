#include "foundation/rundir/steps/signals.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/news.h"
#include "foundation/rundir/sums.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

static const char *const kinds[] = {"script ", "outside ", "end "};

static cairn_status append(const char *dir, const char *text, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_SIGNALS, NULL);
    int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, CAIRN_FILE_MODE);
    int failure = fd >= 0 && cairn_write_all(fd, text, strlen(text)) ? 0 : errno;

    failure = failure == 0 && text[0] != '\0' ? cairn_sync_descriptor(fd) : failure;
    cairn_close(&fd);
    if (failure == 0 && text[0] != '\0') {
        cairn_sums_complete(path);
    }
    return failure == 0 ? CAIRN_OK : cairn_fail_errno(error, failure, path, "write");
}

cairn_status cairn_part_signals_prepare(const char *dir, cairn_error *error)
{
    return append(dir, "", error);
}

cairn_status cairn_part_signals_append(const char *dir, cairn_part_signal signal, cairn_error *error)
{
    char line[32];

    (void)snprintf(line, sizeof line, "%s%d\n", kinds[signal.kind], signal.number);
    const cairn_status status = append(dir, line, error);

    (void)cairn_news_ring(dir);
    return status;
}

static bool parse(const char *line, cairn_part_signal *signal)
{
    uint32_t number = 0;

    for (size_t kind = 0; kind < CAIRN_COUNT_OF(kinds); kind++) {
        if (cairn_take_text(&line, kinds[kind])) {
            const bool is_valid = cairn_take_u32(&line, &number) && *line == '\n' && number > 0 && number < NSIG;

            *signal = (cairn_part_signal){(cairn_signal_kind)kind, (int)number};
            return is_valid;
        }
    }
    return false;
}

cairn_part_signal *cairn_part_signals_read(const char *dir, size_t *count)
{
    char path[CAIRN_PATH_BYTES];
    cairn_part_signal *list = NULL;
    size_t capacity = 0;
    char *text = NULL;

    *count = 0;
    (void)cairn_rundir_path(path, dir, RUNDIR_SIGNALS, NULL);
    (void)cairn_file_read(path, SIZE_MAX, &text, NULL, NULL);
    for (const char *line = text; line != NULL && strchr(line, '\n') != NULL; line = strchr(line, '\n') + 1) {
        if (!CAIRN_RESERVE(list, capacity, *count + 1)) {
            break;
        }
        *count += parse(line, &list[*count]);
    }
    free(text);
    return list;
}

cairn_status cairn_part_signals_withdraw_ending(const char *dir, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char *text = NULL;

    (void)cairn_rundir_path(path, dir, RUNDIR_SIGNALS, NULL);
    cairn_status status = cairn_file_read(path, SIZE_MAX, &text, NULL, error);
    const char *const ending = status == CAIRN_OK ? strstr(text, kinds[CAIRN_SIGNAL_ENDS]) : NULL;

    if (ending != NULL) {
        status = cairn_sums_replace(path, text, (size_t)(ending - text), error);
    }
    free(text);
    return status == CAIRN_E_NOT_FOUND ? CAIRN_OK : status;
}
