/* The pointer that all processes of a file share. It is in a small file of its own, under a lock of
 * the kernel's, since nobody waits then for a process that computes. That file is removed when the
 * data file is closed.
 *
 * It is made beside the data when it is first used. If the data is only read, or its directory
 * cannot be written, it is made in DIR at once; without DIR, in the working directory. */
#include "mpi/front/io/file.h"

#include "foundation/os/host/filesystem.h"
#include "foundation/os/notify.h"
#include "mpi/front/coll/collective.h"
#include "mpi/front/coll/placement.h"
#include "mpi/front/coll/schedule.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

typedef struct pointer {
    uint64_t view; /* whose it is: a later one begins anew */
    MPI_Offset at; /* in elements of the view */
} pointer;

static bool can_write_beside(const char *path)
{
    char *copy = strdup(path);
    const bool can = copy != NULL && faccessat(AT_FDCWD, dirname(copy), W_OK | X_OK, AT_EACCESS) == 0;

    free(copy);
    return can;
}

static bool open_pointer(file *f)
{
    if (f->pointer < 0) {
        f->pointer = open(f->pointer_name, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    }
    return f->pointer >= 0;
}

void file_shared_begin(file *f, uint64_t unique)
{
    const char *dir = back_scratch_directory();
    const bool has_dir = dir != NULL;
    const bool is_elsewhere = (has_dir && (f->mode & MPI_MODE_RDONLY) != 0) ||
                              file_agree(f, f->all->rank == 0 && !can_write_beside(descriptor_path(f->name))) != 0;
    const char *stem = !is_elsewhere ? descriptor_path(f->name) : has_dir ? dir : ".";
    const size_t room = strlen(stem) + 64;

    f->pointer = -1;
    f->pointer_name = memory_alloc(room);
    (void)snprintf(f->pointer_name, room, "%s%s.shared-%016llx", stem, is_elsewhere ? "/mpi-io" : "",
                   (unsigned long long)unique);
    if (f->all->rank == 0) {
        (void)unlink(f->pointer_name); /* of a launch that was killed */
    }
    (void)file_agree(f, MPI_SUCCESS);
    if (is_elsewhere) {
        (void)open_pointer(f); /* a failure matters only to a program that uses the pointer */
    }
    (void)PMPI_File_get_position(f->handle, &f->first); /* the end, if it was opened for appending */
}

void file_shared_undone(file *f)
{
    if (f->pointer >= 0) {
        (void)close(f->pointer);
    }
    f->pointer = -1;
}

void file_shared_end(file *f)
{
    file_shared_undone(f);
    if (f->all->rank == 0) {
        descriptor_refresh_directory(f->pointer_name);
        (void)unlink(f->pointer_name); /* most files have none */
    }
}

/* ---------------------------------------------------------------- its lock */

static bool spans_hosts(const file *f)
{
    bool spans = !placement_of(f->all)->is_one_host;

    for (int i = 0; i < f->all->size && !spans; i++) {
        spans = back_is_elsewhere(f->all->members[i]);
    }
    return spans;
}

/* The errors of files are returned by default, and few programs look at them. So this ends the job,
 * as ROMIO does when a lock fails. */
void file_require_locks(const file *f, cairn_lock_reach reach, const char *purpose)
{
    static bool has_warned;

    if (reach == CAIRN_LOCKS_ABSENT || (reach == CAIRN_LOCKS_ONE_HOST && spans_hosts(f))) {
        back_refuse("%s: %s: %s needs file locks, and this mount has none%s", f->call, f->name, purpose,
                    reach == CAIRN_LOCKS_ABSENT ? "" : " between hosts");
    }
    if (reach == CAIRN_LOCKS_UNKNOWN && !has_warned && spans_hosts(f)) {
        has_warned = true;
        cairn_notify(
            CAIRN_WARNING,
            "rank %u: %s: %s needs file locks between hosts, and Cairn cannot tell whether this mount has them",
            back_rank(), f->name, purpose);
    }
}

/* A lock also makes a client of NFS forget what it has cached of the file, and its end writes the
 * changes back. On NFS it polls, for the reason in descriptor.c. */
static bool lock_pointer(file *f)
{
    const struct flock whole = {.l_type = F_WRLCK};
    lock_wait wait = {0};

    if (!open_pointer(f)) {
        return false;
    }
    while (fcntl(f->pointer, f->data.type == CAIRN_FS_NFS ? F_SETLK : F_SETLKW, &whole) != 0) {
        if (errno == ENOLCK || errno == ENOSYS || errno == EOPNOTSUPP) {
            file_require_locks(f, CAIRN_LOCKS_ABSENT, f->atomic ? "atomic mode" : "the shared file pointer");
        }
        if (errno != EINTR && errno != EAGAIN && errno != EACCES) {
            return false;
        }
        lock_wait_pause(&wait, f->pointer_name);
    }
    return true;
}

bool file_lock(file *f)
{
    if (f->checked != back_epoch() + 1 && open_pointer(f)) {
        f->checked = back_epoch() + 1;
        file_require_locks(f, cairn_lock_reach_of(f->pointer), f->atomic ? "atomic mode" : "the shared file pointer");
    }
    return lock_pointer(f);
}

void file_unlock(file *f)
{
    (void)TEMP_FAILURE_RETRY(fcntl(f->pointer, F_SETLK, &(struct flock){.l_type = F_UNLCK}));
}

/* ---------------------------------------------------------------- moving it */

static bool load(const file *f, pointer *p)
{
    const ssize_t got = pread(f->pointer, p, sizeof *p, 0);

    if (got == 0 || (got == sizeof *p && p->view != f->view)) {
        *p = (pointer){.view = f->view, .at = f->first};
        return true;
    }
    return got == sizeof *p;
}

static bool store(const file *f, const pointer *p)
{
    return pwrite(f->pointer, p, sizeof *p, 0) == sizeof *p;
}

/* Where the pointer is; then it is moved. false: it cannot be read or written. Only an independent
 * access `competes` with other hosts for it. */
static bool advance(file *f, bool competes, MPI_Offset by, MPI_Offset *at)
{
    pointer p;
    bool done = competes ? file_lock(f) : lock_pointer(f);

    if (done) {
        done = load(f, &p);
        if (done) {
            *at = p.at;
            p.at += by;
            done = by == 0 || store(f, &p);
        }
        file_unlock(f);
    }
    return done;
}

/* The etypes of an access. One with a wrong count or type, which will fail, has none. */
static MPI_Offset elements(const file *f, const file_access *access)
{
    MPI_Count size = 0;
    MPI_Count bytes = 0;

    if (access->count <= 0 || f->shape.element == 0 || fault_is_bad_type(access->type)) {
        return 0;
    }
    (void)PMPI_Type_size_x(access->type, &size);
    return __builtin_mul_overflow(access->count, size, &bytes) ? 0 : bytes / f->shape.element;
}

/* In the order of ranks. The last rank learns the total, and moves the pointer. */
static bool take_turn(file *f, MPI_Offset mine, MPI_Offset *at)
{
    const int last = f->all->size - 1;
    MPI_Offset through = 0;
    MPI_Offset answer[2] = {0, true};
    schedule *s = schedule_new(f->all);

    collective_scan(s, &mine, &through, 1, MPI_INT64_T, MPI_SUM, false);
    schedule_run(s);
    if (f->all->rank == last) {
        answer[1] = advance(f, false, through, &answer[0]);
    }
    collective_broadcast(s, answer, 2, MPI_OFFSET, last);
    (void)schedule_do(s, f->call);
    *at = answer[0] + through - mine;
    return answer[1] != 0;
}

int file_shared_claim(file *f, bool is_ordered, file_access *access)
{
    const MPI_Offset mine = elements(f, access);
    const bool is_claimed = is_ordered ? take_turn(f, mine, &access->at) : advance(f, true, mine, &access->at);

    return is_claimed ? MPI_SUCCESS : file_error(f, MPI_ERR_IO);
}

/* ---------------------------------------------------------------- the pointer itself */

int MPI_File_get_position_shared(MPI_File handle, MPI_Offset *at)
{
    ENTER;
    file *f = file_of(handle, __func__);

    if (f == NULL) {
        return MPI_ERR_FILE;
    }
    if (at == NULL) {
        return file_error(f, MPI_ERR_ARG);
    }
    return advance(f, false, 0, at) ? MPI_SUCCESS : file_error(f, MPI_ERR_IO);
}

/* MPI tells by the process's own pointer where the end is. */
static MPI_Offset end_of(const file *f)
{
    MPI_Offset own;
    MPI_Offset end = 0;

    descriptor_refresh(&f->data);
    (void)PMPI_File_get_position(f->handle, &own);
    (void)PMPI_File_seek(f->handle, 0, MPI_SEEK_END);
    (void)PMPI_File_get_position(f->handle, &end);
    (void)PMPI_File_seek(f->handle, own, MPI_SEEK_SET);
    return end;
}

static int move_pointer(file *f, MPI_Offset by, int whence)
{
    pointer p = {.view = f->view};
    MPI_Offset now;
    int code = MPI_ERR_IO;

    if (!advance(f, false, 0, &now) || !lock_pointer(f)) {
        return code;
    }
    p.at = by + (whence == MPI_SEEK_CUR ? now : whence == MPI_SEEK_END ? end_of(f) : 0);
    if (p.at < 0) {
        code = MPI_ERR_ARG;
    } else if (store(f, &p)) {
        code = MPI_SUCCESS;
    }
    file_unlock(f);
    return code;
}

int MPI_File_seek_shared(MPI_File handle, MPI_Offset by, int whence)
{
    ENTER;
    file *f = file_of(handle, __func__);
    int code = MPI_SUCCESS;

    if (f == NULL) {
        return MPI_ERR_FILE;
    }
    (void)file_agree(f, MPI_SUCCESS);
    if (f->all->rank == 0) {
        code = move_pointer(f, by, whence);
    }
    file_tell(f, &code, 1, MPI_INT);
    return code == MPI_SUCCESS ? code : file_error(f, code);
}
