/* The options and the help of `cairn run` and `cairn resume`. */
#include "command/cli/run/settings.h"
#include "protocols/trace/trace.h"

/* Rows that store into a field of cairn_run_options. */
#define FLAG(name, field, help)               USAGE_BOOL(name, 0, run_settings, run.field, help)
#define STRING(name, field, value, is, help)  USAGE_STRING(name, 0, run_settings, run.field, value, is, help)
#define WORD(name, field, value, words, help) USAGE_WORD(name, 0, run_settings, run.field, value, words, help)
#define INTEGER(name, field, value, min, max, help)                                                                    \
    USAGE_UNSIGNED(name, 0, run_settings, run.field, value, min, max, help)
#define TIME(name, field, min, max, help) USAGE_TIME(name, 0, run_settings, run.field, min, max, help)
/* A string of which the shell offers some values, and that run.c checks. */
#define PATTERN(name, field, value_, words_, help_)                                                                    \
    USAGE_TYPED(STRING, name, 0, run_settings, run.field, .value = (value_), .words = (words_), .is_open = true,       \
                .help = (help_))

#define RESUME_ROWS 3 /* the first ones, which `cairn run` does not have */

static const cairn_usage_row rows[] = {
    USAGE_STRING("workdir", 0, run_settings, workdir, "PATH", USAGE_DIRECTORY,
                 "run the job in this working directory from now on"),
    USAGE_OPTION("without", 0, OPTION_WITHOUT, "NAME", USAGE_TEXT,
                 "forget a remembered option or variable, as in `--without trace`; may be repeated"),
    USAGE_HEADING("Options of cairn run"),

    /* What a first run needs. These rows end within the first 24 lines of --help. */
    USAGE_UNSIGNED("processes", 'n', run_settings, run.ranks, "N", 1, 1e6,
                   "number of ranks, also `-np N` (default: the slots of the batch job, or the physical cores)"),
    INTEGER("np", ranks, "N", 1, 1e6, NULL),
    USAGE_BOOL("named-state", 0, run_settings, named_state,
               "JOB is a wrapper, such as a script, that hides a program which names its state"),
    PATTERN("interval", interval, "TIME", "auto off",
            "time between snapshots, as in 90 or 10m, or `off`. The default, `auto`, follows from their cost and is at "
            "least 30 s. With 0 they are taken back to back"),
    STRING("dir", dir, "DIR", USAGE_DIRECTORY,
           "directory for the run's snapshots, log and state (default: ./cairn-JOBNAME)"),
    INTEGER("spares", spares, "S", 0, 1e4,
            "replace a failed rank without a relaunch, if the job supports it, by one of S waiting spares. When "
            "none is left, the job is relaunched (default 0)"),
    USAGE_HELP('h'),

    USAGE_HEADING("Starting and resuming"),
    USAGE_BOOL("script", 0, run_settings, script,
               "checkpoint an unmodified job script: it runs once, and each mpirun or srun in it is a step with "
               "snapshots of its own. `cairn SCRIPT` implies this. With --container, the script stays outside, and "
               "only its steps run inside"),
    FLAG("start-over", start_over, "start a new run even if DIR holds an unfinished one"),
    FLAG("share", share,
         "let other users read DIR as far as the umask allows: the command line, the logs and named state, but no "
         "saved process"),
    USAGE_FLAG(
        "pause-clock", 0, OPTION_PAUSE_CLOCK,
        "with --transparent: the program's time of day stands still while the run is stopped, so that a time limit "
        "of its own does not count the wait. It may also be given first at a resume"),
    USAGE_FLAG("no-pause-clock", 0, OPTION_NO_PAUSE_CLOCK,
               "keep the true time of day, although the command has a time limit that Cairn recognises"),
    FLAG("own-restart", own_restart,
         "the program continues from its own restart files: take no snapshots and roll no file back, but start the "
         "whole command again after a failure, a stop or a requeue. It may also be given first at a resume"),
    FLAG("other-input", other_input, "resume an unfinished run even if its standard input has changed"),
    FLAG("new-lines", new_lines,
         "the reader of the output pipe keeps the lines of earlier starts, as the log of a container does, so give it "
         "only the new ones. If Cairn itself is killed, the last of them may come twice"),
    FLAG("all-lines", all_lines,
         "the reader of the output pipe has kept nothing, as with `ssh HOST cairn ./job >out`, so give it the lines of "
         "earlier starts again"),
    FLAG("force", force,
         "resume although something else has changed or removed files of the job. Each such file gets a warning, and "
         "the results may be wrong. Also roll back the files that the job has finished while it could not be saved"),
    FLAG("ignore-cpu-features", ignore_cpu_features,
         "with --transparent: resume although this processor lacks a feature that the program started with, such as "
         "TSX after a microcode update. The program crashes if it uses that feature"),
    STRING("from", from, "PATH", USAGE_DIRECTORY,
           "start a new run from a snapshot of another one, SOURCE/snapshots/N, or from the newest in SOURCE, which "
           "is only read. The job may have other arguments. The same command later resumes the new run"),
    STRING("from", from, "N", USAGE_TEXT,
           "go back to snapshot N of the run in DIR, and set the newer ones aside. The run may have finished, if it "
           "has kept that snapshot. A job script cannot go back past the start of a step"),
    FLAG("from-finished", from_finished, "start a new run from the last snapshot of the finished run in DIR"),
    USAGE_PARAGRAPH("The number of ranks may change when a run is resumed, except with --transparent. With --from, "
                    "its default outside Slurm is that of the snapshot."),

    USAGE_HEADING("Snapshots"),
    STRING("interval", interval, "LEVELS", USAGE_TEXT,
           "an interval for each storage level, as in `shared=10m,local=1m,memory=10s`. `shared` is DIR, `local` is "
           "--local on each host, and `memory` needs --copies. `flush=TIME` copies the newest local snapshot to DIR in "
           "the background; `shared` is then off unless it is given. `local` and `memory` apply to the ranks of a "
           "launcher or of -n"),
    STRING("local", local, "PATH", USAGE_DIRECTORY,
           "absolute path of a directory on each host, such as /dev/shm or a local disk, for `--interval local=TIME`"),
    TIME("mtbf", mtbf, 1e-3, 1e12,
         "mean time between failures of the whole job. The default interval is then the optimum for it, whatever "
         "that costs or puts at risk. It is at least 30 s, unless TIME is shorter"),
    INTEGER("keep", keep, "K", 1, 1e6, "number of snapshots to keep (default 2)"),
    WORD("files", files, "MODE", "auto rank host",
         "store a snapshot in one file for each `rank`, or for each `host`. The default, `auto`, chooses `host` above "
         "64 ranks"),
    FLAG("close-connections", close_connections,
         "with --transparent: allow a rollback to repeat what the job has said to a server or client outside it, and "
         "to close its connections. Every snapshot then saves an idle connection as closed (default: only the last "
         "snapshot of a stop does, and such a rollback is refused)"),
    STRING("hook", hook, "PROGRAM", USAGE_FILE,
           "with --transparent: call PROGRAM with a rank's processes before a snapshot, after it and after a restore, "
           "to release and regain what cannot be saved. `cuda` names Cairn's hook for NVIDIA's cuda-checkpoint, which "
           "has never run on a GPU"),
    TIME("hook-timeout", hook_timeout, 1e-3, 1e9, "end a call of the hook as failed after this long (default 300)"),
    FLAG("no-native", no_native,
         "fail if a launcher's ranks need an option, an MPI or a function that Cairn does not support (default: they "
         "run with their own launcher and MPI, and are not saved)"),
    FLAG("no-copy", no_copy,
         "copy nothing, even if memory is free: write the state from where it is, while the ranks wait"),
    USAGE_FLAG(
        "incremental", 0, OPTION_INCREMENTAL,
        "write only the blocks that have changed since the last snapshot; the others are in hard links to its files "
        "(default: for a process image of 64 MiB or more, if at least half of it is unchanged)"),
    USAGE_FLAG("no-incremental", 0, OPTION_NO_INCREMENTAL,
               "write every snapshot whole, so that damage to one spoils no other"),
    USAGE_FLAG("undo-files", 0, OPTION_UNDO_FILES,
               "roll the files and standard output of a program that names its state back with its snapshots (default, "
               "except behind a wrapper, for Cairn's own jobs, and with --spares, --survive or --resume-with)"),
    USAGE_FLAG("no-undo-files", 0, OPTION_NO_UNDO_FILES,
               "leave the files of such a program as they are, even if a restart empties them or writes lines again"),
    FLAG("final-snapshot", final_snapshot,
         "take a snapshot of the job's last safe point, so that the finished run can be extended with --from. The "
         "state is copied at each safe point near the end, as cairn_progress shows it, or else at every one"),
    STRING("final-from", final_from, "STEP", USAGE_TEXT,
           "with --final-snapshot: copy the state from this step on, whatever cairn_progress shows"),

    USAGE_HEADING("Failures"),
    INTEGER("restarts", restarts, "K", 0, 1e6, "give up after K restarts in a row without progress (default 10)"),
    PATTERN("copies", copies, "partner", "partner xor none",
            "with --spares: keep a copy of each rank's state in the memory of another rank, on another host if "
            "possible, so that a replacement reads no file (default none)"),
    STRING("copies", copies, "xor[=G]", USAGE_TEXT,
           "with --spares: keep parity in groups of about G ranks (default 4). It takes 1 / (G - 1) of the memory of a "
           "copy, and covers one failure in each group"),
    FLAG("survive", survive, "continue without a failed rank instead of restarting, if the job supports it (scan)"),
    TIME("hang-timeout", hang_timeout, 0, 1e9,
         "restart when no rank has sent, received, passed a safe point or reported progress for this long "
         "(default 600; 0: never)"),
    TIME("wait-timeout", wait_timeout, 1e-3, 1e9,
         "how long a call of the job waits for a message (default 600; for an unmodified program, no limit)"),
    USAGE_OPTION("kill", 0, OPTION_KILL_RANK, "R@TIME", USAGE_TEXT,
                 "for testing: send SIGKILL to rank R this long after the start, once. For several ranks, repeat the "
                 "option or separate its values by commas"),
    USAGE_OPTION("kill", 0, OPTION_KILL_RANK, "R@PERCENT%", USAGE_TEXT,
                 "for testing: send SIGKILL to rank R when the job reports this progress, once"),

    USAGE_HEADING("Inspecting a run"),
    FLAG("quiet", quiet, "print no progress and no summary"),
    USAGE_FLAG("verbose", 'v', 'v',
               "write each decision and its reason to DIR/log/debug, also after `cairn resume`. "
               "CAIRN_LOG=restore,journal chooses topics instead: snapshot, restore, journal, failure, launch, steps, "
               "batch, message"),
    FLAG("trace", trace, "record every message and snapshot in DIR/trace, or in a step's directory, for `cairn trace`"),
    INTEGER("trace-size", trace_size, "MIB", 1, TRACE_MIB_MAX,
            "size of each rank's trace (default " USAGE_NUMBER(TRACE_MIB_DEFAULT) "); the oldest events are dropped"),
    WORD("clock", clock, "KIND", "lamport vector", "logical clock: lamport (default) or vector"),
    USAGE_TYPED(STRING, "watch", 0, run_settings, run.watch, .value = "WHAT", .is_open = true,
                .words = "deadlock deadlock,keys mpi mpi,keys",
                .help = "`deadlock`: detect a deadlock, explain it, and end the job with exit status 86. `mpi`: also "
                        "check how the program uses MPI; a mistake gives exit status 87. With `,keys`, waits for keys "
                        "and conditions of Cairn's store count too: use it if no outside client changes them"),
    FLAG("costs", costs,
         "at the end, print the response time, the throughput, and the number and size of messages, and write them "
         "to DIR/costs.json"),
    FLAG("json", json, "print --costs as one line of JSON on standard error"),

    USAGE_HEADING("Unmodified programs"),
    USAGE_BOOL("transparent", 0, run_settings, transparent,
               "save whole processes, as is the default for a program that does not link Cairn. Without -n, a JOB "
               "that links no MPI then runs once"),
    USAGE_STRING("mpi", 0, run_settings, mpi, "MODE", USAGE_TEXT, NULL),
    USAGE_STRING("resume-with", 0, run_settings, resume_with, "ARGS", USAGE_TEXT,
                 "arguments that replace the program's own in a relaunch, for example to read its own restart file. It "
                 "implies --own-restart, and is quoted as in a shell: `--resume-with '-in \"my restart.in\"'`"),

    USAGE_HEADING("Launching"),
    STRING("hostfile", hostfile, "FILE", USAGE_FILE, "hosts to run on, in mpirun's format"),
    USAGE_WORD("launcher", 0, run_settings, launcher, "NAME", "mpirun srun",
               "launch the ranks with the `mpirun` of the MPI that Cairn was built with (default), or with `srun` in a "
               "Slurm allocation"),
    USAGE_STRING("mpirun-args", 0, run_settings, mpirun_args, "ARGS", USAGE_TEXT,
                 "additional arguments for mpirun, quoted as in a shell: `--mpirun-args '--mca NAME VALUE'`. If your "
                 "command calls a launcher, give --map-by and --bind-to to that one"),
    USAGE_STRING("srun-args", 0, run_settings, srun_args, "ARGS", USAGE_TEXT,
                 "additional arguments for srun, with `--launcher srun`"),
    STRING("container", container, "COMMAND", USAGE_TEXT,
           "with --transparent: start each rank in a container that has Cairn and DIR at the same paths: "
           "`--container 'apptainer exec IMAGE'`"),
    FLAG("enclosed", is_enclosed, NULL), /* front.c adds it, so that DIR remembers it */
    USAGE_PARAGRAPH("In a batch job the hosts and the number of ranks are the allocation's, unless --hostfile is "
                    "given."),

    USAGE_HEADING("Stopping, and batch scripts"),
    TIME("grace", grace, 0, 1e9,
         "time for a last snapshot after a request to stop (default: 30 s and three times what a snapshot takes)"),
    TIME("base-grace", base_grace, 0, 1e9, NULL), /* the batch scripts raise the default's minimum */
    FLAG("obey-stop", obey_stop,
         "do not start if DIR holds an earlier request from `cairn stop`. This is the default in a requeued Slurm "
         "job; any other start clears the request"),
    TIME("take-over", take_over, 0, 1e9,
         "if another job is using DIR, perhaps on a host that was cut off, ask it to stop after a last "
         "snapshot, and wait this long. Another Slurm job is only waited for"),
    USAGE_DOUBLE("unless-done", 0, run_settings, run.unless_done, "WHEN", 0, 1e12,
                 "exit with status 0 instead of starting a new run if the run in DIR finished at WHEN (seconds since "
                 "1970) or later"),

    USAGE_HEADING("Variables for a site"),
    USAGE_TERM("CAIRN_LIVENESS_PORTS", "FIRST-LAST: TCP and UDP ports for failure detection (default: any)"),
    USAGE_TERM("CAIRN_LIVENESS_INTERFACE",
               "network interface for failure detection (default: loopback on one host, else all)"),
    USAGE_TERM("CAIRN_LOST_AFTER", "seconds without a heartbeat after which a rank is lost"),
    USAGE_TERM("CAIRN_ELECTION", "seconds without a leader before an election starts (default 2)"),
    USAGE_PARAGRAPH("`man cairn` lists all variables."),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "the job is done"},
    {CAIRN_EXIT_USAGE, "wrong usage, or DIR has other files under Cairn's names"},
    {CAIRN_EXIT_NO_SNAPSHOT, "no snapshot can be used, or the rollback of the files is refused"},
    {CAIRN_EXIT_GAVE_UP, "still failing after all restarts"},
    {CAIRN_EXIT_CANNOT_WRITE, "DIR cannot be written, or holds another user's run"},
    {CAIRN_EXIT_IO, "standard output cannot be written"},
    {CAIRN_EXIT_STOPPED, "stopped on request; `cairn resume` resumes the run"},
    {CAIRN_EXIT_DEADLOCK, "--watch has found a deadlock"},
    {CAIRN_EXIT_MPI_MISTAKE, "the program has a mistake in its use of MPI"},
    {CAIRN_EXIT_INEXACT, "the job is done, but its result can differ from that of an undisturbed run"},
    {-1, "the job's own exit status, which causes no restart unless it is 75 without --transparent"},
    {0, NULL},
};

static const cairn_usage_entry environment[] = {
    {"PATH", "is searched for the launcher and the job"},
    {"TMPDIR", "holds mpirun's own files during a launch"},
    {"SLURM_JOB_ID", "marks a Slurm allocation, whose hosts and tasks are read from Slurm's other variables"},
    {"CAIRN_*", "configure the ranks, and are listed on the page of `cairn`; an option overrides its variable"},
    {NULL, NULL},
};

static const cairn_usage_entry files[] = {
    {"DIR/run.json", "the run: job, arguments, checksums of input and program, and whether it is done"},
    {"DIR/invocation.json", "the options, working directory and variables, for `cairn resume`"},
    {"DIR/snapshots/NUMBER/", "a snapshot: an HDF5 file for each rank, and the commit record"},
    {"DIR/log/mpirun.log", "everything that the ranks and the launcher printed on standard error"},
    {"DIR/log/debug/", "with -v or CAIRN_LOG: Cairn's decisions, in a file for each host"},
    {"DIR/transparent/RUN/", "with --transparent: each rank's exact output, the file journal, and copies of the "
                             "program, its libraries and its input; with named state the first two"},
    {"DIR/trace/", "with --trace: the events of each rank"},
    {"DIR/costs.json", "with --costs: the run's time, throughput and messages"},
    {"DIR/stop", "a request from `cairn stop`"},
    {NULL, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn run -n 4 --interval 10 -- ./my-job --steps 1000",
     "Run on four ranks with a snapshot every 10 s. The same command resumes an unfinished run:"},
    {"cairn run -n 4 --kill 2@50% -- heat", "Kill rank 2 halfway, to see that the answer stays the same:"},
    {"cairn run -n 4 --spares 1 --copies partner -- heat", "Replace a failed rank without a relaunch:"},
    {NULL, NULL},
};

const cairn_usage cairn_run_usage = {
    .name = "run",
    .summary = "launch the ranks of a program, and restart them after failures",
    .synopsis = "cairn run [OPTIONS] -- JOB [ARGS]",
    .about = "Launch an MPI job, and restart it from its newest snapshot (a checkpoint of all ranks) when a rank is "
             "killed, crashes or hangs, or a host is lost. Ctrl-C stops it after a last snapshot, and the same command "
             "resumes it.\n"
             "Example: cairn run -n 4 --spares 1 -- lmp -in melt.in",
    .rows = rows + RESUME_ROWS,
    .notes = "If JOB links Cairn, its named state is saved, and otherwise its whole processes, as with --transparent. "
             "A JOB that links neither MPI nor Cairn needs -n. To run a command once, leave out `run`: cairn ./job.sh. "
             "That form takes these options too, before the command.\n"
             "JOB is a program, found in PATH or in the working directory, or else one of Cairn's own jobs: heat, "
             "scan, bank, farm, coord, stations, philosophers, counter. If DIR holds an unfinished run with the same "
             "arguments and input, that is resumed.\n"
             "A TIME is in seconds, or has the units d, h, m and s.\n"
             "The job's files and standard output roll back with it. Rank 0 reads standard input from its beginning in "
             "every launch; what arrives on a terminal or a pipe is copied to DIR for that. The launcher's own "
             "messages go to DIR/log/mpirun.log. With --transparent, standard "
             "input keeps its position.\n"
             "SIGUSR1 takes a snapshot now. SIGINT, SIGTERM, SIGUSR2 and `cairn stop DIR` take a last snapshot and "
             "stop the run; a second SIGINT or SIGTERM kills the job. Ctrl-Z pauses it. These requests reach the ranks "
             "through DIR, so a "
             "program keeps its own signal handlers.",
    .statuses = statuses,
    .operands = USAGE_JOB,
    .environment = environment,
    .files = files,
    .examples = examples,
    .see = "cairn-resume cairn-stop cairn-list cairn-trace cairn-heat cairn-scan cairn-bank cairn-coord cairn-stations "
           "cairn-philosophers cairn-counter cairn-farm cairn-scale mpirun",
};

static const cairn_usage_entry resume_examples[] = {
    {"cairn resume", "Resume the run in the only ./cairn-* directory:"},
    {"cairn resume cairn-heat -n 8 --interval 10m", "Resume it with other options, which are remembered:"},
    {"cairn resume cairn-heat --from-finished -- heat --steps 2000", "Extend a finished run:"},
    {NULL, NULL},
};

const cairn_usage cairn_resume_usage = {
    .name = "resume",
    .summary = "resume a run with the command and options that DIR remembers",
    .synopsis = "cairn resume [DIR] [OPTIONS] [-- JOB [ARGS]]",
    .about = "Repeat the command that last used DIR: its job, options, working directory, standard input, and "
             "variables such as PATH, OMP_NUM_THREADS and CAIRN_*. Options given here override the remembered ones, "
             "and are remembered in turn. Those that concern one start, such as --start-over, --kill and --quiet, are "
             "not remembered. In another Slurm allocation the hosts and the number of ranks are the new ones.\n"
             "A finished run is not started again, and the exit status is 0. A command that another user could have "
             "written is not executed.",
    .rows = rows,
    .statuses = statuses,
    .operands = USAGE_DIRECTORY,
    .environment = environment,
    .files = files,
    .examples = resume_examples,
    .see = "cairn-run cairn-stop",
};
