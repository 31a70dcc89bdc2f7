/* cairn lab partition: its clients. Each repeats one `cairn kv` command on its side. */
#include "cli/lab/lab.h"

#include "base/parse.h"
#include "base/text.h"
#include "os/durable.h"
#include "os/file.h"
#include "os/shell.h"

#include <unistd.h>

#define PAUSE_SECONDS 0.15
#define WORDS_MAX     20 /* of a command */

static pid_t clients[LAB_TABLES * LAB_SIDES * LAB_WHATS + LAB_SIDES];
static unsigned client_count;

const char *const lab_names[LAB_TABLES] = {"lab-eager-primary", "lab-lazy-primary", "lab-eager-any", "lab-lazy-any",
                                           NULL};
const char *const lab_titles[LAB_TABLES] = {"eager, primary", "lazy, primary", "eager, any", "lazy, any",
                                            "store of the job"};

/* --- one command ---------------------------------------------------------------------------------- */

int lab_kv(const lab_plan *plan, unsigned side, char **output, const char *const *arguments)
{
    char dir[CAIRN_PATH_BYTES];
    const bool is_local = plan->via_count == 0;
    const char *words[WORDS_MAX] = {plan->self, "kv", "--dir",
                                    is_local && side != LAB_ALL ? lab_side_dir(dir, plan, side) : plan->dir};
    cairn_pack line = {0};

    for (size_t i = 0; arguments[i] != NULL; i++) {
        words[4 + i] = arguments[i];
    }
    if (is_local) {
        return cairn_child_run(&(cairn_child){.argv = words}, true, 0, output, NULL);
    }
    cairn_pack_printf(&line, "%s cairn", plan->via[side == LAB_ALL ? 0 : side]);
    for (size_t i = 1; words[i] != NULL; i++) {
        char quoted[4 * CAIRN_PATH_BYTES];

        (void)cairn_shell_quote(quoted, sizeof quoted, words[i]);
        cairn_pack_printf(&line, " %s", quoted);
    }
    const char *command = cairn_pack_string(&line);
    const cairn_child shell = {.argv = CAIRN_ARGV("/bin/sh", "-c", command != NULL ? command : "exit 127")};
    const int status = cairn_child_run(&shell, true, 0, output, NULL);

    free(line.data);
    return status;
}

/* --- what clients do ------------------------------------------------------------------------------ */

static void session_file(const lab_plan *plan, unsigned table, unsigned side, char path[CAIRN_PATH_BYTES])
{
    (void)cairn_path_format(path, NULL, "%s/session-%u-%u", plan->scratch, table, side);
}

/* The clients of all sides have seen the first write, and from then on what their side shows them. */
static void share_session(const lab_plan *plan, unsigned table)
{
    char path[CAIRN_PATH_BYTES], text[4096];

    session_file(plan, table, 0, path);
    const ssize_t bytes = cairn_file_read_start(path, text, sizeof text);

    for (unsigned side = 1; side < plan->sides && bytes > 0; side++) {
        session_file(plan, table, side, path);
        (void)cairn_replace_file(path, text, (size_t)bytes, NULL);
    }
}

bool lab_prepare(lab_plan *plan)
{
    static const char *const modes[LAB_STORE][2] = {
        {"--eager", "--primary"}, {"--lazy", "--primary"}, {"--eager", "--any"}, {"--lazy", "--any"}};
    char session[CAIRN_PATH_BYTES];
    char *output = NULL;

    for (unsigned i = 0; i < LAB_TABLES; i++) {
        int status = 0;

        session_file(plan, i, 0, session);
        if (i != LAB_STORE) {
            status = lab_kv(plan, 0, &output, CAIRN_ARGV("table", "create", lab_names[i], modes[i][0], modes[i][1]));
        }
        if (status == 0) {
            free(output);
            output = NULL;
            status = i == LAB_STORE
                         ? lab_kv(plan, 0, &output, CAIRN_ARGV("put", "lab/seed", "1"))
                         : lab_kv(plan, 0, &output,
                                  CAIRN_ARGV("--table", lab_names[i], "--session", session, "put", "seed", "1"));
        }
        plan->absent[i] = status != 0 && output != NULL && strstr(output, "this version has no tables") != NULL;
        if (status != 0) {
            fprintf(stderr, "cairn: lab: %s: %s%s", lab_titles[i], plan->absent[i] ? "left out: " : "",
                    output == NULL ? "cannot run cairn kv\n" : output);
        }
        if (status != 0 && !plan->absent[i]) {
            free(output);
            return false;
        }
        free(output);
        output = NULL;
        share_session(plan, i);
    }
    return true;
}

void lab_clean(const lab_plan *plan)
{
    char *keys = NULL, *rest = NULL;

    for (unsigned i = 0; i < LAB_STORE; i++) {
        (void)lab_kv(plan, 0, NULL, CAIRN_ARGV("table", "drop", lab_names[i]));
    }
    (void)lab_kv(plan, 0, &keys, CAIRN_ARGV("list", "lab/"));
    for (char *key = keys == NULL ? NULL : strtok_r(keys, "\n", &rest); key != NULL;
         key = strtok_r(NULL, "\n", &rest)) {
        key[strcspn(key, "\t")] = '\0';
        (void)lab_kv(plan, 0, NULL, CAIRN_ARGV("del", key));
    }
    free(keys);
}

static int request(const lab_plan *plan, unsigned table, unsigned side, lab_what what, uint32_t number, char **output)
{
    static const char *const levels[LAB_WHATS] = {
        [LAB_STRONG] = "strong", [LAB_SESSION] = "session", [LAB_WEAK] = "weak"};
    char key[40], session[CAIRN_PATH_BYTES];

    session_file(plan, table, side, session);
    (void)snprintf(key, sizeof key, "%s%u-%u", table == LAB_STORE ? "lab/" : "", side, number);
    if (table == LAB_STORE) {
        return what == LAB_WRITE ? lab_kv(plan, side, output, CAIRN_ARGV("--timeout", "1", "put", key, "1"))
                                 : lab_kv(plan, side, output, CAIRN_ARGV("--timeout", "1", "get", "lab/seed"));
    }
    if (what == LAB_WRITE) {
        return lab_kv(plan, side, output,
                      CAIRN_ARGV("--timeout", "1", "--table", lab_names[table], "put",
                                 table == LAB_MERGED && number == 0 ? "both" : key, key));
    }
    return lab_kv(plan, side, output,
                  CAIRN_ARGV("--timeout", "1", "--table", lab_names[table], "get", "seed", "--level", levels[what],
                             what == LAB_SESSION ? "--session" : NULL, session));
}

static void note(lab_cell *cell, bool done, double at)
{
    uint32_t *count = done ? &cell->done : &cell->refused;

    if ((*count)++ == 0) {
        *(done ? &cell->first_done : &cell->first_refused) = at;
    }
    *(done ? &cell->last_done : &cell->last_refused) = at;
}

static void repeat_requests(const lab_plan *plan, lab_result *result, unsigned table, unsigned side, lab_what what)
{
    lab_cell *cell = &result->cells[table][side][what];

    for (uint32_t i = 0; !atomic_load(&result->stop) && i < LAB_WRITES; i++) {
        char *output = NULL;
        int status = request(plan, table, side, what, i, &output);
        const char *old = output == NULL ? NULL : strstr(output, "this may be ");
        double age = old == NULL ? 0.0 : cairn_leading_real(old + strlen("this may be "), 0.0);

        if (!atomic_load(&result->stop)) { /* what was answered after the healing says nothing of the cut */
            note(cell, status == 0, cairn_monotonic() - result->cut_at);
            cell->age = age > cell->age ? age : cell->age;
        }
        cell->acknowledged[i] = what == LAB_WRITE && status == 0;
        free(output);
        cairn_sleep(PAUSE_SECONDS);
    }
}

static bool began(pid_t child)
{
    if (child < 0) {
        perror("cairn: lab: fork");
        return false;
    }
    clients[client_count++] = child;
    return true;
}

bool lab_start_clients(const lab_plan *plan, lab_result *result)
{
    for (unsigned side = 0; side < plan->sides && plan->keys > 0; side++) {
        const pid_t child = cairn_fork(SIGKILL);

        if (child == 0) {
            lab_write_keys(plan, result, side);
            _exit(0);
        }
        if (!began(child)) {
            return false;
        }
    }
    for (unsigned table = 0; table < LAB_TABLES; table++) {
        for (unsigned side = 0; side < plan->sides; side++) {
            for (lab_what what = LAB_WRITE; what < LAB_WHATS; what++) {
                pid_t child;

                if (plan->absent[table] || (table == LAB_STORE && what > LAB_STRONG)) {
                    continue; /* the store has no levels */
                }
                child = cairn_fork(SIGKILL);
                if (child == 0) {
                    repeat_requests(plan, result, table, side, what);
                    _exit(0);
                }
                if (!began(child)) {
                    return false;
                }
            }
        }
    }
    return true;
}

void lab_wait_for_clients(void)
{
    while (client_count > 0) {
        (void)cairn_child_wait(clients[--client_count]);
    }
}
