/* Traces on disk: what was put is read back, the oldest events go when the file is full, and a
 * process that is killed leaves a whole file. */
#include "extras/viewers/read/read.h"
#include "foundation/sealed/sealed.h"
#include "protocols/trace/packed.h"
#include "protocols/trace/trace.h"
#include "support/unit.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define WRAP_BYTES UINT64_C(400000) /* of a file: so many events do not fit */
#define KILLS      20

static char room[] = "/tmp/cairn-trace-XXXXXX";

static cairn_trace *open_trace(uint32_t processes, bool vectors, uint64_t bytes)
{
    cairn_trace_options options = {
        .dir = room, .run = "run-1", .job = "test", .processes = processes, .vectors = vectors, .bytes = bytes};
    cairn_trace *t = NULL;
    cairn_error error = {0};

    if (cairn_trace_open(&t, &options, &error) != CAIRN_OK) {
        fprintf(stderr, "%s\n", error.text);
    }
    CU_ASSERT_PTR_NOT_NULL_FATAL(t);
    return t;
}

static void begin(cairn_trace *t, uint32_t process, uint32_t incarnation)
{
    cairn_error error = {0};

    CU_ASSERT_EQUAL_FATAL(cairn_trace_begin(t, process, incarnation, &error), CAIRN_OK);
}

static cairn_trace_set read_all(void)
{
    cairn_trace_set set;
    cairn_error error = {0};
    cairn_status status = cairn_trace_read(&set, room, "run-1", &error);

    if (status != CAIRN_OK) {
        fprintf(stderr, "%s\n", error.text);
    }
    CU_ASSERT_EQUAL_FATAL(status, CAIRN_OK);
    return set;
}

static void set_version(uint32_t version)
{
    char path[sizeof room + 32];

    (void)snprintf(path, sizeof path, "%s/trace/0.0.h5", room);
    hid_t file = H5Fopen(path, H5F_ACC_RDWR, H5P_DEFAULT);
    hid_t attribute = H5Aopen(file, "cairn_trace", H5P_DEFAULT);
    CU_ASSERT(H5Awrite(attribute, H5T_NATIVE_UINT32, &version) >= 0);
    (void)H5Aclose(attribute);
    (void)H5Fclose(file);
}

static void newer_is_refused_and_kept(void)
{
    const cairn_trace_options options = {.dir = room, .run = "run-2", .job = "test", .processes = 1, .bytes = 100000};
    cairn_trace *t = open_trace(1, false, 100000);
    cairn_trace_set set;
    cairn_error error = {0};

    begin(t, 0, 0);
    cairn_trace_close(t);
    set_version(TRACE_VERSION + 1);
    CU_ASSERT_EQUAL(cairn_trace_read(&set, room, NULL, &error), CAIRN_E_VERSION);
    CU_ASSERT_PTR_NOT_NULL(strstr(error.text, "newer Cairn"));
    CU_ASSERT_EQUAL(cairn_trace_open(&t, &options, &error), CAIRN_E_VERSION);
    set_version(TRACE_VERSION);
}

static void events_come_back(void)
{
    cairn_trace *t = open_trace(2, true, 100000);
    const uint64_t vector[2] = {7, 8};
    uint64_t before = (uint64_t)time(NULL) * 1000000000;

    begin(t, 0, 0);
    CU_ASSERT_EQUAL(cairn_trace_label(t, "half way"), 1);
    CU_ASSERT_EQUAL(cairn_trace_label(t, "done"), 2);
    CU_ASSERT_EQUAL(cairn_trace_label(t, "half way"), 1);
    cairn_trace_put(t, TRACE_LOCAL, 0, 0, 2, 5, vector);
    cairn_trace_put(t, TRACE_SEND, 1, 1, UINT64_C(0x100000003), 6, vector);
    begin(t, 1, 2);
    cairn_trace_put(t, TRACE_PROMISE, 0, 0, 2, 0, (const uint64_t[]){0, 0}); /* of a new launch */
    cairn_trace_put(t, TRACE_RECOVERY, 0, 0, 12, 3, vector);
    cairn_trace_close(t);

    cairn_trace_set set = read_all();
    CU_ASSERT_EQUAL_FATAL(set.line_count, 3);
    const cairn_trace_line *l = &set.lines[0];
    CU_ASSERT_EQUAL_FATAL(l->event_count, 2);
    CU_ASSERT_FALSE(l->cut_off);
    CU_ASSERT_STRING_EQUAL(set.labels[0][l->events[0].number], "done");
    CU_ASSERT_EQUAL(l->events[1].number, 3);
    CU_ASSERT_EQUAL(l->events[1].lamport, 6);
    CU_ASSERT_EQUAL(l->events[1].stream, 1);
    CU_ASSERT_EQUAL(l->vectors[3], 8);
    CU_ASSERT_TRUE(l->events[0].time >= before && l->events[0].time <= l->events[1].time);
    CU_ASSERT_TRUE(l->events[1].time < before + UINT64_C(600000000000));
    CU_ASSERT_EQUAL(set.lines[1].process, 1);
    CU_ASSERT_EQUAL(set.lines[1].incarnation, 2);
    CU_ASSERT_EQUAL(set.lines[1].snapshot, 12);
    CU_ASSERT_EQUAL_FATAL(set.lines[1].event_count, 1);
    CU_ASSERT(set.lines[2].role == ROLE_CONSENSUS && set.lines[2].process == 1 && set.lines[2].after[0] == 0);
    CU_ASSERT_EQUAL(set.lines[2].events[0].lamport, 3);
    CU_ASSERT_EQUAL(set.lines[1].vectors[1], 8);
    cairn_trace_set_free(&set);
}

static void oldest_events_go(void)
{
    const uint64_t count = 700000;
    const uint64_t promised = 400000; /* bytes; an event takes at least two */
    cairn_trace *t = open_trace(1, false, promised);

    begin(t, 0, 0); /* of a new run: what was there is removed */
    for (uint64_t i = 1; i <= count; i++) {
        cairn_trace_put(t, TRACE_LOCAL, 0, 0, 0, i, NULL);
    }
    cairn_trace_close(t);

    cairn_trace_set set = read_all();
    CU_ASSERT_EQUAL_FATAL(set.line_count, 1);
    const cairn_trace_line *l = &set.lines[0];
    CU_ASSERT_TRUE(l->event_count >= promised / 5);
    CU_ASSERT_TRUE(l->dropped > 0);
    CU_ASSERT_EQUAL(l->dropped + l->event_count, count);
    uint64_t wrong = 0;
    for (uint64_t i = 0; i < l->event_count; i++) {
        wrong += l->events[i].lamport != l->dropped + i + 1;
        wrong += i > 0 && l->events[i].time < l->events[i - 1].time;
    }
    CU_ASSERT_EQUAL(wrong, 0);
    cairn_trace_set_free(&set);
}

/* What a receive notes in passing comes before what is put after it. */
static void receives_come_in_their_order(void)
{
    cairn_trace *t = open_trace(2, false, 100000);

    begin(t, 0, 0);
    cairn_trace_put(t, TRACE_SEND, 1, 0, 1, 1, NULL);
    cairn_trace_read_clock(t);
    cairn_trace_receive(t, 1, 0, 1, 4);
    cairn_trace_receive(t, 1, TRACE_STREAM_ANY, 2, 9);
    cairn_trace_put(t, TRACE_SEND, 1, 0, 2, 10, NULL);
    cairn_trace_receive(t, 1, 0, 3, 12);
    cairn_trace_close(t);

    cairn_trace_set set = read_all();
    const cairn_trace_line *l = &set.lines[0];
    const uint64_t clocks[] = {1, 4, 9, 10, 12};
    CU_ASSERT_EQUAL_FATAL(l->event_count, 5);
    for (uint64_t i = 0; i < 5; i++) {
        CU_ASSERT_EQUAL(l->events[i].lamport, clocks[i]);
        CU_ASSERT_TRUE(i == 0 || l->events[i].time >= l->events[i - 1].time);
    }
    CU_ASSERT_EQUAL(l->events[4].number, 3);
    CU_ASSERT_PTR_NOT_NULL_FATAL(l->any);
    CU_ASSERT_TRUE(l->any[2] == 1 && l->any[1] == 0 && l->events[2].stream == 0);
    cairn_trace_set_free(&set);
}

/* ---------------------------------------------------------------- version 1 */

static void put_1(hid_t file, const char *name, size_t row, hsize_t rows, hsize_t width, const void *data)
{
    const hsize_t shape[2] = {rows, width};
    hid_t type = width > 1 ? H5Tcopy(H5T_STD_U64LE) : H5Tcreate(H5T_OPAQUE, row);
    hid_t space = rows == 0 ? H5Screate(H5S_SCALAR) : H5Screate_simple(width > 1 ? 2 : 1, shape, NULL);
    hid_t set = H5Dcreate2(file, name, type, space, H5P_DEFAULT, H5P_DEFAULT, H5P_DEFAULT);

    CU_ASSERT_TRUE(H5Dwrite(set, type, H5S_ALL, H5S_ALL, H5P_DEFAULT, data) >= 0);
    (void)H5Dclose(set);
    (void)H5Sclose(space);
    (void)H5Tclose(type);
}

static void attribute_1(hid_t file, const char *name, hid_t type, const void *value)
{
    hid_t space = H5Screate(H5S_SCALAR);
    hid_t attribute = H5Acreate2(file, name, type, space, H5P_DEFAULT, H5P_DEFAULT);

    CU_ASSERT_TRUE(H5Awrite(attribute, type, value) >= 0);
    (void)H5Aclose(attribute);
    (void)H5Sclose(space);
}

/* Six events were written to a ring of four, of which the oldest one may be half overwritten. */
static void version_1_is_read(void)
{
    const cairn_trace_event events[4] = {{.lamport = 5, .time = 105, .kind = TRACE_LOCAL},
                                         {.lamport = 6, .time = 106, .kind = TRACE_SEND, .peer = 1, .number = 2},
                                         {.lamport = 3, .time = 103, .kind = TRACE_LOCAL},
                                         {.lamport = 4, .time = 104, .kind = TRACE_LOCAL, .number = 1}};
    const uint64_t vectors[4][2] = {{5, 0}, {6, 0}, {3, 0}, {4, 0}};
    const cairn_trace_state state = {.written = 6, .processes = 2, .piece = 1, .ended = 1};
    cairn_trace_label_text labels[TRACE_LABELS] = {{0}, "sorted"};
    const uint32_t version = 1;
    char path[64];
    cairn_quiet quiet = cairn_quiet_begin();
    hid_t text = H5Tcopy(H5T_C_S1);

    (void)snprintf(path, sizeof path, "%s/trace/0.0.h5", room);
    (void)H5Tset_size(text, 6);
    hid_t file = H5Fcreate(path, H5F_ACC_TRUNC, H5P_DEFAULT, H5P_DEFAULT);
    attribute_1(file, "cairn_trace", H5T_STD_U32LE, &version);
    attribute_1(file, "run", text, "run-1");
    put_1(file, "events", sizeof events[0], 4, 1, events);
    put_1(file, "vectors", sizeof(uint64_t), 4, 2, vectors);
    put_1(file, "labels", sizeof labels[0], TRACE_LABELS, 1, labels);
    put_1(file, "state", TRACE_STATE_BYTES_1, 0, 1, &state);
    (void)H5Tclose(text);
    (void)H5Fclose(file);
    cairn_quiet_end(quiet);

    cairn_trace_set set = read_all();
    const cairn_trace_line *l = &set.lines[0];
    CU_ASSERT_EQUAL_FATAL(l->event_count, 3);
    CU_ASSERT_EQUAL(l->dropped, 3);
    CU_ASSERT_STRING_EQUAL(set.labels[0][l->events[0].number], "sorted");
    CU_ASSERT_EQUAL(l->events[0].lamport, 4);
    CU_ASSERT_EQUAL(l->events[2].time, 106);
    CU_ASSERT_EQUAL(l->vectors[4], 6);
    cairn_trace_set_free(&set);
}

/* ---------------------------------------------------------------- kills and damage */

static void killed_process_leaves_its_trace(void)
{
    int ready[2];
    char byte;

    CU_ASSERT_EQUAL_FATAL(pipe(ready), 0);
    pid_t child = fork();
    if (child == 0) {
        cairn_trace *t = open_trace(1, false, 100000);
        const struct timespec moment = {.tv_nsec = 1000000};

        begin(t, 0, 1);
        for (uint64_t i = 1; i <= 40000; i++) {
            cairn_trace_put(t, TRACE_LOCAL, 0, 0, 0, i, NULL);
        }
        /* Until the thread has looked; nothing asks it to. */
        for (uint64_t written = 0; written < 40000;) {
            cairn_trace_set set;
            cairn_error error;

            written = cairn_trace_read(&set, room, "run-1", &error) != CAIRN_OK ? 0 : set.lines[1].event_count;
            cairn_trace_set_free(&set);
            (void)nanosleep(&moment, NULL);
        }
        (void)!write(ready[1], "x", 1);
        for (;;) {
            (void)nanosleep(&(struct timespec){.tv_sec = 10}, NULL);
        }
    }
    (void)close(ready[1]);
    CU_ASSERT_EQUAL_FATAL(read(ready[0], &byte, 1), 1);
    (void)kill(child, SIGKILL);
    (void)waitpid(child, NULL, 0);
    (void)close(ready[0]);

    cairn_trace_set set = read_all();
    CU_ASSERT_EQUAL_FATAL(set.line_count, 2);
    CU_ASSERT_TRUE(set.lines[1].cut_off);
    CU_ASSERT_EQUAL(set.lines[1].dropped + set.lines[1].event_count, 40000);
    cairn_trace_set_free(&set);
}

/* In a child: the write after so many others is not finished, since it is killed there. */
static _Atomic uint64_t writes_left = UINT64_MAX;
static size_t bytes_left;

/* Instead of that of the C library. */
ssize_t pwrite(int fd, const void *data, size_t bytes, off_t at)
{
    if (writes_left != UINT64_MAX && writes_left-- == 0) {
        (void)syscall(SYS_pwrite64, fd, data, bytes_left % bytes, at);
        (void)kill(getpid(), SIGKILL);
    }
    return syscall(SYS_pwrite64, fd, data, bytes, at);
}

/* The file is being overwritten when the kill comes. It has all events. */
static void kills_while_it_wraps(void)
{
    uint64_t *put = mmap(NULL, sizeof *put, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    uint64_t random = 88172645463325252u;

    CU_ASSERT_FATAL(put != MAP_FAILED);
    for (int i = 0; i < KILLS; i++) {
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        pid_t child = fork();
        if (child == 0) {
            cairn_trace *t = open_trace(1, false, WRAP_BYTES);

            begin(t, 0, 0);
            for (*put = 1;; ++*put) {
                cairn_trace_put(t, TRACE_LOCAL, 0, 0, 0, *put, NULL);
                if (*put == WRAP_BYTES + random % WRAP_BYTES) { /* it has wrapped */
                    bytes_left = (size_t)(random >> 20);
                    writes_left = (random >> 8) % 4;
                }
            }
        }
        (void)waitpid(child, NULL, 0);

        cairn_trace_set set = read_all();
        const cairn_trace_line *l = &set.lines[0];
        uint64_t wrong = 0;

        CU_ASSERT_TRUE(l->dropped > 0 && l->event_count >= WRAP_BYTES / 5);
        CU_ASSERT_TRUE(l->has_tail && l->dropped + l->event_count + 1 >= *put);
        for (uint64_t k = 0; k < l->event_count; k++) {
            wrong += l->events[k].lamport != l->dropped + k + 1;
        }
        CU_ASSERT_EQUAL(wrong, 0);
        cairn_trace_set_free(&set);
    }
    (void)munmap(put, sizeof *put);
}

/* Kills itself at once, with a receive that is only noted and a message that nothing has matched. */
static void die_with_a_tail(void)
{
    const cairn_trace_unmatched taken = {.number = 1, .tag = 4, .peer = 1};
    const cairn_trace_unmatched left = {.number = 2, .tag = 5, .peer = 1};
    cairn_trace *t = open_trace(2, false, 100000);

    begin(t, 0, 0);
    cairn_trace_put(t, TRACE_LOCAL, 0, 0, cairn_trace_label(t, "last words"), 1, NULL);
    cairn_trace_set_unmatched(t, &taken, true);
    cairn_trace_set_unmatched(t, &left, true);
    cairn_trace_set_unmatched(t, &taken, false);
    cairn_trace_receive(t, 1, 0, 3, 9);
    (void)raise(SIGKILL);
}

static void the_tail_has_the_end(void)
{
    const uint64_t before = cairn_wall_ns();
    const uint64_t slack = UINT64_C(600000000000);
    char path[64];
    const pid_t child = fork();

    if (child == 0) {
        die_with_a_tail();
    }
    (void)waitpid(child, NULL, 0);
    cairn_trace_set set = read_all();
    const cairn_trace_event *e = set.lines[0].events;

    CU_ASSERT_FATAL(set.lines[0].cut_off && set.lines[0].has_tail && set.lines[0].event_count == 4);
    CU_ASSERT_STRING_EQUAL(set.labels[0][e[0].number], "last words");
    CU_ASSERT(e[1].kind == TRACE_RECEIVE && e[1].number == 3 && e[1].lamport == 9);
    CU_ASSERT(e[2].kind == TRACE_UNRECEIVED && e[2].number == 2 && e[3].kind == TRACE_TAG && e[3].number == 5);
    CU_ASSERT(e[0].time >= before && e[1].time >= e[0].time && e[1].time < before + slack);
    cairn_trace_set_free(&set);

    /* As if a host had failed, and saved only some pages: the trace is read without its tail. */
    (void)snprintf(path, sizeof path, "%s/trace/0.0.tail", room);
    const int fd = open(path, O_WRONLY | O_CLOEXEC);

    CU_ASSERT_EQUAL(pwrite(fd, "\xff", 1, 4), 1);
    (void)close(fd);
    set = read_all();
    CU_ASSERT(!set.lines[0].has_tail && set.lines[0].event_count <= 1);
    cairn_trace_set_free(&set);
}

/* Flip a bit of a dataset's element `at`, counted in bytes. */
static void flip(const char *path, const char *name, off_t at)
{
    cairn_quiet quiet = cairn_quiet_begin();
    hid_t file = H5Fopen(path, H5F_ACC_RDONLY, H5P_DEFAULT);
    hid_t set = H5Dopen2(file, name, H5P_DEFAULT);
    off_t place = (off_t)H5Dget_offset(set) + at;
    uint8_t byte = 0;

    (void)H5Dclose(set);
    (void)H5Fclose(file);
    cairn_quiet_end(quiet);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    CU_ASSERT_EQUAL_FATAL(pread(fd, &byte, 1, place), 1);
    byte ^= 1;
    CU_ASSERT_EQUAL(pwrite(fd, &byte, 1, place), 1);
    (void)close(fd);
}

static void every_bit_counts(void)
{
    static const struct {
        const char *name, *says;
        off_t at;
    } places[] = {{"pieces", "its events are damaged", 30},    {"pieces", "its events are damaged", 2},
                  {"pieces", "its events are damaged", 40000}, {"state", "its state is damaged", 8},
                  {"labels", "its state is damaged", 50},      {"sums", "damaged", 0}};
    cairn_trace *t = open_trace(1, false, 100000);
    char path[64];

    (void)snprintf(path, sizeof path, "%s/trace/0.0.h5", room);
    begin(t, 0, 0);
    (void)cairn_trace_label(t, "sorted");
    for (uint64_t i = 1; i <= 30000; i++) {
        cairn_trace_put(t, TRACE_LOCAL, 0, 0, 1, i, NULL);
    }
    cairn_trace_close(t);
    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
        cairn_trace_set set = read_all();
        cairn_error error = {0};

        cairn_trace_set_free(&set);
        flip(path, places[i].name, places[i].at);
        CU_ASSERT_EQUAL(cairn_trace_read(&set, room, "run-1", &error), CAIRN_E_CORRUPT);
        CU_ASSERT_PTR_NOT_NULL(strstr(error.text, places[i].says));
        cairn_trace_set_free(&set);
        flip(path, places[i].name, places[i].at);
    }
}

static void damage_is_an_error(void)
{
    cairn_trace_set set;
    cairn_error error = {0};
    char path[64];
    FILE *file;

    CU_ASSERT_EQUAL(cairn_trace_read(&set, room, "another run", &error), CAIRN_E_NOT_FOUND);
    (void)snprintf(path, sizeof path, "%s/trace/0.0.h5", room);
    file = fopen(path, "r+");
    CU_ASSERT_PTR_NOT_NULL_FATAL(file);
    CU_ASSERT_EQUAL(ftruncate(fileno(file), 3000), 0);
    (void)fclose(file);
    CU_ASSERT_NOT_EQUAL(cairn_trace_read(&set, room, "run-1", &error), CAIRN_OK);
    CU_ASSERT_PTR_NOT_NULL(strstr(error.text, "0.0.h5"));
}

static void names_are_exact(void)
{
    uint32_t process = 0;
    uint32_t incarnation = 0;

    CU_ASSERT_TRUE(cairn_trace_name_read("12.3.h5", &process, &incarnation));
    CU_ASSERT_EQUAL(process, 12);
    CU_ASSERT_EQUAL(incarnation, 3);
    CU_ASSERT_FALSE(cairn_trace_name_read("12.h5", &process, &incarnation));
    CU_ASSERT_FALSE(cairn_trace_name_read("012.3.h5", &process, &incarnation));
    CU_ASSERT_FALSE(cairn_trace_name_read("1.3.h5.txt", &process, &incarnation));
    CU_ASSERT_FALSE(cairn_trace_name_read("..", &process, &incarnation));
}

int main(void)
{
    static const unit_test tests[] = {{"events come back", events_come_back},
                                      {"the oldest events go", oldest_events_go},
                                      {"receives come in their order", receives_come_in_their_order},
                                      {"version 1 is read", version_1_is_read},
                                      {"a killed process leaves its trace", killed_process_leaves_its_trace},
                                      {"kills while the file wraps", kills_while_it_wraps},
                                      {"the tail has the end", the_tail_has_the_end},
                                      {"every bit counts", every_bit_counts},
                                      {"damage is an error", damage_is_an_error},
                                      {"a newer one is refused and kept", newer_is_refused_and_kept},
                                      {"names are exact", names_are_exact}};
    char command[64];

    if (mkdtemp(room) == NULL) {
        return 2;
    }
    int code = unit_main("trace_file", tests, sizeof tests / sizeof tests[0]);
    (void)snprintf(command, sizeof command, "rm -r %s", room);
    return system(command) == 0 ? code : 2; // NOLINT(cert-env33-c): the folder is of this test
}
