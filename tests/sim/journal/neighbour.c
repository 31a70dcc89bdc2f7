/* A second job, without Cairn, works in the same directory and appends to the same files. It acts
 * between any two steps of the first job's recorder or undo. The first job has a fixed program,
 * which it repeats from its snapshot after each kill or lost host, and then runs to its end.
 * Where hosts are lost the two count as tasks of an array. Otherwise the second's files in a new
 * directory could be set aside, which `stranger` in main.c checks.
 *
 *   neighbour  no line or file of the second job is ever lost, and its directory stays
 *   common     nor is a file of the first job that the second has read, or written with the same bytes
 *   hidden     the first job does not find that file before it makes it, unless the second has made it
 *   conflict   other bytes in that file are never taken away in silence
 *   request    a file of the second job that the first has removed comes back with its bytes
 *   refused    the undo refuses nothing
 *   mkdir      the first job's mkdir succeeds if it did so the first time
 *   missing    in the end each line and file of the first job is there
 *   doubled    once, unless the undo has warned
 *   doubt      it warns only if appends have no durable entries, are lost, or look like the other's */
#include "foundation/base/array.h"
#include "transparent/journal/core/same.h"
#include "world.h"

#include <errno.h>
#include <inttypes.h>

#define CALLS      5 /* of each rank */
#define LINES_MAX  6 /* of the second job */
#define LAUNCHES   3
#define LINE_BYTES 2
#define TWIN       '='
#define COMMON     "/w/c"
#define ORIGINAL   "/w/o" /* of which that is a copy */
#define REQUEST    "/w/r"
#define TEXT       "text"
#define TEXT_BYTES 4

static const char *const shared[] = {"/w/s", "/w/d/s"};

typedef struct step {
    enum { APPEND, CREATE } kind;
    uint32_t file;
    char letter;
} step;

typedef struct task {
    step program[CALLS];
    uint32_t next, saved; /* the call that comes next, now and in the snapshot */
    uint64_t clock;
    source *segment;
    jn_recorder recorder;
    jn_ahead ahead;
    grant grant;
} task;

static task tasks[2];
static struct {
    step done[LINES_MAX + 2];
    uint32_t count;
    bool is_maker;  /* of the directory */
    bool is_inside; /* it works in the directory, and an undo can see that */
    bool has_twins, has_lost, is_torn, has_doubt;
    bool has_directory, had_directory; /* the first job has made it: by now, and by the snapshot */
    uint64_t generation, attempt, saved_attempt;
} second;

/* The file that both jobs need. Rank 0 of the first job writes it once. */
static struct {
    bool is_copied, is_renamed; /* how the first job makes it */
    bool is_made, was_made;     /* by now, and by the snapshot */
    bool is_torn;               /* the first job is making it */
    bool is_needed;             /* the second job has used it */
    bool is_announced;          /* and an undo can see that */
    bool is_seconds;            /* the second job has written it while the first had not */
} common;

/* The second job leaves this file, and the first removes it. */
static struct {
    bool is_left;
    bool is_taken, was_taken; /* by now, and by the snapshot */
} request;

static bool is_broken(void)
{
    return the.outcome->broken != NULL;
}

static uint32_t parent_of(uint32_t file)
{
    return file == 0 ? WORK : fs_find("/w/d");
}

static uint32_t count_lines(const step *line)
{
    const contents *now = &the.fs.nodes[fs_find(shared[line->file])].now;
    uint32_t count = 0;

    for (uint64_t at = 0; at + 1 < now->size; at++) {
        count += now->bytes[at] == line->letter && now->bytes[at + 1] == '\n';
    }
    return count;
}

static bool has_file(const step *file)
{
    const name *found = fs_name(fs_find("/w/d"), (char[]){file->letter, '\0'});

    return found != NULL && the.fs.nodes[found->node].now.size == 1;
}

/* ---------------------------------------------------------------- the second job */

static void add_line(step line)
{
    (void)fs_make(parent_of(line.file), "s", S_IFREG | 0644, NULL);
    const uint32_t inode = fs_find(shared[line.file]);

    if (the.fs.nodes[inode].now.size + LINE_BYTES <= FILE_BYTES / 2) {
        fs_write(inode, the.fs.nodes[inode].now.size, (char[]){line.letter, '\n'}, LINE_BYTES);
        fs_sync(inode);
        second.done[second.count++] = line;
    }
}

static void act(void)
{
    const step next = {one_in(4) ? CREATE : APPEND, (uint32_t)below(2), (char)('A' + second.count)};

    if (second.count >= LINES_MAX || ((next.kind == CREATE || next.file == 1) && fs_find("/w/d") == 0)) {
        return;
    }
    tell("the second job makes %c (%d, %u)", next.letter, next.kind, next.file);
    if (next.kind == CREATE) {
        (void)fs_make(fs_find("/w/d"), (char[]){next.letter, '\0'}, S_IFREG | 0644, NULL);
        fs_write(fs_name(fs_find("/w/d"), (char[]){next.letter, '\0'})->node, 0, "!", 1);
        fs_sync(fs_name(fs_find("/w/d"), (char[]){next.letter, '\0'})->node);
        second.done[second.count++] = next;
    } else if (second.has_twins) { /* nothing could tell a single one from a call that was never made */
        add_line((step){APPEND, next.file, TWIN});
        add_line((step){APPEND, next.file, TWIN});
    } else {
        add_line(next);
    }
}

static void act_now_and_then(void)
{
    if (one_in(25)) {
        act();
    }
}

static bool has_text(const char *path)
{
    const contents *now = &the.fs.nodes[fs_find(path)].now;

    return fs_find(path) != 0 && now->size == TEXT_BYTES && memcmp(now->bytes, TEXT, TEXT_BYTES) == 0;
}

static void put_text(const char *path, const char *text)
{
    the.now += SECOND;
    (void)fs_make(WORK, jn_base(path), S_IFREG | 0644, NULL);
    fs_write(fs_find(path), 0, text, TEXT_BYTES);
    fs_sync(fs_find(path));
}

static void write_common(const char *text)
{
    if (common.is_renamed) {
        put_text("/w/m", text);
        (void)fs_rename(WORK, "m", WORK, jn_base(COMMON), false);
    } else {
        put_text(COMMON, text);
    }
}

/* A reader leaves no trace. Nor does a writer if times are not exact, or a lost host explains them. */
static void use_common(void)
{
    const bool reads = has_text(COMMON) && one_in(2);

    if (common.is_torn) {
        return;
    }
    tell("the second job %s the common file", reads ? "reads" : "writes");
    if (!reads) {
        write_common(TEXT);
        common.is_seconds |= !common.is_made;
    }
    common.is_needed = true;
    common.is_announced |= reads || the.hosts > 1 || the.loses_hosts;
}

static jn_interest interest_in(void *context, const char *path)
{
    (void)context;
    return common.is_announced && strcmp(path, COMMON) == 0 ? JN_INTEREST_SHOWN : JN_INTEREST_UNKNOWN;
}

static bool is_shared(void *context, const char *path)
{
    (void)context;
    return second.is_inside && strcmp(path, "/w/d") == 0;
}

/* How often the steps have this line. */
static uint32_t count_in(const step *steps, uint32_t count, const step *line)
{
    uint32_t found = 0;

    for (uint32_t i = 0; i < count; i++) {
        found += steps[i].kind == APPEND && steps[i].file == line->file && steps[i].letter == line->letter;
    }
    return found;
}

static void check_neighbour(void)
{
    if ((second.is_inside || second.is_maker) && fs_find("/w/d") == 0) {
        fail("neighbour", "its directory is gone");
    }
    for (const step *done = second.done; done < second.done + second.count; done++) {
        if (done->kind == CREATE ? !has_file(done) : count_lines(done) < count_in(second.done, second.count, done)) {
            fail("neighbour", "its %c is gone", done->letter);
        }
    }
}

/* ---------------------------------------------------------------- the first job */

/* Returns whether the call is made. A kill may come before or after that. */
static bool commit(task *t, int failure)
{
    if ((failure != 0 || jn_commit(&t->recorder) != 0) && the.steps_left != 0) {
        fail("record", "error %d", failure);
    }
    return may_step() && !is_broken();
}

static bool create(task *t, const char *path, uint32_t parent, uint32_t mode, bool appends)
{
    jn_creation creation = {
        .truncates = S_ISREG(mode) && !appends, .appends = appends, .type = S_ISDIR(mode) ? S_IFDIR : 0};
    jn_spot spot;

    if (fs_spot(path, &spot)->state.mode != 0) {
        return the.steps_left != 0;
    }
    int failure = jn_note_create(&t->recorder, &spot, &creation);
    const int64_t steps_left = the.steps_left;

    if (S_ISDIR(mode) && failure == 0 && steps_left != 0 && one_in(4)) {
        tell("the second job is faster");
        second.is_maker = fs_make(parent, jn_base(path), mode, NULL) == 0;
        the.steps_left = -1; /* a kill before the withdrawal would leave the name to the first job */
    }
    failure = failure != 0 ? failure : jn_confirm_create(&t->recorder, path, &creation);
    the.steps_left = the.steps_left < 0 ? steps_left : the.steps_left;
    if (failure == ESTALE || !commit(t, failure)) {
        return the.steps_left != 0;
    }
    (void)fs_make(parent, jn_base(path), mode, NULL);
    (void)jn_created(&t->recorder, path, &creation);
    t->recorder.newborn = (jn_state){0};
    return may_step();
}

static bool write_to(task *t, const char *path, uint32_t flags, const char *data, size_t bytes)
{
    const uint32_t inode = fs_find(path);
    const jn_entry change = {
        .flags = JN_WRITE | JN_DIGEST | flags, .length = bytes, .digest = model_files.digest(data, bytes)};
    jn_target target = {.path = path, .access = path};
    uint32_t file = 0;

    if (t->grant.inode != inode || one_in(4)) {
        grant_close(&t->grant, &t->recorder);
        (void)model_files.look(NULL, path, true, &target.state);
        jn_review_known(&t->recorder, path, &target.state);
        target.path = jn_knows_id(&t->recorder, &target.state) ? NULL : path;
        if (!commit(t, jn_note_change(&t->recorder, &target, change, &file))) {
            return false;
        }
        grant_open(&t->grant, &t->recorder, file, inode);
    }
    grant_announce(&t->grant, bytes);
    act_now_and_then();
    fs_write(inode, flags == JN_APPEND ? the.fs.nodes[inode].now.size : 0, data, bytes);
    if (!may_step()) {
        return false;
    }
    if (t->grant.is_open) {
        grant_count(&t->grant, data);
    } else {
        jn_finish(&t->recorder, file, one_in(4) ? JN_UNKNOWN : JN_SUCCEEDED);
    }
    return true;
}

static bool append(task *t, const step *line)
{
    const char *path = shared[line->file];
    const char data[] = {line->letter, '\n'};
    char buffer[FILE_BYTES];

    if (fs_find(path) == 0) {
        grant_close(&t->grant, &t->recorder);
    }
    if (!create(t, path, parent_of(line->file), S_IFREG | 0644, true)) {
        return false;
    }
    jn_ahead_node *left = jn_ahead_find(&t->ahead, path, JN_ANY_RANK);
    const jn_append call = {path, the.fs.nodes[fs_find(path)].now.size, data, sizeof data, buffer, sizeof buffer};
    const jn_repeat repeat = left != NULL ? jn_ahead_match(left, &model_files, &call) : (jn_repeat){0};

    if (repeat.length > 0) {
        (void)jn_ahead_take(left, repeat);
    }
    return repeat.length == sizeof data ||
           write_to(t, path, JN_APPEND, data + repeat.length, sizeof data - repeat.length);
}

static bool make_directory(task *t)
{
    jn_ahead_node *left = jn_ahead_find(&t->ahead, "/w/d", JN_ANY_RANK);

    grant_close(&t->grant, &t->recorder);
    if (left != NULL) {
        jn_ahead_catch_up(left);
    } else if (fs_find("/w/d") != 0 && !second.is_maker) {
        fail("mkdir", "the directory exists");
    }
    return second.has_directory = create(t, "/w/d", WORK, S_IFDIR | 0755, false);
}

/* The next new file or directory of either job gets its inode. */
static void use_temporary_file(task *t)
{
    grant_close(&t->grant, &t->recorder);
    if (create(t, "/w/t", WORK, S_IFREG | 0644, false) && commit(t, jn_note_remove(&t->recorder, SPOT("/w/t")))) {
        (void)fs_remove(WORK, "t");
    }
}

static void pass_request(task *t)
{
    grant_close(&t->grant, &t->recorder);
    if (!request.is_left) {
        tell("the second job leaves its request");
        put_text(REQUEST, TEXT);
        request.is_left = true;
    } else if (commit(t, jn_note_remove(&t->recorder, SPOT(REQUEST)))) {
        request.is_taken = fs_remove(WORK, jn_base(REQUEST)) == 0;
    }
}

/* Empties a file, or copies the original into it. */
static bool change_whole(task *t, const char *path, jn_entry change)
{
    jn_target target = {.path = path, .access = path};
    uint32_t file = 0;

    (void)model_files.look(NULL, path, true, &target.state);
    jn_review_known(&t->recorder, path, &target.state);
    if (!commit(t, jn_note_change(&t->recorder, &target, change, &file))) {
        return false;
    }
    if (change.flags == JN_RESIZE) {
        fs_resize(fs_find(path), 0);
    } else {
        fs_write(fs_find(path), 0, TEXT, TEXT_BYTES);
    }
    jn_finish(&t->recorder, file, JN_UNKNOWN);
    return may_step();
}

static bool fill_with_text(task *t, const char *path)
{
    jn_entry copy = {.flags = JN_WRITE, .length = JN_END};
    char buffer[FILE_BYTES];
    const bool is_empty = fs_find(path) == 0 ? create(t, path, WORK, S_IFREG | 0644, false)
                                             : change_whole(t, path, (jn_entry){.flags = JN_RESIZE, .length = JN_END});

    if (!is_empty) {
        return false;
    }
    if (!common.is_copied) {
        return write_to(t, path, 0, TEXT, TEXT_BYTES);
    }
    jn_describe_source(&copy, &model_files, ORIGINAL, (jn_range){0, TEXT_BYTES}, buffer, sizeof buffer);
    return change_whole(t, path, copy);
}

/* Follows lookups.c of the journal. */
static void make_common(task *t)
{
    jn_ahead_node *left = jn_ahead_find_hidden(&t->ahead, COMMON);
    const bool is_hidden = left != NULL && jn_ahead_describes(left, &SPOT(COMMON)->state);

    tell("the first job makes the common file");
    if (fs_find(COMMON) != 0 && !is_hidden && !common.is_seconds && the.steps_left != 0) {
        fail("hidden", "the first job finds a file from before its rollback");
    }
    common.is_torn = true;
    grant_close(&t->grant, &t->recorder);
    if (is_hidden && !common.is_renamed) {
        if (!commit(t, jn_note_remove(&t->recorder, SPOT(COMMON)))) {
            return;
        }
        (void)fs_remove(WORK, jn_base(COMMON));
    }
    if (!fill_with_text(t, common.is_renamed ? "/w/n" : COMMON)) {
        return;
    }
    grant_close(&t->grant, &t->recorder);
    if (common.is_renamed) {
        if (!commit(t, jn_note_rename(&t->recorder, SPOT("/w/n"), SPOT(COMMON), false))) {
            return;
        }
        (void)fs_rename(WORK, "n", WORK, jn_base(COMMON), false);
    }
    if (left != NULL) {
        jn_ahead_catch_up(left);
    }
    /* The second job comes when the host has written the file and its entries back. */
    jn_settle(&t->recorder, true);
    fs_sync(fs_find(COMMON));
    source_sync(t->segment);
    common.is_made = true;
    common.is_torn = the.steps_left == 0;
}

static void run_step(task *t)
{
    const step *next = &t->program[jn_min(t->next, CALLS - 1)];
    const char path[] = {'/', 'w', '/', 'd', '/', next->letter, '\0'};

    the.now += 1000;
    if (t->next == CALLS || one_in(5)) {
        grant_close(&t->grant, &t->recorder);
        jn_settle(&t->recorder, false);
    } else if (!common.is_made && one_in(4)) {
        make_common(&tasks[0]);
    } else if (one_in(12)) {
        use_common();
    } else if (one_in(8)) {
        use_temporary_file(t);
    } else if (!request.is_taken && one_in(8)) {
        pass_request(t);
    } else if (!second.has_directory && (next->kind == CREATE || next->file == 1)) {
        (void)make_directory(&tasks[0]);
    } else if (next->kind == APPEND) {
        tell("the first job appends %c to %u", next->letter, next->file);
        t->next += append(t, next);
    } else {
        grant_close(&t->grant, &t->recorder);
        t->next += create(t, path, fs_find("/w/d"), S_IFREG | 0644, false) && write_to(t, path, 0, "?", 1);
    }
}

static void begin_segment(task *t)
{
    const jn_source about = {.generation = second.generation, .attempt = second.attempt, .rank = (uint32_t)(t - tasks)};

    jn_recorder_reset(&t->recorder);
    t->segment = source_new(about, the.hosts - 1, &t->clock);
    t->recorder = (jn_recorder){.files = &model_files,
                                .log = &t->segment->log,
                                .limits = the.limits,
                                .is_only_rank = the.ranks == 1,
                                .has_siblings = the.loses_hosts};
}

static void take_snapshot(void)
{
    const bool commits = !one_in(4);

    second.attempt++;
    tell("cut %" PRIu64, second.attempt);
    for (task *t = tasks; t < tasks + the.ranks; t++) {
        grant_close(&t->grant, &t->recorder);
        jn_settle(&t->recorder, true);
        source_end(t->segment);
        begin_segment(t);
        (void)jn_ahead_put(&t->ahead, &t->segment->log);
        (void)t->segment->log.commit(t->segment, true);
        (void)jn_note_guard(&t->recorder, shared[below(2)], JN_APPEND);
    }
    for (uint32_t inode = ROOT; inode < NODES_MAX && commits && the.steps_left != 0; inode++) {
        fs_sync(inode);
    }
    if (commits && the.steps_left != 0) {
        tell("it is committed");
        second.saved_attempt = second.attempt;
        second.had_directory = second.has_directory;
        common.was_made = common.is_made;
        request.was_taken = request.is_taken;
        tasks[0].saved = tasks[0].next;
        tasks[1].saved = tasks[1].next;
    }
}

/* The last appends that no other job has followed may never have left the host. */
static void lose_host(void)
{
    tell("the host is lost");
    for (node *file = the.fs.nodes; file < the.fs.nodes + NODES_MAX && !second.has_twins; file++) {
        if (file->dirty != 0 && file->now.size > file->durable.size && one_in(2)) {
            const uint64_t size = file->durable.size + below(file->now.size - file->durable.size);

            second.has_lost = true;
            second.is_torn |= size > 0 && file->now.bytes[size - 1] != '\n';
            memset(file->now.bytes + size, 0, FILE_BYTES - size);
            file->now.size = size;
        }
        fs_sync((uint32_t)(file - the.fs.nodes));
    }
    for (source *s = the.sources; s < the.sources + the.source_count; s++) {
        source_lose(s);
    }
}

static bool is_provable(void)
{
    return the.limits.synced_appends > 0 && the.limits.appends > 1 && !second.has_twins && !second.has_lost;
}

static void load(jn_plan *plan)
{
    plan_load(plan, second.saved_attempt);
    plan->is_shared = is_shared;
    plan->interest_in = interest_in;
    plan->can_hide = true;
}

/* The second job writes other bytes of the same length, long after the first. */
static void try_conflict(void)
{
    static file_system before;
    jn_plan plan;

    before = the.fs;
    the.meanwhile = NULL;
    the.now += 1000 * SECOND;
    write_common("else");
    load(&plan);
    for (uint32_t i = jn_plan_check(&plan) ? plan.node_count : 0; i > 0; i--) {
        const jn_node *found = &plan.nodes[i];

        if (found->state.inode == fs_find(COMMON) && !(the.loses_hosts && found->is_unclaimed)) {
            fail("conflict", "other bytes in the common file are neither refused nor saved");
        }
    }
    jn_plan_free(&plan);
    the.fs = before;
    the.meanwhile = act_now_and_then;
}

/* On two hosts no clock tells whether the removed request or the first job's common file had an
 * inode first. If the common file has it now, it may go with a warning. */
static bool may_lose_common(const jn_plan *plan)
{
    for (uint32_t i = 1; i <= plan->node_count && the.hosts > 1 && plan->withdrawn.count > 0; i++) {
        const jn_node *found = &plan->nodes[i];

        if (jn_is_target(found) && found->is_born && found->state.mode != 0 &&
            strcmp(plan->slots[found->hint].name, jn_base(REQUEST)) == 0) {
            return true;
        }
    }
    return false;
}

static bool try_undo(void)
{
    static uint64_t clock;
    static char picture[2000];
    jn_plan plan;

    fs_picture(picture, sizeof picture);
    tell("%s", picture);
    load(&plan);
    second.generation = plan.generation;
    const jn_source about = {
        .generation = plan.generation, .attempt = second.saved_attempt, .is_undo = true, .is_started = true};
    source *log = source_new(about, 0, &clock);
    const bool is_done = jn_plan_check(&plan) && jn_plan_apply(&plan, &log->log) && may_step();

    if (!is_done && the.steps_left != 0) {
        fail("refused", "%s: %s (error %d)", plan.fault.path, plan.fault.why, plan.fault.error);
    }
    common.is_needed &= !may_lose_common(&plan);
    source_sync(log);
    log->about.is_done = log->about.is_ended = is_done;
    second.has_doubt |= is_done && plan.doubtful.count > 0;
    if (second.has_doubt && is_provable()) {
        fail("doubt", "about %s, although each append was synced", plan.doubtful.path);
    }
    the.totals->shared += plan.ahead.count > 0;
    for (size_t i = 0; is_done && i < log->count; i++) {
        const jn_entry *entry = &log->records[i].entry;

        if (entry->kind == JN_AHEAD) {
            (void)jn_ahead_load(&tasks[entry->mode].ahead, log->records[i].payload, entry->mode, entry);
        }
    }
    jn_plan_free(&plan);
    return is_done;
}

static void roll_back(void)
{
    for (int tries = 0; !is_broken(); tries++) {
        /* After a kill between the cut and its record, identical lines of the second job look like
         * the first's. The undo then refuses, and loses nothing. */
        the.steps_left = tries < 2 && !second.has_twins && one_in(3) ? 1 + (int64_t)below(40) : -1;
        tell("undo to %" PRIu64 " with %" PRId64 " steps", second.saved_attempt, the.steps_left);
        const bool is_done = try_undo();

        check_neighbour();
        if (is_done) {
            break;
        }
    }
    the.steps_left = -1;
    second.attempt = second.saved_attempt;
    second.has_directory = second.had_directory;
    common.is_made = common.was_made;
    common.is_torn = false;
    request.is_taken = request.was_taken;
    if (request.is_left && !request.is_taken && !has_text(REQUEST)) {
        fail("request", "the second job's file has not come back");
    }
    if (common.is_needed && !has_text(COMMON)) {
        fail("common", "the second job has lost the common file");
    }
    for (task *t = tasks; t < tasks + the.ranks; t++) {
        t->next = t->saved;
        begin_segment(t);
    }
}

static void end_tasks(void)
{
    for (task *t = tasks; t < tasks + the.ranks; t++) {
        grant_close(&t->grant, &t->recorder);
        jn_recorder_reset(&t->recorder);
        jn_ahead_free(&t->ahead);
    }
}

static void launch(bool is_last)
{
    roll_back();
    the.steps_left = is_last ? -1 : 1 + (int64_t)below(150);
    while (the.steps_left != 0 && !is_broken() && (tasks[0].next < CALLS || tasks[the.ranks - 1].next < CALLS)) {
        second.is_inside |= fs_find("/w/d") != 0 && one_in(30);
        if (one_in(10)) {
            take_snapshot();
        } else {
            run_step(&tasks[below(the.ranks)]);
        }
    }
    the.steps_left = -1;
    end_tasks();
    if (!is_last && the.loses_hosts && one_in(2)) {
        lose_host();
    }
    the.now += 2 * SECOND; /* a line of the same length could pass for a write that was under way */
    for (uint64_t acts = below(3); acts > 0; acts--) {
        act();
    }
    if (one_in(2)) {
        use_common();
    }
    if (common.is_made && !common.was_made && !common.is_torn && one_in(4)) {
        try_conflict();
    }
    the.now += one_in(2) ? 1000 * SECOND : 0;
}

static void check_first_job(void)
{
    for (uint32_t i = 0; i < the.ranks * CALLS; i++) {
        const step *own = &tasks[i / CALLS].program[i % CALLS];
        const uint32_t found = own->kind == CREATE ? has_file(own) : count_lines(own);
        const uint32_t expected = own->kind == CREATE ? 1
                                                      : count_in(tasks[i / CALLS].program, CALLS, own) +
                                                            count_in(second.done, second.count, own);

        if (found < expected && !(second.is_torn && second.has_doubt)) { /* the other may come between its halves */
            fail("missing", "%c is there %u times of %u", own->letter, found, expected);
        } else if (found > expected && !second.has_doubt) {
            fail("doubled", "%c is there %u times of %u", own->letter, found, expected);
        }
    }
}

void neighbour_run(void)
{
    memset(&second, 0, sizeof second);
    memset(tasks, 0, sizeof tasks);
    the.ranks = one_in(2) ? 2 : 1;
    the.hosts = one_in(2) ? 2 : 1;
    the.is_by_path = false;
    the.skew[0] = the.skew[1] = 0;
    the.limits = (jn_limits){8, 32, FILE_BYTES, 100, one_in(2) ? 1 : 100, one_in(3) ? 0 : 100};
    second.has_twins = the.ranks == 1 && the.limits.synced_appends > 0 && !the.loses_hosts && one_in(2);
    tell("\na second job; %u ranks, %u hosts, %u synced", the.ranks, the.hosts, the.limits.synced_appends);
    for (uint32_t i = 0; i < the.ranks * CALLS; i++) {
        step *own = &tasks[i / CALLS].program[i % CALLS];

        *own = (step){one_in(4) ? CREATE : APPEND, one_in(3), (char)('a' + i)};
        own->letter = (char)(own->kind == APPEND && second.has_twins ? TWIN : own->letter);
    }
    fs_begin();
    memset(&request, 0, sizeof request);
    memset(&common, 0, sizeof common);
    common.is_copied = one_in(2);
    common.is_renamed = one_in(2);
    put_text(ORIGINAL, TEXT);
    the.meanwhile = act_now_and_then;
    for (int i = 0; i <= LAUNCHES && !is_broken(); i++) {
        launch(i == LAUNCHES);
    }
    the.meanwhile = NULL;
    check_neighbour();
    check_first_job();
}
