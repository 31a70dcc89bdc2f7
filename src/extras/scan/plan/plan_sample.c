/* The first bytes of all files are read, wherever they are. */
#include "extras/scan/number/number.h"
#include "extras/scan/plan/plan_parts.h"
#include "extras/scan/table/date.h"
#include "extras/scan/table/shard.h"
#include "foundation/base/array.h"
#include "foundation/os/path.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static cairn_status make_room(plan_sampled *s, size_t bytes, const char *path, cairn_error *error)
{
    if (bytes > s->room) {
        if (!CAIRN_RESIZE(s->bytes, bytes + CAIRN_CSV_SLACK)) {
            return cairn_fail(error, CAIRN_E_NOMEM, "%s: sample", path);
        }
        s->room = bytes;
    }
    return CAIRN_OK;
}

/* The first bytes of the text of a compressed file, in place of those of the file. */
static cairn_status unpack_sample(cairn_plan *plan, cairn_plan_file *file, const char *path, int fd, plan_sampled *s,
                                  size_t room, size_t *bytes, cairn_error *error)
{
    cairn_compressed *compressed = NULL;
    /* What is in the columns of a table is known: the header is enough. */
    uint64_t rows = plan_has_catalogue(plan, file) ? 0 : UINT64_MAX;
    cairn_compressed_part part = {.inside = plan->inside, .delimiter = plan->delimiter, .rows = rows};
    cairn_status status = cairn_compressed_open(&compressed, (cairn_compression)file->compression, &part);

    if (status == CAIRN_OK) {
        status = cairn_compressed_read(compressed, fd, path, s->bytes, room, bytes, error);
        file->rows = cairn_compressed_rows(compressed);
        file->is_shard = cairn_compressed_is_shard(compressed);
    }
    if (status == CAIRN_OK && file->is_shard) {
        status = plan_take_layout(plan, file, cairn_compressed_hdf5(compressed));
    } else if (status == CAIRN_OK && file->compression == CAIRN_HDF5) {
        status = plan_take_units(plan, file, cairn_compressed_hdf5(compressed));
    }
    cairn_compressed_close(compressed);
    return status;
}

/* Of the open file so many bytes of text at most. */
static cairn_status look_at_head(cairn_plan *plan, cairn_plan_file *file, const char *path, int fd, plan_sampled *s,
                                 size_t room, bool *enough, cairn_error *error)
{
    size_t bytes = 0;
    cairn_status status = make_room(s, room, path, error);

    *enough = true;
    if (status == CAIRN_OK) {
        bytes = room < file->bytes ? room : (size_t)file->bytes;
        status = plan_read_sample(fd, s->bytes, bytes, 0, path, error);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    file->compression = (uint8_t)cairn_compression_of(s->bytes, bytes);
    if (file->sealed && file->compression != CAIRN_HDF5) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "%s: its beginning is damaged: no HDF5 data follows its checksum header", path);
    }
    if (file->compression == CAIRN_HDF5 && (status = cairn_shard_check_version(fd, path, error)) != CAIRN_OK) {
        return status;
    }
    bool whole = bytes == file->bytes;
    if (file->compression != CAIRN_NOT_COMPRESSED) {
        status = unpack_sample(plan, file, path, fd, s, room, &bytes, error);
        whole = bytes < room;
    }
    return status == CAIRN_OK ? plan_look_at_text(plan, file, s, (cairn_sample){s->bytes, bytes, whole}, enough, error)
                              : status;
}

/* A file as it is in one of its places. */
static cairn_status look_at_place(cairn_plan *plan, cairn_plan_file *file, const char *path, plan_sampled *s,
                                  cairn_error *error)
{
    struct stat about;
    cairn_status status = CAIRN_E_BUG;
    bool enough = false;
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0 || fstat(fd, &about) != 0) {
        status = cairn_fail(error, cairn_errno_status(errno), "%s: %s", path, strerror(errno));
        goto out;
    }
    if (!S_ISREG(about.st_mode)) {
        status = cairn_fail(error, CAIRN_E_INVALID, "%s: neither a file nor a directory", path);
        goto out;
    }
    if (file->sealed) {
        status = plan_check_sealed(file, fd, (uint64_t)about.st_size, path, error);
    } else if (plan->replica_count == 0) {
        file->modified_s = about.st_mtim.tv_sec;
        file->modified_ns = about.st_mtim.tv_nsec;
        file->bytes = (uint64_t)about.st_size;
        status = CAIRN_OK;
    } else {
        file->bytes = (uint64_t)about.st_size;
        status = cairn_plan_ends(file, fd, path, &file->ends, error);
    }
    for (size_t room = CAIRN_SAMPLE_BYTES; status == CAIRN_OK && !enough; room *= 4) {
        status = look_at_head(plan, file, path, fd, s, room, &enough, error);
    }
    if (status == CAIRN_OK) {
        plan_read_last_row(plan, file, s, fd);
    }
out:
    if (fd >= 0) {
        (void)close(fd);
    }
    return status;
}

/* Its first rows may be damaged there, and not in another place that is like it. */
static cairn_status look_elsewhere(cairn_plan *plan, cairn_plan_file *file, plan_sampled *s, cairn_status status,
                                   cairn_error *error)
{
    uint32_t index = (uint32_t)(file - plan->files);
    cairn_plan_file first = *file;
    char path[PATH_BYTES_MAX];

    for (uint32_t i = 0; i < cairn_plan_places(plan) && status != CAIRN_OK && status != CAIRN_E_NOMEM; i++) {
        cairn_error why = {CAIRN_OK, ""};

        cairn_plan_place(plan, index, i, path);
        if (cairn_plan_place_is(plan, i) != CAIRN_PLACE_FAR && look_at_place(plan, file, path, s, &why) == CAIRN_OK &&
            file->bytes == first.bytes && cairn_digest_equal(file->ends, first.ends)) {
            return CAIRN_OK;
        }
    }
    *file = first;
    return cairn_wrap(error, status, "no replica is left");
}

static cairn_status look_at_file(cairn_plan *plan, cairn_plan_file *file, plan_sampled *s, cairn_error *error)
{
    char path[PATH_BYTES_MAX];
    uint32_t place = 0;
    uint32_t index = (uint32_t)(file - plan->files);
    cairn_status status = plan->replica_count > 0 ? plan_choose_place(plan, index, s->bytes, &place, error) : CAIRN_OK;

    cairn_plan_place(plan, index, place, path);
    if (status == CAIRN_OK) {
        status = look_at_place(plan, file, path, s, error);
        if (status != CAIRN_OK && plan->replica_count > 0 &&
            (file->sealed || file->compression != CAIRN_NOT_COMPRESSED)) {
            status = look_elsewhere(plan, file, s, status, error);
        }
    }
    return status;
}

/* A shard that no place here has, and others may have. */
static bool may_be_far(const cairn_plan *plan, const cairn_plan_file *file)
{
    bool may = false;

    for (uint32_t i = 1; i < cairn_plan_places(plan) && plan_has_catalogue(plan, file); i++) {
        may = may || cairn_plan_place_is(plan, i) == CAIRN_PLACE_FAR;
    }
    return may;
}

static bool same_folder(const char *a, const char *b)
{
    size_t length = (size_t)(cairn_path_base(a) - a);

    return length == (size_t)(cairn_path_base(b) - b) && memcmp(a, b, length) == 0;
}

/* What there is to know of shards without seeing them. So it does not matter who makes the plan,
 * and what it can see. */
static cairn_status ask_catalogues(cairn_plan *plan, plan_sampled *s, cairn_error *error)
{
    const cairn_plan_file *last = NULL;
    cairn_kinds *kinds = NULL;
    char *header = NULL;
    size_t bytes = 0;
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < plan->file_count && status == CAIRN_OK; i++) {
        cairn_plan_file *file = &plan->files[i];
        bool is_next = plan_has_catalogue(plan, file) && (last == NULL || !same_folder(last->path, file->path));

        if (is_next) {
            free(header);
            free(kinds);
            header = NULL;
            kinds = NULL;
            status = plan_ask_table(plan, file->path, &header, &bytes, &kinds, error);
            last = file;
        }
        if (status == CAIRN_OK && plan_has_catalogue(plan, file) && file->compression != CAIRN_HDF5) {
            file->compression = CAIRN_HDF5;
            file->is_shard = true;
            bool enough;
            status = plan_look_at_text(plan, file, s, (cairn_sample){header, bytes, true}, &enough, error);
        }
        for (uint32_t k = 0; k < plan->columns.count && status == CAIRN_OK && is_next; k++) {
            s->kinds[k].numbers += kinds[k].numbers;
            for (int spelling = 0; spelling < CAIRN_TIME_NONE; spelling++) {
                s->kinds[k].times[spelling] += kinds[k].times[spelling];
            }
            s->kinds[k].texts += kinds[k].texts;
        }
    }
    free(header);
    free(kinds);
    return status;
}

/* Files that were looked at before it was known what quotes are in all of them. */
static void start_over(cairn_plan *plan, plan_sampled *s)
{
    if (!s->headless) {
        cairn_columns_free(&plan->columns);
    }
    free(s->kinds);
    s->kinds = NULL;
    s->had_quotes = false;
    plan_free_layouts(plan);
    plan->layouts = NULL;
    plan->layout_count = 0;
}

/* The names of numeric columns are years, or numbers of columns: whole ones that rise by the same
 * step. Two numbers always do, so theirs has to be one. */
static bool names_count(const cairn_plan *plan, const cairn_kinds *kinds)
{
    int64_t last = 0, step = 0;
    uint32_t count = 0;

    for (uint32_t i = 0; i < plan->columns.count; i++) {
        if (cairn_kinds_hold(&kinds[i]) != CAIRN_HOLDS_NUMBERS) {
            continue;
        }
        const char *name = plan->columns.name[i];
        cairn_number number = cairn_number_parse(name, strlen(name));
        if (number.kind != CAIRN_NUMBER_FIXED || number.fixed % CAIRN_FIXED_ONE != 0) {
            return false;
        }
        int64_t whole = number.fixed / CAIRN_FIXED_ONE;
        if (count > 0 && (whole <= last || (count > 1 && whole - last != step))) {
            return false;
        }
        step = whole - last;
        last = whole;
        count++;
    }
    return count > 2 || (count == 2 && step == 1);
}

/* A first row that is no header looks like the others: where they have numbers or dates it has
 * some. */
static void doubt_header(cairn_plan *plan, const plan_sampled *s)
{
    const char *found = NULL;

    for (uint32_t i = 0; i < plan->columns.count; i++) {
        const char *name = plan->columns.name[i];
        size_t bytes = strlen(name);
        bool numbers = cairn_kinds_hold(&s->kinds[i]) == CAIRN_HOLDS_NUMBERS;
        bool dates =
            s->kinds[i].texts > 0 && cairn_kinds_dates(&s->kinds[i]) == s->kinds[i].texts && s->kinds[i].numbers == 0;

        if (numbers && cairn_is_absent((cairn_field){name, bytes}) && bytes > 0) {
            continue;
        }
        if ((numbers && cairn_number_parse(name, bytes).kind == CAIRN_NUMBER_NONE) ||
            (dates && !cairn_is_date(name, bytes))) {
            return;
        }
        found = numbers || dates ? name : found;
    }
    if (found != NULL && !names_count(plan, s->kinds)) {
        plan_say(plan, PLAN_FIRST_ROW,
                 "a column is named %s: if the files have no header row, their first rows were left out; --columns "
                 "takes names",
                 found);
    }
}

cairn_status plan_look_at_files(cairn_plan *plan, plan_sampled *s, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < plan->file_count && status == CAIRN_OK; i++) {
        status = look_at_file(plan, &plan->files[i], s, error);
        if (status == CAIRN_E_NOT_FOUND && may_be_far(plan, &plan->files[i])) {
            plan->files[i].compression = CAIRN_NOT_COMPRESSED; /* which a shard never is */
            status = CAIRN_OK;
        }
        if (status == CAIRN_OK && s->quotes_known && s->had_quotes) {
            start_over(plan, s);
            i = UINT32_MAX; /* and on with the first one */
        }
    }
    if (status == CAIRN_OK) {
        status = ask_catalogues(plan, s, error);
    }
    if (status == CAIRN_OK && s->kinds != NULL && !s->headless && plan->files[0].compression != CAIRN_HDF5) {
        doubt_header(plan, s);
    }
    return status == CAIRN_OK && plan->columns.count == 0
               ? cairn_fail(error, CAIRN_E_INVALID, "%s: the file is empty: a header row is needed",
                            plan->files[0].path)
               : status;
}
