#!/bin/bash
# Listings and link counts are as without Cairn, and no link in DIR leads to a directory.
in_memory=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../common.sh"

cat >"$room/look.c" <<'C'
#define _GNU_SOURCE
#include <dirent.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>
static void show_links(const char *what, int fd)
{
    struct stat direct, by_path;
    struct statx extended;
    char path[32];
    sprintf(path, "/dev/fd/%d", fd);
    if (fstat(fd, &direct) || stat(path, &by_path) || statx(fd, "", AT_EMPTY_PATH, STATX_NLINK, &extended))
        _exit(1);
    printf("%s: %d %d %d\n", what, (int)direct.st_nlink, (int)by_path.st_nlink, (int)extended.stx_nlink);
}
int main(int argc, char **argv)
{
    const char *names[] = {"removed", "replaced", "moved", "first", "twin", "."};
    int fds[6], count = 0;
    struct dirent **list;
    glob_t found;
    for (int i = 0; i < 6; i++)
        fds[i] = open(names[i], O_RDONLY);
    if (unlink("removed") || rename("moved", "replaced") || unlink("first"))
        return 1;
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 6; i++)
            show_links(names[i], fds[i]);
        for (DIR *listing = opendir("."); readdir(listing) != NULL;)
            count++;
        glob("*/", 0, NULL, &found);
        printf("entries: %d %d %zu\n", count, scandir(".", &list, NULL, alphasort), found.gl_pathc);
        fflush(stdout);
        while (access(argv[1], F_OK) != 0)
            usleep(10000);
    }
}
C
cc "$room/look.c" -o "$room/look" || give_up "the program cannot be built"
look=("$room/look" "$room/gate")

# The script and its step each see a file of which the other has removed a name.
cat >"$room/job.sh" <<'SH'
#!/bin/sh
rm other
mpirun -n 1 "$@"
stat -c %h second
SH
chmod +x "$room/job.sh"

prepare() {
    fresh
    "${as_user[@]}" sh -c 'mkdir case cairn-case; echo | tee removed replaced moved first >twin
        ln first second; ln twin other'
}

expect_no_links() {
    local links
    links=$(find "$work" -type l -xtype d 2>/dev/null)
    [ -z "$links" ] || fail "$1: these links lead to directories: $links"
}

# compare COMMAND...: the run has the default DIR, and is stopped and resumed.
compare() {
    what=$*
    touch "$room/gate" && prepare
    "${as_user[@]}" "$@" >"$room/plain" </dev/null || give_up "$what fails without Cairn"
    rm "$room/gate" && prepare
    begin "${as_user[@]}" "$cairn" "$@"
    await_text "$out" ^entries
    expect_no_links "$what, running"
    "${as_user[@]}" "$cairn" stop >/dev/null || give_up "$what cannot be stopped"
    finish
    expect_code 85 "$what"
    expect_no_links "$what, stopped"
    cp "$out" "$room/got" && touch "$room/gate"
    "${as_user[@]}" "$cairn" --new-lines "$@" </dev/null 2>"$err" | cat >>"$room/got"
    diff "$room/plain" "$room/got" || fail "$what: the output differs"
}

compare "${look[@]}"
compare mpirun -n 1 "${look[@]}"
compare "$room/job.sh" "${look[@]}"

fresh
run "${as_user[@]}" "$cairn" mpirun -n 1 sh -c "$cairn status"
expect_code 0 "a rank calls cairn without naming DIR"
report
