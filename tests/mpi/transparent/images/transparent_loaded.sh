#!/usr/bin/env bash
# After a restore, dlopen takes no new file for a loaded library, and knows a loaded one by any path.
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
command -v cc >/dev/null || skip "there is no C compiler"

cat >"$room/program.c" <<'END'
#define _GNU_SOURCE
#include <assert.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

static const char *room;
static int waits_in_calloc;

static const char *path(const char *name)
{
    static char text[4096];

    snprintf(text, sizeof text, "%s/%s", room, name);
    return text;
}

static void gate(void)
{
    close(creat("loaded", 0600));
    while (access(path("go"), F_OK) != 0) {
        usleep(10000);
    }
}

/* The linker allocates a link map when it has read the file's numbers, and stores them later. */
void *__libc_calloc(size_t count, size_t bytes);
void *calloc(size_t count, size_t bytes)
{
    if (waits_in_calloc && count * bytes > 1000) {
        waits_in_calloc = 0;
        gate();
    }
    return __libc_calloc(count, bytes);
}

static int value(void *library)
{
    assert(library != NULL);
    return *(int *)dlsym(library, "value");
}

int main(int argc, char **argv)
{
    Lmid_t spaces[2] = {LM_ID_BASE};
    void *kept[2], *copied[2];

    room = argv[1];
    dlinfo(dlmopen(LM_ID_NEWLM, path("kept"), RTLD_NOW), RTLD_DI_LMID, &spaces[1]);
    dlclose(dlmopen(LM_ID_NEWLM, "libc.so.6", RTLD_NOW));
    for (int i = 0; i < 2; i++) {
        kept[i] = dlmopen(spaces[i], path("kept"), RTLD_NOW);
        copied[i] = dlmopen(spaces[i], path("copied"), RTLD_NOW);
        assert(value(dlmopen(spaces[i], path("removed"), RTLD_NOW)) == 1);
    }
    waits_in_calloc = 1;
    void *midway = dlopen(path("midway"), RTLD_NOW);

    for (int i = 0; i < 2; i++) {
        printf("space %d: new %d", i, value(dlmopen(spaces[i], path("new-removed"), RTLD_NOW)));
        printf(" %d", value(dlmopen(spaces[i], path("new-copied"), RTLD_NOW)));
        printf(", same %d", dlmopen(spaces[i], path("./kept"), RTLD_NOW) == kept[i]);
        printf(" %d\n", dlmopen(spaces[i], path("./copied"), RTLD_NOW) == copied[i]);
    }
    printf("midway: new %d", value(dlopen(path("new-midway"), RTLD_NOW)));
    printf(", same %d\n", dlopen(path("./midway"), RTLD_NOW) == midway);
}
END
cc -o "$room/program" "$room/program.c" -ldl || give_up "cc has failed"
for value in 1 2; do
    cc -shared -nostdlib -o "$room/$value.so" -x c - <<<"int value = $value;" || give_up "cc has failed"
done
chmod a+rx "$room/program" "$room/1.so"
# A second link keeps each inode, so that a new library gets it on any file system.
for name in kept copied removed midway; do
    cp -p "$room/1.so" "$room/$name"
    ln "$room/$name" "$room/new-$name"
done

begin_transparent --interval off -n 1 -- "$room/program" "$room"
await "the libraries" test -e "$work/loaded"
rm "$room/removed"
take_snapshot
kill_job
for name in copied midway; do
    cp -p --remove-destination "$room/1.so" "$room/$name"
done
tee "$room"/new-{copied,removed,midway} <"$room/2.so" >/dev/null
touch "$room/go"
run_cairn resume "$dir"
expect_code 0 "the resume"
expect_text "$out" "^space 0: new 2 2, same 1 1$" "the first namespace"
expect_text "$out" "^space 1: new 2 2, same 1 1$" "another namespace"
expect_text "$out" "^midway: new 2, same 1$" "a snapshot within dlopen"
report
