/* cairn lab partition: the clients. Each repeats one `cairn kv` command on its side, which may be
 * another host. */
#include "extras/tables/cli/lab/lab.h"

#include "extras/tables/client/connection.h"
#include "extras/tables/client/core/table.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/shell.h"

#include <math.h>
#include <unistd.h>

#define PAUSE_SECONDS 0.15
#define POLL_SECONDS  0.4 /* between checks of result->stop, with --keys */
#define AT_ONCE       64  /* writes of --keys */
#define WORDS_MAX     20  /* of a command */
#define AGE_PREFIX    "this may be "

const char *const lab_names[] = {"lab-eager-primary", "lab-lazy-primary", "lab-eager-any", "lab-lazy-any"};
const char *const lab_titles[] = {"eager, primary", "lazy, primary", "eager, any", "lazy, any", "store of the job"};
const char *const lab_kinds[] = {"write", "strong", "session", "weak"};

static pid_t clients[LAB_SIDES * (LAB_TABLES * LAB_KINDS + 1)];
static unsigned client_count;

const char *lab_side_dir(char path[CAIRN_PATH_BYTES], const lab_plan *plan, unsigned side)
{
    (void)cairn_path_format(path, NULL, "%s/side-%u", plan->scratch, side);
    return path;
}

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
    if (output != NULL) {
        free(*output);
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

const char *lab_key(char key[32], unsigned table, unsigned side, uint32_t number)
{
    (void)snprintf(key, 32, "%s%u-%u", table == LAB_STORE ? "lab/" : "", side, number);
    return key;
}

/* --- The tables --- */

static const char *session_file(char path[CAIRN_PATH_BYTES], const lab_plan *plan, unsigned table, unsigned side)
{
    (void)cairn_path_format(path, NULL, "%s/session-%u-%u", plan->scratch, table, side);
    return path;
}

/* The sessions of all sides have seen the first write, and from then on what their side shows them. */
static int create_table(const lab_plan *plan, unsigned table, char **output)
{
    const char *timing = table == LAB_EAGER_PRIMARY || table == LAB_EAGER_ANY ? "--eager" : "--lazy";
    const char *writers = table <= LAB_LAZY_PRIMARY ? "--primary" : "--any";
    char path[CAIRN_PATH_BYTES], token[4096];
    int status = lab_kv(plan, 0, output, CAIRN_ARGV("table", "create", lab_names[table], timing, writers));

    (void)session_file(path, plan, table, 0);
    if (status == 0) {
        status =
            lab_kv(plan, 0, output, CAIRN_ARGV("--table", lab_names[table], "--session", path, "put", "seed", "1"));
    }
    const ssize_t bytes = cairn_file_read_start(path, token, sizeof token);

    for (unsigned side = 1; side < plan->sides && bytes > 0; side++) {
        (void)cairn_replace_file(session_file(path, plan, table, side), token, (size_t)bytes, NULL);
    }
    return status;
}

bool lab_prepare(const lab_plan *plan)
{
    char *output = NULL;
    int status = 0;

    for (unsigned table = 0; table < LAB_TABLES && status == 0; table++) {
        status = table == LAB_STORE ? lab_kv(plan, 0, &output, CAIRN_ARGV("put", "lab/seed", "1"))
                                    : create_table(plan, table, &output);
        if (status != 0) {
            fprintf(stderr, "cairn: lab: %s: %s", lab_titles[table], output == NULL ? "cannot run cairn kv\n" : output);
        }
    }
    free(output);
    return status == 0;
}

void lab_clean(const lab_plan *plan)
{
    char *keys = NULL, *rest = NULL;

    for (unsigned table = 0; table < LAB_STORE; table++) {
        (void)lab_kv(plan, 0, NULL, CAIRN_ARGV("table", "drop", lab_names[table]));
    }
    if (lab_kv(plan, 0, &keys, CAIRN_ARGV("list", "lab/")) == 0) {
        for (char *key = strtok_r(keys, "\n", &rest); key != NULL; key = strtok_r(NULL, "\n", &rest)) {
            key[strcspn(key, "\t")] = '\0';
            (void)lab_kv(plan, 0, NULL, CAIRN_ARGV("del", key));
        }
    }
    free(keys);
}

/* --- One request at a time --- */

static int request(const lab_plan *plan, unsigned table, unsigned side, unsigned kind, uint32_t number, char **output)
{
    char key[32], session[CAIRN_PATH_BYTES];

    (void)lab_key(key, table, side, number);
    if (table == LAB_STORE) {
        return kind == LAB_WRITE ? lab_kv(plan, side, output, CAIRN_ARGV("--timeout", "1", "put", key, "1"))
                                 : lab_kv(plan, side, output, CAIRN_ARGV("--timeout", "1", "get", "lab/seed"));
    }
    if (kind == LAB_WRITE) {
        return lab_kv(plan, side, output,
                      CAIRN_ARGV("--timeout", "1", "--table", lab_names[table], "put",
                                 table == LAB_LAZY_ANY && number == 0 ? "both" : key, key));
    }
    return lab_kv(plan, side, output,
                  CAIRN_ARGV("--timeout", "1", "--table", lab_names[table], "get", "seed", "--level", lab_kinds[kind],
                             kind == LAB_SESSION ? "--session" : NULL, session_file(session, plan, table, side)));
}

static void count_request(lab_cell *cell, bool done, double at)
{
    if (done) {
        cell->first_done = cell->done++ == 0 ? at : cell->first_done;
        cell->last_done = at;
    } else {
        cell->first_refused = cell->refused++ == 0 ? at : cell->first_refused;
        cell->last_refused = at;
    }
}

static void repeat_requests(const lab_plan *plan, lab_result *result, unsigned table, unsigned side, unsigned kind)
{
    lab_cell *cell = &result->cells[table][side][kind];
    char *output = NULL;

    for (uint32_t i = 0; !atomic_load(&result->stop) && i < LAB_WRITES; i++) {
        const bool done = request(plan, table, side, kind, i, &output) == 0;
        const char *age = output == NULL ? NULL : strstr(output, AGE_PREFIX);

        if (!atomic_load(&result->stop)) { /* a response after healing shows nothing about the partition */
            count_request(cell, done, cairn_monotonic() - result->cut_at);
            cell->age = fmax(cell->age, age == NULL ? 0.0 : cairn_leading_real(age + strlen(AGE_PREFIX), 0.0));
        }
        cell->acknowledged[i] = kind == LAB_WRITE && done;
        cairn_sleep(PAUSE_SECONDS);
    }
    free(output);
}

/* --- --keys: many writes at once, by the library --- */

static cairn_status submit_put(cairn_client *client, unsigned slot, unsigned side, uint32_t number, cairn_error *error)
{
    char key[40];
    const size_t key_bytes = (size_t)snprintf(key, sizeof key, "many-%u-%u", side, number);
    const tb_write put = {.kind = TB_PUT, .key = key, .key_bytes = key_bytes, .value = "1", .bytes = 1};

    return cairn_client_table_submit(client, slot, lab_names[LAB_LAZY_ANY],
                                     &(tb_request){.writes = true, .write = &put, .write_count = 1}, error);
}

static void write_keys(const lab_plan *plan, lab_result *result, unsigned side)
{
    char dir[CAIRN_PATH_BYTES];
    cairn_client client;
    cairn_error error;
    uint32_t begun = 0;
    cairn_status status = cairn_client_open(&client, lab_side_dir(dir, plan, side), INFINITY, &error);

    for (unsigned slot = 0; status == CAIRN_OK && slot < AT_ONCE && begun < plan->keys; slot++) {
        status = submit_put(&client, slot, side, ++begun, &error);
    }
    while (status == CAIRN_OK && client.pending > 0 && !atomic_load(&result->stop)) {
        cairn_reply reply;

        status = cairn_client_table_next(&client, cairn_monotonic() + POLL_SECONDS, &reply, &error);
        if (status == CAIRN_E_TIMEOUT) {
            status = CAIRN_OK;
        } else if (status == CAIRN_OK && reply.table.status != CAIRN_OK) {
            status = cairn_client_table_refusal(&reply.table, &error);
        } else if (status == CAIRN_OK) {
            atomic_fetch_add(&result->keys, 1);
            status = begun < plan->keys ? submit_put(&client, reply.slot, side, ++begun, &error) : CAIRN_OK;
        }
    }
    if (status != CAIRN_OK) {
        fprintf(stderr, "cairn: lab: --keys: %s\n", error.text);
    }
    cairn_client_close(&client);
}

/* --- Their processes --- */

/* A table of LAB_TABLES starts the writer of --keys. */
static bool start_client(const lab_plan *plan, lab_result *result, unsigned table, unsigned side, unsigned kind)
{
    const pid_t child = cairn_fork(SIGKILL);

    if (child < 0) {
        perror("cairn: lab: fork");
        return false;
    }
    if (child == 0) {
        if (table == LAB_TABLES) {
            write_keys(plan, result, side);
        } else {
            repeat_requests(plan, result, table, side, kind);
        }
        _exit(0);
    }
    clients[client_count++] = child;
    return true;
}

bool lab_start_clients(const lab_plan *plan, lab_result *result)
{
    bool started = true;

    for (unsigned side = 0; side < plan->sides && started; side++) {
        started = plan->keys == 0 || start_client(plan, result, LAB_TABLES, side, LAB_WRITE);
        for (unsigned table = 0; table < LAB_TABLES; table++) {
            const unsigned last = table == LAB_STORE ? LAB_STRONG : LAB_WEAK; /* the store has no levels */

            for (unsigned kind = LAB_WRITE; kind <= last && started; kind++) {
                started = start_client(plan, result, table, side, kind);
            }
        }
    }
    return started;
}

void lab_wait_for_clients(void)
{
    while (client_count > 0) {
        (void)cairn_child_wait(clients[--client_count]);
    }
}
