/* What a run was started with: checksums of its standard input and of its program, in DIR/run.json.
 * A snapshot that is resumed with other input gives an answer that belongs to neither, so that is
 * refused. A rebuilt program is usually meant (a bug was fixed), and gets a warning. */
#include "base/checksum.h"
#include "supervisor/run.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* text is "" if the file cannot be read. */
static void digest_file(int fd, off_t from, char text[CAIRN_DIGEST_TEXT_BYTES])
{
    cairn_error error = {0};
    cairn_digest digest;

    text[0] = '\0';
    if (fd >= 0 && cairn_digest_fd(fd, (uint64_t)from, &digest, NULL, "", &error) == CAIRN_OK) {
        cairn_digest_print(digest, text);
    }
}

static void digest_nothing(char text[CAIRN_DIGEST_TEXT_BYTES])
{
    cairn_digest_print(cairn_digest_of("", 0), text);
}

void cairn_run_identity_take(cairn_run *run)
{
    char path[PATH_MAX];
    /* With a hostfile the program may exist on the other hosts only. */
    const int program =
        cairn_run_program_path(run->options.program, path, sizeof path) ? open(path, O_RDONLY | O_CLOEXEC) : -1;

    digest_file(program, 0, run->identity.program);
    if (program >= 0) {
        (void)close(program);
    }
    if (run->input.file >= 0) {
        digest_file(run->input.file, run->input.from, run->identity.input);
    } else {
        digest_nothing(run->identity.input);
    }
}

/* Earlier versions recorded no checksums. */
static bool differ(const char *recorded, const char *now)
{
    return recorded[0] != '\0' && now[0] != '\0' && strcmp(recorded, now) != 0;
}

bool cairn_run_same_input(const cairn_run *run, const cairn_run_record *record)
{
    return !differ(record->input, run->identity.input);
}

static const char *describe_difference(const cairn_run *run)
{
    char nothing[CAIRN_DIGEST_TEXT_BYTES];

    digest_nothing(nothing);
    if (strcmp(run->record->input, nothing) == 0) {
        return "it was started without standard input, and now has some";
    }
    return strcmp(run->identity.input, nothing) == 0 ? "it was started with standard input, and now has none"
                                                     : "it was started with other standard input";
}

cairn_status cairn_run_identity_check(cairn_run *run, bool has_state, cairn_error *error)
{
    cairn_run_record *record = run->record;

    if (!cairn_run_same_input(run, record)) {
        if (has_state && !run->options.other_input) {
            return cairn_fail(error, CAIRN_E_STATE,
                              "%s holds an unfinished run, but %s: give it the same input, use another --dir, "
                              "--start-over to give the run up, or --other-input to resume it all the same",
                              run->options.dir, describe_difference(run));
        }
        cairn_run_say(run, "warning: the run in %s continues with this input, although %s", run->options.dir,
                      describe_difference(run));
    }
    if (differ(record->program, run->identity.program)) {
        cairn_run_say(run, "warning: %s has been rebuilt or changed since the last launch of this run%s",
                      run->options.job[0], has_state ? "; it resumes from what the earlier program saved" : "");
    }
    if (run->identity.input[0] != '\0') {
        memcpy(record->input, run->identity.input, sizeof record->input);
    }
    if (run->identity.program[0] != '\0') {
        memcpy(record->program, run->identity.program, sizeof record->program);
    }
    return CAIRN_OK;
}
