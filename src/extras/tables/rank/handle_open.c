/* cairn/table.h: a handle begins and ends, and tables are created and dropped. */
#include "extras/tables/rank/handle.h"

#include "foundation/arch/core.h"
#include "foundation/os/host.h"

#include <stdlib.h>
#include <string.h>

static cairn_table *new_table(cairn_process *p, const char *name)
{
    cairn_table *t = calloc(1, sizeof *t);

    if (t != NULL) {
        t->process = p;
        t->told_end = &t->told_first;
        t->name_bytes = strlen(name) + 1;
        memcpy(t->name, name, t->name_bytes);
    }
    return t;
}

cairn_status cairn_table_open(cairn_process *p, const char *name, cairn_table **out)
{
    cairn_table *t;

    cairn_enter(p);
    if (p->dir[0] == '\0') {
        return cairn_say(p, CAIRN_E_STATE, "cairn_table_open: this run has no DIR");
    }
    if (name == NULL || !tb_name_is_good(name)) {
        return cairn_say(p, CAIRN_E_INVALID, "cairn_table_open: a table has a name of 1 to %d letters and digits",
                         TB_NAME_MAX);
    }
    t = new_table(p, name);
    if (t == NULL || cairn_random(&t->client, sizeof t->client, NULL) != CAIRN_OK) {
        free(t);
        return cairn_say(p, CAIRN_E_NOMEM, "cairn_table_open");
    }
    cairn_error error;
    cairn_status status = recorder_open(p, &t->recorder, &error);

    if (status != CAIRN_OK) {
        free(t);
        return cairn_say(p, status, "%s", error.text);
    }
    t->client |= 1;
    *out = t;
    cairn_exit_call(p);
    return CAIRN_OK;
}

static void free_table(cairn_table *t)
{
    handle_free_pending(t->answer);
    while (t->free != NULL) {
        pending *next = t->free->next;

        free(t->free->answer.data);
        free(t->free);
        t->free = next;
    }
    recorder_close(t->recorder);
    free(t->question.data);
    free(t->values.list);
    free(t->cells);
    free(t->texts.data);
    free(t->context.data);
    free(t);
}

void cairn_table_close(cairn_table *t)
{
    if (t == NULL) {
        return;
    }
    if (cairn_table_flush(t, 0) != CAIRN_OK) {
        /* What is unanswered still points here: it is left, and so is the handle. */
        return;
    }
    free_table(t);
    cairn_registers_clean(); /* free() may be somebody's own */
}

/* Create and drop need no handle. */
static cairn_status call_once(cairn_process *p, const char *name, tb_question *question, const char *what)
{
    cairn_table *t;
    cairn_status status;

    cairn_enter(p);
    if (p->dir[0] == '\0') {
        return cairn_say(p, CAIRN_E_STATE, "%s: this run has no DIR", what);
    }
    if (p->fatal != CAIRN_OK) {
        cairn_exit_call(p);
        return p->fatal;
    }
    t = name == NULL || !tb_name_is_good(name) ? NULL : new_table(p, name);
    if (t == NULL) {
        return cairn_say(p, CAIRN_E_INVALID, "%s: a table has a name of 1 to %d letters and digits", what, TB_NAME_MAX);
    }
    status = handle_call(t, question, "");
    if (status != CAIRN_OK) {
        cairn_error error = t->error;

        free_table(t);
        return cairn_say(p, status, "%s: %s", what, error.text);
    }
    free_table(t);
    cairn_exit_call(p);
    return CAIRN_OK;
}

cairn_status cairn_table_create(cairn_process *p, const char *name, cairn_table_mode mode, cairn_table_merge merge,
                                uint32_t copies)
{
    tb_question question = {
        .topic = TB_TOPIC_CREATE, .mode = (tb_mode)mode, .merge = (tb_merge)merge, .copies = copies};

    return call_once(p, name, &question, "cairn_table_create");
}

cairn_status cairn_table_create_merged(cairn_process *p, const char *name, const char *command, uint32_t copies)
{
    size_t length = command == NULL ? 0 : strnlen(command, TB_COMMAND_MAX + 1);
    tb_question question = {
        .topic = TB_TOPIC_CREATE, .mode = TB_ANY_LAZY, .merge = TB_SIBLINGS, .copies = copies, .command = command};

    if (length == 0 || length > TB_COMMAND_MAX) {
        cairn_enter(p);
        return cairn_say(p, CAIRN_E_INVALID, "cairn_table_create_merged: a command has 1 to %d bytes", TB_COMMAND_MAX);
    }
    return call_once(p, name, &question, "cairn_table_create_merged");
}

cairn_status cairn_table_drop(cairn_process *p, const char *name)
{
    tb_question question = {.topic = TB_TOPIC_DROP};

    return call_once(p, name, &question, "cairn_table_drop");
}
