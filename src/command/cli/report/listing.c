/* The listing of DIR. It names only Cairn's own files, since DIR may also hold the user's. */
#include "command/cli/report/report.h"

#include "foundation/os/dir.h"
#include "foundation/os/time.h"
#include "foundation/rundir/run_record.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#define FIRST_LISTED 12 /* of the entries of a directory below DIR */
#define LAST_LISTED  12

/* paths.def does not list the contents of these, but Cairn chooses all their names. */
static bool has_only_own_names(const cairn_rundir_entry *directory)
{
    return directory != NULL &&
           (*directory == RUNDIR_JOURNAL || *directory == RUNDIR_JOURNAL_INDEX || *directory == RUNDIR_ACCEPTOR);
}

/* The directory of a step is laid out like DIR, and has further files. */
static bool identify(const char *name, const cairn_rundir_entry *parent, bool is_step, cairn_rundir_entry *entry)
{
    if (parent == NULL) {
        return cairn_rundir_identify(name, NULL, entry) ||
               (is_step && cairn_rundir_identify(name, &(cairn_rundir_entry){RUNDIR_STEP}, entry));
    }
    if (*parent == RUNDIR_TRANSPARENT && cairn_run_is_id(name)) {
        *entry = RUNDIR_OF_RUN;
        return true;
    }
    return cairn_rundir_identify(name, *parent == RUNDIR_ERRORS ? &(cairn_rundir_entry){RUNDIR_OUTPUT} : parent, entry);
}

/* Returns whether the file is a directory, or a link to one. */
static bool print_entry(report_document *document, const char *path, size_t prefix)
{
    char stamp[CAIRN_TIMESTAMP_BYTES];
    struct stat link;
    struct stat file;
    const bool is_link = lstat(path, &link) == 0 && S_ISLNK(link.st_mode);

    if (stat(path, &file) != 0) {
        REPORT_PRINT(document, "%s%s: %s\n", path + prefix, is_link ? " (a link)" : "", strerror(errno));
        return false;
    }
    REPORT_PRINT(document, "%04o %12" PRIu64 " %s %s%s%s", (unsigned)file.st_mode & 07777U, (uint64_t)file.st_size,
                 cairn_timestamp(stamp, file.st_mtime), path + prefix, S_ISDIR(file.st_mode) ? "/" : "",
                 is_link ? " (a link)" : "");
    if (file.st_uid != getuid()) {
        REPORT_PRINT(document, " (of user %u)", (unsigned)file.st_uid);
    }
    REPORT_PRINT(document, "\n");
    return S_ISDIR(file.st_mode);
}

/* `kind` is NULL for a directory that is laid out like DIR. `prefix` is the length of DIR's path. */
static void print_directory(report_document *document, const char *directory, const cairn_rundir_entry *kind,
                            size_t prefix)
{
    const bool is_top = strlen(directory) < prefix;
    const bool is_step = is_top && cairn_rundir_match(cairn_path_base(directory), RUNDIR_STEP, NULL);
    char path[CAIRN_PATH_BYTES];
    cairn_names names = {0};
    cairn_error error;
    size_t others = 0;
    size_t skipped = 0;

    if (cairn_dir_list(directory, NULL, &names, &error) != CAIRN_OK) {
        REPORT_PRINT(document, "[%s]\n", error.text);
    }
    for (size_t i = 0; i < names.count; i++) {
        cairn_rundir_entry entry;
        const bool is_known = identify(names.names[i], kind, is_step, &entry);

        if (!is_known && !has_only_own_names(kind)) {
            others++;
        } else if (kind != NULL && i >= FIRST_LISTED && i + LAST_LISTED < names.count) {
            skipped++;
        } else {
            const bool is_directory = print_entry(document, cairn_path_join(path, directory, names.names[i]), prefix);

            if (is_directory && is_known && entry != RUNDIR_STEP) { /* a step has its own listing */
                print_directory(document, path, is_top && entry == RUNDIR_ASIDE ? NULL : &entry, prefix);
            }
        }
    }
    if (others + skipped > 0) {
        REPORT_PRINT(document, "[not listed in %s: %zu of %zu]\n", is_top ? "DIR" : directory + prefix,
                     others + skipped, names.count);
    }
    document->is_cut = document->is_cut || skipped > 0;
    cairn_names_free(&names);
}

void report_print_listing(report_document *document, const char *dir)
{
    print_directory(document, dir, NULL, strlen(dir) + 1);
}
