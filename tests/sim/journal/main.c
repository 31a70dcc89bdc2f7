/* The recorder and the undo of src/transparent/journal/core, on a model of a file system.
 *
 * 1 to 4 ranks on as many hosts change shared files at random. They take snapshots, abandon
 * attempts and prune. A crash comes between any two steps, also of a recorder or an undo, and may
 * lose all that a host has not synced. The storage may also drop writes without a crash, and may
 * show other inode numbers at each launch. The job then rolls back to any of its snapshots.
 *
 *   files      after an undo, names, modes, contents and times are those of the snapshot
 *   alarm      the undo refuses nothing that only the job has changed
 *   alone      nor does it see another job's work in that
 *   foreign    it refuses what the user has changed, and touches no file then; or the file stays
 *   stranger   after a loss it takes a user's file only from a name that the job has changed or
 *              from a new directory, and only if its time fits; it has the file saved first
 *   kept       a user's byte that goes after a loss, or by force, is saved first
 *   abandoned  a snapshot counts as lost exactly if an undo has gone back behind it
 *   invariant  no plan violates one of core/invariants.c, whatever the user has done
 *   turn       no call changes a name, or its directory, while another has that name's turn
 *   order      a turn receives the clocks of the earlier changes that its call depends on
 *   record     every call can be recorded
 *   format     every entry is one that the reader accepts
 *   flags      and has a row in the table of docs/internals/journal.md
 *
 * Three refusals are no false alarms: for a hard link that the journal cannot find if it keeps
 * copies, for a reused inode whose entries skewed clocks have mixed up, and for lost entries that a
 * rank without turns has not synced, as it took a moved file for a new one. Clocks are skewed by up
 * to 20 s. With lost hosts they are so only if no bytes are saved ahead.
 *
 * Ranks that race without locks have had a warning, and are promised all but `files` and `alarm`. */
#include "foundation/base/array.h"
#include "world.h"

#include <inttypes.h>
#include <stdarg.h>

#define PICTURE_BYTES 6000
#define SNAPSHOTS_MAX 4
#define LAUNCHES      4

typedef struct snapshot {
    uint64_t generation, attempt;
    bool is_abandoned;
    char picture[PICTURE_BYTES];
} snapshot;

world the;
static snapshot snapshots[SNAPSHOTS_MAX + 1]; /* the oldest first; one more for the attempt under way */
static uint32_t snapshot_count;
static uint64_t generation, last_attempt;
static bool is_over;
static bool has_lost_bytes; /* so an undo may be unable to prove whose the others are */

void fail(const char *property, const char *format, ...)
{
    va_list arguments;

    if (the.outcome->broken == NULL) {
        the.outcome->broken = property;
        va_start(arguments, format);
        (void)vsnprintf(the.outcome->detail, sizeof the.outcome->detail, format, arguments);
        va_end(arguments);
    }
    is_over = true;
}

void tell(const char *format, ...)
{
    va_list arguments;

    if (the.trace != NULL) {
        va_start(arguments, format);
        (void)vfprintf(the.trace, format, arguments);
        va_end(arguments);
        (void)fputc('\n', the.trace);
    }
}

bool one_in(uint64_t n)
{
    return chance_one_in(&the.random, n);
}

uint64_t below(uint64_t bound)
{
    return chance_below(&the.random, bound);
}

char pick_name(void)
{
    return (char)(the.has_series ? '1' + below(one_in(2) ? 2 : 7) : 'a' + below(3));
}

static void prune(void)
{
    memmove(snapshots, snapshots + 1, --snapshot_count * sizeof *snapshots);
    for (source *s = the.sources; s < the.sources + the.source_count; s++) {
        if (!s->about.is_undo && s->about.attempt < snapshots[0].attempt) {
            source_remove(s);
        }
    }
}

static bool run_steps(uint64_t most)
{
    for (uint64_t steps = below(most + 1); steps > 0 && the.steps_left != 0 && !is_over; steps--) {
        job_step();
    }
    return the.steps_left != 0 && !is_over;
}

static void attempt_snapshot(void)
{
    snapshot *next = &snapshots[snapshot_count];
    const uint32_t needed = one_in(4) ? (uint32_t)below(the.ranks) : the.ranks;

    *next = (snapshot){.generation = generation, .attempt = ++last_attempt};
    for (uint32_t cut = 0; cut < needed && run_steps(3);) {
        cut += job_cut((uint32_t)below(the.ranks), next->attempt);
    }
    fs_picture(next->picture, sizeof next->picture);
    if (needed == the.ranks) {
        job_forget();
    }
    for (uint32_t id = 0; id < the.ranks && run_steps(3); id++) {
        job_release(id);
    }
    if (needed == the.ranks && run_steps(6)) {

        job_sync();
        if (the.steps_left == 0) {
            return;
        }
        tell("snapshot %" PRIu64 " is committed:\n%s", next->attempt, next->picture);
        the.totals->snapshots++;
        if (++snapshot_count == SNAPSHOTS_MAX) {
            prune();
        }
    }
}

static void lose_hosts(uint32_t hosts)
{
    tell("hosts %x are lost", hosts);
    the.totals->lost++;
    has_lost_bytes = true;
    fs_lose(hosts);
    for (source *s = the.sources; s < the.sources + the.source_count; s++) {
        if ((hosts >> s->host & 1) != 0) {
            source_lose(s);
        }
    }
}

static int read_payload(void *context, const jn_item *item, void *data)
{
    const source *const *chosen = context;

    memcpy(data, chosen[item->source]->records[item->log_offset - 1].payload, item->entry.payload_bytes);
    return 0;
}

static jn_reach reach(void *context, const jn_entry *root)
{
    (void)context, (void)root;
    return JN_HERE;
}

static size_t list_undos(jn_source *undos)
{
    size_t count = 0;

    for (const source *s = the.sources; s < the.sources + the.source_count; s++) {
        if (s->about.is_undo) {
            undos[count++] = s->about;
        }
    }
    return count;
}

void plan_load(jn_plan *plan, uint64_t attempt)
{
    static jn_source undos[SOURCES_MAX];
    static jn_source abouts[SOURCES_MAX];
    static const source *chosen[SOURCES_MAX];
    const size_t undo_count = list_undos(undos);

    the.mounts += the.is_by_path;
    *plan = (jn_plan){.files = &model_files,
                      .sample = the.limits.sample,
                      .generation = ++generation,
                      .attempt = attempt,
                      .sources = abouts,
                      .context = (void *)chosen,
                      .read_payload = read_payload,
                      .reach = reach};
    for (source *s = the.sources; s < the.sources + the.source_count; s++) {
        const jn_use use = s->is_pruned ? JN_USE_NOTHING : jn_use_of(&s->about, attempt, undos, undo_count);
        const uint32_t index = (uint32_t)plan->source_count;

        if (s->host == 0) {
            source_sync(s);
        }
        chosen[index] = s;
        abouts[index] = s->about;
        abouts[index].is_distant &= use == JN_USE_ALL;
        plan->source_count += use != JN_USE_NOTHING;
        for (size_t i = 0; use != JN_USE_NOTHING && i < s->count; i++) {
            if (use == JN_USE_ALL || s->records[i].entry.kind == JN_ALIAS || s->records[i].entry.kind == JN_AHEAD) {
                (void)jn_plan_add(plan, index, &s->records[i].entry, s->records[i].payload, i + 1);
            }
        }
    }
}

static bool check(jn_plan *plan)
{
    const bool is_possible = jn_plan_check(plan);

    if (plan->fault.invariant != 0) {
        fail("invariant", "%u, %s: %s", plan->fault.invariant, plan->fault.why, plan->fault.path);
    }
    return is_possible;
}

static bool is_ambiguous(const jn_plan *plan)
{
    for (uint32_t i = 1; i <= plan->node_count; i++) {
        if (plan->nodes[i].is_ambiguous) {
            return true;
        }
    }
    return false;
}

static bool may_refuse(const jn_plan *plan)
{
    return (the.has_links && !the.can_keep && !the.is_by_path) || (the.hosts > 1 && is_ambiguous(plan)) ||
           (the.has_false_birth && has_lost_bytes);
}

/* Whether the node with this inode stays for other jobs; 0 stands for any file. */
static bool stays(const jn_plan *plan, uint32_t inode)
{
    for (uint32_t i = 1; i <= plan->node_count; i++) {
        const jn_node *found = &plan->nodes[i];

        if (jn_stays(found) && (inode == 0 ? S_ISREG(found->state.mode) : found->state.inode % MOUNT_STEP == inode)) {
            return true;
        }
    }
    return false;
}

static jn_interest no_interest(void *context, const char *path)
{
    (void)context, (void)path;
    return JN_INTEREST_UNKNOWN;
}

/* Returns false if it was interrupted. */
static bool undo(uint32_t index)
{
    static uint64_t clock;
    static char picture[PICTURE_BYTES];
    const snapshot *goal = &snapshots[index];
    jn_plan plan;

    tell("undo to %" PRIu64 " with %" PRId64 " steps", goal->attempt, the.steps_left);
    the.host = 0;
    clock = 0;
    plan_load(&plan, goal->attempt);
    plan.interest_in = no_interest;
    job_begin(generation, goal->attempt);
    bool is_done = check(&plan);

    if (is_done && plan.withdrawn.count > 0 && !the.lacks_locks) {
        fail("alone", "%s %s", plan.withdrawn.path, plan.withdrawn.why);
    }
    if (is_done) {
        the.totals->unclaimed += plan.assumed.count;
        const jn_source about = {
            .generation = generation, .attempt = goal->attempt, .is_undo = true, .is_started = true};
        source *log = source_new(about, 0, &clock);

        for (uint32_t later = index + 1; later < snapshot_count; later++) {
            snapshots[later].is_abandoned = true;
        }
        is_done = jn_plan_apply(&plan, &log->log) && jn_plan_guard(&plan, job_recorder(0));
        source_end(log);
        is_done = log->about.is_done = is_done && log->about.is_ended;
    }
    fs_picture(picture, sizeof picture);
    if (!is_done && the.steps_left != 0 && plan.fault.error == 0 && may_refuse(&plan)) {
        the.totals->ambiguous++;
        is_over = true;
    } else if (stays(&plan, 0) && has_lost_bytes) { /* neighbour.c follows such files further */
        the.totals->left++;
        is_over = true;
    } else if (the.lacks_locks && the.steps_left != 0 && (!is_done || strcmp(picture, goal->picture) != 0)) {
        *(is_done ? &the.totals->inexact : &the.totals->unordered) += 1;
        is_over = true;
    } else if (!is_done && the.steps_left != 0) {
        fail("alarm", "%s: %s (error %d)\n%s", plan.fault.path, plan.fault.why, plan.fault.error, picture);
    } else if (is_done && strcmp(picture, goal->picture) != 0) {
        fail("files", "expected\n%sfound\n%s", goal->picture, picture);
    }
    jn_plan_free(&plan);
    return is_done;
}

static uint32_t pick_snapshot(uint32_t before)
{
    static jn_source undos[SOURCES_MAX];
    const size_t undo_count = list_undos(undos);
    uint32_t picked = SNAPSHOTS_MAX;

    for (uint32_t i = 0; i < snapshot_count; i++) {
        if (jn_is_abandoned(snapshots[i].generation, snapshots[i].attempt, undos, undo_count) !=
            snapshots[i].is_abandoned) {
            fail("abandoned", "snapshot %" PRIu64, snapshots[i].attempt);
        }
        picked = i < before && !snapshots[i].is_abandoned && (picked == SNAPSHOTS_MAX || !one_in(3)) ? i : picked;
    }
    return picked;
}

/* Makes a change that the undo must notice. Returns false if there is none to make. */
static bool interfere(uint32_t inode, bool is_quiet)
{
    char path[PATH_BYTES];

    const node *file = &the.fs.nodes[inode];
    const uint32_t writers = job_writers(inode);
    const bool is_exact = is_quiet && the.hosts == 1;

    if (!S_ISREG(file->mode) || writers == 0 || !fs_path(inode, path) || job_is_unsure_of(inode, is_quiet)) {
        return false;
    }
    tell("the user changes %s", path);
    if (is_exact && file->now.size > 0 && one_in(2)) {
        fs_write(inode, below(file->now.size), "!", 1);
    } else if (is_exact || ((writers & (writers - 1)) == 0 && the.ranks == 1)) {
        fs_write(inode, file->now.size, "!!!!!!", 1 + below(jn_min(6, FILE_BYTES - file->now.size)));
    } else {
        return false;
    }
    return true;
}

/* The user puts a file into a new directory, whose name a file of the snapshot needs. */
static bool intrude(const snapshot *goal)
{
    const name *found = fs_name(WORK, the.has_series ? "1" : "a");

    return found != NULL && strstr(goal->picture, " 4") == NULL &&
           strstr(goal->picture, the.has_series ? "/1 " : "/a ") != NULL && S_ISDIR(the.fs.nodes[found->node].mode) &&
           fs_make(found->node, "mine", S_IFREG | 0644, NULL) == 0;
}

/* Without locks, skewed clocks may hide that the name was in use. The directory then stays. */
static bool spares_intruder(const jn_plan *plan)
{
    const uint32_t inode = fs_find(the.has_series ? "/w/1" : "/w/a");

    for (uint32_t i = 1; i <= plan->node_count && the.lacks_locks && the.is_skewed; i++) {
        if (plan->nodes[i].state.inode % MOUNT_STEP == inode && jn_may_stay(plan, i)) {
            return fs_name(inode, "mine") != NULL;
        }
    }
    return false;
}

/* The user appends to a file of the snapshot that only a link of the journal keeps. */
static bool damage_link(const snapshot *goal)
{
    bool is_damaged = false;
    jn_plan plan;

    plan_load(&plan, goal->attempt);
    for (uint32_t i = check(&plan) ? plan.node_count : 0; i > 0 && !is_damaged; i--) {
        const jn_node *kept = &plan.nodes[i];

        is_damaged = kept->is_kept && jn_survives(kept) && kept->slot == 0 && kept->edit == JN_EDIT_NONE &&
                     kept->state.mode != 0 && kept->state.size < FILE_BYTES;
        if (is_damaged) {
            tell("the user changes %s", kept->path);
            fs_write((uint32_t)kept->state.inode, kept->state.size, "!", 1);
        }
    }
    jn_plan_free(&plan);
    return is_damaged;
}

static void try_foreign(const snapshot *goal, bool is_quiet)
{
    static file_system before;
    static file_system changed;
    jn_plan plan;

    before = the.fs;
    bool is_changed = (one_in(4) && intrude(goal)) || (the.can_keep && one_in(2) && damage_link(goal));
    uint32_t inode = WORK;

    while (!is_changed && ++inode < NODES_MAX) {
        is_changed = interfere(inode, is_quiet);
    }
    if (is_changed) {
        changed = the.fs;
        plan_load(&plan, goal->attempt);
        const bool is_missed =
            (check(&plan) && !stays(&plan, inode) && !spares_intruder(&plan)) || plan.fault.error != 0;

        /* NOLINTNEXTLINE(bugprone-suspicious-memory-comparison): a copy has the same padding */
        if (is_missed || memcmp(&changed, &the.fs, sizeof changed) != 0) {
            fail("foreign", "the user's change is not refused");
        }
        the.totals->refused++;
        jn_plan_free(&plan);
    }
    the.fs = before;
}

/* After a host was lost, the user makes a file, or brings one along that has an old time. */
static void try_stranger(const snapshot *goal, bool is_late)
{
    static file_system before;
    static file_system before_power_loss;
    const bool is_old = one_in(3);
    const char text[] = {(char)(one_in(2) ? 'z' : pick_name()), '\0'};
    const uint32_t parent = WORK + (uint32_t)below(8);
    char path[PATH_BYTES];
    jn_plan plan;

    before = the.fs;
    before_power_loss = the.after_power_loss;
    if (!S_ISDIR(the.fs.nodes[parent].mode) || !fs_path(parent, path) ||
        fs_make(parent, text, S_IFREG | 0644, NULL) != 0) {
        the.fs = before;
        return;
    }
    const uint32_t inode = fs_name(parent, text)->node;

    tell("the user makes %s/%s (%u)", path, text, inode);
    fs_write(inode, 0, "a file that the user needs, and that is longer", FILE_BYTES - 1);
    the.fs.nodes[inode].now.mtime = is_old ? 1 : the.now;
    plan_load(&plan, goal->attempt);
    const bool is_accepted = check(&plan);

    for (uint32_t at = plan.slot_count; at > 0; at--) {
        const jn_slot *slot = &plan.slots[at];
        const jn_node *found = &plan.nodes[slot->occupant];
        const bool has_entry = plan.items[slot->last_item].slot == at;

        if (slot->is_changed && slot->occupant != 0 && found->state.inode == inode && (is_accepted || !has_entry) &&
            (slot->last_item == 0 || (is_late && !is_old) || !found->is_unclaimed)) {
            fail("stranger", "%s/%s would be removed", path, text);
        }
    }
    jn_plan_free(&plan);
    the.fs = before;
    the.after_power_loss = before_power_loss;
}

/* Whether the undo takes a byte away although the check has found a difference, or although the job
 * has announced no change of it. */
static bool takes_in_doubt(const jn_plan *plan, const jn_node *file, uint64_t offset)
{
    bool is_announced = false;
    bool is_overwritten = false;

    for (uint32_t at = file->first_item; at != 0; at = plan->items[at].next) {
        const jn_entry *entry = &plan->items[at].entry;

        is_announced |= entry->kind == JN_CHANGE && ((entry->offset <= offset && offset < jn_range_of(entry).to) ||
                                                     (entry->replaced.from <= offset && offset < entry->replaced.to));
    }
    for (size_t i = 0; i < file->piece_count; i++) {
        is_overwritten |= file->pieces[i].range.from <= offset && offset < file->pieces[i].range.to;
    }
    if (!jn_survives(file)) {
        return jn_is_assumed(file) && !jn_is_foreign(file) && plan->slots[file->slot].is_changed;
    }
    return file->has_size && (jn_is_assumed(file) || jn_is_foreign(file) ? is_overwritten || offset >= file->size
                                                                         : is_overwritten && !is_announced);
}

/* The user overwrites or appends one byte of a file. */
static void try_keeping(const snapshot *goal)
{
    static file_system before;
    static file_system before_power_loss;
    const uint32_t inode = WORK + 1 + (uint32_t)below(8);
    const uint64_t offset = below(jn_min(the.fs.nodes[inode].now.size + 1, FILE_BYTES));
    char path[PATH_BYTES];
    jn_plan plan;

    if (!S_ISREG(the.fs.nodes[inode].mode) || !fs_path(inode, path)) {
        return;
    }
    before = the.fs;
    before_power_loss = the.after_power_loss;
    tell("the user changes byte %" PRIu64 " of %s", offset, path);
    fs_write(inode, offset, "!", 1);
    plan_load(&plan, goal->attempt);
    plan.force = one_in(2);
    for (uint32_t i = check(&plan) ? plan.node_count : 0; i > 0; i--) {
        const jn_node *file = &plan.nodes[i];
        const bool is_kept =
            file->is_unclaimed &&
            (!jn_survives(file) || jn_ranges_overlap(&file->unclaimed, (jn_range){offset, offset + 1}));

        if (S_ISREG(file->state.mode) && file->state.inode % MOUNT_STEP == inode && !is_kept &&
            takes_in_doubt(&plan, file, offset)) {
            fail("kept", "byte %" PRIu64 " of %s would be lost", offset, path);
        }
    }
    jn_plan_free(&plan);
    the.fs = before;
    the.after_power_loss = before_power_loss;
}

/* The storage drops what was not synced of some files, and no host fails. */
static void drop_writes(void)
{
    for (uint32_t inode = WORK + 1; inode < NODES_MAX; inode++) {
        node *file = &the.fs.nodes[inode];

        if (S_ISREG(file->mode) && file->links > 0 && file->dirty != 0 && job_writers(inode) != 0 &&
            !job_is_unsure_of(inode, true) && one_in(2)) {
            tell("the storage drops the writes to %u", inode);
            file->now = file->durable;
            the.totals->dropped++;
            has_lost_bytes = true;
        }
    }
}

static void recover(bool is_quiet, bool is_late)
{
    uint32_t index = pick_snapshot(snapshot_count);

    if (index == SNAPSHOTS_MAX) { /* all that are left were abandoned */
        is_over = true;
        return;
    }
    the.totals->older += index + 1 < snapshot_count;
    if (!the.loses_hosts) {
        try_foreign(&snapshots[index], is_quiet);
    } else if (!the.is_by_path) {
        try_stranger(&snapshots[index], is_late);
    }
    try_keeping(&snapshots[index]);
    if (!the.loses_hosts && is_quiet && the.ranks == 1) {
        drop_writes();
    }
    for (int tries = 0; !is_over; tries++) {
        the.steps_left = tries < 3 && one_in(2) ? 1 + (int64_t)below(60) : -1;
        const bool is_done = undo(index);

        the.steps_left = -1;
        the.totals->undos += is_done;
        the.totals->interrupted += !is_done;
        if (is_done) {
            break;
        }
        if (the.loses_hosts && one_in(2)) {
            lose_hosts(1);
        }
        index = one_in(4) ? pick_snapshot(index + 1) : index;
    }
    for (source *s = the.sources; s < the.sources + the.source_count && !is_over; s++) {
        if (!s->about.is_undo && s->about.generation < generation && s->about.attempt >= snapshots[index].attempt &&
            one_in(2)) {
            source_remove(s);
        }
    }
}

static void launch(void)
{
    the.steps_left = one_in(3) ? -1 : 1 + (int64_t)below(400);
    for (uint64_t attempts = below(4); run_steps(50) && attempts > 0; attempts--) {
        attempt_snapshot();
    }
    const bool is_quiet = the.steps_left < 0 && one_in(2);
    const uint32_t all = (1U << the.ranks) - 1;
    const uint32_t killed = the.steps_left == 0 || one_in(2) ? all : (uint32_t)below(all + 1);

    if (is_quiet) {
        job_pause();
    }
    tell("ranks %x are killed", killed);
    the.steps_left = -1;
    if (the.has_races && !is_quiet) { /* the others go on for a while */
        job_kill(killed);
        (void)run_steps(20);
    }
    job_end(killed);
    if (the.loses_hosts && !one_in(4)) {
        lose_hosts(1 + (uint32_t)below((1U << the.hosts) - 1));
    }
    const bool is_late = one_in(2);

    the.now += is_late ? 1000 * SECOND : 0;
    if (!is_over) {
        recover(is_quiet, is_late);
    }
}

static void create_files(void)
{
    uint32_t directory = WORK;

    fs_begin();
    for (uint64_t left = below(10); left > 0; left--) {
        const char text[] = {pick_name(), '\0'};
        const bool is_directory = one_in(3);

        if (fs_make(directory, text, is_directory ? S_IFDIR | 0755 : S_IFREG | 0644, NULL) != 0) {
            directory = WORK;
        } else if (is_directory) {
            directory = fs_name(directory, text)->node;
        } else {
            fs_write(fs_name(directory, text)->node, 0, &"ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"[left], below(20));
        }
    }
    for (uint32_t inode = ROOT; inode < NODES_MAX; inode++) {
        fs_sync(the.fs.nodes[inode].links > 0 ? inode : ROOT);
    }
}

static void end_sources(void)
{
    for (source *s = the.sources; s < the.sources + the.source_count; s++) {
        the.outcome->digest = (the.outcome->digest * 31) + s->count;
        free(s->records);
    }
    the.source_count = 0;
}

static void run(uint64_t seed, FILE *trace, void *one, seeds_outcome *outcome)
{
    the = (world){.random = chance_begin(seed), .trace = trace, .totals = one, .outcome = outcome, .steps_left = -1};
    the.now = 1000 * SECOND;
    the.ranks = 1 + (uint32_t)below(RANKS_MAX);
    the.hosts = one_in(2) ? 1 : the.ranks;
    the.is_by_path = one_in(4);
    the.can_keep = !the.is_by_path && one_in(2);
    the.has_links = the.can_keep || one_in(the.is_by_path ? 2 : 4);
    the.reuses_inodes = !one_in(3);
    the.loses_hosts = one_in(2);
    the.is_skewed = the.hosts > 1 && !one_in(3);
    const bool saves_ahead = !the.is_skewed || !the.loses_hosts;
    the.has_races = seed % 2 == 1;
    the.lacks_locks = seed % 32 == 29 && the.ranks > 1;
    the.has_series = one_in(2);
    the.has_grants = seed % 3 == 0;
    the.limits =
        (jn_limits){saves_ahead ? 8 : 1,    saves_ahead ? 32 : 0, one_in(2) ? 4 : FILE_BYTES, one_in(2) ? 2 : 100, 0,
                    seed % 2 == 0 ? 0 : 100};
    the.limits.appends = the.limits.changes;
    for (uint32_t host = 0; the.is_skewed && host < the.hosts; host++) {
        the.skew[host] = (int64_t)below(20 * SECOND) - (10 * SECOND);
    }
    (void)snprintf(outcome->world, sizeof outcome->world, "%u ranks, %u hosts%s%s%s%s%s%s", the.ranks, the.hosts,
                   the.can_keep ? ", links" : "", the.reuses_inodes ? ", reuse" : "", the.loses_hosts ? ", losses" : "",
                   the.is_skewed ? ", skew" : "", the.is_by_path ? ", by path" : "", the.has_races ? ", races" : "");
    generation = last_attempt = 0;
    is_over = has_lost_bytes = false;
    create_files();
    snapshot_count = 1;
    snapshots[0] = (snapshot){0};
    fs_picture(snapshots[0].picture, PICTURE_BYTES);
    (void)undo(0);
    for (int i = 0; i < LAUNCHES && !is_over; i++) {
        launch();
    }
    job_end(UINT32_MAX);
    end_sources();
    neighbour_run();
    end_sources();
}

static void add(void *sum, const void *one)
{
    for (size_t i = 0; i < sizeof(totals) / sizeof(uint64_t); i++) {
        ((uint64_t *)sum)[i] += ((const uint64_t *)one)[i];
    }
}

static void print(const void *sum)
{
    const totals *t = sum;

    printf("%" PRIu64 " calls, %" PRIu64 " waits for a turn, %" PRIu64 " snapshots, %" PRIu64 " undos (%" PRIu64
           " to older snapshots, %" PRIu64 " more interrupted), %" PRIu64 " lost hosts, %" PRIu64
           " files with dropped writes, %" PRIu64 " nodes created anew, %" PRIu64 " foreign changes refused, %" PRIu64
           " refusals for skew or hard links, %" PRIu64 " files kept, %" PRIu64
           " files left for lack of proof, %" PRIu64 " undos that left something for a second job\n",
           t->calls, t->races, t->snapshots, t->undos, t->older, t->interrupted, t->lost, t->dropped, t->recreated,
           t->refused, t->ambiguous, t->unclaimed, t->left, t->shared);
    printf("after races without locks: %" PRIu64 " refusals, %" PRIu64 " inexact undos\n", t->unordered, t->inexact);
}

int main(int argc, char **argv)
{
    static const seeds_kind kind = {.name = "sim_journal",
                                    .help = "  --page FILE  only compare docs/internals/journal.md with the code\n",
                                    .totals_bytes = sizeof(totals),
                                    .run = run,
                                    .add = add,
                                    .print = print};

    if (argc == 3 && strcmp(argv[1], "--page") == 0) {
        return page_is_true(argv[2]) ? 0 : 1;
    }
    return seeds_main(&kind, argc, argv);
}
