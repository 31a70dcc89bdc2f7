/* What a snapshot holds of the standard streams: their positions, and the terminal's settings. */
#include "transparent/companion/streams/shared.h"

#include <stdlib.h>

#define STATE_FORMAT    1
#define TERMINAL_FORMAT 2 /* the same, followed by a cairn_terminal_state */
#define GIVEN_FORMAT    3 /* the first, a byte that says whether the terminal follows, and given_save */

cairn_status streams_save(void *context, cairn_sink *sink)
{
    const saved_state *const state = context;
    cairn_streams *const s = state->streams;
    stream_outlet *const o = &s->outlets[state->outlet];
    cairn_pack pack = {0};

    (void)pthread_mutex_lock(&s->mutex);
    const bool has_terminal = state->outlet == 0 && s->terminal.connection.ours >= 0;
    const bool has_given = state->outlet == 0 && s->given != NULL;
    const uint32_t plain_format = has_terminal ? TERMINAL_FORMAT : STATE_FORMAT;

    streams_drain_stopped(s);
    cairn_pack_u32(&pack, has_given ? GIVEN_FORMAT : plain_format);
    cairn_pack_u64(&pack, o->written.bytes);
    cairn_pack_u64(&pack, o->written.lines);
    cairn_pack_u64(&pack, o->written.column);
    cairn_pack_u64(&pack, o->written.hash);
    cairn_pack_u64(&pack, state->outlet == 0 ? inlet_position(&s->inlet, &s->error) : 0);
    if (has_given) {
        cairn_pack_u8(&pack, has_terminal);
    }
    if (has_terminal) {
        cairn_terminal_state_pack(&pack, cairn_terminal_state_of(s->terminal.connection.ours));
    }
    if (has_given) {
        given_save(s->given, &pack, &s->error);
    }
    if (o->mirror.is_on) {
        patches_save(o, &pack, &s->error);
    }
    cairn_status status = streams_unlock(s, NULL);
    if (status == CAIRN_OK) {
        status = cairn_pack_ok(&pack) ? cairn_sink_write(sink, pack.data, pack.bytes) : CAIRN_E_NOMEM;
    }
    free(pack.data);
    return status;
}

cairn_status streams_load(void *context, const void *data, size_t bytes, uint32_t old_process, uint32_t old_count)
{
    saved_state *const loaded = context;
    cairn_unpack unpack = {.data = data, .bytes = bytes};
    saved_state state = *loaded;
    const uint32_t format = cairn_unpack_u32(&unpack);

    (void)old_process;
    (void)old_count;
    if (format > GIVEN_FORMAT) {
        return CAIRN_E_VERSION;
    }
    state.output.bytes = cairn_unpack_u64(&unpack);
    state.output.lines = cairn_unpack_u64(&unpack);
    state.output.column = cairn_unpack_u64(&unpack);
    state.output.hash = cairn_unpack_u64(&unpack);
    state.input = cairn_unpack_u64(&unpack);
    state.has_terminal = format == GIVEN_FORMAT ? cairn_unpack_u8(&unpack) != 0 : format == TERMINAL_FORMAT;
    if (state.has_terminal) {
        state.terminal = cairn_terminal_state_unpack(&unpack);
    }
    given_set *const given = state.outlet == 0 ? state.streams->given : NULL;
    const bool has_given = format == GIVEN_FORMAT ? given_load(given, &unpack) : given_load_pipe(given, state.input);
    stream_mirror *const mirror = &state.streams->outlets[state.outlet].mirror;

    if (mirror->is_on) {
        const size_t rest = cairn_unpack_left(&unpack);

        mirror->loaded.bytes = 0;
        cairn_pack_bytes(&mirror->loaded, cairn_unpack_bytes(&unpack, rest), rest);
        if (rest == 0 || !cairn_pack_ok(&mirror->loaded)) {
            return rest == 0 ? CAIRN_E_CORRUPT : CAIRN_E_NOMEM;
        }
    }
    if (!has_given || unpack.bad || cairn_unpack_left(&unpack) > 0 || state.output.bytes > INT64_MAX) {
        return CAIRN_E_CORRUPT;
    }
    state.is_loaded = true;
    *loaded = state;
    return CAIRN_OK;
}
