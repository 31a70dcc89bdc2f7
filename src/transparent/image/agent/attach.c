/* Finds the tree that this process belongs to. No variable names it, because a restored shell would
 * pass on an old value: the keeper is an ancestor, and has the control block open. */
#include "foundation/os/rank/symbols.h"
#include "transparent/image/agent/parts.h"
#include "transparent/image/container/holder.h"
#include "transparent/image/introduce.h"
#include "transparent/image/shield.h"

#include <fcntl.h>
#include <link.h>
#include <string.h>
#include <sys/mman.h>

_Static_assert(CAIRN_KEEPER_CONTROL == 4, "cairn_agent_open_control has the number in a path");

cairn_agent_process cairn_self;
_Thread_local cairn_agent_thread cairn_this_thread;

/* The linker defines these for the section. */
extern cairn_hidden_function first_hidden[] __asm__("__start_cairn_hidden") __attribute__((visibility("hidden")));
extern cairn_hidden_function end_of_hidden[] __asm__("__stop_cairn_hidden") __attribute__((visibility("hidden")));

static bool has_looked_up_all;

/* dlsym may call the program's allocator. So it only looks for what was missing at the start, which
 * a library that was loaded later may have. */
void *cairn_agent_look_up(cairn_hidden_function *function)
{
    if (!has_looked_up_all) {
        function->address = cairn_symbols_search(_DYNAMIC, function->name, function->version);
    } else if (function->version != NULL) {
        function->address = dlvsym(RTLD_NEXT, function->name, function->version);
    } else {
        function->address = dlsym(RTLD_NEXT, function->name);
    }
    return function->address;
}

__attribute__((constructor)) void cairn_agent_look_up_all(void)
{
    if (has_looked_up_all) {
        return;
    }
    for (cairn_hidden_function *function = first_hidden; (uintptr_t)function < (uintptr_t)end_of_hidden; function++) {
        (void)cairn_agent_look_up(function);
    }
    has_looked_up_all = true;
}

/* The constructors of the program's libraries run before the agent's, and may open files. The
 * resolver of an indirect function runs before them all, when the agent is relocated. */
static void do_nothing(void)
{
}

__attribute__((used)) static void (*introduce_early(void))(void)
{
    cairn_introduce(true);
    return do_nothing;
}

static void resolved_early(void) __attribute__((ifunc("introduce_early")));
__attribute__((used)) static void (*const early)(void) = resolved_early;

long cairn_agent_read(const char *path, char *text, size_t capacity)
{
    const long fd = CAIRN_SYSTEM_CALL(SYS_openat, cairn_marked(CAIRN_MARK_AGENT, AT_FDCWD), path, O_RDONLY | O_CLOEXEC);
    long bytes = 0;
    long got = fd;

    while (fd >= 0 && (got = CAIRN_SYSTEM_CALL(SYS_read, fd, text + bytes, capacity - 1 - (size_t)bytes)) > 0) {
        bytes += got;
    }
    if (fd >= 0) {
        (void)CAIRN_SYSTEM_CALL(SYS_close, fd);
    }
    text[bytes] = '\0';
    return got < 0 ? got : bytes;
}

char *cairn_agent_digits(char *at, int32_t number)
{
    int32_t power = 1;

    while (number / power >= 10) {
        power *= 10;
    }
    for (; power > 0; power /= 10) {
        *at++ = (char)('0' + (number / power % 10));
    }
    return at;
}

char *cairn_agent_proc_path(char *path, int32_t id, const char *rest)
{
    (void)stpcpy(cairn_agent_digits(stpcpy(path, "/proc/"), id), rest);
    return path;
}

bool cairn_agent_reserve(cairn_agent_buffer *buffer, size_t bytes)
{
    if (bytes <= buffer->capacity) {
        return true;
    }
    const size_t capacity = ((2 * bytes) + CAIRN_PAGE_BYTES - 1) & -CAIRN_PAGE_BYTES;
    const long address =
        buffer->data == NULL
            ? CAIRN_SYSTEM_CALL(SYS_mmap, 0, capacity, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1)
            : CAIRN_SYSTEM_CALL(SYS_mremap, buffer->data, buffer->capacity, capacity, MREMAP_MAYMOVE);
    if (address > 0) {
        *buffer = (cairn_agent_buffer){(void *)address, capacity};
    }
    return address > 0;
}

/* It is no file, so the journal need not see these calls. */
long cairn_agent_open_control(int32_t keeper)
{
    char path[32];

    return CAIRN_SYSTEM_CALL(SYS_openat, cairn_marked(CAIRN_MARK_AGENT, AT_FDCWD),
                             cairn_agent_proc_path(path, keeper, "/fd/4"), O_RDWR | O_CLOEXEC);
}

static cairn_tree_control *map_control(int32_t keeper)
{
    const long fd = cairn_agent_open_control(keeper);

    if (fd < 0) {
        return NULL;
    }
    const long address = CAIRN_SYSTEM_CALL(SYS_mmap, 0, sizeof(cairn_tree_control), PROT_READ | PROT_WRITE, MAP_SHARED,
                                           cairn_marked(CAIRN_MARK_AGENT, (int)fd));
    (void)CAIRN_SYSTEM_CALL(SYS_close, fd);
    cairn_tree_control *control = address < 0 ? NULL : (cairn_tree_control *)address;
    if (control != NULL && control->version != CAIRN_CONTROL_VERSION) {
        (void)CAIRN_SYSTEM_CALL(SYS_munmap, control, sizeof *control);
        return NULL;
    }
    return control;
}

int32_t cairn_agent_find_ancestor(int32_t pid, const char *name)
{
    char path[32];
    char line[128]; /* "PID (NAME) S PARENT ..." */

    while (pid > 1) {
        const char *end = cairn_agent_read(cairn_agent_proc_path(path, pid, "/stat"), line, sizeof line) > 0
                              ? strrchr(line, ')')
                              : NULL;
        if (end == NULL) {
            return -1;
        }
        if (strstr(line, name) != NULL) {
            return pid;
        }
        pid = (int32_t)cairn_agent_number(end + strlen(") S "), 10);
    }
    return 0;
}

static int32_t find_keeper(int32_t pid)
{
    return cairn_agent_find_ancestor(pid, " (" CAIRN_KEEPER_NAME ") ");
}

uint64_t cairn_agent_number(const char *text, unsigned base)
{
    static const char digits[] = "0123456789abcdef";
    uint64_t value = 0;

    for (const char *digit; (digit = memchr(digits, *text, base)) != NULL; text++) {
        value = (value * base) + (uint64_t)(digit - digits);
    }
    return value;
}

bool cairn_agent_is_member(int32_t pid)
{
    return find_keeper(pid) == cairn_self.control->keeper;
}

/* The dynamic loader also preloads the agent into a program that needs no library, such as a PIE of
 * Go. That makes its threads itself, and is left to the bare agent. */
static bool uses_libraries(void)
{
    const Elf64_Dyn *entry = _r_debug.r_map != NULL ? _r_debug.r_map->l_ld : NULL;

    while (entry != NULL && entry->d_tag != DT_NULL && !cairn_shows_library(entry)) {
        entry++;
    }
    return entry == NULL || entry->d_tag != DT_NULL;
}

cairn_tree_control *cairn_agent_attach(void)
{
    if (cairn_self.pid == 0) {
        int32_t keeper = CAIRN_IS_BARE || uses_libraries() ? -1 : 0;

        for (int tries = 0; keeper < 0 && tries < 8; tries++) {
            keeper = find_keeper((int32_t)CAIRN_SYSTEM_CALL(SYS_getppid));
        }
        cairn_self.control = keeper > 0 ? map_control(keeper) : NULL;
        if (keeper > 0 && cairn_self.control == NULL) { /* a container's user namespace hides the keeper's files */
            cairn_self.control = map_control(cairn_holder_at("/proc/self/ns/mnt"));
        }
        cairn_self.pid = (pid_t)CAIRN_SYSTEM_CALL(SYS_getpid);
    }
    return cairn_self.control;
}

void cairn_agent_defer(void)
{
    cairn_this_thread.deferrals++;
    atomic_signal_fence(memory_order_seq_cst);
}

void cairn_agent_allow(void)
{
    atomic_signal_fence(memory_order_seq_cst);
    if (--cairn_this_thread.deferrals == 0 && cairn_this_thread.deferred_slot != 0) {
        siginfo_t info = {.si_signo = CAIRN_CUT_SIGNAL, .si_code = SI_QUEUE};

        info.si_value.sival_int = (int)cairn_this_thread.deferred_slot - 1;
        cairn_this_thread.deferred_slot = 0;
        (void)CAIRN_SYSTEM_CALL(SYS_rt_tgsigqueueinfo, CAIRN_SYSTEM_CALL(SYS_getpid), CAIRN_SYSTEM_CALL(SYS_gettid),
                                CAIRN_CUT_SIGNAL, &info);
    }
}

uint32_t cairn_agent_restores(void)
{
    return cairn_self.restores;
}

pid_t cairn_agent_owner(void)
{
    const cairn_tree_control *control = cairn_agent_attach();

    return control != NULL ? control->owner : 0;
}

void cairn_agent_note_failure(void)
{
    cairn_tree_control *control = cairn_agent_attach();

    if (control != NULL) {
        control->has_library_failed = true;
    }
}

static void note_refusal(int exit_status, const char *text)
{
    cairn_tree_control *control = cairn_agent_attach();

    if (control != NULL && !atomic_exchange(&control->refusal.is_begun, true)) {
        (void)strncpy(control->refusal.text, text, sizeof control->refusal.text - 1);
        control->refusal_status = exit_status;
        control->refusal.is_complete = true;
    }
}

void cairn_agent_note_refusal(const char *text)
{
    note_refusal(0, text);
}

void cairn_agent_end_run(int exit_status, const char *text)
{
    note_refusal(exit_status, text);
    for (;;) {
        (void)CAIRN_SYSTEM_CALL(SYS_ppoll, NULL, 0, NULL);
    }
}

const char *cairn_agent_tools(void)
{
    const cairn_tree_control *control = cairn_agent_attach();

    return control != NULL ? control->tools : NULL;
}

const char *cairn_agent_script_dir(void)
{
    const cairn_tree_control *control = cairn_agent_attach();

    return control != NULL && control->script.dir[0] != '\0' ? control->script.dir : NULL;
}

const char *cairn_agent_detour(void)
{
    const cairn_tree_control *control = cairn_agent_attach();

    return control != NULL ? control->detour : "";
}

pid_t cairn_agent_pid(void)
{
    return (pid_t)CAIRN_SYSTEM_CALL(SYS_getpid);
}

bool cairn_agent_has_main_exited(void)
{
    char line[128]; /* "PID (NAME) S ..." */
    const char *end = cairn_agent_read("/proc/self/stat", line, sizeof line) > 0 ? strrchr(line, ')') : NULL;

    return end != NULL && end[2] == 'Z';
}

void *cairn_agent_clock_state(void)
{
    cairn_tree_control *control = cairn_agent_attach();

    return control != NULL ? control->clocks : NULL;
}

void cairn_agent_require(long result, const char *step)
{
    cairn_tree_control *control = cairn_self.control;

    if (result < 0) {
        (void)strncpy(control->restore_step, step, sizeof control->restore_step - 1);
        control->restore_error = (int32_t)-result;
        (void)CAIRN_SYSTEM_CALL(SYS_exit_group, 1);
    }
}

cairn_tree_control_id *cairn_agent_entry(int32_t previous)
{
    cairn_tree_control *control = cairn_self.control;
    uint32_t i = 0;

    while (i < control->id_count && control->ids[i].previous != previous) {
        i++;
    }
    cairn_agent_require(i < control->id_count ? 0 : -ESRCH, "the image lacks a thread");
    return &control->ids[i];
}
