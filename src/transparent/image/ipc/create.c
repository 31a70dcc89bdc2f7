/* Creates the objects of an image, whose section has been checked. Each is in the table as soon as
 * it exists, so a restore that fails removes it. */
#include "transparent/image/ipc/parts.h"
#include "transparent/image/restore/parts.h"

#include <ctype.h>
#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

#define WORKING_MODE 0700 /* until the processes have attached, and have their adjustments */

static cairn_unpack section_of(const cairn_image *image)
{
    return (cairn_unpack){.data = image->sections[CAIRN_SECTION_SYSTEM_V],
                          .bytes = image->bytes[CAIRN_SECTION_SYSTEM_V]};
}

static cairn_status fail(const cairn_ipc_object *object, cairn_error *error)
{
    static const char *const limits[CAIRN_IPC_KINDS] = {"kernel.shmmax, shmall and shmmni",
                                                        "kernel.msgmax, msgmnb and msgmni", "kernel.sem"};

    if (errno == EEXIST) {
        return cairn_fail(error, CAIRN_E_MISMATCH,
                          "the program cannot be restored on this host: it had %s with the key 0x%08x, which is taken "
                          "here. If nothing uses that any more, `ipcrm -%c 0x%08x` removes it",
                          cairn_ipc_name(object->kind), (unsigned)object->key, toupper(CAIRN_IPC_OPTION(object->kind)),
                          (unsigned)object->key);
    }
    return cairn_fail(error, CAIRN_E_MISMATCH,
                      "the program cannot be restored on this host: cannot create %s of size %llu: %s. See the limits "
                      "%s",
                      cairn_ipc_name(object->kind), (unsigned long long)object->size, strerror(errno),
                      limits[object->kind]);
}

/* Its pages are not touched where they stay zeros, which would allocate them. */
static void copy_nonzero(unsigned char *into, const unsigned char *from, uint64_t bytes)
{
    for (uint64_t at = 0; at < bytes; at += CAIRN_PAGE_BYTES) {
        const uint64_t count = bytes - at < CAIRN_PAGE_BYTES ? bytes - at : CAIRN_PAGE_BYTES;

        if (count < CAIRN_PAGE_BYTES || !cairn_page_is_zero(from + at)) {
            memcpy(into + at, from + at, count);
        }
    }
}

static cairn_status fill_segment(cairn_image_restore *restore, const cairn_ipc_object *object, int id,
                                 cairn_unpack *contents, cairn_error *error)
{
    const bool has_bulk = restore->image.bytes[CAIRN_SECTION_SEGMENTS] > 0;
    unsigned char *memory = shmat(id, NULL, 0);
    cairn_status status = CAIRN_OK;

    if ((intptr_t)memory == -1) {
        return fail(object, error);
    }
    while (status == CAIRN_OK && cairn_unpack_left(contents) > 0) {
        const uint64_t offset = cairn_unpack_u64(contents);
        const uint64_t length = cairn_unpack_u64(contents);
        const unsigned char *from = has_bulk ? NULL : cairn_unpack_bytes(contents, length);

        for (uint64_t done = 0, bytes = 0; done < length && status == CAIRN_OK; done += bytes) {
            bytes = length - done;
            status = has_bulk ? cairn_image_reader_next(&restore->reader, &from, &bytes, error) : CAIRN_OK;
            if (status == CAIRN_OK) {
                copy_nonzero(memory + offset + done, from, bytes);
            }
        }
    }
    (void)shmdt(memory);
    return status;
}

/* A capacity that the program has lowered may be less than the queue holds, so it is set last.
 * Like the others below, this returns false with errno set. */
static bool fill_queue(int id, uint64_t capacity, cairn_unpack *contents)
{
    struct msqid_ds status;
    bool ok = msgctl(id, IPC_STAT, &status) == 0;

    if (ok && capacity > status.msg_qbytes) {
        status.msg_qbytes = capacity;
        ok = msgctl(id, IPC_SET, &status) == 0;
    }
    while (ok && cairn_unpack_left(contents) > 0) {
        const uint64_t bytes = cairn_unpack_u64(contents);

        ok = msgsnd(id, cairn_unpack_bytes(contents, sizeof(long) + bytes), bytes, IPC_NOWAIT) == 0;
    }
    return ok;
}

static bool fill_set(int id, uint64_t count, cairn_unpack *contents, int32_t *pids)
{
    unsigned short *values = calloc(count, sizeof *values);

    for (size_t i = 0; values != NULL && i < count; i++) {
        values[i] = (unsigned short)cairn_unpack_u32(contents);
        pids[i] = (int32_t)cairn_unpack_u32(contents);
    }
    const bool ok = values != NULL && semctl(id, 0, SETALL, values) == 0;
    free(values);
    return ok;
}

static int create_empty(const cairn_ipc_object *object)
{
    const int flags = IPC_CREAT | IPC_EXCL | WORKING_MODE;

    if (object->kind == CAIRN_IPC_SEGMENT) {
        return shmget(object->key, object->size, flags | SHM_NORESERVE);
    }
    return object->kind == CAIRN_IPC_QUEUE ? msgget(object->key, flags) : semget(object->key, (int)object->size, flags);
}

cairn_status cairn_ipc_create(cairn_image_restore *restore, cairn_error *error)
{
    cairn_ipc_table *table = &restore->tree->control->ipc;
    cairn_unpack section = section_of(&restore->image);
    cairn_ipc_object object;
    cairn_unpack contents;
    cairn_status status = CAIRN_OK;
    uint32_t semaphores = 0;
    bool ok = true;

    table->is_restoring = true;
    cairn_restore_seek(restore, CAIRN_SECTION_SEGMENTS);
    while (ok && status == CAIRN_OK && cairn_ipc_next(&section, &object, &contents)) {
        const int id = create_empty(&object);

        if (id < 0) {
            return fail(&object, error);
        }
        cairn_ipc_entry *entry = cairn_ipc_entry_of(table, object.kind, id);
        cairn_ipc_mark(table, object.kind, id, CAIRN_IPC_OWN | CAIRN_IPC_ATTACHED);
        table->ids[table->id_count++] = (cairn_ipc_id){object.kind, object.id, id};
        entry->history = object.history;
        if (object.kind == CAIRN_IPC_SET) {
            entry->first_restored = semaphores + 1;
            ok = fill_set(id, object.size, &contents, &table->restored_pids[semaphores]);
            semaphores += (uint32_t)object.size;
        } else if (object.kind == CAIRN_IPC_QUEUE) {
            ok = fill_queue(id, object.size, &contents);
        } else {
            status = fill_segment(restore, &object, id, &contents, error);
        }
    }
    status = ok ? status : fail(&object, error);
    cairn_ipc_record(table);
    return status;
}

/* The first mapping of an attachment maps all of it. */
void cairn_ipc_attach(cairn_image_restore *restore, const cairn_image_mapping *mapping)
{
    const char *step = "cannot attach its System V shared memory";
    const int32_t id = restore->tree->control->ipc.ids[mapping->source / 2].real;

    if (mapping->offset == 0) {
        CAIRN_BATCH_CALL(&restore->batch, step, SYS_shmat, (uint64_t)id, mapping->start,
                         mapping->source % 2 != 0 ? SHM_RDONLY : 0);
    }
    CAIRN_BATCH_CALL(&restore->batch, step, SYS_mprotect, mapping->start, mapping->end - mapping->start,
                     mapping->protection);
}

/* The agent shows the saved history where the kernel names the owner. So the owner takes the place
 * of the processes that the restore has made the last users. */
static bool become_last_user(const cairn_ipc_object *object, int id)
{
    bool ok = object->kind != CAIRN_IPC_SEGMENT || shmdt(shmat(id, NULL, 0)) == 0;

    for (uint64_t i = 0; ok && object->kind == CAIRN_IPC_SET && i < object->size; i++) {
        if (semctl(id, (int)i, GETPID) != getpid()) {
            const short step = semctl(id, (int)i, GETVAL) > 0 ? -1 : 1;
            struct sembuf both[] = {{(unsigned short)i, step, IPC_NOWAIT},
                                    {(unsigned short)i, (short)-step, IPC_NOWAIT}};

            ok = semop(id, both, 2) == 0;
        }
    }
    return ok;
}

static bool finish(cairn_ipc_table *table, const cairn_ipc_object *object, int id)
{
    cairn_ipc_status status;

    if (!become_last_user(object, id) || cairn_ipc_control(object->kind, id, IPC_STAT, &status) != 0) {
        return false;
    }
    status.permissions.mode = object->mode & 0777;
    status.permissions.uid = object->user != CAIRN_IPC_CREATOR ? object->user : status.permissions.uid;
    status.permissions.gid = object->group != CAIRN_IPC_CREATOR ? object->group : status.permissions.gid;
    if (object->kind == CAIRN_IPC_QUEUE) {
        status.queue.msg_qbytes = object->size;
    }
    if (cairn_ipc_control(object->kind, id, IPC_SET, &status) != 0) {
        return false;
    }
    if ((object->mode & SHM_LOCKED) != 0) {
        (void)shmctl(id, SHM_LOCK, NULL); /* like mlock, it is no reason to give up the program's work */
    }
    if ((object->mode & SHM_DEST) != 0) {
        if (shmctl(id, IPC_RMID, NULL) != 0) {
            return false;
        }
        cairn_ipc_mark(table, object->kind, id, CAIRN_IPC_REMOVED);
    }
    return true;
}

cairn_status cairn_ipc_finish(cairn_image_restore *restore, cairn_error *error)
{
    cairn_ipc_table *table = &restore->tree->control->ipc;
    cairn_unpack section = section_of(&restore->image);
    cairn_ipc_object object;
    cairn_unpack contents;

    for (size_t i = 0; cairn_ipc_next(&section, &object, &contents); i++) {
        if (!finish(table, &object, table->ids[i].real)) {
            return fail(&object, error);
        }
    }
    table->is_restoring = false;
    return CAIRN_OK;
}
