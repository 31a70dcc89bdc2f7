/* What `cairn run` takes. */
#include "cli/run/help.h"
#include "cli/cli.h"

#include "trace/trace.h"

#include <cairn/status.h>

static const cairn_usage_row option_rows[] = {
    USAGE_OPTION("processes", 'n', 'n', "N", USAGE_TEXT,
                 "processes, also -np N (default: physical cores, or the allocation's tasks); may differ from the run "
                 "that goes on"),
    USAGE_OPTION("np", 0, 'n', "N", USAGE_TEXT, NULL),
    USAGE_OPTION("dir", 0, OPTION_DIR, "DIR", USAGE_FOLDER,
                 "where snapshots, log and state of the run are (default: ./cairn-JOBNAME)"),
    USAGE_FLAG("start-over", 0, OPTION_START_OVER, "begin a new run even if DIR holds an unfinished one"),
    USAGE_FLAG("other-input", 0, OPTION_OTHER_INPUT,
               "resume an unfinished run even if standard input is not what it was started with"),
    USAGE_FLAG("from-finished", 0, OPTION_FROM_FINISHED,
               "begin a new run from the last snapshot of the finished one in DIR, not from the beginning"),
    USAGE_FLAG("quiet", 0, OPTION_QUIET, "no progress and no summary"),
    USAGE_HELP('h'),

    USAGE_HEADING("Snapshots"),
    USAGE_CHOICE("interval", 0, OPTION_INTERVAL, "SECONDS", "auto off",
                 "between two snapshots (default 30); 0: the next as soon as the last is committed; auto: from their "
                 "measured cost and --mtbf; off: none"),
    USAGE_OPTION("interval", 0, OPTION_INTERVAL, "LEVELS", USAGE_TEXT,
                 "shared=SECONDS,local=SECONDS,memory=SECONDS: those, and between them snapshots in the folder --local "
                 "of each host, or in the memory of the processes only (for --copies): a loss costs less, and what is "
                 "lost with a host or the job leaves those in DIR. local=SECONDS,flush=SECONDS: the newest of those "
                 "folders is sent on to DIR now and then, in the background, and no others are taken in DIR if shared "
                 "is not named"),
    USAGE_OPTION("local", 0, OPTION_LOCAL, "FOLDER", USAGE_FOLDER,
                 "on each host, such as /dev/shm or a local disk, by its whole path, for local=SECONDS"),
    USAGE_OPTION("mtbf", 0, OPTION_MTBF, "SECONDS", USAGE_TEXT,
                 "mean time between failures of the whole job, for --interval auto"),
    USAGE_OPTION("keep", 0, OPTION_KEEP, "K", USAGE_TEXT, "snapshots to keep (default 2)"),
    USAGE_CHOICE("clock", 0, OPTION_CLOCK, "KIND", "lamport vector", "lamport (default) or vector"),

    USAGE_HEADING("Looking into it"),
    USAGE_FLAG("trace", 0, OPTION_TRACE,
               "write down each message and snapshot in DIR/trace, for `cairn trace`, with vectors if --clock says so"),
    USAGE_OPTION(
        "trace-size", 0, OPTION_TRACE_SIZE, "MIB", USAGE_TEXT,
        "of the file of one process (default " USAGE_NUMBER(TRACE_MIB_DEFAULT) "); when it is full, the oldest "
                                                                               "events go"),

    USAGE_FLAG("costs", 0, OPTION_COSTS,
               "say at the end what the run has cost: response time, throughput, number and size of the messages; also "
               "in DIR/costs.json"),
    USAGE_FLAG("json", 0, OPTION_JSON, "with --costs: as a JSON object in one line, on standard error"),

    USAGE_HEADING("Failures"),
    USAGE_CHOICE("watch", 0, OPTION_WATCH, "deadlock[,keys]", "deadlock deadlock,keys",
                 "end the job when processes wait for each other for ever, and say how; exit status 86. `,keys`: "
                 "nobody outside of the job changes keys of its coordination service or notifies of conditions, so who "
                 "waits for one waits for the others, too"),
    USAGE_OPTION(
        "spares", 0, OPTION_SPARES, "S", USAGE_TEXT,
        "a process that dies is replaced and all go back to the newest snapshot, without a new launch, if the "
        "job can (heat, bank, farm, scan). S ranks wait to take its place; when there is none, one is started (0: "
        "always)"),
    USAGE_CHOICE("copies", 0, OPTION_COPIES, "partner", "partner xor none",
                 "with --spares: each process also keeps its part of the newest snapshot in the memory of another "
                 "process, on another host if there is one, so that who takes a place needs no file (default none)"),
    USAGE_OPTION("copies", 0, OPTION_COPIES, "xor[=G]", USAGE_TEXT,
                 "the same in groups of about G (default 4) processes of different hosts, which keep a parity of their "
                 "parts: 1 / (G - 1) of the memory, and one death a group"),
    USAGE_FLAG("survive", 0, OPTION_SURVIVE,
               "when a process dies, the others go on without a restart, if the job can (scan)"),
    USAGE_OPTION("restarts", 0, OPTION_RESTARTS, "K", USAGE_TEXT, "give up after K restarts (default 10)"),
    USAGE_OPTION("hang-timeout", 0, OPTION_HANG, "S", USAGE_TEXT,
                 "restart when no process has sent, received, passed a safe point or reported progress for S seconds "
                 "(default 600; 0: never)"),
    USAGE_OPTION("wait-timeout", 0, OPTION_WAIT, "S", USAGE_TEXT,
                 "how long a call of the job waits for a message (default 600)"),
    USAGE_OPTION("grace", 0, OPTION_GRACE, "S", USAGE_TEXT,
                 "after Ctrl-C or SIGTERM: time for a last snapshot (default 30)"),
    USAGE_OPTION("kill", 0, OPTION_KILL, "P@SECONDS", USAGE_TEXT,
                 "kill process P with SIGKILL so many seconds after the start, or"),
    USAGE_OPTION("kill", 0, OPTION_KILL, "P@PERCENT%", USAGE_TEXT,
                 "when the job is so far; once each; may be repeated or joined by commas"),

    USAGE_HEADING("Programs that do not know Cairn"),
    USAGE_CHOICE(
        "mpi", 0, OPTION_MPI, "yes|no|auto", "yes no auto",
        "preload libcairnmpi into an MPI program, so that its calls use Cairn's channels; auto: if it has all that "
        "the program needs (default: auto with --trace, --watch, --costs, --clock, --spares, --kill or a timeout, "
        "otherwise no)"),
    USAGE_OPTION("resume-with", 0, OPTION_RESUME_WITH, "ARGS", USAGE_TEXT,
                 "when the program is launched again, it gets these arguments instead of its own, such as those that "
                 "read its own restart file; quoted as in a shell: --resume-with '-in \"my restart.in\"'"),

    USAGE_HEADING("Launching"),
    USAGE_OPTION("hostfile", 0, OPTION_HOSTFILE, "FILE", USAGE_FILE, "hosts to run on, as mpirun reads it"),
    USAGE_CHOICE("launcher", 0, OPTION_LAUNCHER, "NAME", "mpirun srun",
                 "mpirun (default), or srun, in a Slurm allocation whose srun has PMIx"),
    USAGE_OPTION("mpirun-args", 0, OPTION_MPIRUN_ARGS, "ARGS", USAGE_TEXT,
                 "more arguments for mpirun, quoted as in a shell: --mpirun-args '--map-by node'"),
    USAGE_OPTION("srun-args", 0, OPTION_SRUN_ARGS, "ARGS", USAGE_TEXT, "the same for srun, with --launcher srun"),
    USAGE_PARAGRAPH("In a Slurm allocation (SLURM_JOB_ID) without --hostfile, hosts and processes are those of the "
                    "allocation."),

    USAGE_HEADING("Stopping, and batch scripts"),
    USAGE_FLAG("obey-stop", 0, OPTION_OBEY_STOP,
               "a request of `cairn stop` that is older than this start counts: end at once (otherwise only if "
               "SLURM_RESTART_COUNT is above 0; else it is cleared)"),
    USAGE_OPTION("take-over", 0, OPTION_TAKE_OVER, "S", USAGE_TEXT,
                 "if another `cairn run` is at work in DIR, on a host that was cut off perhaps, ask it to stop after a "
                 "last snapshot, and wait S seconds for that. Another Slurm job is only waited for"),
    USAGE_OPTION("unless-done", 0, OPTION_UNLESS_DONE, "TIME", USAGE_TEXT,
                 "if the run of DIR was finished at TIME (seconds since 1970) or later, end with status 0 instead of "
                 "beginning it again; its answer is where that `cairn run` has put it"),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "the job is done"},
    {CAIRN_EXIT_USAGE, "wrong usage"},
    {CAIRN_EXIT_NO_SNAPSHOT, "snapshots exist but none can be used"},
    {CAIRN_EXIT_GAVE_UP, "still failing after all restarts"},
    {CAIRN_EXIT_CANNOT_WRITE, "DIR cannot be written"},
    {CAIRN_EXIT_IO, "standard output cannot be written"},
    {CAIRN_EXIT_STOPPED, "stopped, the same command goes on"},
    {CAIRN_EXIT_DEADLOCK, "--watch deadlock has found one"},
    {-1, "otherwise the job's own status, which is never followed by a restart"},
    {0, NULL},
};

static const cairn_usage_entry environment[] = {
    {"PATH", "where mpirun and the job are looked for"},
    {"TMPDIR", "where mpirun's own files of a launch are"},
    {"SLURM_JOB_ID", "this is a Slurm allocation; other variables of Slurm name its hosts and tasks"},
    {"CAIRN_*", "is for the processes, and listed on the page of `cairn`; an option goes before a variable"},
    {NULL, NULL},
};

static const cairn_usage_entry files[] = {
    {"DIR/run.json", "the run: job, arguments, checksums of input and program, and whether it is done"},
    {"DIR/snapshots/NUMBER/", "a snapshot: an HDF5 file for each process, and the commit record"},
    {"DIR/log/mpirun.log", "all that the processes and mpirun said on standard error"},
    {"DIR/trace/", "with --trace: what happened in each process"},
    {"DIR/costs.json", "with --costs: what the run has cost"},
    {"DIR/stop", "a request of `cairn stop`"},
    {NULL, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn run -n 4 --interval 10 -- ./my-job --steps 1000", "A job of four processes, with a snapshot every 10 s:"},
    {"cairn run -n 4 --kill 2@50% -- heat", "Kill process 2 half way, to see that the answer is the same:"},
    {"cairn run -n 4 --spares 1 --copies partner -- heat", "Replace a process that dies, without a new launch:"},
    {NULL, NULL},
};

const cairn_usage cairn_run_takes = {
    .name = "run",
    .summary = "run a job under mpirun, and restart it from its last snapshot",
    .synopsis = "cairn run [OPTIONS] -- JOB [ARGS]",
    .about =
        "Run a job under mpirun, watch it, and restart it from its newest committed snapshot when a process is "
        "killed, crashes, hangs, or a host is lost. If DIR holds an unfinished run of the same job with the same "
        "arguments and input, resume it. JOB is a program as a shell finds it, or the name of one of Cairn's own jobs: "
        "heat, scan, bank, farm, coord, stations, philosophers, counter.",
    .rows = option_rows,
    .notes = "The job's standard output passes through untouched. Process 0 reads standard input, from its "
             "beginning in every launch, if that is a file or a pipe whose writer has ended (not with srun). What "
             "mpirun itself prints goes "
             "to DIR/log/mpirun.log.\n"
             "SIGUSR1 takes a snapshot now. SIGINT and SIGTERM take a last snapshot and stop; a second one kills. "
             "SIGUSR2 does the same, but never kills; and `cairn stop DIR`, from anywhere. These requests reach the "
             "job through DIR, not as signals, so a program keeps its own signal handlers.",
    .statuses = statuses,
    .operands = USAGE_JOB,
    .environment = environment,
    .files = files,
    .examples = examples,
    .see = "cairn-stop cairn-list cairn-trace cairn-heat cairn-scan cairn-bank cairn-coord cairn-stations "
           "cairn-philosophers cairn-counter cairn-farm cairn-scale mpirun",
};
