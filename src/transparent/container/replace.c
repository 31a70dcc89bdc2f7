/* Takes the place of a runtime in the tree, and becomes the container's command. So the command has
 * the caller's descriptors, limits and parent. What cannot be saved runs as it is. */
#include "transparent/container/parts.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/os/notify.h"
#include "foundation/os/path.h"
#include "transparent/image/agent/agent.h"
#include "transparent/image/guards.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define STATUS_NOT_EXECUTABLE 126 /* as in a shell */
#define PRELOAD               "LD_PRELOAD="
#define UNPACK                "APPTAINER_UNSQUASH=1"
#define UCX_MONITOR           "UCX_VFS_ENABLE" /* the companion turns it off, since no image can hold it */

static int fail(const char *what, const char *path)
{
    cairn_notify(CAIRN_ERROR, "%s %s: %s", what, path, strerror(errno));
    return STATUS_NOT_EXECUTABLE;
}

/* Appends a variable that is a list, without the items for which `drops` holds. If none is left,
 * the variable is dropped unless `stays`. */
static void add_filtered(cairn_strings *variables, const char *variable, const char *separators,
                         bool (*drops)(const char *item), bool stays)
{
    const size_t start = strcspn(variable, "=") + 1;
    char item[CAIRN_PATH_BYTES];
    cairn_pack text = {0};

    cairn_pack_bytes(&text, variable, start);
    for (const char *at = variable + start; *(at += strspn(at, separators)) != '\0'; at += strcspn(at, separators)) {
        (void)cairn_path_format(item, NULL, "%.*s", (int)strcspn(at, separators), at);
        if (!drops(item)) {
            cairn_pack_printf(&text, "%.*s%s", text.bytes > start, separators, item);
        }
    }
    if (stays || text.bytes > start) {
        cairn_strings_take(variables, &text);
    } else {
        free(text.data);
    }
}

static bool is_own_library(const char *path)
{
    return cairn_starts_with(cairn_path_base(path), "libcairn-");
}

static bool is_tools(const char *path)
{
    return strcmp(path, cairn_agent_tools()) == 0;
}

/* Appends the environment that the runtime would have had without Cairn's libraries. */
static void add_own_environment(cairn_strings *variables)
{
    for (char **at = environ; *at != NULL; at++) {
        if (cairn_starts_with(*at, PRELOAD)) {
            add_filtered(variables, *at, ": ", is_own_library, false);
        } else {
            cairn_strings_add(variables, "%s", *at);
        }
    }
}

/* ---------------------------------------------------------------- what is not saved */

static void warn(const char *executable, const char *cause)
{
    char text[500];
    const int length = snprintf(text, sizeof text, "a call of %.40s runs without snapshots: %.400s",
                                cairn_path_base(executable), cause);

    cairn_agent_defer();
    int connection = cairn_agent_connect_for_container();

    (void)send(connection, text, (size_t)length, MSG_NOSIGNAL);
    cairn_close(&connection);
    cairn_agent_allow();
}

static int run_as_it_is(const char *executable, const cairn_container_call *call, char **argv)
{
    static cairn_strings words;
    static cairn_strings variables;

    cairn_container_add_unsaved(&words, call, argv);
    add_own_environment(&variables);
    /* The journal examines a file while the caller waits, and a FUSE server under its filter would
     * wait for the journal in turn. So the image is unpacked. */
    if (call->subcommand > 0 && geteuid() != 0) {
        cairn_strings_add(&variables, UNPACK);
    }
    /* A launcher gives its ranks a real MPI, which the guards of a rank would stop. */
    for (size_t i = 0; !cairn_container_is_known(executable) && i < CAIRN_COUNT_OF(cairn_bypass_guards); i++) {
        const char *const found = cairn_strings_find(&variables, cairn_bypass_guards[i]);

        if (found != NULL && strcmp(found, cairn_bypass_guards[i]) == 0) {
            cairn_strings_remove(&variables, cairn_bypass_guards[i]);
        }
    }
    errno = ENOMEM;
    if (!words.has_failed && !variables.has_failed) {
        cairn_agent_exec_unsaved(executable, words.items, variables.items);
    }
    return fail("cannot execute", executable);
}

/* ---------------------------------------------------------------- what is saved */

static void pack_recipe(cairn_pack *recipe, const char *executable, const cairn_container_call *call, char **argv)
{
    char workdir[CAIRN_PATH_BYTES];
    cairn_strings variables = {0};

    add_own_environment(&variables);
    if (call->needs_unpacking && geteuid() != 0 && cairn_strings_find(&variables, UNPACK) == NULL) {
        cairn_strings_add(&variables, UNPACK);
    }
    cairn_pack_printf(recipe, "%s%c%s%c%zu%c", getcwd(workdir, sizeof workdir) != NULL ? workdir : "", 0, executable, 0,
                      call->prefix, 0);
    for (size_t i = 0; i < call->prefix; i++) {
        cairn_pack_bytes(recipe, argv[i], strlen(argv[i]) + 1);
    }
    for (size_t i = 0; i < variables.count; i++) {
        cairn_pack_bytes(recipe, variables.items[i], strlen(variables.items[i]) + 1);
    }
    recipe->failed |= variables.has_failed;
    cairn_strings_free(&variables);
}

typedef struct container {
    cairn_strings report, errors; /* CAIRN_REQUEST_OUTPUT and CAIRN_REQUEST_ERRORS */
} container;

/* An application has a runscript of its own, which only the runtime can find. */
static bool runs_application(const cairn_container_call *call, const cairn_strings *report)
{
    const char *const name = cairn_strings_find(report, "SCIF_APPNAME");

    return call->program != NULL && name != NULL;
}

static cairn_status join(const cairn_container_request *request, const cairn_container_call *call, container *joined,
                         cairn_error *error)
{
    cairn_container_read_strings(request->files[CAIRN_REQUEST_OUTPUT], &joined->report);
    cairn_container_read_strings(request->files[CAIRN_REQUEST_ERRORS], &joined->errors);
    if (joined->report.has_failed || joined->report.count < CAIRN_REPORT_VARIABLES) {
        return cairn_fail(error, CAIRN_E_STATE, "the holder's report cannot be read");
    }
    if (runs_application(call, &joined->report)) {
        return cairn_fail(error, CAIRN_E_STATE, "it runs an application of the image; use exec with --app");
    }
    const long result = cairn_holder_join(request->mounts, request->users);

    return result >= 0 ? CAIRN_OK : cairn_fail_errno(error, (int)-result, "the container", "enter");
}

/* No snapshot has this process while it waits, since the runtime is in none. */
static cairn_status enter(const char *executable, const cairn_container_call *call, char **argv, container *joined,
                          cairn_error *error)
{
    cairn_container_request request = CAIRN_CONTAINER_REQUEST_NONE;
    const char *const program = call->program != NULL ? call->program : argv[call->command];
    cairn_pack recipe = {0};

    pack_recipe(&recipe, executable, call, argv);
    cairn_agent_defer();
    cairn_agent_note_guest_start(true);
    request.connection = cairn_pack_ok(&recipe) ? cairn_agent_connect_for_container() : -1;
    cairn_status status = cairn_container_ask(&request, recipe.data, recipe.bytes, program, error);

    status = status == CAIRN_OK ? join(&request, call, joined, error) : status;
    cairn_container_request_close(&request);
    cairn_agent_note_guest_start(false);
    cairn_agent_allow();
    free(recipe.data);
    return status;
}

/* The holder was started by `exec`, and with one more bind. */
static void add_variable(cairn_strings *variables, const char *variable, const char *subcommand)
{
    const char *name = variable;
    const bool is_of_runtime = cairn_take_text(&name, "APPTAINER_") || cairn_take_text(&name, "SINGULARITY_");

    if (is_of_runtime && cairn_starts_with(name, "BIND=")) {
        add_filtered(variables, variable, ",", is_tools, true);
    } else if (is_of_runtime && subcommand != NULL && strcmp(name, "COMMAND=exec") == 0) {
        cairn_strings_add(variables, "%.*sCOMMAND=%s", (int)(name - variable), variable, subcommand);
    } else {
        cairn_strings_add(variables, "%s", variable);
    }
}

/* As in the runtimes, a text without an interpreter line is a shell's. Returns with errno set. */
static void execute(const char *program, char *const *words)
{
    static cairn_strings of_shell;

    (void)cairn_exec(program, words, NULL);
    if (errno != ENOEXEC) {
        return;
    }
    cairn_strings_add(&of_shell, "/bin/sh");
    cairn_strings_add(&of_shell, "%s", program);
    for (words++; *words != NULL; words++) {
        cairn_strings_add(&of_shell, "%s", *words);
    }
    if (!of_shell.has_failed) {
        (void)cairn_exec(of_shell.items[0], of_shell.items, NULL);
    }
}

/* The agent adds Cairn's libraries to the environment. */
static int run_command(const cairn_container_call *call, char **argv, const container *joined)
{
    static cairn_strings variables;
    static cairn_strings words;
    char *const *const report = joined->report.items;
    const char *const monitor = getenv(UCX_MONITOR);

    (void)cairn_write_all(STDOUT_FILENO, report[CAIRN_REPORT_OUTPUT], strlen(report[CAIRN_REPORT_OUTPUT]));
    if (joined->errors.count > 0) {
        (void)cairn_write_all(STDERR_FILENO, joined->errors.items[0], strlen(joined->errors.items[0]));
    }
    for (size_t i = CAIRN_REPORT_VARIABLES; i < joined->report.count; i++) {
        add_variable(&variables, report[i], call->subcommand > 0 ? argv[call->subcommand] : NULL);
    }
    if (monitor != NULL && cairn_strings_find(&variables, UCX_MONITOR) == NULL) {
        cairn_strings_add(&variables, UCX_MONITOR "=%s", monitor);
    }
    if (call->program != NULL) {
        cairn_strings_add(&words, "%s", report[CAIRN_REPORT_PROGRAM]);
    }
    for (char **at = argv + call->command; *at != NULL; at++) {
        cairn_strings_add(&words, "%s", *at);
    }
    (void)umask((mode_t)cairn_leading_u64(report[CAIRN_REPORT_UMASK], 0));
    (void)prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    if (chdir(report[CAIRN_REPORT_WORKDIR]) != 0) {
        return fail("cannot enter", report[CAIRN_REPORT_WORKDIR]);
    }
    if (call->needs_init && !init_start()) {
        return fail("cannot start", CAIRN_INIT_NAME);
    }
    errno = ENOMEM;
    if (!words.has_failed && !variables.has_failed) {
        environ = variables.items;
        execute(report[CAIRN_REPORT_PROGRAM], words.items);
    }
    return fail("cannot execute", report[CAIRN_REPORT_PROGRAM]);
}

/* The image is an input of the run, which a resume checks like any file that has been read. */
static void note_image(const char *image)
{
    int fd = image != NULL ? open(image, O_RDONLY | O_CLOEXEC | O_NONBLOCK) : -1;

    cairn_close(&fd);
}

int replace_main(const char *executable, char **argv)
{
    static container joined;
    cairn_container_call call = {.verdict = CAIRN_CALL_IS_UNSAVED, .obstacle = "it is within a container"};
    cairn_error error;

    if (cairn_holder_at("/proc/self/ns/mnt") == 0 && cairn_container_is_known(executable)) {
        call = cairn_container_parse(executable, argv);
    }
    if (call.verdict == CAIRN_CALL_IS_HELD) {
        note_image(call.image);
        if (enter(executable, &call, argv, &joined, &error) == CAIRN_OK) {
            return run_command(&call, argv, &joined);
        }
        char cause[sizeof error.text + 100];

        (void)snprintf(cause, sizeof cause, "Cairn's helper cannot run in the container (%s)", error.text);
        warn(executable, cause);
    } else if (call.verdict == CAIRN_CALL_IS_UNSAVED) {
        warn(executable, call.obstacle);
    }
    return run_as_it_is(executable, &call, argv);
}
