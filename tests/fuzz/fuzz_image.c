/* The reader of process images. What it accepts must be safe for a restore, which does not check
 * again. */
#include "foundation/arch/arch.h"
#include "support/memory_source.h"
#include "transparent/image/descriptors/descriptors.h"
#include "transparent/image/format.h"
#include "transparent/image/ipc/ipc.h"
#include "transparent/image/origin.h"
#include "transparent/image/restore/parts.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void require(bool condition)
{
    if (!condition) {
        abort();
    }
}

/* Walks the image as a restore does, and returns the number of processes that run. */
static size_t walk(const cairn_image *image)
{
    const cairn_image_mapping *mapping = image->mappings;
    const cairn_image_thread *thread = image->threads;
    const cairn_image_run *run = image->runs;
    const uint64_t end = image->bytes[CAIRN_SECTION_PAGES];
    uint64_t pages = 0;
    size_t running = 0;

    for (size_t i = 0; i < image->process_count; i++) {
        const cairn_image_process *process = &image->processes[i];
        uint64_t low = 0;

        running += (process->flags & CAIRN_PROCESS_ZOMBIE) == 0;
        require(process->parent == CAIRN_IMAGE_NONE || process->parent < i);
        for (uint32_t k = 0; k < process->thread_count; k++, thread++) {
            require(thread->affinity < image->affinity_count);
        }
        for (uint32_t k = 0; k < process->mapping_count; k++, mapping++) {
            require(mapping->start >= low && mapping->end > mapping->start);
            require(mapping->kind != CAIRN_MAPPING_OBJECT || mapping->source < image->object_count);
            low = mapping->end;
            for (uint32_t n = 0; n < mapping->run_count; n++, run++) {
                require(run->start >= mapping->start && run->end <= mapping->end && run->start < run->end);
                if (cairn_run_is_inherited(run)) {
                    require(cairn_mapping_is_private(mapping->kind));
                    require(cairn_run_offset(run, run->start) < cairn_run_offset(run, run->end) &&
                            cairn_run_offset(run, run->end) <= image->bytes[CAIRN_SECTION_INHERITED]);
                } else if (run->contents != CAIRN_RUN_GUARD) {
                    require(run->contents == CAIRN_RUN_OWN && run->end - run->start <= end - pages);
                    pages += run->end - run->start;
                }
            }
        }
    }
    require(pages == end && running > 0);
    return running;
}

static void walk_preloads(const cairn_image *image)
{
    uint64_t left = image->bytes[CAIRN_SECTION_INHERITED];

    for (size_t i = 0; i < image->preload_count; i++) {
        const cairn_image_preload *preload = &image->preloads[i];

        require(preload->child < image->process_count && preload->mapping < image->mapping_count);
        require(image->mappings[preload->mapping].start <= preload->start && preload->start < preload->end &&
                preload->end <= image->mappings[preload->mapping].end && preload->end - preload->start <= left);
        left -= preload->end - preload->start;
    }
    require(left == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    cairn_descriptors *descriptors = NULL;
    cairn_image image;
    const cairn_status status = cairn_image_parse(&image, MEMORY_SOURCE(data), size, NULL);

    if (status != CAIRN_OK) {
        require(status == CAIRN_E_CORRUPT || status == CAIRN_E_VERSION || status == CAIRN_E_MISMATCH);
        return 0;
    }
    for (size_t i = 0; i < CAIRN_SECTIONS; i++) {
        require(image.offsets[i] <= size && image.bytes[i] <= size - image.offsets[i]);
    }
    walk_preloads(&image);
    (void)cairn_descriptors_read(&descriptors, image.sections[CAIRN_SECTION_DESCRIPTORS],
                                 image.bytes[CAIRN_SECTION_DESCRIPTORS], image.bytes[CAIRN_SECTION_UNNAMED],
                                 walk(&image), NULL);
    (void)cairn_cpu_check(image.sections[CAIRN_SECTION_CPU], image.bytes[CAIRN_SECTION_CPU], false, NULL);
    (void)cairn_ipc_read(&(cairn_image_restore){.image = image}, NULL);
    cairn_origin origin;
    (void)cairn_origin_read(&origin, &image, NULL);
    free(origin.processes);
    cairn_descriptors_free(descriptors);
    cairn_image_release(&image);
    return 0;
}
