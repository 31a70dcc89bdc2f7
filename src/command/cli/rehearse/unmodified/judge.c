/* The verdict: from how the runs have ended, and from their standard output and files. */
#include "command/cli/rehearse/unmodified/unmodified.h"

#include "foundation/base/array.h"
#include "foundation/base/duration.h"
#include "foundation/os/file.h"
#include "foundation/rundir/ending.h"

#include <ctype.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <sys/stat.h>

bool job_conclude(job_rehearsal *r, verdict result, const char *format, ...)
{
    va_list arguments;

    r->verdict = result;
    va_start(arguments, format);
    (void)vsnprintf(r->reason.text, sizeof r->reason.text, format, arguments);
    va_end(arguments);
    return false;
}

const char *job_shown_path(const job_rehearsal *r, const char *path)
{
    const size_t length = strlen(r->workdir);

    return strncmp(path, r->workdir, length) == 0 && path[length] == '/' ? path + length + 1 : path;
}

/* ---------------------------------------------------------------- the end of a run */

/* Cairn also inspects a job between snapshots, and warns of what it could not save. Other warnings
 * of the killed run are passed on, unless every kill causes them. Returns whether a hook has
 * failed to restore the job, which the next stop may hide. */
static bool read_warnings(job_rehearsal *r, version which)
{
    FILE *const errors = fopen(r->runs[which].errors, "re");
    char line[2 * sizeof r->obstacle];
    bool has_hook_failed = false;

    while (errors != NULL && fgets(line, sizeof line, errors) != NULL) {
        const char *const warning = cairn_starts_with(line, "cairn: ") ? strstr(line, "warning: ") : NULL;

        has_hook_failed = has_hook_failed || (warning != NULL && strstr(warning, "`restore` has failed") != NULL);
        if (warning != NULL && strstr(warning, "cannot be saved") != NULL &&
            strstr(warning, CAIRN_OBSTACLE_HOOK) == NULL) {
            const char *const text = warning + strlen("warning: ");
            const char *const end = strstr(text, ". ");

            (void)snprintf(r->obstacle, sizeof r->obstacle, "%.*s",
                           end != NULL ? (int)(end - text) : (int)strcspn(text, "\n"), text);
        } else if (warning != NULL && which == VERSION_KILLED && strstr(warning, "last snapshot") == NULL &&
                   strstr(warning, "exact output") == NULL) {
            (void)fputs(line, stderr);
        }
    }
    if (errors != NULL) {
        (void)fclose(errors);
    }
    return has_hook_failed;
}

static void show_end_of(const char *path)
{
    char text[1536];
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    rehearse_read_last_lines(fd, text, sizeof text);
    (void)fprintf(stderr, "%s%s", text, text[0] == '\0' || text[strlen(text) - 1] == '\n' ? "" : "\n");
    cairn_close(&fd);
}

static bool judge_failure(job_rehearsal *r, version which)
{
    const int status = r->runs[which].exit_status;

    show_end_of(r->runs[which].output);
    show_end_of(r->runs[which].errors);
    if (which != VERSION_KILLED || r->resumes == 0) {
        return job_conclude(r, VERDICT_UNKNOWN, "the job has failed with exit status %d, without being killed", status);
    }
    return job_conclude(
        r, status == CAIRN_EXIT_CANNOT_WRITE || status == CAIRN_EXIT_IO ? VERDICT_UNKNOWN : VERDICT_DIFFERS,
        "the resumed job has ended with exit status %d instead of 0", status);
}

bool job_judge_end(job_rehearsal *r, version which)
{
    const job_run *const run = &r->runs[which];
    char time[CAIRN_DURATION_BYTES];

    (void)cairn_format_duration(time, run->seconds);
    if (!run->is_cut && run->exit_status != CAIRN_EXIT_OK) {
        r->obstacle[0] = '\0';
        return judge_failure(r, which);
    }
    if (read_warnings(r, which)) {
        r->obstacle[0] = '\0';
        return job_conclude(r, VERDICT_DIFFERS, "its hook has failed to restore it");
    }
    if (r->obstacle[0] != '\0') {
        return job_conclude(r, VERDICT_DIFFERS, "%s", r->obstacle);
    }
    if (which == VERSION_KILLED && r->resumes == 0) {
        return job_conclude(r, VERDICT_UNKNOWN,
                            run->is_cut ? "no snapshot was completed within %s"
                                        : "the job has ended after %s, before it could be saved and killed: give it "
                                          "work for ten seconds or more",
                            time);
    }
    if (run->is_cut != r->runs[VERSION_FIRST].is_cut) {
        return job_conclude(r, VERDICT_UNKNOWN, "the %s run has %s after %s, unlike the first: give a longer --time",
                            version_names[which], run->is_cut ? "not ended" : "ended", time);
    }
    return true;
}

/* ---------------------------------------------------------------- one result */

static bool is_ignored(const job_rehearsal *r, const char *path)
{
    char pattern[CAIRN_PATH_BYTES];

    for (const char *at = r->settings->ignore; at != NULL && *at != '\0'; at += strspn(at, ",")) {
        const size_t length = strcspn(at, ",");

        (void)cairn_path_format(pattern, NULL, "%.*s", (int)length, at);
        if (fnmatch(pattern, job_shown_path(r, path), FNM_LEADING_DIR) == 0 ||
            fnmatch(pattern, path, FNM_LEADING_DIR) == 0 || fnmatch(pattern, cairn_path_base(path), 0) == 0) {
            return true;
        }
        at += length;
    }
    return false;
}

static void set_outcome(comparison *found, outcome result, const char *detail)
{
    free(found->examples);
    *found = (comparison){.outcome = result};
    (void)snprintf(found->detail, sizeof found->detail, "%s", detail);
}

static comparison_rules rules_of(const job_rehearsal *r, bool has_free_order)
{
    return (comparison_rules){.span = r->span,
                              .ignored_lines = r->settings->ignore_lines != NULL ? &r->settings->ignored_lines : NULL,
                              .has_free_order = has_free_order && !r->runs[VERSION_FIRST].is_serial,
                              .is_partial = r->runs[VERSION_FIRST].is_cut};
}

/* Other files of an unfinished job depend on the moment at which it was ended. */
static bool only_grows(const job_rehearsal *r, const char *path)
{
    const job_file *const early = job_files_find(&r->before_snapshot, path);
    const job_file *const late = job_files_find(&r->runs[VERSION_KILLED].files, path);
    char stored[CAIRN_PATH_BYTES];
    cairn_digest digest;

    if (early == NULL || late == NULL || early->bytes == 0 || late->bytes <= early->bytes) {
        return false;
    }
    int fd = open(job_file_stored(stored, r->runs[VERSION_KILLED].dir, path), O_RDONLY | O_CLOEXEC);
    const bool grows = fd >= 0 && cairn_digest_start(fd, early->bytes, &digest, stored, NULL) == CAIRN_OK &&
                       cairn_digest_equal(digest, early->digest);

    cairn_close(&fd);
    return grows;
}

static bool have_same_mode(const job_file *a, const job_file *b)
{
    return a == NULL || b == NULL ? a == b : a->mode == b->mode;
}

static cairn_status compare_files(const job_rehearsal *r, job_file *const files[VERSIONS], comparison *found,
                                  cairn_error *error)
{
    const job_file *const first = files[VERSION_FIRST];
    const job_file *const killed = files[VERSION_KILLED];
    char stored[VERSIONS][CAIRN_PATH_BYTES];

    if (!have_same_mode(first, files[VERSION_SECOND])) {
        set_outcome(found, OUTCOME_UNJUDGED, "only one undisturbed run has left it so");
    } else if (first == NULL) {
        set_outcome(found, OUTCOME_DIFFERS, "only the killed run has made or changed it");
    } else if (killed == NULL) {
        set_outcome(found, OUTCOME_DIFFERS, "the killed run has not made or changed it");
    } else if (first->mode != killed->mode) {
        set_outcome(found, OUTCOME_DIFFERS, "its existence, type or mode");
    } else if (S_ISREG(first->mode) || S_ISLNK(first->mode)) {
        const comparison_rules rules = rules_of(r, killed->is_appended);

        for (version v = 0; v < VERSIONS; v++) {
            (void)job_file_stored(stored[v], r->runs[v].dir, files[v]->path);
        }
        return versions_compare((const char *[]){stored[0], stored[1], stored[2]}, &rules, found, error);
    }
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- all results */

static bool differ_only_in_numbers(const char *a, const char *b)
{
    while (*a != '\0' && (*a == *b || (isdigit((unsigned char)*a) && isdigit((unsigned char)*b)))) {
        const bool is_number = isdigit((unsigned char)*a);

        a += is_number ? strspn(a, "0123456789") : 1;
        b += is_number ? strspn(b, "0123456789") : 1;
    }
    return *a == *b;
}

static bool is_in_both_undisturbed(const job_rehearsal *r, const char *path)
{
    return job_files_find(&r->runs[VERSION_FIRST].files, path) != NULL &&
           job_files_find(&r->runs[VERSION_SECOND].files, path) != NULL;
}

/* A name may contain a date or a process id. Such files are paired in the order of their names. */
static job_file *take_counterpart(const job_rehearsal *r, version v, const char *path)
{
    const job_files *const files = &r->runs[v].files;
    const bool may_vary = !r->runs[VERSION_FIRST].is_cut && !is_in_both_undisturbed(r, path);
    job_file *found = job_files_find(files, path);

    for (size_t i = 0; found == NULL && may_vary && i < files->count; i++) {
        job_file *const other = &files->items[i];

        if (!other->is_judged && !other->is_elsewhere && differ_only_in_numbers(path, other->path) &&
            !is_in_both_undisturbed(r, other->path)) {
            found = other;
        }
    }
    if (found != NULL) {
        found->is_judged = true;
    }
    return found;
}

static comparison *add_result(job_rehearsal *r, const char *path)
{
    r->results[r->result_count] = (job_result){.path = path};
    return &r->results[r->result_count++].found;
}

/* Sets *has_odd_names if the undisturbed runs have files of different names. Those that only the
 * killed run has then prove nothing. */
static cairn_status judge_file(job_rehearsal *r, const job_file *file, bool *has_odd_names, cairn_error *error)
{
    comparison *const found = add_result(r, file->path);
    job_file *files[VERSIONS];

    if (file->is_elsewhere) {
        set_outcome(found, OUTCOME_SKIPPED, "it was made on the disk of another host, and may still be there");
        return CAIRN_OK;
    }
    for (version v = 0; v < VERSIONS; v++) {
        files[v] = take_counterpart(r, v, file->path);
    }
    if (is_ignored(r, file->path)) {
        set_outcome(found, OUTCOME_SKIPPED, "--ignore");
        return CAIRN_OK;
    }
    if (compare_files(r, files, found, error) != CAIRN_OK) {
        return error->status;
    }
    *has_odd_names = *has_odd_names || (files[VERSION_FIRST] == NULL) != (files[VERSION_SECOND] == NULL);
    if (*has_odd_names && files[VERSION_FIRST] == NULL) {
        found->outcome = OUTCOME_UNJUDGED;
    }
    if (r->runs[VERSION_FIRST].is_cut && found->outcome > OUTCOME_SKIPPED && !only_grows(r, file->path)) {
        set_outcome(found, OUTCOME_SKIPPED, "the runs have left it in different states");
    }
    return CAIRN_OK;
}

static cairn_status compare_all(job_rehearsal *r, cairn_error *error)
{
    static const version order[] = {VERSION_FIRST, VERSION_SECOND, VERSION_KILLED};
    const job_run *const runs = r->runs;
    const comparison_rules rules = rules_of(r, true);
    bool has_odd_names = false;

    if (!CAIRN_RESIZE(r->results, 1 + runs[0].files.count + runs[1].files.count + runs[2].files.count)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
    }
    cairn_status status = versions_compare((const char *[]){runs[0].output, runs[1].output, runs[2].output}, &rules,
                                           add_result(r, NULL), error);

    for (size_t k = 0; k < CAIRN_COUNT_OF(order); k++) {
        const job_files *const files = &runs[order[k]].files;

        for (size_t i = 0; status == CAIRN_OK && i < files->count; i++) {
            /* The last run lists the files on other hosts of all three. */
            if (files->items[i].is_elsewhere ? order[k] == VERSION_SECOND : !files->items[i].is_judged) {
                status = judge_file(r, &files->items[i], &has_odd_names, error);
            }
        }
    }
    return status;
}

/* Of an unfinished job, only what it has written after the first kill counts. */
static bool is_evidence(const job_rehearsal *r, const job_result *result)
{
    if (result->path == NULL) {
        return result->found.bytes > r->output_at_kill;
    }
    const job_file *const early = job_files_find(&r->at_kill, result->path);

    return result->found.bytes > (early != NULL ? early->bytes : 0);
}

void job_judge_results(job_rehearsal *r)
{
    const bool is_partial = r->runs[VERSION_FIRST].is_cut;
    outcome worst = OUTCOME_EQUAL;
    bool has_evidence = false;
    cairn_error error;

    if (compare_all(r, &error) != CAIRN_OK) {
        (void)job_conclude(r, VERDICT_UNKNOWN, "%s", error.text);
        return;
    }
    for (size_t i = 0; i < r->result_count; i++) {
        worst = r->results[i].found.outcome > worst ? r->results[i].found.outcome : worst;
        has_evidence = has_evidence || is_evidence(r, &r->results[i]);
    }
    if (worst >= OUTCOME_UNJUDGED) {
        r->verdict = worst == OUTCOME_DIFFERS ? VERDICT_DIFFERS : VERDICT_UNREPEATABLE;
    } else if (has_evidence) {
        r->verdict = is_partial ? VERDICT_UNFINISHED : VERDICT_EXACT;
    } else {
        (void)job_conclude(r, VERDICT_UNKNOWN,
                           "the job was saved, killed and resumed, but has written nothing to compare%s",
                           is_partial ? " since: give a smaller case, or a longer --time" : "");
    }
}
