/* Calls MPI's functions with a null pointer, or after MPI_Finalize, and prints what happens.
 *
 *     misuse survey   tries each pointer in a child, which prints nothing if it crashes
 *     misuse repeat   tries those that standard input has, in the form of that output
 *     misuse late     calls each function after MPI_Finalize, in a child
 *
 * CASES names the output of misuse.py. */
#include <mpi.h>
#include <setjmp.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define RETURNED 100 /* the exit status of a child whose call has succeeded */

typedef struct function {
    const char *name;
    int (*call)(int null, int count);
    bool has_count;
    const char *pointers[12];
} function;

static const char *handled_by;
static bool is_late; /* no object can be made any more */
static sigjmp_buf after_crash;

// NOLINTBEGIN(readability-non-const-parameter): MPI's signatures
static void handle_comm(MPI_Comm *comm, int *code, ...)
{
    (void)code;
    handled_by = *comm == MPI_COMM_WORLD || *comm == MPI_COMM_SELF ? "world" : "communicator";
}
// NOLINTEND(readability-non-const-parameter)

static int callback(void)
{
    return MPI_SUCCESS;
}

/* Defines a function that makes an object `made` by the given statements. */
#define MAKER(type, name, late, ...)                                                                                   \
    __attribute__((unused)) static type name                                                                           \
    {                                                                                                                  \
        type made = late;                                                                                              \
        if (!is_late) {                                                                                                \
            __VA_ARGS__;                                                                                               \
        }                                                                                                              \
        return made;                                                                                                   \
    }

static int received;
static const int zero = 0;
static const int one = 1;
#define CALLBACKS(kind) MPI_##kind##_NULL_COPY_FN, MPI_##kind##_NULL_DELETE_FN

/* A receive or a probe finds a message on it, and a send with the tag 1 finds a receive. */
MAKER(MPI_Comm, new_Comm(void), MPI_COMM_WORLD, MPI_Comm_dup(MPI_COMM_WORLD, &made),
      MPI_Isend(&zero, 0, MPI_INT, 0, 0, made, (MPI_Request[1]){0}),
      MPI_Irecv(&received, 1, MPI_INT, 0, 1, made, (MPI_Request[1]){0}))
MAKER(MPI_Comm, new_grid(void), MPI_COMM_WORLD, MPI_Cart_create(MPI_COMM_WORLD, 1, &one, &one, 0, &made))
MAKER(MPI_Comm, new_graph(void), MPI_COMM_WORLD, MPI_Graph_create(MPI_COMM_WORLD, 1, &one, &zero, 0, &made))
MAKER(MPI_Comm, new_distributed_graph(void), MPI_COMM_WORLD,
      MPI_Dist_graph_create_adjacent(MPI_COMM_WORLD, 1, &zero, &one, 1, &zero, &one, MPI_INFO_NULL, 0, &made))
MAKER(MPI_Group, new_Group(void), MPI_GROUP_EMPTY, MPI_Comm_group(MPI_COMM_WORLD, &made))
MAKER(MPI_Datatype, new_Datatype(void), MPI_INT, MPI_Type_create_hvector(1, 1, 4, MPI_INT, &made))
MAKER(MPI_Op, new_Op(void), MPI_SUM, MPI_Op_create((MPI_User_function *)(void (*)(void))callback, 1, &made))
MAKER(MPI_Info, new_Info(void), MPI_INFO_ENV, MPI_Info_create(&made), MPI_Info_set(made, "native", "yes"))
MAKER(MPI_Errhandler, new_Errhandler(void), MPI_ERRORS_RETURN, MPI_Comm_create_errhandler(handle_comm, &made))
MAKER(MPI_Message, new_Message(void), MPI_MESSAGE_NO_PROC, MPI_Mprobe(0, 0, new_Comm(), &made, MPI_STATUS_IGNORE))
MAKER(MPI_Request, new_request(bool starts), MPI_REQUEST_NULL,
      (starts ? MPI_Irecv : MPI_Recv_init)(NULL, 0, MPI_INT, 0, 0, new_Comm(), &made))
MAKER(int, new_comm_key(void), MPI_TAG_UB, MPI_Comm_create_keyval(CALLBACKS(COMM), &made, NULL))
MAKER(int, new_key(void), MPI_TAG_UB, made = new_comm_key())
MAKER(int, new_type_key(void), 0, MPI_Type_create_keyval(CALLBACKS(TYPE), &made, NULL))
MAKER(int, new_win_key(void), MPI_WIN_SIZE, MPI_Win_create_keyval(CALLBACKS(WIN), &made, NULL))
MAKER(MPI_Win, new_Win(void), MPI_WIN_NULL,
      MPI_Win_allocate_shared(64, 1, MPI_INFO_NULL, MPI_COMM_WORLD, (void *[1]){0}, &made),
      MPI_Win_set_errhandler(made, MPI_ERRORS_RETURN), MPI_Win_lock_all(0, made))
MAKER(MPI_File, new_File(void), MPI_FILE_NULL,
      MPI_File_open(MPI_COMM_WORLD, "native", MPI_MODE_CREATE | MPI_MODE_RDWR, MPI_INFO_NULL, &made))

#ifdef CASES
#define FUNCTION(name, arguments, ...)                                                                                 \
    static int call_##name(int null, int count)                                                                        \
    {                                                                                                                  \
        return name arguments;                                                                                         \
    }
#include CASES
#undef FUNCTION
#endif

static const function functions[] = {
#ifdef CASES
#define FUNCTION(name, arguments, has_count, ...) {#name, call_##name, has_count, {__VA_ARGS__}},
#include CASES
#endif
    {0}};

static void leave_crash(int number)
{
    siglongjmp(after_crash, number); // NOLINT(bugprone-signal-handler,cert-sig30-c): the fault is synchronous
}

static void try_null(const function *f, int null, int count)
{
    int code = -1;

    handled_by = "other";
    if (sigsetjmp(after_crash, 1) == 0) {
        MPI_Error_class(f->call(null, count), &code);
    }
    printf("%s %s %d: %d %s\n", f->name, f->pointers[null], count, code, handled_by);
}

static void survey(const function *f, int null, int count)
{
    if (fork() == 0) {
        alarm(5);
        try_null(f, null, count);
        _exit(0);
    }
    wait(NULL);
}

static void repeat(const function *f, int null, int count)
{
    static char line[200];
    char start[200];

    if (line[0] == '\0' && fgets(line, sizeof line, stdin) == NULL) {
        return;
    }
    if (strncmp(line, start, (size_t)snprintf(start, sizeof start, "%s %s %d:", f->name, f->pointers[null], count)) ==
        0) {
        try_null(f, null, count);
        line[0] = '\0';
    }
}

static void try_late(const function *f, int null, int count)
{
    int status = 0;

    if (null != 0 || count == 0) {
        return;
    }
    if (fork() == 0) {
        _exit(f->call(0, 1) == MPI_SUCCESS ? RETURNED : RETURNED + 1);
    }
    wait(&status);
    printf("%s: %d\n", f->name, WIFEXITED(status) ? WEXITSTATUS(status) : -1);
}

int main(int argc, char **argv)
{
    void (*action)(const function *, int, int) = strcmp(argv[1], "survey") == 0 ? survey : repeat;

    (void)setvbuf(stdout, NULL, _IOLBF, BUFSIZ);
    MPI_Init(&argc, &argv);
    if (strcmp(argv[1], "late") == 0) {
        action = try_late;
        is_late = true;
        MPI_Finalize();
    } else {
        MPI_Comm_set_errhandler(MPI_COMM_WORLD, new_Errhandler());
        MPI_Comm_set_errhandler(MPI_COMM_SELF, new_Errhandler());
        MPI_File_close(&(MPI_File){new_File()}); /* so that no child has to load MPI's components */
    }
    (void)signal(SIGSEGV, action == repeat ? leave_crash : SIG_DFL);
    for (const function *f = functions; f->name != NULL; f++) {
        for (int null = 0; f->pointers[null] != NULL && (is_late || f->pointers[1] != NULL); null++) {
            for (int count = !f->has_count; count < 2; count++) {
                action(f, null, count);
            }
        }
    }
    return action == repeat ? MPI_Abort(MPI_COMM_WORLD, 0) : 0;
}
