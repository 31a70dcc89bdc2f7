/* Tables with a mode of replication (replication/common/table.h): this process's copies, driven over frames,
 * with a REDO log. Only in jobs with a DIR, and nothing is done before there is a table.
 *
 * The caller holds the gate (cairn_enter). */
#ifndef CAIRN_PROCESS_TABLES_H
#define CAIRN_PROCESS_TABLES_H

#include "extras/tables/replication/common/bytes.h"
#include "rank/runtime/runtime.h"

void cairn_tables_end(cairn_process *p); /* before the coordination service's */
/* Before the end: lazy tables ship at once, whatever CAIRN_SHIP says. They have shipped when all
 * processes that live have received what this one answered. */
void cairn_tables_hurry(cairn_process *p);
bool cairn_tables_have_shipped(cairn_process *p);
/* Timers, results of the log's thread, what the consensus store says. Called by cairn_drive. */
void cairn_tables_drive(cairn_process *p, double now);
void cairn_tables_frame(cairn_process *p, const cairn_frame *frame);
/* The kernel says that this process has ended: its lease is void. */
void cairn_tables_ended(cairn_process *p, uint32_t process);

/* Ask about a table (tb_question_encode). Answered once, unless forgotten; perhaps from within this
 * call. CAIRN_E_INVALID: no question. The question is copied. */
typedef void (*cairn_table_answered)(void *context, const tb_answer *answer);
cairn_status cairn_tables_ask(cairn_process *p, const void *question, size_t bytes, cairn_table_answered answered,
                              void *context, uint64_t *tag);
void cairn_tables_forget(cairn_process *p, uint64_t tag);

#endif
