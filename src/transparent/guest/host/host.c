#include "transparent/guest/guest.h"
#include "transparent/guest/host/parts.h"
#include "transparent/image/agent/agent.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define PAUSE_CYCLES 100000 /* too few for a program to open hundreds of descriptors */

/* A program of an older image may load this code beside its own agent. */
#pragma weak cairn_agent_guest_table
#pragma weak cairn_agent_note_guest_start
#pragma weak cairn_agent_drop_guest

static void change_mask(int how, uint64_t signals, uint64_t *old)
{
    (void)CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, how, &signals, old, sizeof signals);
}

void guest_end(void)
{
    const cairn_guest_table *table = guest.table;

    if (table == NULL || table->host_pointer != 0) {
        return;
    }
    cairn_agent_defer();
    const uint32_t count = table->range_count;
    cairn_agent_drop_guest(); /* first: a device may still write to the memory */
    for (const cairn_guest_range *range = table->ranges; range < table->ranges + count; range++) {
        (void)CAIRN_SYSTEM_CALL(SYS_munmap, range->start, range->end - range->start);
    }
    cairn_agent_allow();
}

/* A program may close all descriptors, and later reach the guest's numbers with its own. The guest
 * would then read and write those. A check before each call would cost a system call. */
static bool has_lost_descriptors(const cairn_guest_table *table)
{
    static uint64_t called_at;
    const uint64_t before = called_at;

    called_at = CAIRN_ARCH_TICKS_OR(before + PAUSE_CYCLES + 1);
    for (size_t i = 0; called_at - before > PAUSE_CYCLES && i * 64 < table->descriptor_end; i++) {
        if (table->descriptors[i] != 0) {
            const size_t lowest = (i * 64) + (size_t)__builtin_ctzll(table->descriptors[i]);

            return CAIRN_SYSTEM_CALL(SYS_fcntl, lowest, F_GETSIG) != CAIRN_GUEST_MARK;
        }
    }
    return false;
}

bool guest_call(void *request)
{
    cairn_guest_table *table = guest.table;

    if (table == NULL) {
        return false;
    }
    cairn_agent_defer();
    if (has_lost_descriptors(table)) {
        guest_end();
    }
    if (table->thread_pointer == 0 || table->host_pointer != 0) {
        cairn_agent_allow();
        return false;
    }
    table->host_pointer = cairn_arch_thread_pointer();
    cairn_guest_set_pointer(table, table->thread_pointer);
    const bool has_returned = cairn_arch_switch(request, guest.serve, guest.call_stack);
    cairn_guest_set_pointer(table, table->host_pointer);
    const uint64_t held = table->held_signals;
    table->held_signals = table->host_pointer = 0;
    if (!has_returned) {
        guest_end();
    }
    cairn_agent_allow();
    if (held != 0) {
        change_mask(SIG_UNBLOCK, held, NULL);
    }
    return has_returned;
}

static const char *last_line(void)
{
    while (guest.output_bytes > 0 && guest.output[guest.output_bytes - 1] == '\n') {
        guest.output_bytes--;
    }
    guest.output[guest.output_bytes] = '\0';
    const char *newline = strrchr(guest.output, '\n');
    return newline != NULL ? newline + 1 : guest.output;
}

static bool start(const char *path, const char *const *environment, char *text, size_t capacity)
{
    const char *cause = guest_load(path, environment);

    if (cause != NULL) {
        (void)snprintf(text, capacity, "cannot load %s: %s", path, cause);
        return false;
    }
    const long result = guest_run_start();
    if (guest.serve != NULL) {
        guest.table->thread_pointer = guest.thread_pointer;
        return true;
    }
    const char *line = last_line();
    if (result < 0) {
        (void)snprintf(text, capacity, "cannot start %s: %s", path, strerror((int)-result));
    } else if (guest.ending == NULL && line[0] != '\0') {
        (void)snprintf(text, capacity, "%s", line);
    } else {
        (void)snprintf(text, capacity, "%s %s%s%s", path, guest.ending != NULL ? guest.ending : "has ended",
                       line[0] != '\0' ? ": " : "", line);
    }
    return false;
}

bool guest_start(const char *path, const char *const *environment, char *text, size_t capacity)
{
    const int error_number = errno;
    uint64_t mask = 0;

    if (cairn_agent_guest_table == NULL || cairn_agent_guest_table() == NULL) {
        (void)snprintf(text, capacity, "the program was started by an older release of Cairn");
        return false;
    }
    if (guest.table != NULL && guest.table->host_pointer != 0) {
        (void)snprintf(text, capacity, "a call of the earlier guest has not returned");
        return false;
    }
    change_mask(SIG_SETMASK, UINT64_MAX, &mask); /* the signal of a cut too */
    cairn_agent_note_guest_start(true);
    guest_end();
    guest = (guest_state){.table = cairn_agent_guest_table()};
    guest.table->abandon = (uint64_t)cairn_arch_abandon;
    const bool is_started = start(path, environment, text, capacity);
    if (!is_started) {
        guest_end();
    }
    cairn_agent_note_guest_start(false);
    change_mask(SIG_SETMASK, mask, NULL);
    errno = error_number;
    return is_started;
}
