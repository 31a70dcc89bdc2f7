/* A small file system that gives free inodes to new files, and loses what is not synced. */
#include "world.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

bool may_step(void)
{
    the.steps_left -= the.steps_left > 0;
    return the.steps_left != 0;
}

static void changed(void)
{
    if (the.loses_hosts && the.hosts == 1 && one_in(++the.changes_since_sync + 1)) {
        the.after_power_loss = the.fs;
    }
}

void fs_begin(void)
{
    memset(&the.fs, 0, sizeof the.fs);
    the.fs.nodes[ROOT] = (node){.mode = S_IFDIR | 0755, .links = 1};
    the.fs.next_inode = ROOT + 1;
    (void)fs_make(ROOT, "w", S_IFDIR | 0755, NULL);
}

name *fs_name(uint32_t parent, const char *text)
{
    for (name *at = the.fs.names; at < the.fs.names + the.fs.name_count; at++) {
        if (at->node != 0 && at->parent == parent && strcmp(at->text, text) == 0) {
            return at;
        }
    }
    return NULL;
}

static const name *first_name(uint32_t parent, uint32_t inode)
{
    for (const name *at = the.fs.names; at < the.fs.names + the.fs.name_count; at++) {
        if (at->node != 0 &&
            (parent != 0 ? at->parent == parent : at->node == inode && (at->parent != ROOT || inode == WORK))) {
            return at;
        }
    }
    return NULL;
}

/* The links that the journal keeps are in the root, with names such as "k3/0000000000000007". */
static uint32_t split(const char *path, const char **text)
{
    uint32_t parent = ROOT;

    *text = path + 1;
    for (const char *slash; path[1] != 'k' && parent != 0 && (slash = strchr(*text, '/')) != NULL; *text = slash + 1) {
        char part[NAME_BYTES] = "";

        memcpy(part, *text, jn_min((size_t)(slash - *text), NAME_BYTES - 1));
        const name *found = fs_name(parent, part);
        parent = found != NULL && S_ISDIR(the.fs.nodes[found->node].mode) ? found->node : 0;
    }
    return parent;
}

uint32_t fs_find(const char *path)
{
    const char *text;
    const uint32_t parent = split(path, &text);
    const name *found = fs_name(parent, text);

    return path[1] == '\0' ? ROOT : found != NULL ? found->node : 0;
}

bool fs_path(uint32_t inode, char path[static PATH_BYTES])
{
    const name *found = first_name(0, inode);

    path[0] = '\0';
    if (found == NULL || (found->parent != ROOT && !fs_path(found->parent, path))) {
        return false;
    }
    (void)snprintf(path + strlen(path), PATH_BYTES - strlen(path), "/%s", found->text);
    return true;
}

int fs_link(uint32_t inode, uint32_t parent, const char *text)
{
    name *at = the.fs.names;

    if (parent == 0 || the.fs.nodes[parent].links == 0 || fs_name(parent, text) != NULL) {
        return EEXIST;
    }
    while (at < the.fs.names + the.fs.name_count && at->node != 0) {
        at++;
    }
    if (at == the.fs.names + NAMES_MAX || strlen(text) >= NAME_BYTES) {
        return ENOSPC;
    }
    the.fs.name_count += at == the.fs.names + the.fs.name_count;
    *at = (name){.parent = parent, .node = inode};
    strcpy(at->text, text);
    the.fs.nodes[inode].links++;
    changed();
    return 0;
}

int fs_make(uint32_t parent, const char *text, uint32_t mode, const char *target)
{
    uint32_t inode = the.reuses_inodes || the.fs.next_inode == NODES_MAX ? ROOT : the.fs.next_inode++;

    while (inode < NODES_MAX && (the.fs.nodes[inode].links > 0 || job_has_open(inode))) {
        inode++;
    }
    if (inode == NODES_MAX) {
        return ENOSPC;
    }
    node *made = &the.fs.nodes[inode];

    *made = (node){.mode = mode, .made_at = the.now, .now.mtime = the.now};
    the.now++;
    if (target != NULL) {
        made->now.size = strlen(strcpy(made->now.bytes, target));
    }
    made->durable = made->now;
    return fs_link(inode, parent, text);
}

static void drop(name *at)
{
    the.fs.nodes[at->node].links--;
    at->node = 0;
}

int fs_remove(uint32_t parent, const char *text)
{
    name *at = fs_name(parent, text);

    if (at == NULL || first_name(at->node, 0) != NULL) {
        return at == NULL ? ENOENT : ENOTEMPTY;
    }
    drop(at);
    changed();
    return 0;
}

static bool is_within(uint32_t directory, uint32_t above)
{
    while (directory != ROOT && directory != above) {
        directory = first_name(0, directory)->parent;
    }
    return directory == above;
}

int fs_rename(uint32_t from, const char *from_text, uint32_t to, const char *to_text, bool exchanges)
{
    name *moved = fs_name(from, from_text);
    name *goal = fs_name(to, to_text);

    if (moved == NULL || to == 0 || the.fs.nodes[to].links == 0 || (exchanges && goal == NULL)) {
        return ENOENT;
    }
    const uint32_t inode = moved->node;

    if (goal != NULL && goal->node == inode) {
        return 0;
    }
    if (is_within(to, inode) || (goal != NULL && is_within(from, goal->node)) || strlen(to_text) >= NAME_BYTES) {
        return EINVAL;
    }
    if (exchanges) {
        moved->node = goal->node;
        goal->node = inode;
    } else if (goal != NULL && (S_ISDIR(the.fs.nodes[goal->node].mode) != S_ISDIR(the.fs.nodes[inode].mode) ||
                                first_name(goal->node, 0) != NULL)) {
        return ENOTEMPTY;
    } else {
        if (goal != NULL) {
            drop(goal);
        }
        moved->parent = to;
        strcpy(moved->text, to_text);
    }
    changed();
    return 0;
}

static void written(node *file)
{
    file->now.mtime = the.now++;
    file->dirty |= 1U << the.host;
    changed();
}

void fs_write(uint32_t inode, uint64_t offset, const char *data, size_t bytes)
{
    node *file = &the.fs.nodes[inode];

    memcpy(file->now.bytes + offset, data, bytes);
    file->now.size = jn_max(file->now.size, offset + bytes);
    written(file);
}

void fs_resize(uint32_t inode, uint64_t size)
{
    node *file = &the.fs.nodes[inode];

    memset(file->now.bytes + size, 0, FILE_BYTES - size);
    file->now.size = size;
    written(file);
}

void fs_set_mode(uint32_t inode, uint32_t mode)
{
    the.fs.nodes[inode].mode = (the.fs.nodes[inode].mode & S_IFMT) | mode;
    changed();
}

/* As with a journalling file system, a sync of anything makes all names durable. */
void fs_sync(uint32_t inode)
{
    the.fs.nodes[inode].durable = the.fs.nodes[inode].now;
    the.fs.nodes[inode].dirty = 0;
    the.changes_since_sync = 0;
    if (the.loses_hosts && the.hosts == 1) {
        the.after_power_loss = the.fs;
    }
}

void fs_lose(uint32_t hosts)
{
    if (the.hosts == 1) {
        the.fs = the.after_power_loss;
    }
    for (node *file = the.fs.nodes; file < the.fs.nodes + NODES_MAX; file++) {
        if (file->dirty == 0 || (file->dirty & ~hosts) != 0) {
            continue;
        }
        file->now.size = one_in(2) ? file->now.size : file->durable.size;
        file->now.mtime = one_in(2) ? file->now.mtime : file->durable.mtime;
        for (size_t i = 0; i < FILE_BYTES; i++) {
            file->now.bytes[i] = (char)(i >= file->now.size ? 0
                                        : one_in(2)         ? file->now.bytes[i]
                                                            : file->durable.bytes[i]);
        }
    }
    for (uint32_t inode = ROOT; the.hosts == 1 && inode < NODES_MAX; inode++) {
        the.fs.nodes[inode].durable = the.fs.nodes[inode].now;
    }
    fs_sync(ROOT);
}

static void describe(uint32_t directory, const char *path, char *text, size_t capacity)
{
    const name *last = NULL;

    for (const name *next;; last = next) {
        next = NULL;
        for (const name *at = the.fs.names; at < the.fs.names + the.fs.name_count; at++) {
            if (at->node != 0 && at->parent == directory && (last == NULL || strcmp(at->text, last->text) > 0) &&
                (next == NULL || strcmp(at->text, next->text) < 0)) {
                next = at;
            }
        }
        if (next == NULL) {
            return;
        }
        const node *file = &the.fs.nodes[next->node];
        char inside[PATH_BYTES];
        char bytes[FILE_BYTES + 1] = "";

        for (size_t i = 0; i < file->now.size; i++) {
            bytes[i] = (char)(file->now.bytes[i] == 0 ? '_' : file->now.bytes[i]);
        }
        (void)snprintf(inside, sizeof inside, "%s/%s", path, next->text);
        (void)snprintf(text + strlen(text), capacity - strlen(text), "%s %o '%s' %" PRId64 "\n", inside, file->mode,
                       bytes, S_ISREG(file->mode) ? file->now.mtime : 0);
        describe(next->node, inside, text, capacity);
    }
}

void fs_picture(char *text, size_t capacity)
{
    text[0] = '\0';
    describe(WORK, "", text, capacity);
}

static uint64_t digest(const void *data, size_t bytes)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);

    for (size_t i = 0; i < bytes; i++) {
        hash = (hash ^ ((const unsigned char *)data)[i]) * UINT64_C(0x100000001b3);
    }
    return chance_draw(&hash);
}

/* Finds the node for a step of the core, after other ranks have had their turn. */
static int step_on(const char *path, uint32_t *inode)
{
    if (the.meanwhile != NULL) {
        the.meanwhile();
    }
    *inode = fs_find(path);
    return !may_step() ? EIO : *inode == 0 ? ENOENT : 0;
}

static int look(void *context, const char *path, bool fresh, jn_state *state)
{
    uint32_t inode;
    const int failure = step_on(path, &inode);
    const node *file = &the.fs.nodes[inode];

    (void)context, (void)fresh;
    *state = (jn_state){1,
                        inode + (the.mounts * MOUNT_STEP),
                        file->now.size,
                        file->now.mtime,
                        file->made_at,
                        file->mode,
                        file->links,
                        false};
    state->inode ^= S_ISLNK(file->mode) ? digest(file->now.bytes, file->now.size) : 0;
    return failure == ENOENT ? 0 : failure;
}

static int classify(void *context, const char *path, uint32_t *flags)
{
    (void)context, (void)path;
    *flags = (the.hosts > 1 ? JN_REMOTE : 0U) | (the.is_by_path ? JN_BY_PATH : 0U);
    return 0;
}

static int read_file(void *context, const char *path, uint64_t offset, void *data, size_t bytes, size_t *got)
{
    uint32_t inode;
    const int failure = step_on(path, &inode);
    const contents *now = &the.fs.nodes[inode].now;

    (void)context;
    *got = failure != 0 || offset >= now->size ? 0 : jn_min(bytes, now->size - offset);
    memcpy(data, now->bytes + jn_min(offset, now->size), *got);
    return failure;
}

static int list(void *context, const char *path, bool (*each)(void *argument, const char *name), void *argument)
{
    uint32_t inode;
    const int failure = step_on(path, &inode);

    (void)context;
    for (const name *at = the.fs.names; failure == 0 && at < the.fs.names + the.fs.name_count; at++) {
        if (at->node != 0 && at->parent == inode && !each(argument, at->text)) {
            break;
        }
    }
    return failure;
}

static int step_to_change(const char *path, uint32_t *inode)
{
    const int failure = step_on(path, inode);

    return failure == 0 && (the.fs.nodes[*inode].mode & 0200) == 0 ? EACCES : failure;
}

static int write_file(void *context, const char *path, uint64_t offset, const void *data, size_t bytes)
{
    uint32_t inode;
    const int failure = step_to_change(path, &inode);

    (void)context;
    if (failure == 0) {
        fs_write(inode, offset, data, bytes);
    }
    return failure;
}

static int resize(void *context, const char *path, uint64_t size)
{
    uint32_t inode;
    const int failure = step_to_change(path, &inode);

    (void)context;
    if (failure == 0) {
        fs_resize(inode, size);
    }
    return failure;
}

static int set_mode(void *context, const char *path, uint32_t mode)
{
    uint32_t inode;
    const int failure = step_on(path, &inode);

    (void)context;
    if (failure == 0) {
        fs_set_mode(inode, mode);
    }
    return failure;
}

static int set_time(void *context, const char *path, int64_t mtime)
{
    uint32_t inode;
    const int failure = step_on(path, &inode);

    (void)context;
    if (failure == 0) {
        the.fs.nodes[inode].now.mtime = mtime;
        the.fs.nodes[inode].dirty |= 1U << the.host;
    }
    return failure;
}

static int make(void *context, const char *path, uint32_t mode, const char *target)
{
    const char *text;
    const uint32_t parent = split(path, &text);

    (void)context;
    the.totals->recreated++;
    return may_step() ? fs_make(parent, text, S_ISLNK(mode) ? S_IFLNK | 0777 : mode, target) : EIO;
}

static int link_file(void *context, const char *from, const char *to)
{
    const char *text;
    const uint32_t parent = split(to, &text);
    uint32_t inode;
    const int failure = step_on(from, &inode);

    (void)context;
    return failure != 0 ? failure : S_ISDIR(the.fs.nodes[inode].mode) ? EPERM : fs_link(inode, parent, text);
}

static int rename_file(void *context, const char *from, const char *to)
{
    const char *from_text;
    const char *to_text;
    const uint32_t from_parent = split(from, &from_text);
    const uint32_t to_parent = split(to, &to_text);

    (void)context;
    return !may_step() ? EIO : fs_find(to) != 0 ? EEXIST : fs_rename(from_parent, from_text, to_parent, to_text, false);
}

static int replace_file(void *context, const char *from, const char *to)
{
    const char *from_text;
    const char *to_text;
    const uint32_t from_parent = split(from, &from_text);
    const uint32_t to_parent = split(to, &to_text);

    (void)context;
    return may_step() ? fs_rename(from_parent, from_text, to_parent, to_text, false) : EIO;
}

static int remove_file(void *context, const char *path)
{
    const char *text;
    const uint32_t parent = split(path, &text);

    (void)context;
    return may_step() ? fs_remove(parent, text) : EIO;
}

static int cut_back(void *context, const char *path, const jn_state *state, uint64_t size)
{
    uint32_t inode;
    const int failure = step_to_change(path, &inode);

    if (failure != 0 || the.fs.nodes[inode].now.size != state->size) {
        return failure != 0 ? failure : EAGAIN;
    }
    if (size != JN_END) {
        fs_resize(inode, size);
    }
    return size == JN_END ? remove_file(context, path) : 0;
}

static int sync_file(void *context, const char *path)
{
    uint32_t inode;
    const int failure = step_on(path, &inode);

    (void)context;
    if (failure == 0) {
        fs_sync(inode);
    }
    return failure;
}

/* Every zero is a hole. */
static int find_data(void *context, const char *path, uint64_t offset, jn_range *data)
{
    uint32_t inode;
    const int failure = step_on(path, &inode);
    const contents *now = &the.fs.nodes[inode].now;

    (void)context;
    for (data->from = jn_min(offset, now->size); data->from < now->size && now->bytes[data->from] == 0;) {
        data->from++;
    }
    for (data->to = data->from; data->to < now->size && now->bytes[data->to] != 0;) {
        data->to++;
    }
    return failure;
}

static int clear(void *context, const char *path, jn_range range)
{
    static const char zeros[FILE_BYTES];

    return write_file(context, path, range.from, zeros, range.to - range.from);
}

const jn_spot *fs_spot(const char *path, jn_spot *spot)
{
    (void)jn_look_at_spot(&model_files, path, spot);
    return spot;
}

const jn_files model_files = {.digest = digest,
                              .look = look,
                              .classify = classify,
                              .read = read_file,
                              .find_data = find_data,
                              .clear = clear,
                              .list = list,
                              .write = write_file,
                              .resize = resize,
                              .cut_back = cut_back,
                              .set_mode = set_mode,
                              .set_time = set_time,
                              .make = make,
                              .link = link_file,
                              .rename = rename_file,
                              .replace = replace_file,
                              .remove = remove_file,
                              .sync = sync_file};
