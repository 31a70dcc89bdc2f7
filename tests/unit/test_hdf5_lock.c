/* An HDF5 that is for one thread at a time: a snapshot is written and read, a data set is read, and
 * the job asks HDF5 itself, all at once. This program stands before HDF5: it says that HDF5 is not
 * for threads, and counts the calls that meet another one. */
#include "extras/scan/table/hdf5/text.h"
#include "foundation/sealed/sealed.h"
#include "support/own_file.h"
#include "support/snapshots.h"
#include "support/unit.h"

#include <dlfcn.h>
#include <hdf5.h>
#include <pthread.h>
#include <sched.h>

enum { ROUNDS = 40, ROWS = 5000, STATE_BYTES = 3 << 20 };

static char folder[PATH_ROOM];
static atomic_uint inside, calls, met, slow;
static _Thread_local unsigned depth; /* HDF5 calls itself, too */

static void enter(void)
{
    if (depth++ == 0) {
        atomic_fetch_add(&calls, 1);
        if (atomic_fetch_add(&inside, 1) > 0) {
            atomic_fetch_add(&met, 1);
        }
        (void)sched_yield(); /* let another one come, if it can */
    }
}

static void leave(void)
{
    if (--depth == 0) {
        atomic_fetch_sub(&inside, 1);
    }
}

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name) */
/* NAME of HDF5 or libc, as this program finds it. */
#define NEXT(type, name)                                                                                               \
    static type(*next) ARGUMENTS_##name;                                                                               \
    void *found = dlsym(RTLD_NEXT, #name);                                                                             \
    memcpy(&next, &found, sizeof next)

#define ARGUMENTS_H5Fcreate    (const char *path, unsigned flags, hid_t creation, hid_t access)
#define ARGUMENTS_H5Fopen      (const char *path, unsigned flags, hid_t access)
#define ARGUMENTS_H5Fclose     (hid_t file)
#define ARGUMENTS_H5Dclose     (hid_t dataset)
#define ARGUMENTS_H5Dget_type  (hid_t dataset)
#define ARGUMENTS_H5Dget_space (hid_t dataset)
#define ARGUMENTS_H5Tcopy      (hid_t type)
#define ARGUMENTS_H5Tclose     (hid_t type)
#define ARGUMENTS_H5Tget_size  (hid_t type)
#define ARGUMENTS_H5Screate    (H5S_class_t type)
#define ARGUMENTS_H5Sclose     (hid_t space)
#define ARGUMENTS_H5Pcreate    (hid_t class)
#define ARGUMENTS_H5Pclose     (hid_t list)
#define ARGUMENTS_H5Awrite     (hid_t attribute, hid_t type, const void *data)
#define ARGUMENTS_H5Aread      (hid_t attribute, hid_t type, void *data)
#define ARGUMENTS_H5Aclose     (hid_t attribute)
#define ARGUMENTS_H5Eclear2    (hid_t stack)
#define ARGUMENTS_H5Eget_auto2 (hid_t stack, H5E_auto2_t * function, void **data)
#define ARGUMENTS_H5Eset_auto2 (hid_t stack, H5E_auto2_t function, void *data)
#define ARGUMENTS_H5Dread      (hid_t dataset, hid_t memory, hid_t to, hid_t from, hid_t list, void *data)
#define ARGUMENTS_H5Dwrite     (hid_t dataset, hid_t memory, hid_t from, hid_t to, hid_t list, const void *data)
#define ARGUMENTS_fsync        (int fd)

#define COUNTED(type, name, ...)                                                                                       \
    type name ARGUMENTS_##name                                                                                         \
    {                                                                                                                  \
        NEXT(type, name);                                                                                              \
        enter();                                                                                                       \
        type result = next(__VA_ARGS__);                                                                               \
        leave();                                                                                                       \
        return result;                                                                                                 \
    }

COUNTED(hid_t, H5Fcreate, path, flags, creation, access)
COUNTED(hid_t, H5Fopen, path, flags, access)
COUNTED(herr_t, H5Fclose, file)
COUNTED(herr_t, H5Dclose, dataset)
COUNTED(hid_t, H5Dget_type, dataset)
COUNTED(hid_t, H5Dget_space, dataset)
COUNTED(hid_t, H5Tcopy, type)
COUNTED(herr_t, H5Tclose, type)
COUNTED(size_t, H5Tget_size, type)
COUNTED(hid_t, H5Screate, type)
COUNTED(herr_t, H5Sclose, space)
COUNTED(hid_t, H5Pcreate, class)
COUNTED(herr_t, H5Pclose, list)
COUNTED(herr_t, H5Awrite, attribute, type, data)
COUNTED(herr_t, H5Aread, attribute, type, data)
COUNTED(herr_t, H5Aclose, attribute)
COUNTED(herr_t, H5Eclear2, stack)
COUNTED(herr_t, H5Eget_auto2, stack, function, data)
COUNTED(herr_t, H5Eset_auto2, stack, function, data)
COUNTED(herr_t, H5Dread, dataset, memory, to, from, list, data)
COUNTED(herr_t, H5Dwrite, dataset, memory, from, to, list, data)

herr_t H5is_library_threadsafe(hbool_t *is)
{
    *is = false;
    return 0;
}

/* While a disk is waited for, others can ask HDF5. */
int fsync(int fd)
{
    NEXT(int, fsync);
    unsigned held = cairn_hdf5_pause();

    atomic_fetch_add(&slow, held > 0);
    cairn_hdf5_resume(held);
    return next(fd);
}

/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */

static void *write_parts(void *failed)
{
    static char state[STATE_BYTES];
    const cairn_state states[] = {
        {.name = "a", .type = CAIRN_U8, .rank = 1, .shape = {STATE_BYTES}, .data = state, .bytes = STATE_BYTES},
        {.name = "b", .type = CAIRN_F64, .rank = 1, .shape = {3}, .data = state, .bytes = 24}};
    const cairn_part_head head = {.job = "a job", .run = SAMPLE_RUN, .count = 1};
    char parts[PATH_ROOM + 32], file[PATH_ROOM + 64];

    (void)snprintf(parts, sizeof parts, "%s/parts", folder);
    (void)snprintf(file, sizeof file, "%s/process-000000.h5", parts);
    for (int i = 0; i < ROUNDS; i++) {
        cairn_part_seal seal;
        cairn_part *part = NULL;

        atomic_fetch_add((atomic_uint *)failed,
                         cairn_part_write(parts, &head, states, 2, NULL, 0, &seal, NULL) != CAIRN_OK ||
                             cairn_part_open(&part, file, &seal, NULL) != CAIRN_OK);
        cairn_part_close(part);
    }
    return NULL;
}

static void *read_rows(void *failed)
{
    char file[PATH_ROOM + 32], text[8192];

    (void)snprintf(file, sizeof file, "%s/table.h5", folder);
    for (int i = 0; i < ROUNDS; i++) {
        cairn_hdf5_text *t = NULL;
        size_t got = sizeof text, bytes = 0;
        cairn_status status = cairn_hdf5_text_open(&t, file, "", ',', 0, UINT64_MAX, NULL);

        while (status == CAIRN_OK && got == sizeof text) {
            status = cairn_hdf5_text_read(t, text, sizeof text, &got, NULL);
            bytes += got;
        }
        atomic_fetch_add((atomic_uint *)failed, status != CAIRN_OK || bytes != 2 + 2 * ROWS);
        cairn_hdf5_text_close(t);
    }
    return NULL;
}

/* The job's own file. */
static void write_table(const char *name)
{
    static const int32_t sevens[ROWS] = {[0 ... ROWS - 1] = 7};
    char file[PATH_ROOM + 32];
    const hsize_t rows = ROWS;

    (void)snprintf(file, sizeof file, "%s/%s", folder, name);
    cairn_hdf5_begin();
    hid_t id = H5Fcreate(file, H5F_ACC_TRUNC, H5P_DEFAULT, H5P_DEFAULT), space = H5Screate_simple(1, &rows, NULL);
    hid_t dataset = H5Dcreate2(id, "n", H5T_STD_I32LE, space, H5P_DEFAULT, H5P_DEFAULT, H5P_DEFAULT);
    CU_ASSERT(H5Dwrite(dataset, H5T_NATIVE_INT32, H5S_ALL, H5S_ALL, H5P_DEFAULT, sevens) >= 0);
    (void)H5Dclose(dataset);
    (void)H5Sclose(space);
    (void)H5Fclose(id);
    cairn_hdf5_end();
}

static void one_thread_at_a_time(void)
{
    pthread_t writer, reader;
    atomic_uint failed = 0;
    H5E_auto2_t before = NULL, after = NULL;
    void *data = NULL;

    sample_folder(folder);
    write_table("table.h5");
    (void)H5Eget_auto2(H5E_DEFAULT, &before, &data);
    CU_ASSERT_EQUAL_FATAL(pthread_create(&writer, NULL, write_parts, &failed), 0);
    CU_ASSERT_EQUAL_FATAL(pthread_create(&reader, NULL, read_rows, &failed), 0);
    for (int i = 0; i < ROUNDS; i++) {
        write_table("own.h5");
    }
    (void)pthread_join(writer, NULL);
    (void)pthread_join(reader, NULL);
    CU_ASSERT_EQUAL(failed, 0);
    CU_ASSERT(calls > 10 * ROUNDS);
    CU_ASSERT_EQUAL(met, 0);
    CU_ASSERT_EQUAL(slow, 0);
    (void)H5Eget_auto2(H5E_DEFAULT, &after, &data);
    CU_ASSERT(before != NULL && before == after); /* errors are printed as the job wants it */
    sample_remove(folder);
}

UNIT_MAIN("hdf5_lock", {"one thread at a time", one_thread_at_a_time})
