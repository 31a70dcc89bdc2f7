/* The help of `cairn sbatch` and `cairn qsub`. Their options are read by request.c and qsub.c,
 * since most of them are the batch system's. */
#include "command/cli/cli.h"

static const cairn_usage_row rows[] = {
    USAGE_OPTION(
        "resume", 0, 'r', "DIR", USAGE_DIRECTORY,
        "instead of a script: continue a stopped or cancelled run in a new job, with the options that DIR "
        "remembers and then those given here. DIR may be a job id, or be left out if there is only one run here"),
    USAGE_FLAG("force", 0, 'f',
               "with --resume: continue although something else has changed or removed files of the job"),
    USAGE_FLAG("pause-clock", 0, 'p',
               "the job's time of day stands still while it waits between two starts, so that a program's own time "
               "limit does not count the wait"),
    USAGE_OPTION("cairn-dir", 0, 'd', "DIR", USAGE_DIRECTORY,
                 "directory for the snapshots, which all nodes must share (default: .cairn/JOBID in the job's working "
                 "directory). Each task of an array has DIR/TASK"),
    USAGE_OPTION("cairn-interval", 0, 'i', "TIME", USAGE_TEXT, "time between snapshots"),
    USAGE_OPTION(
        "cairn-total-time", 0, 't', "TIME", USAGE_TEXT,
        "time for all starts of the job together, such as 10d or unlimited (default: 20 times its time limit). "
        "The script gets its --signal only before the end of a total time that you have given"),
    USAGE_OPTION("cairn-spares", 0, 's', "S", USAGE_TEXT, "spare ranks for each step"),
    USAGE_FLAG("cairn-verbose", 0, 'v', "write each decision of Cairn and its reason to DIR/log/debug"),
    USAGE_FLAG(
        "print-path", 0, 'P',
        "as the only argument: print a directory for PATH whose sbatch submits through Cairn, for workflow tools"),
    USAGE_HELP('h'),
    USAGE_PARAGRAPH(
        "Options of `cairn run` can be given with the prefix `cairn-`, in CAIRN_RUN_OPTIONS, or in a line such as "
        "`#CAIRN --total-time 3d` among the script's #SBATCH lines. Those that a refusal advises, such as "
        "`--start-over`, need no prefix. All other options are sbatch's."),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "the job was submitted"},
    {CAIRN_EXIT_FAILURE, "the job was not submitted: sbatch has exited with 1, or DIR is in use, another user's, or "
                         "has other files under Cairn's names"},
    {CAIRN_EXIT_USAGE, "an option of Cairn is wrong, or the job is heterogeneous"},
    {-1, "the status of sbatch, or of the script if sbatch is told to wait"},
    {0, NULL},
};

static const cairn_usage_entry environment[] = {
    {"CAIRN_DIR", "like `--cairn-dir`"},
    {"CAIRN_RUN_OPTIONS", "options of `cairn run`, quoted as in a shell"},
    {"CAIRN_GRACE", "time for the last snapshot (default: by its cost, at least 90 s)"},
    {"CAIRN_GUARD", "time between the checks of the batch node, if a lost node does not end the job (default 30 s)"},
    {"CAIRN_REQUEUES", "maximum number of requeues (default: no limit)"},
    {"CAIRN_LOG", "topics of the debug log, for all jobs of the run"},
    {"SBATCH_*", "as for sbatch"},
    {NULL, NULL},
};

static const cairn_usage_entry files[] = {
    {"DIR/batch/", "the script and its options as they were submitted, and the state of its jobs"},
    {"DIR/log/slurm.log", "each start, requeue and successor"},
    {"~/.local/state/cairn/jobs/", "a link from each job id to its DIR"},
    {NULL, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn sbatch job.sh", "Run a job script through its time limits:"},
    {"cairn sbatch -N 4 --cairn-interval=15m job.sh input.dat", "With options of both, and an argument:"},
    {"cairn sbatch --resume 1234", "Continue the run of a job that was cancelled:"},
    {NULL, NULL},
};

const cairn_usage cairn_sbatch_usage = {
    .name = "sbatch",
    .summary = "submit an unchanged job script to Slurm, with checkpoints",
    .synopsis = "cairn sbatch [OPTIONS] [SCRIPT [ARGS]]",
    .about = "Submit a script as sbatch does. The script and the programs that it launches are saved before the time "
             "limit, and the job is requeued, or followed by a new one, until the script has ended. A preemption or a "
             "lost node is survived likewise. scancel and `cairn stop JOBID` end the job after a last snapshot, and "
             "the same line then resumes it.",
    .rows = rows,
    .statuses = statuses,
    .operands = USAGE_FILE,
    .environment = environment,
    .files = files,
    .examples = examples,
    .see = "cairn-run cairn-status cairn-stop sbatch",
};

static const cairn_usage_row qsub_rows[] = {
    USAGE_OPTION(
        "resume", 0, 'r', "DIR", USAGE_DIRECTORY,
        "instead of a script: continue a stopped or deleted run in a new job, with the options that DIR "
        "remembers and then those given here. DIR may be a job id, or be left out if there is only one run here"),
    USAGE_FLAG("force", 0, 'f',
               "with --resume: continue although something else has changed or removed files of the job"),
    USAGE_FLAG("pause-clock", 0, 'p',
               "the job's time of day stands still while it waits between two starts, so that a program's own time "
               "limit does not count the wait"),
    USAGE_OPTION("cairn-dir", 0, 'd', "DIR", USAGE_DIRECTORY,
                 "directory for the snapshots, which all nodes must share (default: .cairn/JOBID here). Each task of "
                 "an array has DIR/TASK"),
    USAGE_OPTION("cairn-interval", 0, 'i', "TIME", USAGE_TEXT, "time between snapshots"),
    USAGE_OPTION(
        "cairn-total-time", 0, 't', "TIME", USAGE_TEXT,
        "time for all starts of the job together, such as 10d or unlimited (default: 20 times its time limit)"),
    USAGE_FLAG("cairn-verbose", 0, 'v', "write each decision of Cairn and its reason to DIR/log/debug"),
    USAGE_HELP(0),
    USAGE_PARAGRAPH("Options of `cairn run` can be given with the prefix `cairn-`, in CAIRN_RUN_OPTIONS, or in a line "
                    "`#CAIRN OPTIONS` before the script's first command. All options with one dash are qsub's."),
    USAGE_END,
};

static const cairn_usage_status qsub_statuses[] = {
    {CAIRN_EXIT_OK, "the job was submitted"},
    {CAIRN_EXIT_FAILURE,
     "the job was not submitted: there is no qsub that Cairn knows, or DIR is in use or another user's"},
    {CAIRN_EXIT_USAGE, "an option of Cairn is wrong, or one of qsub cannot be honoured"},
    {-1, "the status of qsub, or of the script if qsub is told to wait"},
    {0, NULL},
};

static const cairn_usage_entry qsub_examples[] = {
    {"cairn qsub job.sh", "Run a job script through its time limits:"},
    {"cairn qsub -q long --cairn-interval=15m job.sh", "With options of both:"},
    {"cairn qsub --resume 1234", "Continue the run of a job that was deleted:"},
    {NULL, NULL},
};

const cairn_usage cairn_qsub_usage = {
    .name = "qsub",
    .summary = "submit an unchanged job script to Grid Engine or PBS",
    .synopsis = "cairn qsub [OPTIONS] [SCRIPT [ARGS]]",
    .about = "Submit a script as the qsub of Grid Engine, OpenPBS or PBS Professional does. The script and the "
             "programs that it launches are saved before the time limit. Grid Engine then requeues the job, and on "
             "PBS a new job follows, until the script has ended. qdel and `cairn stop JOBID` end the job after a "
             "last snapshot, and the same line then resumes it. The variables CAIRN_* are those of `cairn sbatch`.",
    .rows = qsub_rows,
    .statuses = qsub_statuses,
    .operands = USAGE_FILE,
    .files = files,
    .examples = qsub_examples,
    .see = "cairn-sbatch cairn-run cairn-status cairn-stop qsub",
};
