#include "extras/tables/replication/redo/lost.h"

#include "foundation/base/format.h"
#include "foundation/base/json.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/line_log.h"
#include "foundation/os/path.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const cairn_directory_format FORMAT = {"losses", 1};

static void folder_of(char path[CAIRN_PATH_BYTES], const char *dir, const char *table)
{
    (void)cairn_rundir_path(path, dir, RUNDIR_LOST, NULL);
    (void)cairn_path_join(path, path, table);
}

static void put_number(json_t *object, const char *name, uint64_t value)
{
    (void)json_object_set_new(object, name, json_integer((json_int_t)value));
}

json_t *redo_loss_json(const tb_loss *loss)
{
    json_t *line = json_object();

    if (line == NULL) {
        return NULL;
    }
    (void)json_object_set_new(line, "why", json_string(loss->why));
    put_number(line, "epoch", loss->epoch);
    put_number(line, "number", loss->version.number);
    put_number(line, "replica", loss->version.replica);
    cairn_json_bytes(line, "key", loss->write.key, loss->write.key_bytes);
    if (loss->write.kind == TB_DELETE) {
        (void)json_object_set_new(line, "deleted", json_true());
    } else {
        cairn_json_bytes(line, "value", loss->write.value, loss->write.bytes);
    }
    return line;
}

/* A torn line is removed. It will be written again: the copy has not logged yet that it is gone. */
static cairn_status append(const char *path, const char *text, size_t bytes, cairn_error *error)
{
    int fd = open(path, O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC, CAIRN_FILE_MODE);
    const bool written = fd >= 0 && cairn_line_log_append(fd, NULL, text, bytes);

    cairn_close(&fd);
    return written ? CAIRN_OK : cairn_fail_errno(error, errno, path, "write");
}

static void path_of(char path[CAIRN_PATH_BYTES], const redo_whose *whose, cairn_rundir_entry kind)
{
    folder_of(path, whose->dir, whose->table);
    (void)cairn_rundir_child(path, path, kind, whose->process, NULL);
}

/* Frees the line. */
static cairn_status add_line(const redo_whose *whose, cairn_rundir_entry kind, json_t *line, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    bool named = json_object_set_new(line, "table", json_integer((json_int_t)whose->created)) == 0;
    char *text = named ? json_dumps(line, JSON_COMPACT) : NULL;
    cairn_status status;

    json_decref(line);
    if (text == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
    }
    const size_t length = strlen(text);

    text[length] = '\n';
    folder_of(path, whose->dir, whose->table);
    status = cairn_make_directories(path, error);
    status = status == CAIRN_OK ? cairn_format_claim_directory(path, FORMAT, error) : status;
    path_of(path, whose, kind);
    status = status == CAIRN_OK ? append(path, text, length + 1, error) : status;
    free(text);
    return status;
}

cairn_status redo_note_lost(const redo_whose *whose, const tb_loss *loss, cairn_error *error)
{
    return add_line(whose, RUNDIR_LOST_WRITES, redo_loss_json(loss), error);
}

cairn_status redo_note(const redo_whose *whose, json_t *note, cairn_error *error)
{
    return add_line(whose, RUNDIR_LOST_NOTES, note, error);
}

static cairn_status sync_file(const redo_whose *whose, cairn_rundir_entry kind, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_status status;
    int fd;

    path_of(path, whose, kind);
    fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0) {
        return errno == ENOENT ? CAIRN_OK : cairn_fail_errno(error, errno, path, "open");
    }
    status = fdatasync(fd) == 0 ? CAIRN_OK : cairn_fail_errno(error, errno, path, "fdatasync");
    (void)close(fd);
    return status;
}

cairn_status redo_sync_lost(const redo_whose *whose, cairn_error *error)
{
    char folder[CAIRN_PATH_BYTES];
    cairn_status status = sync_file(whose, RUNDIR_LOST_WRITES, error);

    folder_of(folder, whose->dir, whose->table);
    status = status == CAIRN_OK ? sync_file(whose, RUNDIR_LOST_NOTES, error) : status;
    return status == CAIRN_OK ? cairn_sync_directory(folder, error) : status;
}

/* ---------------------------------------------------------------- reading */

/* A last line without its end was being written when its process died: the write is lost all the
 * same, but not known. */
static cairn_status read_file(const char *path, json_t *list, cairn_error *error)
{
    cairn_lines file = {0};
    cairn_status status = cairn_file_read(path, PTRDIFF_MAX, &file.data, &file.bytes, error);

    for (size_t number = 1; status == CAIRN_OK && cairn_lines_next(&file); number++) {
        json_t *line = json_loadb(file.data + file.begin, file.end - file.begin, JSON_ALLOW_NUL, NULL);

        if (line == NULL && !file.is_torn) {
            status = cairn_fail(error, CAIRN_E_CORRUPT, "%s: line %zu is damaged", path, number);
        } else if (line != NULL) {
            (void)json_array_append(list, line);
        }
        json_decref(line);
    }
    free(file.data);
    return status;
}

static cairn_status read_files(const char *dir, const char *table, cairn_rundir_entry kind, uint32_t process,
                               json_t **out, cairn_error *error)
{
    char folder[CAIRN_PATH_BYTES];
    json_t *list = json_array();
    cairn_status status = list == NULL ? cairn_fail(error, CAIRN_E_NOMEM, "out of memory") : CAIRN_OK;

    folder_of(folder, dir, table);
    status = status == CAIRN_OK ? cairn_format_check_directory(folder, FORMAT, error) : status;
    cairn_dir files = cairn_dir_open(folder);
    while (status == CAIRN_OK && cairn_dir_next(&files)) {
        char path[CAIRN_PATH_BYTES];
        uint64_t writer;

        if (cairn_rundir_match(files.name, kind, &writer) && (process == TB_NOBODY || writer == process)) {
            status = read_file(cairn_path_join(path, folder, files.name), list, error);
        }
    }
    cairn_dir_close(&files);
    if (status == CAIRN_OK && files.error != 0 && files.error != ENOENT) {
        status = cairn_fail_errno(error, files.error, folder, "open");
    }
    if (status != CAIRN_OK) {
        json_decref(list);
        return status;
    }
    *out = list;
    return CAIRN_OK;
}

bool redo_note_is(const json_t *note, const char *kind)
{
    const char *text = json_string_value(json_object_get(note, "note"));

    return text != NULL && strcmp(text, kind) == 0;
}

/* The oldest and the newest table that have a note; both 0: none has. */
static void find_tables(const json_t *notes, uint64_t *oldest, uint64_t *newest)
{
    const json_t *line;
    size_t i;

    *oldest = *newest = 0;
    json_array_foreach(notes, i, line)
    {
        uint64_t created = redo_number(line, "table");

        *oldest = *oldest == 0 || created < *oldest ? created : *oldest;
        *newest = created > *newest ? created : *newest;
    }
}

cairn_status redo_read_notes(const char *dir, const char *table, json_t **out, uint64_t *created, cairn_error *error)
{
    json_t *notes = NULL;
    cairn_status status = read_files(dir, table, RUNDIR_LOST_NOTES, TB_NOBODY, &notes, error);
    uint64_t oldest;

    if (status != CAIRN_OK) {
        return status;
    }
    find_tables(notes, &oldest, created);
    for (size_t i = json_array_size(notes); i > 0; i--) {
        if (redo_number(json_array_get(notes, i - 1), "table") != *created) {
            (void)json_array_remove(notes, i - 1);
        }
    }
    *out = notes;
    return CAIRN_OK;
}

/* false: no memory. */
static bool add_once(json_t *list, json_t *known, json_t *line)
{
    char *text = json_dumps(line, JSON_COMPACT);
    bool good =
        text != NULL && (json_object_get(known, text) != NULL ||
                         (json_object_set_new(known, text, json_true()) == 0 && json_array_append(list, line) == 0));

    free(text);
    return good;
}

cairn_status redo_read_lost(const char *dir, const char *table, uint32_t process, json_t **out, cairn_error *error)
{
    json_t *notes = NULL;
    json_t *all = NULL;
    json_t *list = json_array();
    json_t *known = json_object(); /* lines */
    cairn_status status = read_files(dir, table, RUNDIR_LOST_NOTES, TB_NOBODY, &notes, error);
    uint64_t oldest;
    uint64_t newest;

    status = status == CAIRN_OK ? read_files(dir, table, RUNDIR_LOST_WRITES, process, &all, error) : status;
    find_tables(notes, &oldest, &newest);
    for (size_t i = 0; i < json_array_size(all) && status == CAIRN_OK; i++) {
        json_t *line = json_array_get(all, i);
        uint64_t created = json_object_get(line, "table") == NULL ? oldest : redo_number(line, "table");

        (void)json_object_del(line, "table");
        if (created >= newest && !add_once(list, known, line)) {
            status = cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
        }
    }
    json_decref(notes);
    json_decref(all);
    json_decref(known);
    if (status != CAIRN_OK) {
        json_decref(list);
        return status;
    }
    *out = list;
    return CAIRN_OK;
}
