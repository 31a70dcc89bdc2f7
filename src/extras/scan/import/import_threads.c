#include "extras/scan/import/import_parts.h"

#include <pthread.h>
#include <stdlib.h>

void import_work(uint32_t jobs, void *workers, size_t bytes, void *(*main)(void *))
{
    pthread_t *threads = calloc(jobs, sizeof *threads);
    uint32_t count = 1;

    while (threads != NULL && count < jobs &&
           pthread_create(&threads[count], NULL, main, (char *)workers + count * bytes) == 0) {
        count++;
    }
    (void)main(workers);
    for (uint32_t i = 1; i < count && threads != NULL; i++) {
        (void)pthread_join(threads[i], NULL);
    }
    free(threads);
}
