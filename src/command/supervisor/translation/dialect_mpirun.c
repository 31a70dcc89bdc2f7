/* The options of mpirun and mpiexec in Open MPI 4.1 and 5. One that the installed version lacks is
 * refused by the survey. */
#include "command/supervisor/translation/dialect.h"

static const char by_files[] = "the ranks' output goes through Cairn: redirect the command, or use --tag-output";
static const char by_cairn[] = "Cairn itself starts, ends and restarts the ranks";
static const char of_others[] = "it would not describe the mpirun that runs the ranks";
static const char no_peers[] = "a checkpointed program cannot connect to other jobs";
static const char not_local[] = "a resumed run would not find the files: put them on a shared file system";
static const char no_debugger[] = "a process that is being debugged cannot be saved";

static const cairn_option_row options[] = {
    {OPTION_COUNT, 1, " n np c ", NULL},
    {OPTION_PER_NODE, 1, " N npernode ", NULL},
    {OPTION_PER_NODE, 0, " pernode ", NULL},
    {OPTION_PER_PART, 1, " npersocket ppr cpus-per-proc cpus-per-rank ", NULL},
    {OPTION_MAP, 1, " map-by mapby ", NULL},
    {OPTION_HOSTS, 1, " H host ", NULL},
    {OPTION_HOSTFILE, 1, " hostfile machinefile default-hostfile rf rankfile ", NULL},
    {OPTION_PLACE, 1, " rank-by rankby bind-to bindto cpu-list cpu-set max-vm-size ", NULL},
    {OPTION_PLACE, 0,
     " bind-to-core bind-to-socket bycore bynode byslot nolocal oversubscribe nooversubscribe use-hwthread-cpus novm "
     "hetero-nodes ",
     NULL},

    {OPTION_SURVEYED, 1, " wdir wd display set-env unset-env spawn-timeout ", NULL},
    {OPTION_SURVEYED, 2, " append-env prepend-env ", NULL},
    {OPTION_SURVEYED, 0,
     " allow-run-as-root q quiet v verbose report-bindings display-map display-devel-map display-diffable-map "
     "display-allocation display-devel-allocation display-topo show-progress ",
     NULL},
    {OPTION_CARRIED, 1, " x prefix pmix-prefix launch-agent am tune tmpdir ", NULL},
    {OPTION_CARRIED, 0, " noprefix do-not-resolve fwd-mpirun-port use-regexp leave-session-attached ", NULL},
    {OPTION_PARAMETER, 2, " mca gmca omca gomca ", "OMPI_MCA_"},
    {OPTION_PARAMETER, 2, " prtemca ", "PRTE_MCA_"},
    {OPTION_PARAMETER, 2, " pmixmca gpmixmca ", "PMIX_MCA_"},

    {OPTION_IMPLIED, 0, " disable-recovery ", NULL},
    {OPTION_APP, 1, " app ", NULL},
    {OPTION_PATH, 1, " path ", NULL},
    {OPTION_INPUT, 1, " stdin ", NULL},
    {OPTION_LABEL, 0, " tag-output ", NULL},
    {OPTION_MERGE, 0, " merge-stderr-to-stdout ", NULL},
    {OPTION_STYLE, 1, " output ", NULL},
    {OPTION_TIME, 1, " timeout ", NULL},
    {OPTION_INFORMS, 0, " h help V version ", NULL},

    {OPTION_REFUSED, 0, " output-filename output-directory timestamp-output xml xml-file xterm stream-buffering ",
     by_files},
    {OPTION_REFUSED, 0,
     " continuous enable-recovery max-restarts runtime-options rtos with-ft do-not-launch forward-signals "
     "index-argv-by-rank personality initial-errhandler memory-alloc-kinds enable-instant-on-support cf cartofile "
     "set-sid keepalive test-suicide app-pmix-prefix no-app-prefix ",
     by_cairn},
    {OPTION_REFUSED, 0,
     " d debug-devel debug-daemons debug-daemons-file report-pid report-uri report-events output-proctable "
     "report-state-on-timeout get-stack-traces display-comm display-comm-finalize ",
     of_others},
    {OPTION_REFUSED, 0,
     " dvm hnp ompi-server system-server singleton pset add-host add-hostfile report-child-jobs-separately ", no_peers},
    {OPTION_REFUSED, 0, " s preload-binary preload-files set-cwd-to-session-dir ", not_local},
    {OPTION_REFUSED, 0, " debug debugger tv stop-on-exec stop-in-init stop-in-app ", no_debugger},
    {0},
};

static const cairn_option_variable variables[] = {
    {"MPIEXEC_TIMEOUT", "timeout"},
    {"OMPI_MCA_orte_tag_output", "tag-output"},
    {"OMPI_MCA_orte_timestamp_output", "timestamp-output"},
    {"OMPI_MCA_orte_output_filename", "output-filename"},
    {0},
};

const cairn_dialect cairn_dialect_mpirun = {
    .name = "mpirun",
    .options = options,
    .variables = variables,
    .placing = (const char *const[]){"OMPI_MCA_rmaps", "PRTE_MCA_rmaps", "OMPI_MCA_hwloc_", "PRTE_MCA_hwloc_",
                                     "OMPI_MCA_orte_default_", "PRTE_MCA_prte_default_", "OMPI_MCA_orte_rankfile",
                                     "PRTE_MCA_mapby", "PRTE_MCA_bindto", NULL},
    .rank_variable = "OMPI_COMM_WORLD_RANK",
    .size_variable = "OMPI_COMM_WORLD_SIZE",
    .count_option = "-n",
    .path_option = "--path",
    .default_input = "0",
    .for_root = "--allow-run-as-root",
    .always = (const char *const[]){NULL},
    /* An mpirun that forks from threads can miss the exit of a task, and then never ends. */
    .survey_defaults =
        (const char *const[]){"OMPI_MCA_odls_base_max_threads=0", "PRTE_MCA_odls_base_max_threads=0", NULL},
    .relaxed = (const char *const[]){"--map-by", "slot:OVERSUBSCRIBE", "--bind-to", "none", NULL},
};
