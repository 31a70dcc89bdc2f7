/* The supervisor recognises a rank's repeated lines by their numbers. But a launcher merges the lines
 * of its ranks, in another order each time, and the earlier ones may be in the files of several
 * ranks. So its output is held back until those have come again, and is matched by its text.
 *
 * A line that another rank's file has stays there. Rank 0 gets its earlier lines in their old order,
 * and then the new ones. If some do not come again, it gets its lines in their new order instead, and
 * the other files lose theirs. The supervisor then corrects or warns, as after any rollback. */
#include "transparent/companion/streams/repeat.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <unistd.h>

#define EARLIER_BYTES_MAX ((size_t)16 << 20) /* a file that does not fit counts as not repeated */
#define GRACE_SECONDS     3.0                /* for slower ranks, once as many lines have come as before */

typedef struct earlier_line {
    const char *text;
    size_t bytes; /* with the newline */
    uint32_t rank;
    uint32_t taken; /* in the first of equal lines: how many of them have come again */
    bool is_repeated;
} earlier_line;

struct stream_repeat {
    cairn_output_file file;
    uint64_t *ranks; /* that have a file */
    char **texts;    /* of those files; one may be NULL */
    size_t rank_count;
    earlier_line *lines; /* sorted by their text until the end */
    size_t count, capacity;
    size_t seen, missing, missing_own;
    cairn_pack unread;    /* an incomplete line */
    cairn_pack own, news; /* the lines that no other rank has, and of those the ones that are new */
    double due;
};

static int compare_texts(const void *left, const void *right)
{
    const earlier_line *const a = left;
    const earlier_line *const b = right;

    if (a->bytes != b->bytes) {
        return a->bytes < b->bytes ? -1 : 1;
    }
    return memcmp(a->text, b->text, a->bytes);
}

/* The highest rank comes first, as in `ranks`. */
static int compare_places(const void *left, const void *right)
{
    const earlier_line *const a = left;
    const earlier_line *const b = right;

    if (a->rank != b->rank) {
        return a->rank > b->rank ? -1 : 1;
    }
    return (a->text > b->text) - (a->text < b->text);
}

static void sort_lines(stream_repeat *r, int (*compare)(const void *, const void *))
{
    if (r->count > 0) {
        qsort(r->lines, r->count, sizeof *r->lines, compare);
    }
}

static void add_lines(stream_repeat *r, uint32_t rank, const char *text, size_t bytes)
{
    const char *const end = text + bytes;

    for (const char *newline; (newline = memchr(text, '\n', (size_t)(end - text))) != NULL; text = newline + 1) {
        if (!CAIRN_RESERVE(r->lines, r->capacity, r->count + 1)) {
            r->own.failed = true;
            return;
        }
        r->lines[r->count++] = (earlier_line){.text = text, .bytes = (size_t)(newline + 1 - text), .rank = rank};
        r->missing_own += rank == 0;
    }
}

stream_repeat *repeat_begin(const cairn_output_file *file, cairn_error *error)
{
    stream_repeat *const r = calloc(1, sizeof *r);
    char path[CAIRN_PATH_BYTES];
    size_t total = 0;

    if (r == NULL ||
        cairn_rundir_list(file->directory, RUNDIR_RANK_OUTPUT, &r->ranks, &r->rank_count, NULL) != CAIRN_OK ||
        (r->texts = (char **)calloc(r->rank_count + 1, sizeof *r->texts)) == NULL) {
        (void)cairn_fail_errno(error, errno, file->directory, "read");
        repeat_free(r);
        return NULL;
    }
    for (size_t i = 0; i < r->rank_count; i++) {
        size_t bytes = 0;

        (void)cairn_rundir_child(path, file->directory, RUNDIR_RANK_OUTPUT, r->ranks[i], NULL);
        if (cairn_file_read(path, EARLIER_BYTES_MAX - total, &r->texts[i], &bytes, NULL) == CAIRN_OK) {
            add_lines(r, (uint32_t)r->ranks[i], r->texts[i], bytes);
            total += bytes;
        }
    }
    sort_lines(r, compare_texts);
    r->file = *file;
    r->missing = r->count;
    r->due = INFINITY;
    return r;
}

/* Returns an earlier line with this text that has not come again yet, or NULL. */
static earlier_line *find_line(stream_repeat *r, const earlier_line *wanted)
{
    size_t low = 0;

    for (size_t high = r->count; low < high;) {
        const size_t middle = low + ((high - low) / 2);

        if (compare_texts(&r->lines[middle], wanted) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    const size_t next = low < r->count ? low + r->lines[low].taken : low;

    if (next >= r->count || compare_texts(&r->lines[next], wanted) != 0) {
        return NULL;
    }
    r->lines[low].taken++;
    return &r->lines[next];
}

static void take_line(stream_repeat *r, const char *text, size_t bytes)
{
    earlier_line *const earlier = find_line(r, &(earlier_line){.text = text, .bytes = bytes});

    if (earlier == NULL || earlier->rank == 0) {
        cairn_pack_bytes(&r->own, text, bytes);
    }
    if (earlier == NULL) {
        cairn_pack_bytes(&r->news, text, bytes);
    } else {
        earlier->is_repeated = true;
        r->missing--;
        r->missing_own -= earlier->rank == 0;
    }
    if (++r->seen == r->count) {
        r->due = cairn_monotonic() + GRACE_SECONDS;
    }
}

void repeat_take(stream_repeat *repeat, cairn_pack *output)
{
    cairn_pack *const unread = &repeat->unread;
    size_t start = 0;

    cairn_pack_bytes(unread, output->data, output->bytes);
    output->bytes = 0;
    for (size_t i = 0; i < unread->bytes; i++) {
        if (unread->data[i] == '\n') {
            take_line(repeat, (const char *)unread->data + start, i + 1 - start);
            start = i + 1;
        }
    }
    if (start > 0) {
        unread->bytes -= start;
        memmove(unread->data, unread->data + start, unread->bytes);
    }
}

double repeat_due(const stream_repeat *repeat)
{
    return repeat->missing == 0 || repeat->news.bytes + repeat->unread.bytes > EARLIER_BYTES_MAX ? 0 : repeat->due;
}

/* `kept` is the file without some of its lines, so equal sizes mean that it has lost none. */
static void rewrite(cairn_output_file file, uint32_t rank, const cairn_pack *kept, cairn_error *error)
{
    (void)cairn_rundir_child(file.path, file.directory, RUNDIR_RANK_OUTPUT, rank, NULL);
    file.rank = rank;
    file.fd = open(file.path, O_WRONLY | O_CLOEXEC);
    if (file.fd < 0 || !cairn_pack_ok(kept)) {
        (void)cairn_fail_errno(error, file.fd < 0 ? errno : ENOMEM, file.path, "write");
    } else if (lseek(file.fd, 0, SEEK_END) != (off_t)kept->bytes &&
               cairn_output_roll_back(&file, &(cairn_output_position){0}, error) == CAIRN_OK) {
        (void)cairn_write_at(file.fd, kept->data, kept->bytes, 0, file.path, error);
    }
    cairn_close(&file.fd);
}

void repeat_end(stream_repeat *repeat, cairn_pack *output, cairn_error *error)
{
    stream_repeat *const r = repeat;
    const cairn_pack *const rest = r->missing_own == 0 ? &r->news : &r->own;
    size_t next = 0;

    sort_lines(r, compare_places);
    for (size_t i = 0; i < r->rank_count && r->ranks[i] != 0; i++) {
        cairn_pack kept = {0};

        for (; next < r->count && r->lines[next].rank == r->ranks[i]; next++) {
            cairn_pack_bytes(&kept, r->lines[next].text, r->lines[next].is_repeated ? r->lines[next].bytes : 0);
        }
        rewrite(r->file, (uint32_t)r->ranks[i], &kept, error);
        free(kept.data);
    }
    for (; r->missing_own == 0 && next < r->count; next++) {
        cairn_pack_bytes(output, r->lines[next].text, r->lines[next].bytes);
    }
    cairn_pack_bytes(output, rest->data, rest->bytes);
    cairn_pack_bytes(output, r->unread.data, r->unread.bytes);
    if (output->failed || r->own.failed || r->news.failed || r->unread.failed) {
        (void)cairn_fail(error, CAIRN_E_NOMEM, "no memory for the launcher's output");
    }
    repeat_free(r);
}

void repeat_free(stream_repeat *repeat)
{
    if (repeat == NULL) {
        return;
    }
    for (size_t i = 0; repeat->texts != NULL && i < repeat->rank_count; i++) {
        free(repeat->texts[i]);
    }
    free((void *)repeat->texts);
    free(repeat->ranks);
    free(repeat->lines);
    free(repeat->unread.data);
    free(repeat->own.data);
    free(repeat->news.data);
    free(repeat);
}
