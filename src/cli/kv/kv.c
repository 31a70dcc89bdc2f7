/* cairn kv: the coordination service of a running job, from a shell. The command line. */
#include "cli/kv/kv.h"
#include "cli/cli.h"
#include "cli/options.h"
#include "client/remote.h"
#include "rundir/environment.h"

#include <errno.h>
#include <limits.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TIMEOUT_SECONDS 10
#define TTL_SECONDS     5

static const cairn_usage_row option_rows[] = {
    USAGE_HEADING("Commands"),
    USAGE_COMMAND("get", "KEY", "the value of KEY, and a newline"),
    USAGE_COMMAND("list", "[PREFIX]", "KEY<tab>VALUE of all keys that begin with PREFIX, in order (also: range)"),
    USAGE_COMMAND("put", "KEY VALUE", "set KEY; VALUE \"-\": standard input. Prints the new revision of the store"),
    USAGE_COMMAND("cas", "KEY VALUE", "put, on the condition that --modified R or --absent names"),
    USAGE_COMMAND("del", "KEY", "delete KEY"),
    USAGE_COMMAND("watch", "KEY", "what happens to KEY: REVISION<tab>put|delete<tab>KEY[<tab>VALUE]"),
    USAGE_COMMAND("lock", "NAME -- COMMAND ...",
                  "run a command while holding a lock, with its token in CAIRN_LOCK_TOKEN"),
    USAGE_COMMAND("lock", "NAME", "print the token, and hold the lock until standard input ends or SIGINT, SIGTERM"),
    USAGE_COMMAND("semaphore", "NAME N [-- COMMAND ...]", "the same with one of N permits"),
    USAGE_COMMAND("notify", "NAME CONDITION",
                  "wake all processes that wait for CONDITION in the monitor NAME; prints how many"),
    USAGE_COMMAND("elect", "NAME VALUE [-- COMMAND ...]",
                  "the same with an election: while it is held, VALUE is who leads"),
    USAGE_COMMAND("leader", "NAME", "the value of whom leads"),
    USAGE_COMMAND("barrier", "NAME N", "wait until N are here"),
    USAGE_COMMAND("status", NULL, "who leads the service, and how far it is"),
    USAGE_COMMAND("table", "create NAME",
                  "a table of its own, replicated as --eager or --lazy, --primary or --any say"),
    USAGE_COMMAND("table", "list", "all tables: NAME<tab>MODE<tab>PROCESSES"),
    USAGE_COMMAND("table", "status NAME", "each copy of a table: its role, keys, digest, and what it is behind"),
    USAGE_COMMAND("table", "drop NAME", "delete a table with all its keys"),
    USAGE_COMMAND("table", "check-merge COMMAND FILE ...",
                  "is COMMAND fit for --merge? It is tried on the values in these files, and of --table"),
    USAGE_COMMAND("table", "redo NAME",
                  "while no job runs: what a restart finds on disk, first the image and then the log"),
    USAGE_COMMAND("add", "KEY VALUE", "with --table: add a number to a counter, or a member to a set"),
    USAGE_COMMAND("remove", "KEY VALUE", "with --table: take a member out of a set"),
    USAGE_COMMAND("lost", "NAME", "the acknowledged writes that a table has lost, out of a file that is kept"),
    USAGE_COMMAND("txn", "['OPERATION' ...]",
                  "do operations on several tables, all or none; without any: lines of standard input"),
    USAGE_COMMAND("transactions", NULL,
                  "end what dead coordinators have left, and list what is in doubt: ID<tab>AGE<tab>WHY<tab>TABLES"),
    USAGE_COMMAND("check", "HISTORY", "does what --record wrote keep the --model? If not: the operations that show it"),

    USAGE_HEADING("Options"),
    USAGE_OPTION("dir", 0, 'd', "DIR", USAGE_FOLDER, "of the job, as given to cairn run (default: $CAIRN_DIR)"),
    USAGE_OPTION("url", 0, 'u', "URL", USAGE_TEXT,
                 "of the `cairn serve` that serves the job, such as http://127.0.0.1:8080; CAIRN_TOKEN has the token"),
    USAGE_OPTION("timeout", 0, 't', "S", USAGE_TEXT,
                 "how long to wait for an answer, a lock, a barrier, or a watch's changes (default " USAGE_NUMBER(
                     TIMEOUT_SECONDS) "; a watch waits for ever); inf: for ever"),
    USAGE_FLAG("json", 'j', 'j',
               "one JSON object a line. What is not UTF-8 is in base64, and \"value_encoding\" says so"),
    USAGE_FLAG("prefix", 0, 'p', "get, watch: all keys that begin with KEY"),
    USAGE_FLAG("revision", 0, 'r', "get, list: the revision of the last change, and a tab, before the value"),
    USAGE_OPTION("modified", 0, 'm', "R", USAGE_TEXT, "cas: if KEY was changed last at revision R"),
    USAGE_FLAG("absent", 0, 'a', "cas: if there is no such key"),
    USAGE_OPTION("limit", 0, 'L', "N", USAGE_TEXT, "get --prefix, list: at most N keys (default: all)"),
    USAGE_OPTION("from", 0, 'f', "R", USAGE_TEXT, "watch: from revision R on (default: from now on)"),
    USAGE_OPTION("count", 0, 'c', "N", USAGE_TEXT, "watch: end after N changes"),
    USAGE_OPTION("ttl", 0, 'T', "S", USAGE_TEXT,
                 "lock, semaphore, elect, barrier: how long it is held when this command is killed or out of touch "
                 "(default " USAGE_NUMBER(TTL_SECONDS) ", at least 0.1)"),
    USAGE_OPTION("record", 0, 'R', "FILE", USAGE_FILE,
                 "get, put, cas, del, txn: append what was done and answered to FILE. Several commands may share it"),
    USAGE_CHOICE("model", 0, 'M', "MODEL", "linearizable session prefix serializable convergent",
                 "check: linearizable, session, prefix, serializable or convergent"),
    USAGE_OPTION("memory", 0, 'Y', "MIB", USAGE_TEXT,
                 "check: give up a search for an order that needs more memory (default 192)"),
    USAGE_HEADING("Options for tables"),
    USAGE_OPTION("table", 0, 'n', "NAME", USAGE_TEXT, "get, list, put, cas, del, add, remove: in this table"),
    USAGE_CHOICE("level", 0, 'l', "LEVEL", "strong session weak",
                 "get, list: strong sees every write that was answered before; session sees what --session has seen; "
                 "weak answers at once, and says how old it may be. Default: strong, of a lazy table session"),
    USAGE_OPTION("session", 0, 's', "FILE", USAGE_FILE, "what this client has seen, kept from one command to the next"),
    USAGE_OPTION("context", 0, 'x', "TEXT", USAGE_TEXT,
                 "put, del: replace the values of which get --json has shown this context"),
    USAGE_FLAG("eager", 0, 'E', "table create: a write is answered when all copies have it on disk"),
    USAGE_FLAG("lazy", 0, 'Z', "table create: it is answered when one has it, and the others are told"),
    USAGE_FLAG("primary", 0, 'P', "table create: one copy takes all writes"),
    USAGE_FLAG("any", 0, 'A', "table create: every copy takes writes"),
    USAGE_CHOICE("merge", 0, 'G', "RULE", "siblings last counter set",
                 "table create --lazy --any: what becomes of values that were written at the same time: siblings "
                 "(default), last, counter, set, or a command that merges two files to its output, such as "
                 "`sort -u`"),
    USAGE_OPTION("copies", 0, 'C', "N", USAGE_TEXT, "table create: only processes 0 to N-1 have one (default: all)"),
    USAGE_HEADING("Options for transactions"),
    USAGE_CHOICE("commit", 0, 'W', "PROTOCOL", "2pc paxos",
                 "txn: two-phase commit (default), or Paxos Commit, which does not block when this command is killed"),
    USAGE_FLAG("explain", 0, 'X', "txn: print what it cost: message delays, messages, and syncs of disks"),
    USAGE_HELP('h'),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "done"},
    {CAIRN_EXIT_FAILURE, "no such key or leader, the comparison failed, or refused; check: the history has a bad line, "
                         "or cannot tell; lost: a loss cannot be known"},
    {CAIRN_EXIT_USAGE, "wrong usage"},
    {CAIRN_EXIT_DAMAGED, "check: the history breaks the model"},
    {CAIRN_EXIT_GAVE_UP, "no job is running in DIR"},
    {CAIRN_EXIT_AGAIN, "no answer in time, too busy, or the lock was lost; lost: a failover is not accounted for yet"},
    {CAIRN_EXIT_NO_SNAPSHOT, "all whole copies of the table are gone; lost: its list is damaged"},
    {CAIRN_EXIT_CANNOT_WRITE,
     "no permission for DIR, the record cannot be written, or the disks of the table are full"},
    {CAIRN_EXIT_IO, "DIR or standard input and output cannot be read or written"},
    {-1,
     "with lock, semaphore and elect the command's own status, 127 if it cannot be run, 128 + N if signal N ended it"},
    {0, NULL},
};

static const cairn_usage_entry environment[] = {
    {CAIRN_ENV_DIR, "DIR, unless `--dir` names one"},
    {"CAIRN_TOKEN", "for `--url`: a token of the server, with the right `write`"},
    {"CAIRN_LOCK_TOKEN", "for the command that `lock`, `semaphore` and `elect` run: the token"},
    {NULL, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn kv --dir DIR put colour blue", "Write what the job of DIR and others can read:"},
    {"cairn kv --dir DIR lock report -- ./write-report", "Run a program on one host at a time:"},
    {"cairn kv --dir DIR put colour red --record H\ncairn kv check H --model linearizable",
     "Record what is done, and check it:"},
    {NULL, NULL},
};

const cairn_usage cairn_kv_takes = {
    .name = "kv",
    .summary = "read, write, lock and watch what a running job agrees on",
    .synopsis = "cairn kv COMMAND ... [--dir DIR] [--timeout S] [--json]",
    .about =
        "Read and write what the processes of a running job have agreed on. It goes on while most of them live. If "
        "the process that is asked is silent another one is asked, and what is written is written once.",
    .rows = option_rows,
    .notes =
        "A token rises with every grant of a lock: whatever the lock protects refuses smaller ones. If the session "
        "is lost while a command runs, that is said on standard error; the command is not killed. Keys have 1 to "
        "1024 bytes, values at most 32768.",
    .statuses = statuses,
    .operands = USAGE_TEXT,
    .environment = environment,
    .examples = examples,
    .see = "cairn-run cairn-coord",
};

static const struct command {
    const char *name;
    int (*run)(kv *k);
    int least, most;     /* words */
    const char *options; /* that it takes, besides those of all */
    bool child;
} commands[] = {
    {"get", kv_get, 1, 1, "prLRnls", false},
    {"list", kv_list, 0, 1, "rLnls", false},
    {"range", kv_list, 0, 1, "rLnls", false},
    {"put", kv_put, 2, 2, "Rnsx", false},
    {"cas", kv_cas, 2, 2, "maRns", false},
    {"del", kv_delete, 1, 1, "Rnsx", false},
    {"delete", kv_delete, 1, 1, "Rnsx", false},
    {"watch", kv_watch, 1, 1, "pfc", false},
    {"lock", kv_lock, 1, 1, "T", true},
    {"semaphore", kv_semaphore, 2, 2, "T", true},
    {"notify", kv_notify, 2, 2, "T", false},
    {"elect", kv_elect, 2, 2, "T", true},
    {"leader", kv_leader, 1, 1, "r", false},
    {"barrier", kv_barrier, 2, 2, "T", false},
    {"status", kv_status, 0, 0, "", false},
    {"check", kv_check, 1, 1, "MY", false},
    {"table", kv_table, 1, INT_MAX, "EZPAGCn", false},
    {"add", kv_add, 2, 2, "ns", false},
    {"remove", kv_remove, 2, 2, "ns", false},
    {"lost", kv_lost, 1, 1, "", false},
    {"txn", kv_txn, 0, INT_MAX, "WXR", false},
    {"transactions", kv_transactions, 0, 0, "", false},
};

static bool seconds_of(const char *text, double least, double *seconds)
{
    char *end;

    errno = 0;
    *seconds = strtod(text, &end);
    return end != text && *end == '\0' && *seconds >= least;
}

/* A whole number from 0 on. */
static bool number_of(const char *text, uint64_t *number)
{
    if (strcmp(text, "0") == 0) {
        *number = 0;
        return true;
    }
    return cairn_cli_number(text, UINT64_MAX, number);
}

/* R, or for a table R.REPLICA, as get --revision prints it. */
static bool version_of(const char *text, uint64_t *number, uint64_t *replica)
{
    char first[32] = "";
    const char *dot = strchr(text, '.');

    *replica = 0;
    if (dot == NULL) {
        return number_of(text, number);
    }
    (void)snprintf(first, sizeof first, "%.*s", (int)(dot - text), text);
    return number_of(first, number) && cairn_cli_number(dot + 1, UINT32_MAX, replica);
}

/* Which one of the words it is, from 1; 0: none. */
static int choice_of(const char *text, const char *words)
{
    size_t length = strlen(text);

    for (int i = 1; *words != '\0'; i++) {
        size_t word = strcspn(words, " ");

        if (word == length && strncmp(words, text, word) == 0) {
            return i;
        }
        words += word + (words[word] == ' ' ? 1 : 0);
    }
    return 0;
}

/* -1 to go on. given: the letters of the options that are there, in `room` bytes. */
static int take_option(kv_options *o, int option, char *given, size_t room)
{
    size_t length = strlen(given);
    bool good = true;

    if (length + 1 < room && strchr("djthu", option) == NULL) {
        given[length] = (char)option;
        given[length + 1] = '\0';
    }
    switch (option) {
    case 'd':
        o->dir = optarg;
        break;
    case 'u':
        if (!cairn_is_url(optarg)) {
            return cairn_cli_usage_error("kv", "--url %s: http://HOST:PORT is needed", optarg);
        }
        o->dir = optarg;
        break;
    case 'j':
        o->json = true;
        break;
    case 't':
        o->timeout_given = true;
        good = seconds_of(optarg, 0.0, &o->timeout);
        break;
    case 'T':
        good = seconds_of(optarg, CAIRN_TTL_MIN, &o->ttl) && o->ttl <= CAIRN_TTL_MAX;
        break;
    case 'R':
        o->record = optarg;
        break;
    case 'M':
        o->model = optarg;
        break;
    case 'p':
        o->prefix = true;
        break;
    case 'n':
        o->table = optarg;
        break;
    case 's':
        o->session = optarg;
        break;
    case 'x':
        o->context = optarg;
        break;
    case 'W':
        o->commit = optarg;
        good = choice_of(optarg, "2pc paxos") != 0;
        break;
    case 'X':
        o->explain = true;
        break;
    case 'E':
        o->eager = true;
        break;
    case 'Z':
        o->lazy = true;
        break;
    case 'P':
        o->primary = true;
        break;
    case 'A':
        o->any = true;
        break;
    case 'Y':
        good = cairn_cli_number(optarg, UINT32_MAX, &o->memory);
        break;
    case 'C':
        good = cairn_cli_number(optarg, TB_REPLICAS_MAX, &o->copies);
        break;
    case 'l':
        o->level_given = true;
        o->level = (tb_level)choice_of(optarg, "strong session weak");
        return o->level != 0 ? -1 : cairn_cli_usage_error("kv", "--level '%s': strong, session or weak", optarg);
    case 'G':
        o->merge = (tb_merge)choice_of(optarg, "siblings last counter set");
        o->merging = o->merge == 0 ? optarg : NULL;
        break;
    case 'r':
        o->revision = true;
        break;
    case 'a':
        o->absent = true;
        break;
    case 'm':
        o->modified_given = true;
        good = version_of(optarg, &o->modified, &o->modified_replica);
        break;
    case 'f':
        good = number_of(optarg, &o->from);
        break;
    case 'c':
        good = cairn_cli_number(optarg, UINT64_MAX, &o->count);
        break;
    default:
        good = cairn_cli_number(optarg, UINT64_MAX, &o->limit);
    }
    return good ? -1
                : cairn_cli_usage_error("kv", "--%s '%s': not a number that is possible here",
                                        cairn_usage_name(&cairn_kv_takes, option), optarg);
}

/* getopt_long takes a number below zero for an option. So it sees another sign. */
static void sign_numbers(int argc, char **argv, char before, char after)
{
    for (int i = 1; i < argc; i++) {
        if (argv[i][0] == before && strspn(argv[i] + 1, "0123456789.") > 0) {
            argv[i][0] = after;
        }
    }
}

static int parse_options(kv_options *o, int argc, char **argv, char *given, size_t room)
{
    enum { HIDDEN = 1 };
    cli_options all = cairn_cli_options(&cairn_kv_takes, argc, argv);

    sign_numbers(argc, argv, '-', HIDDEN);
    while (cairn_cli_next(&all)) {
        if (optarg != NULL && *optarg == HIDDEN) {
            *optarg = '-';
        }
        all.code = take_option(o, all.id, given, room);
    }
    sign_numbers(argc, argv, HIDDEN, '-');
    return all.code;
}

/* The words of `table`, and options that stand for nothing without another one. */
static int check_table(const kv_options *o, const struct command *command)
{
    static const char *const verbs[] = {"create", "list", "status", "drop", "redo", "check-merge"};
    enum { CREATE = 0, LIST = 1, CHECK_MERGE = 5 };
    bool is_table = command->run == kv_table;
    bool has_name = is_table && o->word_count > 1 && strcmp(o->words[0], verbs[CHECK_MERGE]) != 0;
    const char *name = has_name ? o->words[1] : command->run == kv_lost ? o->words[0] : o->table;
    size_t verb = 0;

    while (is_table && verb < sizeof verbs / sizeof verbs[0] && strcmp(verbs[verb], o->words[0]) != 0) {
        verb++;
    }
    if (verb == sizeof verbs / sizeof verbs[0]) {
        return cairn_cli_usage_error("kv", "table %s: create, list, status, drop, redo or check-merge", o->words[0]);
    }
    if (is_table && verb == CHECK_MERGE && (o->word_count == 1 || o->words[1][0] == '\0') && o->table == NULL) {
        return cairn_cli_usage_error("kv", "table check-merge: which command?");
    }
    if (is_table && verb != CHECK_MERGE && (o->word_count > 2 || o->table != NULL)) {
        return cairn_cli_usage_error("kv", "table %s: takes %s", o->words[0],
                                     o->table != NULL ? "its name as a word, without --table" : "one name");
    }
    if (is_table && verb != CHECK_MERGE && (o->word_count == 1) != (verb == LIST)) {
        return cairn_cli_usage_error("kv", "table %s: %s", o->words[0], verb == LIST ? "takes no name" : "which one?");
    }
    if (is_table && verb != CREATE &&
        (o->eager || o->lazy || o->primary || o->any || o->merge != 0 || o->merging != NULL || o->copies != 0)) {
        return cairn_cli_usage_error("kv", "table %s: takes none of the options of table create", o->words[0]);
    }
    if (name != NULL && !tb_name_is_good(name)) {
        return cairn_cli_usage_error("kv", "table '%s': a name has 1 to %d letters, digits, '.', '_' and '-'", name,
                                     TB_NAME_MAX);
    }
    if (o->table == NULL && (o->session != NULL || o->context != NULL || o->level_given || o->modified_replica != 0)) {
        return cairn_cli_usage_error("kv", "--%s: only with --table",
                                     o->session != NULL   ? "session"
                                     : o->context != NULL ? "context"
                                     : o->level_given     ? "level"
                                                          : "modified");
    }
    if (o->table != NULL && o->prefix) {
        return cairn_cli_usage_error("kv", "--prefix: of a table, list PREFIX shows that");
    }
    return -1;
}

/* check-merge of files alone. */
static bool needs_no_dir(const kv_options *o, const struct command *command)
{
    return command->run == kv_table && strcmp(o->words[0], "check-merge") == 0 && o->table == NULL;
}

/* These look at files. */
static bool needs_no_job(const kv_options *o, const struct command *command)
{
    return command->run == kv_check || command->run == kv_lost || needs_no_dir(o, command) ||
           (command->run == kv_table && strcmp(o->words[0], "redo") == 0);
}

static int check(const kv_options *o, const struct command *command, const char *given)
{
    for (const char *at = given; *at != '\0'; at++) {
        if (strchr(command->options, *at) == NULL) {
            return cairn_cli_usage_error("kv", "--%s: not an option of %s", cairn_usage_name(&cairn_kv_takes, *at),
                                         command->name);
        }
    }
    if (o->word_count < command->least || o->word_count > command->most) {
        bool few = o->word_count < command->least;

        return cairn_cli_usage_error("kv", "%s: %d words, where %s%d are needed", command->name, o->word_count,
                                     command->least == command->most ? ""
                                     : few                           ? "at least "
                                                                     : "at most ",
                                     few ? command->least : command->most);
    }
    if (o->child != NULL && (!command->child || o->child[0] == NULL)) {
        return cairn_cli_usage_error("kv", "%s: which command is to be run?", command->name);
    }
    if (command->run == kv_check) {
        if (o->timeout_given || o->dir != getenv(CAIRN_ENV_DIR)) {
            return cairn_cli_usage_error("kv", "--%s: not an option of check, which needs no job",
                                         o->timeout_given ? "timeout" : "dir");
        }
        return o->model != NULL
                   ? -1
                   : cairn_cli_usage_error("kv", "check: --model is needed: linearizable, session, prefix, "
                                                 "serializable or convergent");
    }
    if (o->record != NULL && o->prefix) {
        return cairn_cli_usage_error("kv",
                                     "--record: get --prefix is not recorded, since it may read at several moments");
    }
    int code = check_table(o, command);
    if (code >= 0) {
        return code;
    }
    if ((command->run == kv_txn || command->run == kv_transactions) && o->dir != NULL && cairn_is_url(o->dir)) {
        return cairn_cli_usage_error("kv", "%s: --dir is needed, not --url: its log is in DIR", command->name);
    }
    for (int i = 0; i < o->word_count && i < 1 && command->run != kv_txn; i++) {
        if ((o->words[i][0] == '\0' && command->least > 0 && !o->prefix) || strlen(o->words[i]) > CAIRN_KEY_MAX) {
            return cairn_cli_usage_error("kv", "%s: a key has 1 to %d bytes", command->name, CAIRN_KEY_MAX);
        }
    }
    if (command->run == kv_cas && o->absent == o->modified_given) {
        return cairn_cli_usage_error("kv", "cas: either --modified or --absent is needed");
    }
    if ((o->dir == NULL || o->dir[0] == '\0') && !needs_no_dir(o, command)) {
        return cairn_cli_usage_error("kv", "which job? --dir DIR is needed, or %s in the environment", CAIRN_ENV_DIR);
    }
    return -1;
}

static const struct command *find_command(const char *name)
{
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        if (strcmp(commands[i].name, name) == 0) {
            return &commands[i];
        }
    }
    return NULL;
}

static int say_unknown(const char *name)
{
    const char *names[sizeof commands / sizeof commands[0]];
    size_t count = sizeof commands / sizeof commands[0];

    for (size_t i = 0; i < count; i++) {
        names[i] = commands[i].name;
    }
    const char *near = cairn_usage_nearest(name, names, count);
    return near == NULL ? cairn_cli_usage_error("kv", "%s: no such command", name)
                        : cairn_cli_usage_error("kv", "%s: no such command; did you mean %s?", name, near);
}

static int find_words(kv_options *o, int argc, char **argv, const struct command **command)
{
    *command = optind < argc ? find_command(argv[optind]) : NULL;
    if (optind >= argc) {
        return cairn_cli_usage_error("kv", "which command? get, put, ...");
    }
    if (*command == NULL) {
        return say_unknown(argv[optind]);
    }
    o->words = argv + optind + 1;
    o->word_count = argc - optind - 1;
    return -1;
}

int cairn_cli_kv(int argc, char **argv)
{
    kv_options o = {.timeout = TIMEOUT_SECONDS, .ttl = TTL_SECONDS, .dir = getenv(CAIRN_ENV_DIR), .level = TB_USUAL};
    const struct command *command = NULL;
    char given[32] = "";
    int dashes = 1;
    int code;
    kv k;

    while (dashes < argc && strcmp(argv[dashes], "--") != 0) {
        dashes++;
    }
    code = parse_options(&o, dashes, argv, given, sizeof given);
    if (code < 0) {
        code = find_words(&o, dashes, argv, &command);
    }
    /* Behind "--": what `lock` and others run; for others more words, which may begin with "-". */
    if (code < 0 && dashes < argc && command->child) {
        o.child = argv + dashes + 1;
    } else if (code < 0 && dashes < argc) {
        /* Words stand directly before the dashes now: close the gap. */
        memmove(argv + dashes, argv + dashes + 1, (size_t)(argc - dashes) * sizeof *argv);
        o.word_count += argc - dashes - 1;
    }
    if (code < 0) {
        code = check(&o, command, given);
    }
    if (code >= 0) {
        return code;
    }
    if (needs_no_job(&o, command)) {
        k = (kv){.options = &o};
        return command->run(&k);
    }
    code = kv_begin(&k, &o);
    if (code < 0) {
        code = kv_record_open(&k);
        code = code < 0 ? command->run(&k) : code;
        kv_record_close(&k);
        kv_end(&k);
    }
    return code;
}
