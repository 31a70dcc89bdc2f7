#include "foundation/rundir/steps/task.h"

#include "foundation/base/checksum.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/path.h"
#include "foundation/rundir/preloads.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>

#define FORMAT         1
#define HEADER_BYTES   8
#define OFFSET_BYTES   UINT64_C(8)
#define CHECKSUM_BYTES UINT64_C(8)
#define TASK_BYTES_MAX (UINT64_C(1) << 28)

void cairn_task_add(cairn_step_task *task, cairn_task_field field, const char *format, ...)
{
    cairn_pack text = {0};
    va_list arguments;

    cairn_pack_u8(&text, (uint8_t)field);
    va_start(arguments, format);
    cairn_pack_vprintf(&text, format, arguments);
    va_end(arguments);
    cairn_strings_take(task, &text);
}

const char *cairn_task_get(const cairn_step_task *task, cairn_task_field field)
{
    for (size_t i = 0; i < task->count; i++) {
        if (task->items[i][0] == (char)field) {
            return task->items[i] + 1;
        }
    }
    return NULL;
}

void cairn_task_list(const cairn_step_task *task, cairn_task_field field, cairn_strings *values)
{
    for (size_t i = 0; i < task->count; i++) {
        if (task->items[i][0] == (char)field) {
            cairn_strings_add(values, "%s", task->items[i] + 1);
        }
    }
}

const char *cairn_task_getenv(const cairn_step_task *task, const char *name)
{
    for (size_t i = 0; i < task->count; i++) {
        const char *at = task->items[i] + 1;

        if (task->items[i][0] == TASK_VARIABLE && cairn_take_text(&at, name) && cairn_take_text(&at, "=")) {
            return at;
        }
    }
    return NULL;
}

void cairn_tasks_pack(cairn_pack *pack, const cairn_step_task *tasks, uint32_t count)
{
    cairn_pack checksums = {0};
    uint64_t offset = HEADER_BYTES + (OFFSET_BYTES * (count + UINT64_C(1)));

    cairn_pack_u32(pack, FORMAT);
    cairn_pack_u32(pack, count);
    for (uint32_t i = 0; i < count; i++) {
        cairn_pack_u64(pack, offset);
        pack->failed = pack->failed || tasks[i].has_failed;
        for (size_t k = 0; k < tasks[i].count; k++) {
            offset += strlen(tasks[i].items[k]) + 1;
        }
    }
    cairn_pack_u64(pack, offset);
    for (uint32_t i = 0; i < count; i++) {
        const size_t start = pack->bytes;

        for (size_t k = 0; k < tasks[i].count; k++) {
            cairn_pack_bytes(pack, tasks[i].items[k], strlen(tasks[i].items[k]) + 1);
        }
        cairn_pack_u64(&checksums, pack->failed ? 0 : cairn_digest_of(pack->data + start, pack->bytes - start).low);
    }
    cairn_pack_bytes(pack, checksums.data, checksums.bytes);
    pack->failed = pack->failed || checksums.failed;
    free(checksums.data);
}

static cairn_status replace_privately(const char *path, const cairn_pack *pack, cairn_error *error)
{
    char temporary[CAIRN_PATH_BYTES];

    if (cairn_path_format(temporary, error, "%s.tmp", path) != CAIRN_OK) {
        return CAIRN_E_INVALID;
    }
    const int fd = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, S_IRUSR | S_IWUSR);

    if (fd < 0) {
        return cairn_fail_errno(error, errno, temporary, "create");
    }
    cairn_status status = cairn_write_at(fd, pack->data, pack->bytes, 0, temporary, error);

    status = cairn_publish_file(fd, temporary, path, status, error);
    return status == CAIRN_OK ? cairn_sync_directory(cairn_path_parent(temporary, path), error) : status;
}

cairn_status cairn_tasks_write(const char *path, const cairn_step_task *tasks, uint32_t count, cairn_error *error)
{
    cairn_pack pack = {0};

    cairn_tasks_pack(&pack, tasks, count);
    const cairn_status status = cairn_pack_ok(&pack) ? replace_privately(path, &pack, error)
                                                     : cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path);
    free(pack.data);
    return status;
}

/* Sets where a task lies in the file. Returns false if the file is damaged or has no such task. */
static bool locate(int fd, uint32_t index, uint32_t *count, uint64_t *start, uint64_t *bytes)
{
    uint8_t data[HEADER_BYTES + (2 * OFFSET_BYTES)];
    cairn_unpack unpack = {.data = data, .bytes = sizeof data};

    if (cairn_pread_all(fd, data, HEADER_BYTES, 0) != HEADER_BYTES ||
        cairn_pread_all(fd, data + HEADER_BYTES, 2 * OFFSET_BYTES, HEADER_BYTES + (OFFSET_BYTES * index)) !=
            (ssize_t)(2 * OFFSET_BYTES) ||
        cairn_unpack_u32(&unpack) != FORMAT) {
        return false;
    }
    *count = cairn_unpack_u32(&unpack);
    *start = cairn_unpack_u64(&unpack);
    *bytes = cairn_unpack_u64(&unpack) - *start;
    return index < *count && *bytes < TASK_BYTES_MAX;
}

static bool read_word(int fd, uint64_t offset, uint64_t *word)
{
    uint8_t data[sizeof *word];

    if (cairn_pread_all(fd, data, sizeof data, offset) != (ssize_t)sizeof data) {
        return false;
    }
    *word = cairn_unpack_u64(&(cairn_unpack){.data = data, .bytes = sizeof data});
    return true;
}

/* The file of an earlier release ends with its last task. */
static bool is_intact(int fd, uint32_t index, uint32_t count, const char *text, uint64_t bytes)
{
    struct stat file;
    uint64_t end = 0;
    uint64_t checksum = 0;

    if (fstat(fd, &file) != 0 || !read_word(fd, HEADER_BYTES + (OFFSET_BYTES * count), &end)) {
        return false;
    }
    return (uint64_t)file.st_size == end ||
           ((uint64_t)file.st_size == end + (CHECKSUM_BYTES * count) &&
            read_word(fd, end + (CHECKSUM_BYTES * index), &checksum) && checksum == cairn_digest_of(text, bytes).low);
}

cairn_status cairn_task_read(const char *path, uint32_t index, cairn_step_task *task, uint32_t *count,
                             cairn_error *error)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    uint32_t all = 0;
    uint64_t start = 0;
    uint64_t bytes = 0;

    if (fd < 0) {
        return cairn_fail_errno(error, errno, path, "open");
    }
    const bool is_located = locate(fd, index, &all, &start, &bytes);
    char *const text = is_located ? calloc(bytes + 1, 1) : NULL;
    cairn_status status = text != NULL ? cairn_read_at(fd, text, bytes, start, path, error)
                          : is_located
                              ? cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path)
                              : cairn_fail(error, CAIRN_E_CORRUPT, "%s: is damaged, or of a later release", path);

    if (text != NULL && status == CAIRN_OK && !is_intact(fd, index, all, text, bytes)) {
        status = cairn_fail(error, CAIRN_E_CORRUPT, "%s: checksum does not match", path);
    }
    for (size_t at = 0; text != NULL && status == CAIRN_OK && at < bytes; at += strlen(text + at) + 1) {
        cairn_strings_add(task, "%s", text + at);
    }
    if (count != NULL && status == CAIRN_OK) {
        *count = all;
    }
    free(text);
    cairn_close(&fd);
    return status == CAIRN_OK && task->has_failed ? cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path) : status;
}

void cairn_task_set_limit(const char *limit)
{
    struct rlimit now;
    uint32_t resource;
    uint64_t soft;

    if (cairn_take_u32(&limit, &resource) && cairn_take_text(&limit, "=") && cairn_take_u64(&limit, &soft) &&
        getrlimit(resource, &now) == 0) {
        now.rlim_cur = soft < now.rlim_max ? soft : now.rlim_max;
        (void)setrlimit(resource, &now);
    }
}

bool cairn_task_find_cores(const cairn_step_task *task, cairn_task_cores *cores)
{
    char host[CAIRN_HOST_NAME_BYTES];
    const char *const home = cairn_task_get(task, TASK_HOST);
    const char *at = cairn_task_get(task, TASK_CPUS);

    if (at == NULL || home == NULL || strcmp(home, cairn_host_name(host)) != 0) {
        return false;
    }
    *cores = (cairn_task_cores){0};
    for (uint32_t cpu; cairn_take_u32(&at, &cpu) && cairn_take_text(&at, ",");) {
        CPU_SET_S(cpu, sizeof cores->sets, cores->sets);
    }
    return true;
}

void cairn_task_command(const cairn_step_task *task, const char *tools, cairn_strings *command,
                        cairn_strings *environment)
{
    const char *const sanitizer = cairn_task_getenv(task, "ASAN_OPTIONS");
    const char *const preloads = cairn_task_getenv(task, CAIRN_PRELOAD);

    cairn_strings_add(command, "%s/" CAIRN_TASK_TOOL, tools);
    cairn_strings_add(command, "run");
    for (size_t i = 0; i < task->count; i++) {
        if (task->items[i][0] != TASK_VARIABLE && task->items[i][0] != TASK_CPUS) {
            cairn_strings_add(command, "%s", task->items[i]);
        }
    }
    cairn_task_list(task, TASK_VARIABLE, environment);
    if (preloads != NULL) { /* they are for the program, which the tool executes */
        cairn_strings_remove(environment, CAIRN_PRELOAD);
        cairn_strings_add(environment, CAIRN_HELD_PRELOAD "=%s", preloads);
    }
    cairn_strings_remove(environment, "ASAN_OPTIONS"); /* see supervisor/launcher/environment.c */
    cairn_strings_add(environment, "ASAN_OPTIONS=verify_asan_link_order=0%s%s", sanitizer != NULL ? ":" : "",
                      sanitizer != NULL ? sanitizer : "");
}

int cairn_task_status_on_signal(const cairn_step_task *task, int signal)
{
    const char *const status = cairn_task_get(task, TASK_SIGNAL_STATUS);

    return status != NULL ? (int)cairn_leading_u64(status, (uint64_t)signal) : 128 + signal;
}
