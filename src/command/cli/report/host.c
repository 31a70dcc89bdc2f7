/* The host on which the report is made. That may be a login node; RUNDIR_SITE describes the host on
 * which the run was last started. */
#include "command/cli/report/report.h"

#include "command/site/local.h"
#include "command/supervisor/launcher/carrier.h"
#include "command/supervisor/launcher/program.h"
#include "foundation/base/array.h"
#include "foundation/base/build.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/host/features.h"
#include "foundation/os/proc.h"

#include <cairn/version.h>
#include <inttypes.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define VERSION_SECONDS 10

static void print_distribution(report_document *document)
{
    static const char key[] = "PRETTY_NAME=";
    char text[2048];

    (void)cairn_file_read_start("/etc/os-release", text, sizeof text);
    const char *const found = strstr(text, key);

    if (found != NULL) {
        REPORT_PRINT(document, "system: %.*s\n", (int)strcspn(found + strlen(key), "\n"), found + strlen(key));
    }
}

/* Slurm is not asked for its version, since even that may contact its controller. */
static void print_mpi_version(report_document *document)
{
    char path[CAIRN_PATH_BYTES];

    if (cairn_find_in_path("mpirun", path)) {
        REPORT_PRINT(document, "%s --version:\n", path);
        report_print_output(document, path, CAIRN_ARGV("mpirun", "--version"), VERSION_SECONDS);
    }
}

static void print_probes(report_document *document, const char *dir)
{
    json_t *const results = json_array();
    struct statvfs space;

    report_print_members(document,
                         json_pack("{s:o, s:o}", "features", cairn_probe_describe_features(cairn_features_lacking()),
                                   "mount of DIR", cairn_probe_describe_mount(dir)));
    (void)cairn_probe_try_memory(results, 0);
    (void)cairn_probe_try_space(results, dir, 0);
    for (size_t i = 0; i < json_array_size(results); i++) {
        const json_t *const result = json_array_get(results, i);

        REPORT_PRINT(document, "%s: %s\n", cairn_probe_text(result, "topic"), cairn_probe_text(result, "text"));
    }
    json_decref(results);
    if (statvfs(dir, &space) == 0) {
        REPORT_PRINT(document, "free in DIR: %" PRIu64 " of %" PRIu64 " bytes, %" PRIu64 " of %" PRIu64 " inodes\n",
                     (uint64_t)space.f_bavail * space.f_frsize, (uint64_t)space.f_blocks * space.f_frsize,
                     (uint64_t)space.f_favail, (uint64_t)space.f_files);
    }
}

void report_add_host(report_document *document, const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    char host[CAIRN_HOST_NAME_BYTES];
    char *const limits = cairn_proc_read(getpid(), "limits", NULL);

    REPORT_PRINT(document, "cairn %s (commit %s), %s\nbuilt with: %s%s\n", cairn_version(), cairn_source_commit,
                 cairn_proc_program(0, path) ? path : "?", cairn_carrier.family,
                 cairn_carrier.prefix != NULL ? ", which comes with Cairn's archive" : "");
    print_mpi_version(document);
    report_end_section(document, "versions", REPORT_KIB(4));

    REPORT_PRINT(document, "host: %s\nprocessors: %" PRIu32 "\nuser id: %u\n", cairn_host_name(host),
                 cairn_host_threads(), (unsigned)getuid());
    print_distribution(document);
    report_print_members(document, cairn_probe_describe_host());
    print_probes(document, dir);
    report_end_section(document, "system and file system", REPORT_KIB(8));

    REPORT_PRINT(document, "%s", limits != NULL ? limits : "");
    report_end_section(document, "limits", REPORT_KIB(4));
    free(limits);
}
