/* Goal: a command of the user merges values, whatever bytes they have; each way to fail is told, and
 * nothing hangs on it.
 * Method: real commands of a shell, good and bad ones. */
#include "extras/tables/replication/merger/merge_command.h"
#include "support/unit.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#define MOST 1000

static cairn_pack out;
static cairn_error error;

static cairn_merge_value text(const char *of)
{
    return (cairn_merge_value){of, strlen(of)};
}

static cairn_status merge(const char *command, const char *a, const char *b)
{
    error.text[0] = '\0';
    return cairn_merge_run(command, text(a), text(b), MOST, 30.0, &out, &error);
}

static bool is(const char *want)
{
    return out.bytes == strlen(want) && memcmp(out.data, want, out.bytes) == 0;
}

static void good_commands(void)
{
    static const char zeros[] = "a\0b\377";
    const cairn_merge_value binary = {zeros, sizeof zeros};
    cairn_merge_value many[] = {text("c\n"), text("a\nb\n"), text("b\n"), text("a\n")};

    CU_ASSERT(merge("sort -u", "a\nc\n", "b\nc\n") == CAIRN_OK && is("a\nb\nc\n"));
    CU_ASSERT(merge("cat", "", "") == CAIRN_OK && out.bytes == 0);
    CU_ASSERT(cairn_merge_run("cat", binary, text(""), MOST, 30.0, &out, &error) == CAIRN_OK);
    CU_ASSERT(out.bytes == sizeof zeros && memcmp(out.data, zeros, sizeof zeros) == 0);
    CU_ASSERT(cairn_merge_run_all("cat", many, 4, MOST, 30.0, &out, &error) == CAIRN_OK && is("a\na\nb\nb\nc\n"));
    /* What it leaves in the background does not hold it up, and its files can be read again. */
    CU_ASSERT(merge("sleep 1000 & cat >/dev/null \"$1\"; exec cat", "x", "y") == CAIRN_OK && is("xy"));
}

static void bad_commands(void)
{
    CU_ASSERT(merge("sed --no-such-option", "a", "b") == CAIRN_E_STATE &&
              strstr(error.text, "exit status 1: sed") != NULL);
    CU_ASSERT(merge("/nowhere/merge", "a", "b") == CAIRN_E_STATE && strstr(error.text, "exit status 127") != NULL);
    CU_ASSERT(merge("kill -9 $$;", "a", "b") == CAIRN_E_STATE && strstr(error.text, "no exit status") != NULL);
    CU_ASSERT(merge("cat (", "a", "b") == CAIRN_E_STATE && strstr(error.text, "no exit status") != NULL);
    CU_ASSERT(merge("true", "a", "b") == CAIRN_E_STATE && strstr(error.text, "it printed nothing") != NULL);
    CU_ASSERT(merge("yes", "a", "b") == CAIRN_E_INVALID && strstr(error.text, "more than 1000 bytes") != NULL);
    CU_ASSERT(cairn_merge_run("sleep 1000; cat", text("a"), text("b"), MOST, 0.1, &out, &error) == CAIRN_E_TIMEOUT);
}

static void descriptors_are_closed(void)
{
    CU_ASSERT_FATAL(dup2(STDERR_FILENO, 5) == 5 && dup2(STDERR_FILENO, 40) == 40);
    CU_ASSERT(merge("test ! -e /dev/fd/5 && test ! -e /dev/fd/40 && cat", "a", "b") == CAIRN_OK && is("ab"));
    (void)close(5);
    (void)close(40);
}

/* A job may take the exit statuses of all its children, or want none. */
static void ignored_children(void)
{
    void (*before)(int) = signal(SIGCHLD, SIG_IGN);

    CU_ASSERT(merge("sort -u", "b\n", "a\n") == CAIRN_OK && is("a\nb\n"));
    CU_ASSERT(merge("false", "b\n", "a\n") == CAIRN_E_STATE);
    (void)signal(SIGCHLD, before);
    CU_ASSERT(waitpid(-1, NULL, WNOHANG) < 0); /* none is left */
    free(out.data);
}

UNIT_MAIN("merge_command", {"good commands", good_commands}, {"bad commands", bad_commands},
          {"descriptors are closed", descriptors_are_closed}, {"ignored children", ignored_children})
