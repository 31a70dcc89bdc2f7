/* The options of Hydra, the mpiexec of MPICH 3.3 to 5.0 and MVAPICH, and of Intel MPI's version of
 * it. One that the installed version lacks is refused by the survey. */
#include "command/supervisor/translation/dialect.h"

static const char by_cairn[] = "Cairn itself starts, ends and restarts the ranks";
static const char of_others[] = "it would not describe the launcher that runs the ranks";
static const char no_peers[] = "a checkpointed program cannot start or connect to other jobs";
static const char no_debugger[] = "a process that is being debugged cannot be saved";
static const char no_tools[] = "the tool needs Intel MPI's library, whose functions Cairn replaces";
static const char only_cores[] = "Cairn binds ranks to cores only: start the program with numactl";

static const cairn_option_row options[] = {
    {OPTION_COUNT, 1, " n np ", NULL},
    {OPTION_PER_NODE, 1, " ppn ", NULL},
    {OPTION_HOSTS, 1, " host hosts hostlist machine machines machinelist ", NULL},
    {OPTION_HOSTFILE, 1, " f hostfile machinefile ", NULL},
    {OPTION_PLACE, 1, " bind-to binding map-by rankmap order-nodes ", NULL},
    {OPTION_PLACE, 0, " skip-launch-node ", NULL},

    {OPTION_VARIABLE, 2, " genv env ", ""},
    {OPTION_SURVEYED, 1,
     " genvlist envlist wdir launcher launcher-exec bootstrap bootstrap-exec rmk topolib demux iface localhost g "
     "gpus-per-proc gpu-subdevs-per-proc ",
     NULL},
    {OPTION_SURVEYED, 0,
     " genvnone genvall envnone envall disable-x v verbose debug report-bindings hybrid-hosts "
     "enable-hostname-propagation disable-hostname-propagation ",
     NULL},

    {OPTION_IMPLIED, 0, " enable-auto-cleanup pmi-port ", NULL},
    {OPTION_APP, 1, " configfile ", NULL},
    {OPTION_LABEL, 0, " l prepend-rank ", NULL},
    {OPTION_LABEL, 1, " prepend-pattern ", NULL},
    {OPTION_OUTPUT, 1, " outfile-pattern outfile ", NULL},
    {OPTION_ERRORS, 1, " errfile-pattern errfile ", NULL},
    {OPTION_ONE_RANK, 1, " output-from ", NULL},
    {OPTION_TIME, 1, " timeout ", NULL}, /* only for its variables */
    {OPTION_INFORMS, 0, " h help info version ", NULL},

    {OPTION_REFUSED, 0,
     " disable-auto-cleanup dac ckpoint-interval ckpoint-prefix ckpoint-num ckpointlib memory-alloc-kinds ", by_cairn},
    {OPTION_REFUSED, 0, " print-all-exitcodes profile ", of_others},
    {OPTION_REFUSED, 0, " nameserver usize pmi_args ", no_peers},
    {OPTION_REFUSED, 0, " enable-x ", "a connection to a display cannot be saved"},
    {OPTION_REFUSED, 0, " membind ", only_cores},
    {0},
};

static const cairn_option_variable variables[] = {
    {"MPIEXEC_TIMEOUT", "timeout"},
    {"HYDRA_HOST_FILE", "f"},
    {"HYDRA_CONFIG_FILE", "configfile"},
    {"HYDRA_MEMBIND", "membind"},
    {0},
};

const cairn_dialect cairn_dialect_hydra = {
    .name = "mpiexec",
    .options = options,
    .variables = variables,
    .placing = (const char *const[]){"HYDRA_BINDING=", "HYDRA_MAPPING=", NULL},
    .rank_variable = "PMI_RANK",
    .size_variable = "PMI_SIZE",
    .count_option = "-n",
    .path_option = "-path",
    .hosts_option = "-f",
    .default_input = "0",
    .always = (const char *const[]){NULL},
    .relaxed = (const char *const[]){NULL},
    .ignores_case = true,
    .is_hydra = true,
};

static const cairn_option_row options_of_intel[] = {
    {OPTION_PER_NODE, 1, " perhost grr ", NULL},
    {OPTION_HOSTS, 1, " hosts-group ", NULL},
    {OPTION_HOSTFILE, 1, " machine ", NULL},
    {OPTION_PLACE, 1, " cpu-bind ", NULL},
    {OPTION_PLACE, 0, " rr nolocal ", NULL},

    {OPTION_SURVEYED, 1, " gwdir genvexcl envexcl tmpdir bootstrap-exec-args branch-count pmi-connect ", NULL},
    {OPTION_SURVEYED, 0, " print-rank-map noconf pmi-noaggregate ", NULL},

    {OPTION_IMPLIED, 0, " ordered-output silent-abort ", NULL},
    {OPTION_IMPLIED, 1, " tune ", NULL},
    {OPTION_PATH, 1, " path ", NULL},
    {OPTION_INPUT, 1, " s ", NULL},

    {OPTION_REFUSED, 0, " prepend-timestamp ", "a line that is repeated after a failure would have another time"},
    {OPTION_REFUSED, 0, " prot use-app-topology ", of_others},
    {OPTION_REFUSED, 0, " gdb gdba gdb-args tv ", no_debugger},
    {OPTION_REFUSED, 0,
     " aps mps trace trace-imbalance trace_imbalance trace-pt2pt trace-collectives check check-mpi check_mpi gtool "
     "gtoolfile ",
     no_tools},
    {OPTION_REFUSED, 0, " ilp64 ", "Cairn's Fortran interface has integers of 32 bits"},
    {0},
};

static const cairn_option_variable variables_of_intel[] = {
    {"I_MPI_MPIEXEC_TIMEOUT", "timeout"},
    {"I_MPI_JOB_TIMEOUT", "timeout"},
    {"I_MPI_HYDRA_HOST_FILE", "f"},
    {"I_MPI_FAULT_CONTINUE", "disable-auto-cleanup"},
    {"I_MPI_BIND_NUMA", "membind"},
    {"I_MPI_HBW_POLICY", "membind"},
    {"I_MPI_GTOOL", "gtool"},
    {0},
};

const cairn_dialect cairn_dialect_intel = {
    .name = "mpiexec",
    .options = options_of_intel,
    .base = &cairn_dialect_hydra,
    .variables = variables_of_intel,
    .placing = (const char *const[]){"I_MPI_PIN", "I_MPI_PERHOST=", "HYDRA_PPN=", "I_MPI_HYDRA_HOSTS_GROUP=", NULL},
    .rank_variable = "PMI_RANK",
    .size_variable = "PMI_SIZE",
    .count_option = "-n",
    .path_option = "-path",
    .hosts_option = "-f",
    .default_input = "0",
    .always = (const char *const[]){NULL},
    .relaxed = (const char *const[]){NULL},
    .ignores_case = true,
    .is_hydra = true,
};
