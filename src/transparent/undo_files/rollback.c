/* The steps by which a launch brings files and standard output to its snapshot (files.c). */
#include "transparent/undo_files/parts.h"

#include "foundation/base/array.h"
#include "foundation/os/notify.h"

#include <inttypes.h>
#include <unistd.h>

typedef enum arrival {
    ARRIVED,
    ARRIVES_ALONE,   /* some rank counts no steps, so the ranks cannot wait for each other */
    ARRIVES_TOGETHER /* at the first safe point the ranks agree on another undo */
} arrival;

static struct {
    const cairn_journal *journal;
    cairn_journal_position position; /* of the last undo */
    uint64_t snapshot;
    cairn_file_state loaded;
    bool is_ours;      /* files_are_ours */
    bool has_own_part; /* `loaded` is this rank's; a rank that the snapshot lacks has only `position` */
    uint64_t step;     /* of the loaded part */
    arrival arrival;
} launch;

uint64_t rollback_cut(void)
{
    return launch.position.attempt;
}

void rollback_join(cairn_process *p, const cairn_journal *journal)
{
    uint64_t number = 0;
    const cairn_journal_position newest =
        p->self == COORDINATOR ? files_find_newest(p, journal, &number) : (cairn_journal_position){0};
    uint64_t values[] = {newest.attempt, newest.generation, number};

    launch.journal = journal;
    worker_agree(values, CAIRN_COUNT_OF(values));
    launch.position = (cairn_journal_position){values[0], values[1]};
    output_open(p, launch.position.attempt != 0);
    worker_undo(launch.position, values[2]);
    if (launch.position.attempt == 0 && p->launch > 0) {
        output_roll_back(&(cairn_output_position){0});
    }
}

/* On another number of ranks, `part` is seldom this rank's. */
static cairn_status load_own(cairn_process *p, uint64_t number)
{
    cairn_commit *commit = NULL;
    cairn_part *part = NULL;
    cairn_status status = cairn_store_read(p->dir, number, &commit, &p->error);

    if (status == CAIRN_OK) {
        status = cairn_store_open_part(p->dir, commit, p->self, CAIRN_PART_SEAL, &part, &p->error);
    }
    status = status == CAIRN_OK ? cairn_file_state_read(&launch.loaded, part, &p->error) : status;
    cairn_part_close(part);
    cairn_store_free(commit);
    return status;
}

cairn_status rollback_load(cairn_process *p, cairn_part *part)
{
    const cairn_part_head *head = cairn_part_get_head(part);

    cairn_file_state_free(&launch.loaded);
    launch.step = head->step;
    launch.has_own_part = p->self < head->count;
    launch.snapshot = head->number;
    launch.is_ours = files_are_ours(p, part);
    if (cairn_part_find(part, CAIRN_FILE_STATE_NAME) == NULL) {
        return CAIRN_OK;
    }
    if (launch.has_own_part && head->process != p->self) {
        return load_own(p, head->number);
    }
    const cairn_status status = cairn_file_state_read(&launch.loaded, part, &p->error);

    while (!launch.has_own_part && launch.loaded.file_count > 0) {
        free(launch.loaded.files[--launch.loaded.file_count].path);
    }
    return status;
}

/* Undoes what the ranks have done since the last undo, which is often nothing. */
static void undo_setup(cairn_process *p, cairn_journal_position position, bool is_last)
{
    descriptors_note(p);
    uint64_t is_needed = position.attempt != launch.position.attempt || worker_has_changes();

    worker_agree(&is_needed, 1);
    if (is_needed != 0) {
        launch.position = position;
        worker_undo(position, launch.snapshot);
    }
    descriptors_restore(p, &launch.loaded, is_last);
    if (is_needed != 0 || is_last) { /* no rank may change a file that another is still examining */
        worker_agree(&is_needed, 1);
    }
}

/* The snapshot that was found at first has turned out to be unusable. */
_Noreturn static void relaunch_from_start(cairn_process *p)
{
    worker_undo((cairn_journal_position){0}, 0);
    if (p->self == COORDINATOR) {
        cairn_notify(CAIRN_NOTE, "the files are back at the start of the run; relaunching to repeat the "
                                 "setup on them");
    }
    worker_agree(&(uint64_t){0}, 1);
    cairn_end_all(p, CAIRN_EXIT_AGAIN);
}

/* A branch must leave the output of its source alone. */
static void begin_with_other_files(cairn_process *p)
{
    descriptors_note(p);
    const char *common = descriptors_find_common(&launch.loaded);
    uint64_t first = common != NULL ? p->count - p->self : 0;
    char text[sizeof(cairn_error) + 100];

    worker_agree(&first, 1);
    if (first == 0) {
        if (p->self == COORDINATOR && launch.loaded.file_count > 0) {
            cairn_notify(CAIRN_NOTE,
                         "snapshot %" PRIu64 " has no record of this run's files, so they begin as "
                         "the program's setup leaves them",
                         launch.snapshot);
        }
        return;
    }
    worker_undo((cairn_journal_position){0}, 0);
    if (first == p->count - p->self) {
        (void)snprintf(text, sizeof text,
                       "%.300s is output of the run that snapshot %" PRIu64 " is from, and was left as it is. Branch "
                       "in another working directory, or extend that run with its own --dir",
                       common, launch.snapshot);
        files_declare_end(p, CAIRN_EXIT_JOB_USAGE, text);
    }
    worker_agree(&first, 1);
    _exit(CAIRN_EXIT_JOB_USAGE);
}

/* The run may have been moved, and have its old path only as a link. */
static void use_present_paths(const cairn_process *p)
{
    char buffer[CAIRN_PATH_BYTES];

    for (size_t i = 0; i < launch.loaded.file_count; i++) {
        char *const saved = launch.loaded.files[i].path;

        if ((launch.loaded.files[i].path = strdup(cairn_journal_present_path(launch.journal, saved, buffer))) == NULL) {
            files_end(p, CAIRN_EXIT_FAILURE, "rank %u: no memory for the list of open files", p->self);
        }
        free(saved);
    }
}

void rollback_restored(cairn_process *p, const cairn_restored *restored)
{
    const cairn_journal_position position = {launch.loaded.attempt, launch.loaded.generation};
    uint64_t lacks_steps = launch.step == CAIRN_NO_STEP;

    if (!restored->restored || !launch.is_ours) {
        if (launch.position.attempt != 0) {
            relaunch_from_start(p);
        }
        if (restored->restored) {
            begin_with_other_files(p);
        }
        return;
    }
    use_present_paths(p);
    worker_agree(&lacks_steps, 1);
    launch.arrival = lacks_steps != 0 ? ARRIVES_ALONE : ARRIVES_TOGETHER;
    undo_setup(p, position, launch.arrival == ARRIVES_ALONE);
    output_roll_back(launch.has_own_part ? &launch.loaded.output : NULL);
    if (launch.arrival == ARRIVES_ALONE) {
        output_resume(false);
    }
}

/* Whether the output since cairn_restore was a setup or new work cannot be told. */
static void warn_of_output(const cairn_process *p)
{
    cairn_notify(CAIRN_WARNING,
                 "rank %u wrote output between cairn_restore and its first safe point, and that stays. "
                 "This is right for a step, but a header or banner belongs before cairn_restore",
                 p->self);
}

void rollback_arrive(cairn_process *p, uint64_t step)
{
    const arrival how = launch.arrival;

    if (how == ARRIVED) {
        return;
    }
    launch.arrival = ARRIVED;
    descriptors_note(p);
    const bool has_written = output_has_grown() || worker_has_changes();
    uint64_t values[] = {how == ARRIVES_ALONE || step != launch.step, has_written ? p->count - p->self : 0};

    if (how == ARRIVES_TOGETHER) {
        worker_agree(values, CAIRN_COUNT_OF(values));
    }
    const bool is_past_snapshot = values[0] != 0;

    if (!is_past_snapshot) {
        undo_setup(p, launch.position, true);
    }
    output_resume(is_past_snapshot);
    descriptors_check_late(p);
    if (is_past_snapshot && values[1] == p->count - p->self) {
        warn_of_output(p);
    }
}
