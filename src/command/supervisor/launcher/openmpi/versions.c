#include "command/supervisor/launcher/openmpi/versions.h"

#include "foundation/base/parse.h"

#include <string.h>

/* Each component is a library that mpirun or every rank would load. These are exclusions, since it
 * is an error to select a component that an installation lacks. */
static const cairn_openmpi_setting minimal_4[] = {
    /* Companions make a few short collective calls, and have no windows of MPI. */
    {"OMPI_MCA_coll", "^adapt,han,hcoll,inter,monitoring,sm,sync,tuned,ucc"},
    {"OMPI_MCA_osc", "^monitoring,pt2pt,rdma,ucx"},
    {"OMPI_MCA_op", "^avx"},
    /* They bind themselves. */
    {"OMPI_MCA_rtc", "^hwloc"},
    /* There is no batch system, */
    {"OMPI_MCA_schizo", "^alps,flux,jsm,slurm"},
    {"OMPI_MCA_ras", "^gridengine,simulator,slurm"},
    /* and no other host, daemon or tool. */
    {"OMPI_MCA_reachable", "^netlink"},
    {"OMPI_MCA_regx", "^naive,reverse"},
    {"OMPI_MCA_state", "^orted,tool"},
    {"OMPI_MCA_errmgr", "^default_orted,default_tool"},
    {"OMPI_MCA_iof", "^orted,tool"},
    {NULL, NULL},
};

static const cairn_openmpi version_4 = {
    .launcher_option = "--mca",
    .launcher_prefix = "OMPI_MCA_",
    .oversubscribe = {"--oversubscribe"},
    .recovery = {"--mca", "orte_enable_recovery", "1"},
    .recovery_keyword = "orte_enable_recovery",
    .end_reports = "state_base_verbose",
    .end_reports_level = "1",
    .shared_memory_directory = "btl_vader_backing_directory",
    .session_directory = "orte_tmpdir_base",
    .default_hostfile = "orte_default_hostfile",
    .binding_policy = "hwloc_base_binding_policy",
    .kill_timeout = "odls_base_sigkill_timeout",
    .launch_agent = "orte_launch_agent",
    .remote_shell = "plm_rsh_agent",
    .no_tree = "plm_rsh_no_tree_spawn",
    .tree_width = "routed_radix",
    .shells_at_once = "plm_rsh_num_concurrent",
    .bind_to_core = "core:overload-allowed,if-supported",
    .local_btl = "self,vader,tcp",
    .local_plm = "isolated",
    .minimal = minimal_4,
    .daemon = "orted",
};

static const cairn_openmpi version_5 = {
    .launcher_option = "--prtemca",
    .launcher_prefix = "PRTE_MCA_",
    /* Without "slot" the first host gets all ranks. */
    .oversubscribe = {"--map-by", "slot:OVERSUBSCRIBE"},
    /* Otherwise 5.0.7 holds back an incomplete line, and may print it on the other stream. */
    .raw_output = {"--output", ":RAW"},
    /* With --enable-recovery alone, a nonzero exit status of one of two ranks ends both. */
    .recovery = {"--runtime-options", "recoverable,error-nonzero-status=0"},
    .recovery_keyword = "runtime-options",
    /* Only the daemon of a rank's own host reports how the rank ends. */
    .attach_daemons = "--leave-session-attached",
    .ulfm = "mpi_ft_enable",
    .end_reports = "odls_base_verbose",
    .end_reports_level = "5",
    .shared_memory_directory = "btl_sm_backing_directory",
    .session_directory = "prte_tmpdir_base",
    .default_hostfile = "prte_default_hostfile",
    .binding_policy = "hwloc_default_binding_policy",
    .launch_agent = "prte_launch_agent",
    .remote_shell = "plm_ssh_agent",
    .no_tree = "plm_ssh_no_tree_spawn",
    .tree_width = "rml_base_radix",
    .shells_at_once = "plm_ssh_num_concurrent",
    .bind_to_core = "core:overload-allowed:if-supported",
    .local_btl = "self,sm",
    .daemon = "prted",
};

const cairn_openmpi *cairn_openmpi_of_major(unsigned major)
{
    return major >= 5 ? &version_5 : &version_4;
}

/* "mpirun (Open MPI) 4.1.4" */
const cairn_openmpi *cairn_openmpi_of_version(const char *text)
{
    const char *at = strstr(text, "(Open MPI) ");
    uint32_t major;

    if (at == NULL || !cairn_take_text(&at, "(Open MPI) ") || !cairn_take_u32(&at, &major) || *at != '.') {
        return NULL;
    }
    return cairn_openmpi_of_major(major);
}
