#include "transparent/image/origin.h"

#include "foundation/arch/arch.h"
#include "foundation/os/proc.h"
#include "transparent/image/capture/parts.h"

#include <stdio.h>
#include <unistd.h>

static void add_process(const cairn_tree *tree, const cairn_tree_process *member, cairn_pack *section)
{
    const cairn_tree_control *control = tree->control;
    const int64_t shift = control->namespace.clock_shifts[CAIRN_TREE_BOOTTIME] / CAIRN_NS_PER_TICK;
    cairn_origin_process process = {.converts = member->is_zombie || member->frames == CAIRN_FRAMES_CONVERTED};
    cairn_tree_stat stat;

    if (cairn_tree_read_stat(member->pid, &stat)) {
        process.started =
            cairn_tree_control_birth(control, cairn_id_stable(control, cairn_tree_inner(tree, member->pid)),
                                     stat.fields[CAIRN_STAT_STARTED] + (uint64_t)shift);
    }
    if (getpgid(member->pid) != getpgid(tree->parent)) {
        process.group = cairn_id_stable(control, cairn_proc_inner_group(member->pid));
    }
    if (getsid(member->pid) != getsid(tree->parent)) {
        process.session = cairn_id_stable(control, cairn_proc_inner_session(member->pid));
    }
    (void)snprintf(process.executable, sizeof process.executable, "%s",
                   member->executable != NULL ? member->executable : "");
    cairn_pack_bytes(section, &process, sizeof process);
}

/* Libraries choose their code when their process starts. So a program needs the processor of an
 * earlier host until it starts another program on this one, or has frames that only fit here. */
static void add_cpu(const cairn_tree *tree, cairn_pack *section)
{
    bool has_started_here = tree->has_old_agents;

    for (size_t i = 0; i < tree->process_count; i++) {
        const cairn_tree_process *member = &tree->processes[i];

        has_started_here |= !member->is_zombie && (!member->is_restored || member->frames == CAIRN_FRAMES_OF_THIS_HOST);
    }
    if (has_started_here) {
        cairn_cpu_pack(section);
    } else {
        cairn_pack_bytes(section, tree->first_cpu.data, tree->first_cpu.bytes);
    }
}

void cairn_origin_capture(cairn_image_capture *capture, cairn_image_tree *whole)
{
    const cairn_tree *tree = capture->tree;
    const cairn_tree_control *control = tree->control;
    cairn_pack *section = &capture->sections[CAIRN_SECTION_IDENTITIES];
    cairn_origin_tree origin = {.session = control->session};

    whole->keeper = cairn_id_stable(control, control->keeper);
    add_cpu(tree, &capture->sections[CAIRN_SECTION_CPU]);
    if (tree->has_old_agents) {
        return;
    }
    for (int i = 0; i < CAIRN_TREE_CLOCKS; i++) {
        origin.clocks[i] = cairn_tree_clock(i) + control->namespace.clock_shifts[i];
    }
    cairn_pack_bytes(section, &origin, sizeof origin);
    for (size_t i = 0; i < tree->process_count; i++) {
        add_process(tree, &tree->processes[i], section);
    }
    cairn_cpu_pack(section);
}

static bool is_valid(const cairn_origin *origin, size_t count)
{
    bool is = origin->tree.session >= 0 && origin->tree.zero == 0;

    for (int i = 0; i < CAIRN_TREE_CLOCKS; i++) {
        is = is && origin->tree.clocks[i] >= 0 && origin->tree.clocks[i] < INT64_MAX / 4;
    }
    for (const cairn_origin_process *process = origin->processes; process < origin->processes + count; process++) {
        is = is && process->group >= 0 && process->session >= 0 &&
             memchr(process->executable, '\0', sizeof process->executable) != NULL;
    }
    return is;
}

cairn_status cairn_origin_read(cairn_origin *origin, const cairn_image *image, cairn_error *error)
{
    const unsigned char *section = image->sections[CAIRN_SECTION_IDENTITIES];
    const size_t bytes = image->bytes[CAIRN_SECTION_IDENTITIES];
    const size_t process_bytes = image->process_count * sizeof *origin->processes;
    const size_t fixed_bytes = sizeof origin->tree + process_bytes;

    *origin = (cairn_origin){0};
    if (bytes == 0) {
        return CAIRN_OK;
    }
    if (bytes > fixed_bytes) {
        origin->processes = malloc(process_bytes);
        if (origin->processes == NULL) {
            return cairn_fail(error, CAIRN_E_NOMEM, "no memory to read a process image");
        }
        memcpy(&origin->tree, section, sizeof origin->tree);
        memcpy(origin->processes, section + sizeof origin->tree, process_bytes);
        origin->cpu = section + fixed_bytes;
        origin->cpu_bytes = bytes - fixed_bytes;
    }
    if (origin->processes == NULL || !is_valid(origin, image->process_count)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "the process image is damaged: the identity of a process is wrong");
    }
    return CAIRN_OK;
}

bool cairn_origin_converts(const cairn_origin *origin, size_t count)
{
    bool converts = origin->processes != NULL;

    for (size_t i = 0; converts && i < count; i++) {
        converts = origin->processes[i].converts != 0;
    }
    return converts;
}
