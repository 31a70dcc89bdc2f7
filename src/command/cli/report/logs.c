/* The logs of a run. The launcher's log also has the program's standard error, and a job may write
 * to any file of DIR, so only lines of a known form are taken. */
#include "command/cli/report/report.h"

#include "command/supervisor/launcher/filter.h"
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "foundation/rundir/steps/step.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <sys/stat.h>

#define LOG_BYTES_READ   REPORT_KIB(16384) /* of one log, or of all files of the debug log */
#define SMALL_BYTES_READ REPORT_KIB(256)
#define BLOCK_LINES_MAX  40
#define TIMESTAMP        "[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]T[0-9][0-9]:*"

/* Adds the lines of a range of a file. One that began before the range is dropped. */
static bool read_range(int fd, uint64_t offset, size_t bytes, cairn_strings *lines)
{
    char *const text = malloc(bytes + 1);
    const ssize_t got = text != NULL ? cairn_pread_all(fd, text, bytes, offset) : -1;

    for (ssize_t at = 0; at < got;) {
        const char *const newline = memchr(text + at, '\n', (size_t)(got - at));
        const ssize_t end = newline != NULL ? newline - text : got;

        if (at > 0 || offset == 0) {
            at += at < end && text[at] == '\0'; /* Open MPI 5 may put it before a message */
            cairn_strings_add(lines, "%.*s", (int)(end - at), text + at);
        }
        at = end + 1;
    }
    free(text);
    return got >= 0;
}

/* Adds the lines of a file, or of its beginning and its end if it has more than `bytes`. What is not
 * read is noted in the section. */
static void read_lines(report_document *document, const char *path, size_t bytes, cairn_strings *lines)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW);
    char size[CAIRN_SIZE_TEXT_BYTES];
    struct stat file;
    bool is_read = fd >= 0 && fstat(fd, &file) == 0;

    if (is_read && (uint64_t)file.st_size <= bytes) {
        is_read = read_range(fd, 0, (size_t)file.st_size, lines);
    } else if (is_read) {
        const size_t tail = bytes - (bytes / 4);

        REPORT_PRINT(document, "[%s in the middle of %s were not read]\n",
                     cairn_format_bytes(size, (uint64_t)file.st_size - bytes), cairn_path_base(path));
        document->is_cut = true;
        is_read = read_range(fd, 0, bytes / 4, lines);
        is_read = is_read && read_range(fd, (uint64_t)file.st_size - tail, tail, lines);
    }
    if (!is_read && errno != ENOENT && errno != ENOTDIR) {
        REPORT_PRINT(document, "[%s cannot be read: %s]\n", path, strerror(errno));
    }
    document->body.failed = document->body.failed || lines->has_failed;
    cairn_close(&fd);
}

static cairn_strings read_log(report_document *document, const char *dir, cairn_rundir_entry entry)
{
    char path[CAIRN_PATH_BYTES];
    cairn_strings lines = {0};

    (void)cairn_rundir_path(path, dir, entry, NULL);
    read_lines(document, path, LOG_BYTES_READ, &lines);
    return lines;
}

static void note_omitted(report_document *document, size_t *count, const char *kind)
{
    if (*count > 0) {
        REPORT_PRINT(document, "[%zu line%s left out: %s]\n", *count, cairn_plural(*count), kind);
    }
    *count = 0;
}

void report_print_file(report_document *document, const char *path)
{
    cairn_strings lines = {0};

    read_lines(document, path, SMALL_BYTES_READ, &lines);
    for (size_t i = 0; i < lines.count; i++) {
        if (lines.items[i][strspn(lines.items[i], " ")] != '\0') {
            REPORT_PRINT(document, "%s: %s\n", cairn_path_base(path), lines.items[i]);
        }
    }
    cairn_strings_free(&lines);
}

/* The lines are shown as they are stored, so that a torn or unknown event is seen too. */
void report_print_events(report_document *document, const char *dir)
{
    cairn_strings lines = read_log(document, dir, RUNDIR_EVENTS);
    char stamp[CAIRN_TIMESTAMP_BYTES];
    size_t omitted = 0;

    for (size_t i = 0; i < lines.count; i++) {
        const char *const line = lines.items[i];
        const char *time = strstr(line, "\"time\":");
        uint32_t seconds;

        if (!cairn_starts_with(line, "{\"event\":") && !cairn_starts_with(line, "{\"format\":")) {
            omitted++;
            continue;
        }
        note_omitted(document, &omitted, "not an event");
        if (time != NULL && cairn_take_text(&time, "\"time\":") && cairn_take_u32(&time, &seconds)) {
            REPORT_PRINT(document, "%s ", cairn_timestamp(stamp, seconds));
        }
        REPORT_PRINT(document, "%s\n", line);
    }
    note_omitted(document, &omitted, "not an event");
    cairn_strings_free(&lines);
}

void report_print_batch_log(report_document *document, const char *dir)
{
    cairn_strings lines = read_log(document, dir, RUNDIR_SBATCH_LOG);
    size_t omitted = 0;

    for (size_t i = 0; i < lines.count; i++) {
        const char *const line = lines.items[i];

        if (fnmatch(TIMESTAMP " cairn: *", line, 0) == 0 || cairn_starts_with(line, CAIRN_NOTIFY_PREFIX) ||
            cairn_starts_with(line, "sbatch: ") || cairn_filter_is_launchers(line)) {
            REPORT_PRINT(document, "%s\n", line);
        } else {
            omitted++;
        }
    }
    note_omitted(document, &omitted, "not from Cairn or Slurm");
    cairn_strings_free(&lines);
}

/* ---------------------------------------------------------------- the launcher's log */

static bool has_any(const char *line, const char *const *words, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (strstr(line, words[i]) != NULL) {
            return true;
        }
    }
    return false;
}

/* The number of lines, with both rules, of a message of Open MPI that begins at this line, or 0. A
 * program may print such rules too, so the text between them must name Open MPI. */
static size_t measure_block(const cairn_strings *lines, size_t first)
{
    static const char *const names[] = {
        "mpirun ",   "prterun ",    "ORTE has",    "ORTE was", "ORTE does", "PRTE ", "Open MPI",
        "MPI_ABORT", "Primary job", "Local host:", "MPI_INIT", "MCA ",      "PMIx"};
    bool is_named = false;

    if (!cairn_filter_is_rule(lines->items[first])) {
        return 0;
    }
    for (size_t i = first + 1; i < lines->count && i < first + BLOCK_LINES_MAX; i++) {
        if (cairn_filter_is_rule(lines->items[i])) {
            return is_named ? i + 1 - first : 0;
        }
        is_named = is_named || has_any(lines->items[i], names, CAIRN_COUNT_OF(names));
    }
    return 0;
}

/* The part of a line that Cairn, the launcher or the dynamic loader has written, or NULL. */
static const char *find_message(const char *line)
{
    static const char *const patterns[] = {"cairn: *",     "cairn-rank: *",      "\\[mpiexec@*",
                                           "\\[proxy:*@*", "Abort(*) on node *", "mpirun: error: *"};
    static const char *const endings[] = {
        "cairn: run: ", "error while loading shared libraries: ", "symbol lookup error: "};

    for (size_t i = 0; i < CAIRN_COUNT_OF(patterns); i++) {
        if (line[0] == patterns[i][patterns[i][0] == '\\'] && fnmatch(patterns[i], line, 0) == 0) {
            return line;
        }
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(endings); i++) {
        const char *const found = strstr(line, endings[i]);

        if (found != NULL) {
            return found;
        }
    }
    return cairn_filter_is_launchers(line) ? line : NULL;
}

/* "== launch 0, 2026-03-02 09:14:07: mpirun ...". Returns where the launcher's arguments begin. */
static const char *find_launch_arguments(const char *line)
{
    const char *const command = cairn_starts_with(line, "== launch ") ? strstr(line, ": ") : NULL;

    return command != NULL ? strchr(command + 2, ' ') : NULL;
}

void report_print_messages(report_document *document, const char *path, const char *program)
{
    static const char kind[] = "the program's standard error";
    cairn_strings lines = {0};
    size_t omitted = 0;

    read_lines(document, path, LOG_BYTES_READ, &lines);
    for (size_t i = 0; i < lines.count; i++) {
        const char *const line = lines.items[i];
        const char *const arguments = find_launch_arguments(line);
        const char *const message = find_message(line);
        const size_t block = measure_block(&lines, i);

        if (arguments == NULL && message == NULL && block == 0) {
            omitted++;
            continue;
        }
        note_omitted(document, &omitted, kind);
        if (arguments != NULL) {
            REPORT_PRINT(document, "%.*s", (int)(arguments - line), line);
            report_redact_launcher_text(&document->section, arguments, program);
            REPORT_PRINT(document, "\n");
        } else if (message != NULL) {
            REPORT_PRINT(document, "%s\n", message);
        } else {
            for (size_t k = 1; k + 1 < block; k++) {
                REPORT_PRINT(document, "| %s\n", lines.items[i + k]);
            }
            i += block - 1;
        }
    }
    note_omitted(document, &omitted, kind);
    cairn_strings_free(&lines);
}

/* ---------------------------------------------------------------- the debug log */

static int compare_lines(const void *one, const void *other)
{
    return strcmp(*(char *const *)one, *(char *const *)other);
}

static bool is_debug_file(const char *name)
{
    return fnmatch("*.log", name, 0) == 0 || fnmatch("*.log.old", name, 0) == 0;
}

/* Each line begins with its time, so sorting merges the files of the hosts. */
void report_print_debug_log(report_document *document, const char *dir)
{
    char script[CAIRN_PATH_BYTES];
    char directory[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    cairn_strings lines = {0};
    cairn_names files = {0};
    cairn_error error;
    uint64_t step;
    size_t omitted = 0;

    (void)cairn_rundir_path(directory, cairn_step_locate(dir, script, &step) ? script : dir, RUNDIR_DEBUG_LOG, NULL);
    const cairn_status status = cairn_dir_list(directory, is_debug_file, &files, &error);

    if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) {
        REPORT_PRINT(document, "[%s]\n", error.text);
    }
    for (size_t i = 0; i < files.count; i++) {
        read_lines(document, cairn_path_join(path, directory, files.names[i]), LOG_BYTES_READ / files.count, &lines);
    }
    if (lines.count > 0) {
        qsort((void *)lines.items, lines.count, sizeof *lines.items, compare_lines);
        document->has_debug_log = true;
    }
    for (size_t i = 0; i < lines.count; i++) {
        if (fnmatch(TIMESTAMP, lines.items[i], 0) == 0) {
            REPORT_PRINT(document, "%s\n", lines.items[i]);
        } else {
            omitted++;
        }
    }
    note_omitted(document, &omitted, "torn");
    cairn_strings_free(&lines);
    cairn_names_free(&files);
}
