#include "foundation/rundir/steps/awaited.h"

#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/step.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#define MARK_PREFIX "cairn-step-"
#define FORMAT      1

cairn_status cairn_mark_create(uint64_t number, int *mark, cairn_error *error)
{
    char name[CAIRN_RUNDIR_NAME_BYTES];

    (void)snprintf(name, sizeof name, MARK_PREFIX "%" PRIu64, number);
    *mark = memfd_create(name, MFD_CLOEXEC);
    return *mark >= 0 ? CAIRN_OK : cairn_fail_errno(error, errno, name, "create a memfd");
}

cairn_status cairn_mark_update(int mark, const cairn_awaited_step *step, cairn_error *error)
{
    return cairn_write_at(mark, step, sizeof *step, 0, "the memfd that marks a step", error);
}

void cairn_mark_note_passed(int mark, uint64_t bytes)
{
    (void)cairn_write_at(mark, &bytes, sizeof bytes, sizeof(cairn_awaited_step), "", NULL);
}

static bool read_mark(pid_t pid, cairn_awaited_step *step, uint64_t *passed)
{
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, cairn_proc_path(path, pid, "fd")) {
        char link[128] = "";
        const char *at = link;
        uint64_t number = 0;

        if (readlinkat(entry.fd, entry.name, link, sizeof link - 1) <= 0 ||
            !cairn_take_text(&at, "/memfd:" MARK_PREFIX) || !cairn_take_u64(&at, &number)) {
            continue;
        }
        int fd = openat(entry.fd, entry.name, O_RDONLY | O_CLOEXEC);

        if (fd < 0 || cairn_pread_all(fd, step, sizeof *step, 0) != (ssize_t)sizeof *step) {
            *step = (cairn_awaited_step){0};
        }
        if (fd < 0 || cairn_pread_all(fd, passed, sizeof *passed, sizeof *step) != (ssize_t)sizeof *passed) {
            *passed = step->offsets[0] + step->offsets[1];
        }
        cairn_close(&fd);
        step->number = number;
        return true;
    }
    return false;
}

bool cairn_mark_find(pid_t pid, cairn_awaited_step *step)
{
    return read_mark(pid, step, &(uint64_t){0});
}

bool cairn_mark_find_passed(pid_t pid, uint64_t *bytes)
{
    return read_mark(pid, &(cairn_awaited_step){0}, bytes);
}

void cairn_awaited_pack(cairn_pack *state, const char *dir, pid_t top)
{
    size_t count = 0;
    pid_t *const processes = cairn_descendants(top, &count);
    cairn_awaited_step step;

    if (count > 0) {
        cairn_pack_u64(state, FORMAT);
        cairn_pack_u64(state, cairn_step_count(dir));
    }
    for (size_t i = 0; i < count; i++) {
        if (cairn_mark_find(processes[i], &step)) {
            cairn_pack_u64(state, step.number);
            cairn_pack_u64(state, step.is_requested);
            cairn_pack_u64(state, step.offsets[0]);
            cairn_pack_u64(state, step.offsets[1]);
        }
    }
    free(processes);
}

bool cairn_awaited_unpack(const void *state, size_t bytes, cairn_awaited *awaited)
{
    cairn_unpack in = {.data = state, .bytes = bytes};

    if (cairn_unpack_u64(&in) != FORMAT) {
        return false;
    }
    const uint64_t step_count = cairn_unpack_u64(&in);
    const size_t count = cairn_unpack_left(&in) / sizeof(cairn_awaited_step);
    cairn_awaited_step *const steps = in.bad ? NULL : calloc(count + 1, sizeof *steps);

    if (steps == NULL) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        steps[i].number = cairn_unpack_u64(&in);
        steps[i].is_requested = cairn_unpack_u64(&in);
        steps[i].offsets[0] = cairn_unpack_u64(&in);
        steps[i].offsets[1] = cairn_unpack_u64(&in);
    }
    *awaited = (cairn_awaited){.step_count = step_count, .steps = steps, .count = count};
    return true;
}

const cairn_awaited_step *cairn_awaited_find(const cairn_awaited *awaited, uint64_t number)
{
    for (size_t i = 0; i < awaited->count; i++) {
        if (awaited->steps[i].number == number) {
            return &awaited->steps[i];
        }
    }
    return NULL;
}
