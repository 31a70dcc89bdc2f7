/* The options of srun. Those for a new allocation are passed on too, since srun knows which of them
 * count within one. So are those that the table lacks, which a newer Slurm or a plugin may have. */
#include "command/supervisor/translation/dialect.h"

static const char own_job[] = "a step runs in the job's own allocation, as its user";
static const char not_local[] = "a resumed run would not find the copy: put the program on a shared file system";
static const char no_container[] = "start the container by `srun apptainer exec IMAGE PROGRAM`";
static const char no_terminal[] = "a connection to a terminal or a display cannot be saved";

static const cairn_option_row options[] = {
    {OPTION_COUNT, 1, " n ntasks ", NULL},
    {OPTION_NODES, 1, " N nodes ", NULL},
    {OPTION_PER_NODE, 1, " ntasks-per-node tasks-per-node ", NULL},
    {OPTION_PER_PART, 1, " ntasks-per-core ntasks-per-socket ntasks-per-gpu ntasks-per-tres ", NULL},
    {OPTION_HOSTS, 1, " w nodelist ", NULL},
    {OPTION_HOSTFILE, 1, " F nodefile ", NULL},
    {OPTION_EXCLUDE, 1, " x exclude ", NULL},
    {OPTION_PLACE, 1, " m distribution r relative cpu-bind cpu_bind ", NULL},
    {OPTION_PLACE, 0, " O overcommit ", NULL},

    {OPTION_NAME, 1, " J job-name ", NULL},
    {OPTION_SURVEYED, 1,
     " c cpus-per-task hint threads-per-core sockets-per-node cores-per-socket B extra-node-info mem mem-per-cpu "
     "mem-per-gpu mincpus tmp gres gres-flags G gpus gpus-per-node gpus-per-socket gpus-per-task cpus-per-gpu "
     "gpu-bind gpu-freq accel-bind tres-per-task tres-bind cpu-freq export D chdir comment prolog epilog "
     "task-prolog task-epilog T threads msg-timeout slurmd-debug network acctg-freq profile C constraint prefer "
     "A account b begin bb bbf cluster-constraint deadline delay-boot d dependency L licenses mail-type mail-user "
     "mcs-label p partition power priority q qos reservation S core-spec thread-spec switches time-min wckey "
     "mem-bind mem_bind treewidth segment extra resources mem-update ",
     NULL},
    {OPTION_SURVEYED, 0,
     " exact whole s oversubscribe E preserve-env Q quiet v verbose X disable-status quit-on-interrupt "
     "contiguous H hold reboot spread-job use-min-nodes stepmgr wait-for-children spread-segments "
     "consolidate-segments ",
     NULL},
    {OPTION_SURVEYED, VALUE_OPTIONAL, " exclusive overlap I immediate propagate resv-ports nice external-launcher ",
     NULL},

    {OPTION_SURVEYED, 0, " u unbuffered ", NULL},
    {OPTION_IMPLIED, VALUE_OPTIONAL, " k no-kill oom-kill-step ", NULL},
    {OPTION_MULTI, 0, " multi-prog ", NULL},
    {OPTION_INPUT, 1, " i input ", NULL},
    {OPTION_OUTPUT, 1, " o output ", NULL},
    {OPTION_ERRORS, 1, " e error ", NULL},
    {OPTION_OPEN_MODE, 1, " open-mode ", NULL},
    {OPTION_LABEL, 0, " l label ", NULL},
    {OPTION_TIME, 1, " t time ", NULL},
    {OPTION_KILL, VALUE_OPTIONAL, " K kill-on-bad-exit ", NULL},
    {OPTION_WAIT, 1, " W wait ", NULL},
    {OPTION_MPI, 1, " mpi ", NULL},
    {OPTION_INFORMS, 0, " h help usage V version test-only ", NULL},

    {OPTION_REFUSED, 0, " jobid M clusters cluster Z no-allocate het-group pack-group uid gid ", own_job},
    {OPTION_REFUSED, 0, " bcast bcast-exclude compress send-libs ", not_local},
    {OPTION_REFUSED, 0, " pty x11 ", no_terminal},
    {OPTION_REFUSED, 0, " container container-id runtime ", no_container},
    {OPTION_REFUSED, 0, " container-image container-name singularity-container ", no_container}, /* of plugins */
    {OPTION_REFUSED, 0, " async parsable ", "the tasks last as long as their srun: start that with &"},
    {OPTION_REFUSED, 0, " ignore-signals ", "Cairn passes signals on to the tasks"},
    {OPTION_REFUSED, 0, " signal ", "Cairn stops and resumes the tasks at the time limit, without a signal"},
    {0},
};

static const cairn_option_variable variables[] = {
    {"SLURM_LABELIO", "label"},
    {"SLURM_STDINMODE", "input"},
    {"SLURM_STDOUTMODE", "output"},
    {"SLURM_STDERRMODE", "error"},
    {"SRUN_INPUT", "input"}, /* these override the three above */
    {"SRUN_OUTPUT", "output"},
    {"SRUN_ERROR", "error"},
    {"SLURM_OPEN_MODE", "open-mode"},
    {"SLURM_TIMELIMIT", "time"},
    {"SLURM_KILL_BAD_EXIT", "kill-on-bad-exit"},
    {"SLURM_WAIT", "wait"},
    {"SLURM_MPI_TYPE", "mpi"},
    {"SLURM_NO_KILL", "no-kill"},
    {"SLURM_OOM_KILL_STEP", "oom-kill-step"},
    {"SLURM_HOSTFILE", "nodelist"},
    {"SLURM_BCAST", "bcast"},
    {"SRUN_CONTAINER", "container"},
    {"SRUN_CONTAINER_ID", "container-id"},
    {"SRUN_RUNTIME", "runtime"},
    {0},
};

const cairn_dialect cairn_dialect_srun = {
    .name = "srun",
    .options = options,
    .variables = variables,
    .placing = (const char *const[]){"SLURM_NTASKS_PER_",
                                     "SLURM_DISTRIBUTION=", "SLURM_DIST_PLANESIZE=", "SLURM_CPU_BIND", NULL},
    .rank_variable = "SLURM_PROCID",
    .size_variable = "SLURM_NTASKS",
    .name_variable = "SLURM_JOB_NAME",
    .count_option = "--ntasks",
    .hosts_option = "--nodelist",
    .default_input = "all",
    /* The companions find each other without Slurm. If one task cannot report, the others must not
     * wait for long, but at the end all need time to exit with the step's status. The ranks in the
     * job step must outlive the loss of another host. */
    .always = (const char *const[]){"--no-kill", "--mpi=none", "--kill-on-bad-exit=0", "--wait=3", NULL},
    /* The companion must outlive a kill of its program, to tell the cause. An older srun would
     * refuse the option, but ignores the variable. */
    .survey_variable = "SLURM_OOM_KILL_STEP=0",
    .relaxed = (const char *const[]){"--overcommit", NULL},
    .uses_getopt = true,
    .passes_unknown = true,
    .starts_job_step = true,
    .is_srun = true,
};
