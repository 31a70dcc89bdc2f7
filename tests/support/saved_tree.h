/* A bed for tests that save and restore a real process tree. The test's own executable is the
 * program too, so its main looks at the arguments first. The owner's functions use MUST, because
 * some of them run in a child. */
#ifndef CAIRN_TESTS_SUPPORT_SAVED_TREE_H
#define CAIRN_TESTS_SUPPORT_SAVED_TREE_H

#include "foundation/base/pack.h"
#include "foundation/os/child.h"
#include "foundation/os/proc.h"
#include "support/memory_source.h"
#include "support/open_files.h"
#include "transparent/image/host/copies.h"
#include "transparent/image/tree.h"

#include <poll.h>

typedef struct saved_tree {
    cairn_tree *tree;
    int input, output; /* the owner's ends of the program's standard streams */
    cairn_tree_external streams[3];
    cairn_tree_options options;
    char files[CAIRN_PATH_BYTES];
} saved_tree;

static cairn_error tree_error;

#define MUST_SUCCEED(call) MUST((call) == CAIRN_OK || dprintf(2, "%s\n", tree_error.text) < 0)

static inline void copy_from(int from, const char *to)
{
    const int fd = open(to, O_WRONLY | O_CREAT | O_EXCL, 0700);

    MUST(from >= 0 && fd >= 0 && cairn_copy_contents(from, fd) && close(fd) == 0);
}

/* As bed_enter. The ordinary user may not reach the build, so the tools and this executable, as
 * "program", are copied. */
static inline void tree_bed_enter(void)
{
    static const char *const names[] = {"cairn-keeper", "cairn-loader", "libcairn-agent.so", "program"};
    char path[CAIRN_PATH_BYTES];
    int fds[4];

    for (int i = 0; i < 4; i++) {
        fds[i] = open(i < 3 ? cairn_path_join(path, CAIRN_TOOLS, names[i]) : "/proc/self/exe", O_RDONLY);
    }
    bed_enter();
    for (int i = 0; i < 4; i++) {
        copy_from(fds[i], names[i]);
        MUST(close(fds[i]) == 0);
    }
}

static inline void tree_connect(saved_tree *t)
{
    int in[2];
    int out[2];

    MUST(pipe2(in, O_CLOEXEC) == 0 && pipe2(out, O_CLOEXEC) == 0);
    *t = (saved_tree){.input = in[1], .output = out[0], .streams = {{0, in[0]}, {1, out[1]}, {2, STDERR_FILENO}}};
    t->options = (cairn_tree_options){.tools = bed_directory,
                                      .files = cairn_path_join(t->files, bed_directory, "files"),
                                      .externals = {t->streams, 3}};
}

static inline void tree_start(saved_tree *t, const char *const *argv)
{
    tree_connect(t);
    MUST_SUCCEED(cairn_tree_start(&t->tree, &t->options, argv, CAIRN_ARGV("PATH=/usr/bin:/bin"), &tree_error));
}

static inline void tree_free(saved_tree *t)
{
    cairn_tree_free(t->tree);
    MUST(close(t->input) == 0 && close(t->output) == 0 && close(t->streams[0].fd) == 0 && close(t->streams[1].fd) == 0);
}

/* Whether the program has written something, or has ended, within this time. */
static inline bool tree_has_news(const saved_tree *t, int timeout_ms)
{
    struct pollfd fds[] = {{.fd = t->output, .events = POLLIN},
                           {.fd = cairn_tree_descriptor(t->tree), .events = POLLIN}};

    return poll(fds, 2, timeout_ms) > 0;
}

static inline void tree_expect(const saved_tree *t, const char *text)
{
    MUST(tree_has_news(t, -1) && poll(&(struct pollfd){.fd = t->output, .events = POLLIN}, 1, 0) == 1);
    MUST(gives(t->output, text));
}

static inline void tree_expect_success(saved_tree *t)
{
    int status = -1;

    while (!cairn_tree_has_ended(t->tree, &status)) {
        (void)poll(&(struct pollfd){.fd = cairn_tree_descriptor(t->tree), .events = POLLIN}, 1, -1);
    }
    MUST(status == 0);
    tree_free(t);
}

static inline void tree_stop(const saved_tree *t)
{
    cairn_status status = CAIRN_E_AGAIN;

    while (status == CAIRN_E_AGAIN) {
        status = cairn_tree_stop(t->tree, &tree_error);
    }
    MUST_SUCCEED(status);
}

/* Writes the image into the file "image", and ends the tree. */
static inline void tree_save(saved_tree *t)
{
    cairn_tree_image *captured = NULL;
    cairn_pack image = {0};

    tree_stop(t);
    MUST_SUCCEED(cairn_tree_capture(t->tree, t->options.externals, &captured, &tree_error));
    const cairn_byte_source source = cairn_tree_image_source(captured);
    MUST(cairn_pack_extend(&image, cairn_tree_image_bytes(captured)) != NULL &&
         source.view(source.context, 0, image.bytes, image.data, NULL) != NULL);
    cairn_tree_image_free(captured);
    cairn_tree_files *files = cairn_tree_take_files(t->tree);
    MUST_SUCCEED(cairn_tree_files_keep(files, &tree_error));
    cairn_tree_files_free(files);
    const int fd = open("image", O_WRONLY | O_CREAT | O_TRUNC, 0600);
    MUST(cairn_write_all(fd, image.data, image.bytes) && close(fd) == 0);
    free(image.data);
    tree_free(t);
}

static inline void tree_restore(saved_tree *t)
{
    char *image = NULL;
    size_t bytes = 0;

    tree_connect(t);
    MUST_SUCCEED(cairn_file_read("image", SIZE_MAX, &image, &bytes, &tree_error));
    MUST_SUCCEED(cairn_tree_restore(&t->tree, &t->options, MEMORY_SOURCE(image), bytes, &tree_error));
    free(image);
    cairn_tree_resume(t->tree);
}

/* Runs an owner in a child, and returns whether it succeeds. */
static inline bool in_child(void (*owner)(void))
{
    const pid_t child = fork();

    if (child == 0) {
        owner();
        _exit(0);
    }
    return bed_succeeds(child);
}

#endif
