/* sbcast writes through Slurm's daemons, where no journal sees it, so its files would be missing
 * after a resume. Its stand-in copies the source into the step's directory instead, and asks for a
 * step of srun that copies it from there to each host. */
#include "transparent/standin/standin.h"

#include "foundation/base/fail.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/sums.h"
#include "transparent/image/host/copies.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <sys/stat.h>
#include <unistd.h>

/* Its arguments are the copy, the destination, and whether to replace that. */
#define COPY_COMMAND                                                                                                   \
    "[ \"$3\" = force ] || [ ! -e \"$2\" ] || { echo \"sbcast: error: $2: File exists\" >&2; exit 1; }; "              \
    "exec cp -f --preserve=%s \"$1\" \"$2\""

enum { OPTION_EXCLUDE = 256, OPTION_SEND_LIBS };

static cairn_status read_options(broadcast *b, int argc, char **argv, cairn_error *error)
{
    static const struct option options[] = {{"compress", optional_argument, NULL, 'C'},
                                            {"exclude", required_argument, NULL, OPTION_EXCLUDE},
                                            {"fanout", required_argument, NULL, 'F'},
                                            {"force", no_argument, NULL, 'f'},
                                            {"jobid", required_argument, NULL, 'j'},
                                            {"preserve", no_argument, NULL, 'p'},
                                            {"send-libs", optional_argument, NULL, OPTION_SEND_LIBS},
                                            {"size", required_argument, NULL, 's'},
                                            {"timeout", required_argument, NULL, 't'},
                                            {"treewidth", required_argument, NULL, 'F'},
                                            {"verbose", no_argument, NULL, 'v'},
                                            {0}};
    const char *job = getenv("SLURM_JOB_ID");

    b->replaces = getenv("SBCAST_FORCE") != NULL;
    b->keeps_times = getenv("SBCAST_PRESERVE") != NULL;
    for (int option; (option = getopt_long(argc, argv, "C::F:fj:ps:t:v", options, NULL)) != -1;) {
        if (option == '?' || (option == OPTION_SEND_LIBS && (optarg == NULL || optarg[0] != 'n')) ||
            (option == 'j' && (job == NULL || strcmp(optarg, job) != 0))) {
            return cairn_fail(error, CAIRN_E_INVALID, "the option %s is not supported under Cairn",
                              option == '?'   ? argv[optind - 1]
                              : option == 'j' ? "--jobid"
                                              : "--send-libs");
        }
        b->replaces |= option == 'f';
        b->keeps_times |= option == 'p';
    }
    return argc - optind == 2 ? CAIRN_OK : cairn_fail(error, CAIRN_E_INVALID, "it needs a source and a destination");
}

cairn_status broadcast_begin(broadcast *b, const cairn_step_request *request, int argc, char **argv, cairn_error *error)
{
    struct stat about;

    b->source = -1;
    b->is_on = strcmp(cairn_path_base(request->launcher), "sbcast") == 0;
    cairn_status status = b->is_on ? read_options(b, argc, argv, error) : CAIRN_OK;

    if (!b->is_on || status != CAIRN_OK) {
        return status;
    }
    status = cairn_path_absolute(b->destination, argv[optind + 1], error);
    if (status == CAIRN_OK && b->destination[strlen(b->destination) - 1] == '/') {
        status = cairn_path_format(b->destination, error, "%s%s", b->destination, cairn_path_base(argv[optind]));
    }
    b->source = open(argv[optind], O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (b->source < 0 || fstat(b->source, &about) != 0) {
        return cairn_fail_errno(error, errno, argv[optind], "open");
    }
    return S_ISREG(about.st_mode) ? status : cairn_fail(error, CAIRN_E_INVALID, "%s is no regular file", argv[optind]);
}

static cairn_status copy_source(const broadcast *b, const char *path, cairn_error *error)
{
    struct stat about;

    (void)cairn_sums_remove(path, NULL);
    (void)unlink(path); /* from before a rollback; it may be read-only */
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    const bool is_copied = fd >= 0 && fstat(b->source, &about) == 0 && cairn_copy_contents(b->source, fd) &&
                           fchmod(fd, (about.st_mode & ACCESSPERMS) | S_IRUSR) == 0 &&
                           futimens(fd, (const struct timespec[]){about.st_atim, about.st_mtim}) == 0;
    const int failure = is_copied ? cairn_sync_descriptor(fd) : errno;

    cairn_close(&fd);
    return failure == 0 ? CAIRN_OK : cairn_fail_errno(error, failure, path, "write");
}

void broadcast_prepare(const broadcast *b, section *s, cairn_step_request *request)
{
    static const char *const fixed[] = {"srun",      "--ntasks-per-node=1", "--cpus-per-task=1", "--overlap",
                                        "--chdir=/", "--input=none",        "--export=ALL",      NULL};
    const char *hosts = getenv("SLURM_JOB_NUM_NODES") != NULL ? getenv("SLURM_JOB_NUM_NODES") : "1";
    cairn_strings *arguments = &request->arguments;
    char copy[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    if (!b->is_on || copy_source(b, section_path(s, RUNDIR_STEP_BROADCAST, copy), &s->error) != CAIRN_OK) {
        return;
    }
    cairn_sums_complete(copy);
    (void)cairn_path_format(path, NULL, "%s/srun", cairn_path_parent(path, request->launcher));
    free(request->launcher);
    request->launcher = strdup(path);
    cairn_strings_free(arguments);
    for (size_t i = 0; fixed[i] != NULL; i++) {
        cairn_strings_add(arguments, "%s", fixed[i]);
    }
    cairn_strings_add(arguments, "--nodes=%s", hosts);
    cairn_strings_add(arguments, "--ntasks=%s", hosts);
    cairn_strings_add(arguments, "/bin/sh");
    cairn_strings_add(arguments, "-c");
    cairn_strings_add(arguments, COPY_COMMAND, b->keeps_times ? "mode,timestamps" : "mode");
    cairn_strings_add(arguments, "sbcast");
    cairn_strings_add(arguments, "%s", copy);
    cairn_strings_add(arguments, "%s", b->destination);
    cairn_strings_add(arguments, "%s", b->replaces ? "force" : "keep");
    if (request->launcher == NULL || arguments->has_failed) {
        (void)cairn_fail(&s->error, CAIRN_E_NOMEM, "out of memory");
    }
}

void broadcast_end(const broadcast *b, uint64_t number)
{
    char path[CAIRN_PATH_BYTES];
    section s;

    if (b->is_on) {
        section_begin(&s, number);
        (void)cairn_sums_remove(section_path(&s, RUNDIR_STEP_BROADCAST, path), NULL);
        (void)unlink(path);
        section_end(&s);
    }
}
