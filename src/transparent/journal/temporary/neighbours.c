/* Removes, sets aside or merges the nodes that are in the way of a restoration, by the rules in
 * neighbours.h.
 *
 * The difficult case is a log to which several jobs append. Each job's snapshot has the whole file,
 * with the others' lines. Suppose that the copy has the lines A, B and C. What is appended to the
 * file that a resume finds depends on whether the two are related:
 *
 *   A B    related    C is appended, which continues the file.
 *   A X C  related    B is appended, since only that line is missing.
 *   A X    unrelated  A, B and C are appended, since its A is another line that reads the same.
 *
 * They are related if the run has made the file or appended to it, or if another job has put its
 * own copy of the same original into it (jn_mark_copy). So a line may be doubled, but none is
 * lost.
 *
 * The `wanted` item describes the saved file. JN_ITEM_APPENDED says that the run has opened it for
 * appending, and JN_ITEM_REWRITTEN that it has overwritten or replaced it, so that it is no common
 * log. `is_rolled_back` says that an undo takes back the run's own later lines on this host. */
#include "foundation/base/fail.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/long_wait.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"
#include "transparent/journal/finding.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/xattr.h>
#include <unistd.h>

#define TEXT_BYTES   1000
#define MARK_BYTES   48
#define LOCK_SECONDS 10 /* a program may hold the lock of a directory too */
#define POLL_SECONDS 0.01

static void warn(const jn_clearing *clearing, const char *path, const char *what)
{
    const cairn_journal_options *options = &clearing->journal->options;
    char host[CAIRN_HOST_NAME_BYTES];
    char text[TEXT_BYTES + 400];

    (void)snprintf(text, sizeof text, "%.300s on %.40s %s", path, cairn_host_name(host), what);
    options->warn(options->context, text);
}

static void record_inexact(const jn_clearing *clearing, const char *path, const char *what)
{
    const cairn_inexact finding = jn_finding_of(&clearing->journal->options, path);
    char host[CAIRN_HOST_NAME_BYTES];

    cairn_inexact_record(&finding, "%.300s on %.40s %s", path, cairn_host_name(host), what);
}

static void record_surplus(const jn_clearing *clearing, const char *path)
{
    record_inexact(clearing, path,
                   "may have other jobs' lines, so it stays as it is; lines that this run has appended to it after the "
                   "snapshot may be doubled");
}

/* Another user's directory could be a trap. It serves only if everybody may write to it, as they
 * could to the saved one. */
bool jn_is_usable_directory(uint32_t mode, const struct statx *about)
{
    return S_ISDIR(mode) && S_ISDIR(about->stx_mode) &&
           (about->stx_uid == geteuid() || (mode & about->stx_mode & S_IWOTH) != 0);
}

/* ---------------------------------------------------------------- setting aside */

static void warn_of_aside(jn_clearing *clearing)
{
    char others[64] = "";
    char text[TEXT_BYTES];

    if (clearing->count > 1) {
        (void)snprintf(others, sizeof others, ", with %zu more", clearing->count - 1);
    }
    if (clearing->count > 0) {
        (void)snprintf(text, sizeof text, "may have data that this run has not written, so it is kept in %.400s%s",
                       clearing->aside, others);
        warn(clearing, clearing->first, text);
    }
    clearing->count = 0;
    clearing->top[0] = '\0';
}

void jn_end_clearing(jn_clearing *clearing)
{
    warn_of_aside(clearing);
    jn_neighbours_forget(&clearing->journal->neighbours);
    jn_forget_facts(&clearing->journal->temporary.facts);
}

/* The outermost of the run's directories around a path, or the path itself. The program may list
 * or remove its directories, so nothing is kept in them. */
static void find_top(cairn_journal *journal, const char *path, char top[static CAIRN_PATH_BYTES])
{
    char parent[CAIRN_PATH_BYTES];
    jn_found found;

    (void)cairn_path_format(top, NULL, "%s", path);
    while (jn_find_node(journal, cairn_path_parent(parent, top), &found) == 0 && jn_is_made(journal, &found)) {
        memcpy(top, parent, sizeof parent);
    }
}

int jn_set_aside(jn_clearing *clearing, const char *path)
{
    const jn_files *files = &clearing->journal->disk.files;
    char top[CAIRN_PATH_BYTES];
    char to[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];

    find_top(clearing->journal, path, top);
    if (strcmp(top, clearing->top) != 0) {
        warn_of_aside(clearing);
        /* The name must not become too long. */
        (void)cairn_path_format(clearing->aside, NULL, "%s/%.200s.cairn-aside-XXXXXX", cairn_path_parent(parent, top),
                                cairn_path_base(top));
        if (mkdtemp(clearing->aside) == NULL) {
            return errno;
        }
        memcpy(clearing->top, top, sizeof top);
    }
    if (cairn_path_format(to, NULL, "%s/%s", clearing->aside, path + (cairn_path_base(top) - top)) != CAIRN_OK) {
        return ENAMETOOLONG;
    }
    (void)cairn_make_directories(cairn_path_parent(parent, to), NULL); /* or the renaming fails */
    const int failure = files->rename(files->context, path, to);

    if (failure == 0 && clearing->count++ == 0) {
        (void)cairn_path_format(clearing->first, NULL, "%s", path);
    }
    return failure;
}

/* ---------------------------------------------------------------- what the snapshot lacks */

/* Takes away a node that the run has made and the snapshot lacks. It is removed only if nobody
 * else's data can be lost. Otherwise it stays, or is set aside. */
void jn_take_away(jn_clearing *clearing, const jn_found *found)
{
    cairn_journal *journal = clearing->journal;
    const jn_files *files = &journal->disk.files;
    bool stays = false;

    if (S_ISDIR(found->about.stx_mode)) {
        stays = jn_is_used_by_others(journal, found->path) || files->remove(files->context, found->path) != 0;
    } else if (jn_find_owner(journal, found) == JN_OWNER_RUN) {
        (void)files->remove(files->context, found->path);
    } else if (found->about.stx_size == 0 || jn_has_fact(journal, found, JN_FACT_APPENDED)) {
        stays = true; /* it may be a lock file or a log that other jobs use */
        if (!clearing->is_rolled_back && found->about.stx_size > 0) {
            record_surplus(clearing, found->path);
        }
    } else if (jn_set_aside(clearing, found->path) != 0) {
        record_inexact(clearing, found->path, "is newer than the snapshot, and cannot be moved away");
    }
    CAIRN_DEBUG(DEBUG_JOURNAL, "%s is a temporary file that the snapshot lacks, and %s", found->path,
                stays ? "stays, since others may use it" : "is taken away");
}

void jn_unlock_directory(cairn_journal *journal, const jn_found *found)
{
    const jn_files *files = &journal->disk.files;

    if ((found->about.stx_mode & S_IRWXU) != S_IRWXU &&
        files->set_mode(files->context, found->path, (found->about.stx_mode & 07777) | S_IRWXU) == 0) {
        jn_vouch(journal, found->path);
    }
}

/* NOLINTNEXTLINE(misc-no-recursion): the length of a path limits it */
void jn_sweep(jn_clearing *clearing, const char *directory)
{
    char path[CAIRN_PATH_BYTES];
    jn_found found;

    CAIRN_DIR_EACH(entry, directory) {
        if (jn_find_node(clearing->journal, cairn_path_join(path, directory, entry.name), &found) != 0 ||
            !jn_is_made(clearing->journal, &found)) {
            continue;
        }
        if (S_ISDIR(found.about.stx_mode)) {
            jn_unlock_directory(clearing->journal, &found);
            jn_sweep(clearing, path);
        }
        if (!clearing->is_wanted(clearing->context, &found)) {
            jn_take_away(clearing, &found);
        }
    }
}

/* ---------------------------------------------------------------- another file has the name */

int jn_lock_parent(const char *path)
{
    char parent[CAIRN_PATH_BYTES];
    const double deadline = cairn_monotonic() + LOCK_SECONDS;
    const int fd = open(cairn_path_parent(parent, path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    cairn_long_wait wait = {.is_quiet = true};

    while (fd >= 0 && !cairn_flock(fd, LOCK_EX | LOCK_NB) && errno == EWOULDBLOCK && cairn_monotonic() < deadline) {
        cairn_long_wait_in_resume(&wait, "another process to unlock the directory %s", parent);
        cairn_sleep(POLL_SECONDS);
    }
    cairn_long_wait_end(&wait);
    return fd;
}

static const char *mark_of(char name[static MARK_BYTES], uint64_t key)
{
    (void)snprintf(name, MARK_BYTES, "user.cairn.copy-of-%016" PRIx64, key);
    return name;
}

/* Some file systems have no extended attributes, such as /dev/shm before Linux 6.6. Each job then
 * appends its whole copy, with a warning. */
void jn_mark_copy(const char *path, uint64_t key)
{
    char name[MARK_BYTES];

    (void)lsetxattr(path, mark_of(name, key), "", 0, 0);
}

static bool has_mark(const char *path, uint64_t key)
{
    char name[MARK_BYTES];

    return lgetxattr(path, mark_of(name, key), NULL, 0) >= 0;
}

/* A saved copy, and the present file that has its name. */
typedef struct pair {
    jn_clearing *clearing;
    const jn_found *found;
    FILE *copy, *present;
    uint64_t common; /* the length of what both begin with */
    bool is_prefix;  /* the present file has no more than that */
    bool is_known;   /* the run has made it or appended to it */
    bool is_marked;  /* a job has put a copy of the same file into it */
} pair;

/* Opens both, and measures their common beginning. `present` stays NULL if it cannot be read. */
static cairn_status open_pair(pair *p, const char *store, const jn_scratch_item *wanted, cairn_error *error)
{
    const cairn_status status = jn_pack_open(&p->copy, store, wanted, error);

    if (status != CAIRN_OK) {
        return status;
    }
    p->present = fopen(p->found->path, "re");
    if (p->present != NULL) {
        int next = EOF;

        while ((next = getc_unlocked(p->present)) != EOF && next == getc_unlocked(p->copy)) {
            p->common++;
        }
        p->is_prefix = next == EOF && ferror(p->present) == 0;
    }
    return CAIRN_OK;
}

/* Counts the rest of the present file's lines, by their digests. */
static bool count_lines(const pair *p, jn_table *counts)
{
    const jn_files *files = &p->clearing->journal->disk.files;
    char *line = NULL;
    size_t capacity = 0;
    bool ok = true;

    for (ssize_t bytes = 0; ok && (bytes = getline(&line, &capacity, p->present)) > 0;) {
        const uint64_t digest = files->digest(line, (size_t)bytes);

        ok = jn_table_set(counts, digest, 0, jn_table_get(counts, digest, 0) + 1);
    }
    free(line);
    return ok && feof(p->present) != 0;
}

/* Appends the rest of the copy's lines, except those in `counts`. Others may be appending too, so
 * each line is one write. Returns 0 or an errno. */
static int append_lines(const pair *p, jn_table *counts, uint64_t *appended)
{
    const jn_files *files = &p->clearing->journal->disk.files;
    int fd = open(p->found->path, O_WRONLY | O_APPEND | O_NOFOLLOW | O_CLOEXEC);
    int failure = fd < 0 ? errno : 0;
    char *line = NULL;
    size_t capacity = 0;

    for (ssize_t bytes = 0; failure == 0 && (bytes = getline(&line, &capacity, p->copy)) > 0;) {
        const uint64_t digest = files->digest(line, (size_t)bytes);
        const uint32_t count = jn_table_get(counts, digest, 0);

        if (count > 0) {
            (void)jn_table_set(counts, digest, 0, count - 1);
        } else {
            failure = cairn_write_all(fd, line, (size_t)bytes) ? 0 : errno;
            ++*appended;
        }
    }
    if (failure == 0) {
        failure = feof(p->copy) == 0 ? EIO : cairn_sync_descriptor(fd);
    }
    free(line);
    cairn_close(&fd);
    return failure;
}

/* The file has more than the copy. That may be what the run wrote after the snapshot, here or on
 * the host from which another job has brought a later copy. */
static void record_unless_undone(const pair *p)
{
    if (p->is_known ? !p->clearing->is_rolled_back : p->is_marked) {
        record_surplus(p->clearing, p->found->path);
    }
}

/* Positions the copy at the first line that may be missing, and counts the lines that the present
 * file has already. An unrelated file has none of the copy's lines, even if some read the same. */
static bool prepare_merge(const pair *p, bool is_related, jn_table *counts)
{
    if (is_related && p->is_prefix) {
        return fseeko(p->copy, (off_t)p->common, SEEK_SET) == 0;
    }
    if (fseeko(p->copy, 0, SEEK_SET) != 0) {
        return false;
    }
    return !is_related || (fseeko(p->present, 0, SEEK_SET) == 0 && count_lines(p, counts));
}

/* Appends the lines of the copy that the present file lacks. */
static cairn_status merge(const pair *p, cairn_error *error)
{
    const bool is_related = p->is_known || p->is_marked;
    const bool continues = is_related && p->is_prefix;
    char text[TEXT_BYTES];
    jn_table counts = {0};
    uint64_t appended = 0;
    const int failure = prepare_merge(p, is_related, &counts) ? append_lines(p, &counts, &appended) : EIO;

    free(counts.cells);
    if (failure != 0) {
        return cairn_fail(error, CAIRN_E_BUSY, "the run's lines cannot be appended to the temporary file %s: %s",
                          p->found->path, strerror(failure));
    }
    if (p->clearing->journal->temporary.scratch.is_on && appended > 0) {
        jn_add_fact(p->clearing->journal, p->found, JN_FACT_RESTORED);
    }
    if (appended > 0 && !(continues && p->is_known)) {
        (void)snprintf(text, sizeof text,
                       "is used by other jobs too, so it is not replaced; %" PRIu64 " lines of the snapshot's copy "
                       "are appended to it, and those that other jobs wrote may be doubled",
                       appended);
        record_inexact(p->clearing, p->found->path, text);
    } else if (!continues) {
        record_unless_undone(p);
    }
    return CAIRN_OK;
}

/* The present file stays, and serves as the run's from now on. `has_all` says that it begins with
 * all bytes of the copy. */
static cairn_status adopt(const pair *p, const jn_scratch_item *wanted, bool has_all, cairn_error *error)
{
    cairn_journal *journal = p->clearing->journal;
    cairn_status status = CAIRN_OK;

    if ((wanted->flags & JN_ITEM_APPENDED) != 0) {
        jn_add_fact(journal, p->found, JN_FACT_APPENDED);
    }
    /* The file may have the mode of an earlier stay of the run on this host. */
    if (p->is_known && (wanted->flags & JN_ITEM_APPENDED) == 0 && wanted->size > 0) {
        (void)journal->disk.files.set_mode(&journal->disk, p->found->path, wanted->mode & 07777);
    }
    if (journal->temporary.scratch.is_on && !p->is_known) {
        jn_add_fact(journal, p->found, JN_FACT_RESTORED);
    }
    if (!has_all) {
        status = merge(p, error);
        jn_mark_copy(p->found->path, wanted->key);
    } else if (!p->is_prefix) {
        record_unless_undone(p);
    }
    return status;
}

/* Another user's file serves only if it is open to writers besides its owner, as the saved one
 * was. */
static bool is_usable_file(const jn_scratch_item *wanted, const struct statx *about)
{
    return S_ISREG(about->stx_mode) &&
           (about->stx_uid == geteuid() || (wanted->mode & about->stx_mode & (S_IWGRP | S_IWOTH)) != 0);
}

/* Decides whether a file that is not proven to be the run's can stay (JN_FOUND_KEPT). It can if it
 * has the copy's bytes, or is a log that can get the missing lines. Only with `acts` is it
 * changed. */
cairn_status jn_reconcile(jn_clearing *clearing, const char *store, const jn_scratch_item *wanted,
                          const jn_found *found, bool acts, jn_finding *finding, cairn_error *error)
{
    cairn_journal *journal = clearing->journal;
    const struct statx *about = &found->about;
    const bool is_made = found->key == wanted->key || jn_is_made(journal, found);
    const bool has_appended = jn_has_fact(journal, found, JN_FACT_APPENDED);
    /* A copy of a run needs files of its own, and not those to which the original has added. */
    const bool may_share = !is_made || !journal->is_copy;
    const bool is_like_log = (wanted->flags & JN_ITEM_APPENDED) != 0 || wanted->size == 0;
    const bool may_merge = may_share && (wanted->flags & JN_ITEM_REWRITTEN) == 0 && is_like_log;
    const bool may_have_grown = may_share && has_appended && about->stx_size > wanted->size;
    const bool may_serve = may_merge || may_have_grown || about->stx_size == wanted->size;
    pair p = {.clearing = clearing, .found = found, .is_known = is_made || has_appended};

    *finding = is_made ? JN_FOUND_DOUBTFUL : JN_FOUND_FOREIGN;
    if (!is_usable_file(wanted, about) || !may_serve) {
        return CAIRN_OK;
    }
    p.is_marked = has_mark(found->path, wanted->key);
    cairn_status status = open_pair(&p, store, wanted, error);
    /* In an unrelated log, equal lines are those of another job, and do not stand for the run's. */
    const bool is_unrelated_log = may_merge && wanted->size > 0 && !p.is_known && !p.is_marked;
    const bool has_all = p.common == wanted->size && !is_unrelated_log;

    if (p.present != NULL && (has_all || may_merge)) {
        *finding = JN_FOUND_KEPT;
        status = acts ? adopt(&p, wanted, has_all, error) : status;
    }
    (void)(p.copy != NULL && fclose(p.copy) == 0);
    (void)(p.present != NULL && fclose(p.present) == 0);
    return status;
}
