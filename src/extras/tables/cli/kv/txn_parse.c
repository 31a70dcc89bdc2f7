/* cairn kv txn: parses the operations. */
#include "extras/tables/cli/kv/txn.h"

#include "foundation/os/file.h"

#include <unistd.h>

#define INPUT_MAX (16u << 20)

/* Returns the position in `list` of the word at *at, or 0. Moves *at past its space, or to NULL. */
static int take_choice(const char **at, const char *list)
{
    const size_t length = strcspn(*at, " ");
    char word[16];

    (void)snprintf(word, sizeof word, "%.*s", (int)length, *at);
    *at = (*at)[length] == ' ' ? *at + length + 1 : NULL;
    return kv_word_index(word, list);
}

/* Returns what is wrong with the rest of the step after its key, or NULL. */
static const char *parse_operand(txn_step *s)
{
    if (s->verb == TXN_IF) {
        s->comparison = s->operand == NULL ? 0 : (txn_operator)take_choice(&s->operand, TXN_OPERATORS);
        if (s->comparison == 0) {
            return "the key must be followed by =, !=, <, <=, >, >=, missing or exists";
        }
    }
    return txn_step_check(s);
}

static const char *parse_step(kv *k, cairn_transaction *t, txn_step *s)
{
    const char *at = s->text;
    char table[TB_NAME_MAX + 2]; /* a name that is too long stays too long */

    s->verb = (txn_verb)take_choice(&at, TXN_VERBS);
    if (s->verb == 0) {
        return "an operation is get, put, del, add, append or if";
    }
    const char *slash = at == NULL ? "" : at + strcspn(at, "/ ");
    if (*slash != '/') {
        return "a key is TABLE/KEY";
    }
    const char *end = slash + strcspn(slash, " ");

    (void)snprintf(table, sizeof table, "%.*s", (int)(slash - at), at);
    s->operand = *end == ' ' ? end + 1 : NULL;
    return cairn_transaction_add_key(t, table, slash + 1, (size_t)(end - slash - 1), &s->key, &k->error) == CAIRN_OK
               ? parse_operand(s)
               : k->error.text;
}

static int add_step(kv *k, txn_program *p, const char *text)
{
    txn_step *step = txn_program_add(p);

    if (step == NULL) {
        return kv_report(CAIRN_EXIT_FAILURE, "txn: out of memory");
    }
    *step = (txn_step){.text = text};
    const char *problem = parse_step(k, p->transaction, step);

    return problem == NULL ? CAIRN_EXIT_OK : cairn_cli_usage_error("kv", "txn: '%s': %s", text, problem);
}

static int add_input(kv *k, txn_program *p, char **input)
{
    size_t bytes;
    char *rest = NULL;
    int code = CAIRN_EXIT_OK;
    const cairn_status status = cairn_file_read_fd(STDIN_FILENO, "standard input", INPUT_MAX, input, &bytes, &k->error);

    if (status == CAIRN_E_INVALID || (status == CAIRN_OK && strlen(*input) != bytes)) {
        return kv_report(CAIRN_EXIT_USAGE, "txn: standard input must be lines of text, at most 16 MiB");
    }
    if (status != CAIRN_OK) {
        return kv_report(CAIRN_EXIT_IO, "txn: %s", k->error.text);
    }
    for (char *line = strtok_r(*input, "\n", &rest); line != NULL && code == CAIRN_EXIT_OK;
         line = strtok_r(NULL, "\n", &rest)) {
        code = add_step(k, p, line);
    }
    return code;
}

int kv_program_parse(kv *k, txn_program *p, char **input)
{
    int code = k->options.operand_count == 0 ? add_input(k, p, input) : CAIRN_EXIT_OK;

    for (int i = 0; i < k->options.operand_count && code == CAIRN_EXIT_OK; i++) {
        code = add_step(k, p, k->options.operands[i]);
    }
    if (code == CAIRN_EXIT_OK && p->count == 0) {
        return cairn_cli_usage_error("kv", "txn needs operations, as arguments or as lines of standard input");
    }
    return code;
}
