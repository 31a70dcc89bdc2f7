/* A message in the program's file must neither cut a line nor overwrite or shift what the program
 * goes back to. So it is written only at the end of a line, in a file that has only grown, and not
 * during a rollback. A program may also measure its standard output, so only a warning is worth a
 * place in the middle of that. Other messages wait until the launch ends. The log has them at once.
 * A progress bar has no end, but is drawn anew after each carriage return, so a message may cut it.
 *
 * Each one is recorded under a lock, so that the copy leaves it out (rundir/direct.h). */
#include "command/supervisor/output/messages.h"

#include "command/supervisor/output/file.h"
#include "foundation/os/file.h"

#include <string.h>
#include <unistd.h>

#define BAR_BYTES 1024

typedef enum file_end { END_OF_LINE, WITHIN_BAR, WITHIN_LINE } file_end;

static file_end end_of(int fd)
{
    const uint64_t size = cairn_output_fd_size(fd);
    int file = cairn_output_fd_reopen(fd);
    char tail[BAR_BYTES];
    const size_t wanted = size < sizeof tail ? (size_t)size : sizeof tail;
    const ssize_t bytes = cairn_pread_all(file, tail, wanted, size - wanted);

    cairn_close(&file);
    if (bytes <= 0 || tail[bytes - 1] == '\n') {
        return END_OF_LINE;
    }
    const char *const newline = memrchr(tail, '\n', (size_t)bytes);
    const char *const line = newline != NULL ? newline : tail;

    return memchr(line, '\r', (size_t)(tail + bytes - line)) != NULL ? WITHIN_BAR : WITHIN_LINE;
}

/* An empty line has only ended one of the program's. */
static void add(cairn_pack *text, const uint8_t *data, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        if (data[i] != '\n' || (text->bytes > 0 && text->data[text->bytes - 1] != '\n')) {
            cairn_pack_u8(text, data[i]);
        }
    }
}

void cairn_messages_save(cairn_messages *m, int file)
{
    m->saved.bytes = 0;
    for (size_t i = 0; i < m->record->message_count; i++) {
        const cairn_direct_span span = m->record->messages[i];
        uint8_t *const text = cairn_pack_extend(&m->saved, span.bytes);

        if (text == NULL || cairn_pread_all(file, text, span.bytes, span.offset) != (ssize_t)span.bytes) {
            m->saved.bytes = 0;
            return;
        }
    }
}

/* Reads the new events. The messages that a rollback has removed precede those that wait. */
static void refresh(cairn_messages *m)
{
    cairn_pack text = {0};
    size_t left = 0;

    (void)cairn_direct_refresh(m->record, NULL);
    for (size_t i = 0; i < m->record->message_count; i++) {
        left += m->record->messages[i].bytes;
    }
    if (left >= m->saved.bytes) {
        return;
    }
    add(&text, m->saved.data + left, m->saved.bytes - left);
    add(&text, m->waiting.data, m->waiting.bytes);
    free(m->waiting.data);
    m->waiting = text;
    m->saved.bytes = 0;
}

static void write_text(cairn_messages *m, const void *text, size_t bytes)
{
    int file = -1;

    (void)cairn_direct_lock(m->record);
    const uint64_t before = cairn_output_fd_offset(m->fd);

    if (cairn_write_all(m->fd, text, bytes) && cairn_direct_is_on(m->record)) {
        const cairn_direct_span span = {cairn_output_fd_find(m->fd, text, bytes, before, &file), bytes};

        (void)cairn_direct_add(m->record, (cairn_direct_event){CAIRN_DIRECT_MESSAGE, .message = span}, NULL);
    }
    cairn_close(&file);
    cairn_direct_unlock(m->record);
}

static void write_waiting(cairn_messages *m)
{
    if (end_of(m->fd) != END_OF_LINE) {
        write_text(m, "\n", 1);
    }
    write_text(m, m->waiting.data, m->waiting.bytes);
    m->waiting.bytes = 0;
}

static bool is_due(const cairn_messages *m)
{
    static const char label[] = ": warning: ";
    const cairn_pack *const text = &m->waiting;

    if (text->bytes == 0 || text->data[text->bytes - 1] != '\n') {
        return false;
    }
    return m->is_errors || memmem(text->data, text->bytes, label, strlen(label)) != NULL;
}

void cairn_messages_try(cairn_messages *m)
{
    const bool *const has = m->record->has;

    if (m->waiting.bytes == 0 && m->saved.bytes == 0) {
        return;
    }
    refresh(m);

    const bool may_roll_back = has[CAIRN_DIRECT_OFFERED] && !has[CAIRN_DIRECT_STARTED];

    if (!may_roll_back) {
        m->saved.bytes = 0;
    }
    if (is_due(m) && !may_roll_back && !has[CAIRN_DIRECT_PATCHED] &&
        cairn_output_fd_offset(m->fd) == cairn_output_fd_size(m->fd) && end_of(m->fd) != WITHIN_LINE) {
        write_waiting(m);
    }
}

bool cairn_messages_take(cairn_messages *m, const char *data, size_t bytes)
{
    if (m == NULL || !cairn_direct_is_on(m->record)) {
        return false;
    }
    add(&m->waiting, (const uint8_t *)data, bytes);
    cairn_messages_try(m);
    return true;
}

bool cairn_messages_release(cairn_messages *m)
{
    refresh(m);

    const bool has_any = m->waiting.bytes > 0;

    if (has_any) {
        (void)lseek(m->fd, 0, SEEK_END);
        write_waiting(m);
    }
    free(m->waiting.data);
    free(m->saved.data);
    m->waiting = m->saved = (cairn_pack){0};
    return has_any;
}
