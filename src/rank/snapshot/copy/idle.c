#include "rank/snapshot/copy/idle.h"

void cairn_idle_arena_init(idle_arena *idle)
{
    *idle = (idle_arena){0};
    (void)pthread_mutex_init(&idle->mutex, NULL);
}

void cairn_idle_arena_free(idle_arena *idle)
{
    cairn_arena_shrink(&idle->arena, 0);
    (void)pthread_mutex_destroy(&idle->mutex);
}

static void unlock(idle_arena *idle)
{
    idle->bytes = idle->arena.bytes;
    (void)pthread_mutex_unlock(&idle->mutex);
}

cairn_arena cairn_idle_arena_take(idle_arena *idle)
{
    idle->is_preparing = false;
    (void)pthread_mutex_lock(&idle->mutex);
    const cairn_arena taken = idle->arena;

    idle->arena = (cairn_arena){0};
    unlock(idle);
    return taken;
}

void cairn_idle_arena_put(idle_arena *idle, cairn_arena arena)
{
    cairn_arena smaller = arena;

    idle->is_preparing = false;
    (void)pthread_mutex_lock(&idle->mutex);
    if (arena.bytes > idle->arena.bytes) {
        smaller = idle->arena;
        idle->arena = arena;
        idle->is_offered = false;
    }
    unlock(idle);
    cairn_arena_shrink(&smaller, 0);
}

void cairn_idle_arena_prepare(idle_arena *idle, size_t bytes)
{
    (void)pthread_mutex_lock(&idle->mutex);
    if (idle->is_preparing) {
        (void)cairn_arena_fit(&idle->arena, bytes, &idle->is_preparing);
        idle->is_offered = false;
    }
    unlock(idle);
}

void cairn_idle_arena_offer(idle_arena *idle)
{
    if (pthread_mutex_trylock(&idle->mutex) != 0) {
        return;
    }
    if (!idle->is_offered && idle->arena.data != NULL) {
        cairn_arena_offer(&idle->arena);
        idle->is_offered = true;
    }
    unlock(idle);
}

void cairn_idle_arena_reduce(idle_arena *idle, size_t bytes)
{
    idle->is_preparing = false;
    if (pthread_mutex_trylock(&idle->mutex) == 0) {
        cairn_arena_shrink(&idle->arena, idle->arena.bytes > bytes ? idle->arena.bytes - bytes : 0);
        unlock(idle);
    }
}
