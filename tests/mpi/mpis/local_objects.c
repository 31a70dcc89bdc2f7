/* Prints what one process gets from the local objects of MPI, which must be the same with the local
 * half as with MPICH. */
#include <mpi.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Prints the error class of a call. */
#define SHOW(call) show(#call, call)

static void show(const char *call, int code)
{
    int error_class = -1;

    MPI_Error_class(code, &error_class);
    printf("%s: %d\n", call, error_class);
}

static void use_info(void)
{
    char text[MPI_MAX_INFO_VAL + 2];
    MPI_Info info;
    MPI_Info copy;
    int count = 0;
    int found = 0;

    MPI_Info_create(&info);
    MPI_Info_set(info, "one", "1");
    MPI_Info_set(info, "two", "2");
    MPI_Info_set(info, "three", "3");
    MPI_Info_set(info, "one", "a longer value");
    MPI_Info_delete(info, "two");
    MPI_Info_dup(info, &copy);
    MPI_Info_free(&info);
    MPI_Info_get_nkeys(copy, &count);
    for (int i = 0; i < count; i++) {
        char key[MPI_MAX_INFO_KEY + 1];
        int length = 0;

        MPI_Info_get_nthkey(copy, i, key);
        MPI_Info_get_valuelen(copy, key, &length, &found);
        MPI_Info_get(copy, key, length, text, &found);
        printf("%s = %s (%d)\n", key, text, length);
    }
    MPI_Info_free(&copy);
}

static void misuse_info(void)
{
    char text[MPI_MAX_INFO_VAL + 2] = {0};
    MPI_Info info;

    memset(text, 'x', sizeof text - 1);
    MPI_Info_create(&info);
    SHOW(MPI_Info_set(info, text, "1"));
    SHOW(MPI_Info_set(info, "key", text));
    SHOW(MPI_Info_delete(info, "key"));
    SHOW(MPI_Info_get_nthkey(info, 0, text));
    MPI_Info_free(&info);
}

// NOLINTNEXTLINE(readability-non-const-parameter): MPI's signature
static void note_error(MPI_Comm *comm, int *code, ...)
{
    show(*comm == MPI_COMM_WORLD ? "handler of the world" : "handler of another", *code);
}

static void use_handlers_and_codes(void)
{
    char text[MPI_MAX_ERROR_STRING];
    MPI_Errhandler handler;
    MPI_Comm copy;
    int error_class = 0;
    int code = 0;
    int number = 0;
    const int *last = NULL;

    MPI_Comm_create_errhandler(note_error, &handler);
    MPI_Comm_set_errhandler(MPI_COMM_WORLD, handler);
    SHOW(MPI_Type_size(MPI_DATATYPE_NULL, &number));
    MPI_Errhandler_free(&handler);
    MPI_Comm_dup(MPI_COMM_WORLD, &copy);
    MPI_Comm_set_errhandler(MPI_COMM_WORLD, MPI_ERRORS_RETURN);
    SHOW(MPI_Comm_call_errhandler(copy, MPI_ERR_TAG));
    MPI_Comm_free(&copy);

    MPI_Add_error_class(&error_class);
    MPI_Add_error_code(error_class, &code);
    MPI_Add_error_string(code, "a text");
    MPI_Error_string(code, text, &number);
    MPI_Error_class(code, &code);
    MPI_Comm_get_attr(MPI_COMM_WORLD, MPI_LASTUSEDCODE, (void *)&last, &number);
    printf("%s: class %d, last %d\n", text, code == error_class, *last >= error_class);
}

static int copy_value(MPI_Datatype type, int key, void *extra, void *value, void *out, int *wanted)
{
    (void)type;
    (void)key;
    printf("copy %s of %s\n", (char *)value, (char *)extra);
    *(char **)out = (char *)value + 1;
    *wanted = 1;
    return MPI_SUCCESS;
}

static int delete_value(MPI_Datatype type, int key, void *value, void *extra)
{
    int size = 0;

    (void)key;
    MPI_Type_size(type, &size);
    printf("delete %s of %s, size %d\n", (char *)value, (char *)extra, size);
    return MPI_SUCCESS;
}

static void use_attributes(void)
{
    static char values[][8] = {"extra", "first", "second"};
    MPI_Datatype pair;
    MPI_Datatype copy;
    int key = 0;

    MPI_Type_create_keyval(copy_value, delete_value, &key, values[0]);
    MPI_Type_contiguous(2, MPI_INT, &pair);
    SHOW(MPI_Type_delete_attr(pair, key));
    SHOW(MPI_Comm_set_attr(MPI_COMM_WORLD, key, NULL));
    MPI_Type_set_attr(pair, key, values[1]);
    MPI_Type_set_attr(pair, key, values[2]);
    MPI_Type_free_keyval(&key);
    MPI_Type_dup(pair, &copy);
    MPI_Type_free(&pair);
    MPI_Type_free(&copy);
    MPI_Comm_create_keyval(MPI_COMM_NULL_COPY_FN, MPI_COMM_NULL_DELETE_FN, &key, NULL);
    SHOW(MPI_Comm_delete_attr(MPI_COMM_WORLD, key));
    MPI_Comm_free_keyval(&key);
}

static void make_grids(void)
{
    for (int count = 1; count <= 6; count++) {
        uint64_t digest = 0;

        for (int processes = 1; processes <= 20000; processes++) {
            int dimensions[6] = {0};

            MPI_Dims_create(processes, count, dimensions);
            for (int i = 0; i < count; i++) {
                digest = (digest * 1000003) + (uint64_t)dimensions[i];
            }
        }
        printf("grids of %d dimensions: %016llx\n", count, (unsigned long long)digest);
    }
    SHOW(MPI_Dims_create(7, 2, (int[]){2, 0}));
}

static void show_place(const char *what, MPI_File file, const MPI_Status *status)
{
    MPI_Offset position = 0;
    MPI_Offset byte = 0;
    MPI_Offset size = 0;
    int count = 0;

    MPI_Get_count(status, MPI_INT, &count);
    MPI_File_get_position(file, &position);
    MPI_File_get_byte_offset(file, position, &byte);
    MPI_File_get_size(file, &size);
    printf("%s: %d ints, at %lld, byte %lld of %lld\n", what, count, (long long)position, (long long)byte,
           (long long)size);
}

/* 0 if the kernel does not count them. */
static long read_calls(void)
{
    char text[256] = "";
    FILE *counters = fopen("/proc/thread-self/io", "re");

    if (counters != NULL) {
        text[fread(text, 1, sizeof text - 1, counters)] = '\0';
        (void)fclose(counters);
    }
    const char *line = strstr(text, "syscr:");

    return line == NULL ? 0 : strtol(line + strlen("syscr:"), NULL, 10);
}

/* More data than the local half packs or sieves at once, in a file whose holes are not zero. */
static void use_view(void)
{
    enum { BLOCK = 300, INTS = 4000 * BLOCK };
    int *values = malloc(2 * sizeof(int) * INTS);
    MPI_Datatype blocks;
    MPI_Datatype filetype;
    MPI_Datatype every_other;
    MPI_Status status;
    MPI_File file;
    uint64_t digest = 0;

    for (int i = 0; i < 2 * INTS; i++) {
        values[i] = i;
    }
    MPI_File_open(MPI_COMM_SELF, "ufs:view", MPI_MODE_CREATE | MPI_MODE_RDWR, MPI_INFO_NULL, &file);
    MPI_File_write(file, values, 2 * INTS, MPI_INT, &status);
    MPI_Type_vector(2, BLOCK, BLOCK + 7, MPI_INT, &blocks);
    MPI_Type_create_resized(blocks, 0, (MPI_Aint)sizeof(int) * 3 * BLOCK, &filetype);
    MPI_Type_create_resized(MPI_INT, 0, 2 * sizeof(int), &every_other);
    MPI_Type_commit(&filetype);
    MPI_Type_commit(&every_other);
    MPI_File_set_view(file, 12, MPI_INT, filetype, "native", MPI_INFO_NULL);
    MPI_Type_free(&filetype);
    MPI_Type_free(&blocks);
    MPI_File_seek(file, 5, MPI_SEEK_SET);
    MPI_File_write(file, values, INTS, every_other, &status);
    show_place("written", file, &status);
    const long before = read_calls();

    MPI_File_read_at(file, 2, values + 1, INTS, every_other, &status);
    printf("few read calls: %d\n", read_calls() - before < 100);
    MPI_File_seek(file, -3, MPI_SEEK_END);
    show_place("read", file, &status);
    for (int i = 0; i < 2 * INTS; i++) {
        digest = (digest * 1000003) + (uint64_t)values[i];
    }
    printf("values %016llx\n", (unsigned long long)digest);
    MPI_File_close(&file);
    MPI_Type_free(&every_other);
    free(values);
}

static void use_sizes_and_external32(void)
{
    int values[8] = {1, -2, 3, 0x01020304};
    MPI_Status status;
    MPI_File file;

    MPI_File_open(MPI_COMM_SELF, "external", MPI_MODE_CREATE | MPI_MODE_RDWR, MPI_INFO_NULL, &file);
    MPI_File_set_view(file, 0, MPI_INT, MPI_INT, "external32", MPI_INFO_NULL);
    MPI_File_write(file, values, 4, MPI_INT, &status);
    MPI_File_read_at(file, 1, values, 3, MPI_INT, &status);
    printf("external32: %d %d %x\n", values[0], values[1], (unsigned)values[2]);
    MPI_File_close(&file);

    MPI_File_open(MPI_COMM_SELF, "external", MPI_MODE_RDWR | MPI_MODE_APPEND, MPI_INFO_NULL, &file);
    MPI_File_preallocate(file, 8);
    show_place("appending", file, &status);
    MPI_File_preallocate(file, 40);
    MPI_File_set_size(file, 36);
    MPI_File_read(file, values, 8, MPI_INT, &status);
    show_place("the end", file, &status);
    MPI_File_close(&file);
}

static void misuse_files(void)
{
    MPI_Datatype falling;
    MPI_File file;
    int value = 0;

    SHOW(MPI_File_open(MPI_COMM_SELF, "absent", MPI_MODE_RDONLY, MPI_INFO_NULL, &file));
    SHOW(MPI_File_open(MPI_COMM_SELF, "view", MPI_MODE_RDONLY | MPI_MODE_CREATE, MPI_INFO_NULL, &file));
    SHOW(MPI_File_open(MPI_COMM_SELF, "view", MPI_MODE_RDWR | MPI_MODE_CREATE | MPI_MODE_EXCL, MPI_INFO_NULL, &file));
    SHOW(MPI_File_delete("absent", MPI_INFO_NULL));
    MPI_File_open(MPI_COMM_SELF, "view", MPI_MODE_RDONLY, MPI_INFO_NULL, &file);
    SHOW(MPI_File_write(file, &value, 1, MPI_INT, MPI_STATUS_IGNORE));
    SHOW(MPI_File_read(file, &value, -1, MPI_INT, MPI_STATUS_IGNORE));
    SHOW(MPI_File_read_at(file, -1, &value, 1, MPI_INT, MPI_STATUS_IGNORE));
    SHOW(MPI_File_seek(file, -1, MPI_SEEK_CUR));
    SHOW(MPI_File_set_view(file, 0, MPI_INT, MPI_INT, "unknown", MPI_INFO_NULL));
    MPI_Type_vector(2, 1, -1, MPI_INT, &falling);
    MPI_Type_commit(&falling);
    SHOW(MPI_File_set_view(file, 8, MPI_INT, falling, "native", MPI_INFO_NULL));
    MPI_Type_free(&falling);
    MPI_File_set_view(file, 0, MPI_INT, MPI_INT, "native", MPI_INFO_NULL);
    SHOW(MPI_File_read(file, &value, 1, MPI_SHORT, MPI_STATUS_IGNORE));
    MPI_File_close(&file);
}

/* The error goes to the handler of the call's object, and not to that of MPI_COMM_WORLD. */
static void misuse_type(MPI_Datatype type)
{
    int values[2] = {0};
    MPI_Comm comm;
    MPI_Win window;

    MPI_Comm_dup(MPI_COMM_WORLD, &comm);
    MPI_Comm_set_errhandler(comm, MPI_ERRORS_RETURN);
    MPI_Comm_set_errhandler(MPI_COMM_WORLD, MPI_ERRORS_ARE_FATAL);
    SHOW(MPI_Send(values, 1, type, 0, 0, comm));
    SHOW(MPI_Bcast(values, 1, type, 0, comm));
    SHOW(MPI_Allgather(values, 1, MPI_INT, values + 1, 1, type, comm));
    MPI_Win_create(values, sizeof values, 1, MPI_INFO_NULL, comm, &window);
    MPI_Win_set_errhandler(window, MPI_ERRORS_RETURN);
    MPI_Win_fence(0, window);
    SHOW(MPI_Put(values + 1, 1, type, 0, 0, 1, type, window));
    MPI_Win_fence(0, window);
    MPI_Win_free(&window);
    MPI_Comm_free(&comm);
}

static void use_tools(void)
{
    int number = 0;

    printf("tools: %d", MPI_T_cvar_get_num(&number));
    MPI_T_init_thread(MPI_THREAD_SINGLE, &number);
    printf(" %d", MPI_T_cvar_get_num(&number));
    printf(" %d", MPI_T_cvar_get_index("no such variable", &number));
    printf(" %d\n", MPI_T_finalize());
}

int main(int argc, char **argv)
{
    use_info();
    MPI_Init(&argc, &argv);
    use_handlers_and_codes();
    misuse_info();
    use_attributes();
    make_grids();
    use_view();
    use_sizes_and_external32();
    misuse_files();
    misuse_type((MPI_Datatype)0x2ff); /* the libmpi_abi of MPICH would follow a higher number */
    use_tools();
    MPI_Finalize();
    return 0;
}
