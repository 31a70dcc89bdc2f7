/* The file has one event on each line, and is read by playing them through:
 *
 *     l HEX, e HEX, k HEX, s   a new answer of that kind
 *     again                    the first pending answer is given
 *     forget                   the pending answers are dropped
 *     cut ATTEMPT UNREAD
 *     back ATTEMPT
 *
 * A torn or unknown line is skipped. A cut has no line while the file is empty, so a rollback to an
 * unknown attempt makes all answers pending. */
#include "foundation/rundir/answers.h"

#include "foundation/base/array.h"
#include "foundation/base/invariant.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/line_log.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define FILE_BYTES_MAX ((size_t)1 << 30)
#define EVENT_BYTES    64

typedef struct cut {
    uint64_t attempt;
    size_t next, taken;
} cut;

typedef struct cuts {
    cut *items;
    size_t count, capacity;
} cuts;

/* ---------------------------------------------------------------- reading */

static void advance(cairn_answers *answers)
{
    answers->next += answers->next < answers->count;
    answers->taken = 0;
}

static void drop_pending(cairn_answers *answers)
{
    answers->count = answers->next;
    answers->taken = 0;
}

/* Decodes the keys in place. */
static void play_answer(cairn_answers *answers, char *line)
{
    cairn_answer answer = {.kind = (cairn_answer_kind)line[0], .keys = line};
    uint64_t value = 0;

    for (const char *at = line + 2; at[0] != '\0' && at[1] != '\0'; at += 2) {
        (void)cairn_take_hex(&(const char *){(char[]){at[0], at[1], '\0'}}, &value);
        line[answer.bytes++] = (char)value;
    }
    drop_pending(answers);
    if (CAIRN_RESERVE(answers->items, answers->capacity, answers->count + 1)) {
        answers->items[answers->count++] = answer;
        advance(answers);
    }
}

/* The length of a secret is unknown, so unread bytes count as all of it. */
static void play_cut(const cairn_answers *answers, cuts *all, uint64_t attempt, uint64_t unread)
{
    cut place = {attempt, answers->next, answers->taken};

    while (unread > 0 && place.next > 0) {
        const cairn_answer *const last = &answers->items[--place.next];

        place.taken = last->bytes > unread ? last->bytes - unread : 0;
        unread = last->bytes > unread || last->kind == CAIRN_ANSWER_SECRET ? 0 : unread - last->bytes;
    }
    if (CAIRN_RESERVE(all->items, all->capacity, all->count + 1)) {
        all->items[all->count++] = place;
    }
}

static void play_rollback(cairn_answers *answers, const cuts *all, uint64_t attempt)
{
    answers->next = answers->taken = 0;
    for (size_t i = 0; i < all->count; i++) {
        if (all->items[i].attempt == attempt && all->items[i].next <= answers->count) {
            answers->next = all->items[i].next;
            answers->taken = all->items[i].taken;
        }
    }
}

static void play(cairn_answers *answers, cuts *all, char *line)
{
    const char *rest = line;
    uint64_t attempt = 0;

    if (strcmp(line, "again") == 0) {
        advance(answers);
    } else if (strcmp(line, "forget") == 0) {
        drop_pending(answers);
    } else if (cairn_take_text(&rest, "back ")) {
        play_rollback(answers, all, cairn_leading_u64(rest, 0));
    } else if (cairn_take_text(&rest, "cut ") && cairn_take_u64(&rest, &attempt) && cairn_take_text(&rest, " ")) {
        play_cut(answers, all, attempt, cairn_leading_u64(rest, 0));
    } else if (line[0] != '\0' && strchr("leks", line[0]) != NULL && line[1] == ' ') {
        play_answer(answers, line);
    }
}

void cairn_answers_load(cairn_answers *answers, int fd)
{
    cairn_lines lines = {0};
    cuts all = {0};

    *answers = (cairn_answers){.fd = fd};
    if (lseek(fd, 0, SEEK_SET) != 0 ||
        cairn_file_read_fd(fd, "", FILE_BYTES_MAX, &lines.data, &lines.bytes, NULL) != CAIRN_OK) {
        return;
    }
    answers->text = lines.data;
    while (cairn_lines_next(&lines) && !lines.is_torn) {
        lines.data[lines.end - 1] = '\0';
        play(answers, &all, lines.data + lines.begin);
    }
    free(all.items);
}

void cairn_answers_close(cairn_answers *answers)
{
    cairn_close(&answers->fd);
    free(answers->items);
    free(answers->text);
    *answers = (cairn_answers){.fd = -1};
}

bool cairn_answers_peek(const cairn_answers *answers, cairn_answer *answer)
{
    if (answers->next >= answers->count) {
        return false;
    }
    *answer = answers->items[answers->next];
    const size_t taken = answers->taken < answer->bytes ? answers->taken : answer->bytes;

    answer->keys += taken;
    answer->bytes -= taken;
    return true;
}

/* ---------------------------------------------------------------- writing */

static void append(int fd, const char *line)
{
    (void)cairn_line_log_append(fd, NULL, line, strlen(line));
}

void cairn_answers_repeat(cairn_answers *answers)
{
    append(answers->fd, "again\n");
    advance(answers);
}

void cairn_answers_forget(cairn_answers *answers)
{
    append(answers->fd, "forget\n");
    drop_pending(answers);
}

void cairn_answers_add(const cairn_answers *answers, cairn_answer answer)
{
    cairn_pack line = {0};

    CAIRN_ASSERT(answers->next >= answers->count);
    cairn_pack_printf(&line, "%c ", (char)answer.kind);
    for (size_t i = 0; answer.kind != CAIRN_ANSWER_SECRET && i < answer.bytes; i++) {
        cairn_pack_printf(&line, "%02x", (unsigned char)answer.keys[i]);
    }
    cairn_pack_u8(&line, '\n');
    if (cairn_pack_ok(&line)) {
        (void)cairn_line_log_append(answers->fd, NULL, line.data, line.bytes);
    }
    free(line.data);
}

static bool is_empty(int fd)
{
    return lseek(fd, 0, SEEK_END) <= 0;
}

void cairn_answers_note_cut(int fd, uint64_t attempt, uint64_t unread)
{
    char line[EVENT_BYTES];

    if (!is_empty(fd)) {
        (void)snprintf(line, sizeof line, "cut %" PRIu64 " %" PRIu64 "\n", attempt, unread);
        append(fd, line);
        (void)cairn_sync_descriptor(fd); /* a snapshot without this line would get old answers */
    }
}

void cairn_answers_note_rollback(int fd, uint64_t attempt)
{
    char line[EVENT_BYTES];

    if (!is_empty(fd)) {
        (void)snprintf(line, sizeof line, "back %" PRIu64 "\n", attempt);
        append(fd, line);
    }
}
