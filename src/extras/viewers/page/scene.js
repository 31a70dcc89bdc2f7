// Where events are: their places along the axis, and which of them are shown.
import { lower } from './data.js';
import { COMMIT, LOCAL, NOWHERE, RECEIVE, RECORD } from './history.js';

/** @typedef {import('./history.js').History} History */

/**
 * What the reader chose.
 * @typedef {object} Choice
 * @property {boolean} wall time along the axis, and not the clock
 * @property {boolean} collapse runs of local events
 * @property {Set<number>} kinds that are hidden
 * @property {(process: number) => boolean} process which are shown
 * @property {number} from in clocks or seconds, both included
 * @property {number} to
 */

/**
 * A line that is shown: its events are [from, to) of `ids` and `at`.
 * @typedef {object} Row
 * @property {number} line
 * @property {number} from
 * @property {number} to
 * @property {number} top in steps of the frame
 * @property {number} high
 */

/**
 * @typedef {object} Scene
 * @property {History} h
 * @property {Choice} choice
 * @property {Float64Array} x of each event, shown or not
 * @property {Row[]} rows by incarnation, then by process
 * @property {number} high all rows together
 * @property {Int32Array} rowOf by line, or -1
 * @property {Uint32Array} ids of the events that are shown
 * @property {Float64Array} at their x, for searching
 * @property {Float64Array} reach by block of `ids`, for reachOf; NaN: nobody asked yet
 * @property {number} left
 * @property {number} right
 * @property {(x: number) => number} value the clock or the seconds at a place
 * @property {(value: number) => number} place where they are
 */

export const BLOCK = 1024;

/** Marks are beside the event whose clock they carry, and on their side of a record there. */
const MARK = 0.3;
const MARK_RECORD = 0.5;
const MARK_RECORDED = 0.7;

/** Among so few rows, those of the consensus leave some of their height to the programs. */
const FEW_ROWS = 8;
const CONSENSUS_HIGH = 0.5;

/** More clocks than this have no columns of their own, and gaps between them stay. */
const COLUMNS_MAX = 2 ** 28;

/**
 * Such an event repeats the local event before it, with the same label.
 * @param {number} kind
 * @param {number} stream
 */
export function isRepeated(kind, stream) {
    return kind === LOCAL && stream === 1;
}

/**
 * Whether the event counts in the clock. The others are marks.
 * @param {History} h
 * @param {import('./history.js').Line} line
 * @param {number} id
 */
export function ticks({ kind, clock }, { first, role }, id) {
    return kind[id] <= RECEIVE || (kind[id] > COMMIT && (id > first ? clock[id] > clock[id - 1] : role > 0));
}

/**
 * A column for each clock that an event has: how many of them are before it. Clocks that only
 * repeated events have take no room if these are collapsed. Without gaps to close, a clock is its
 * own column.
 * @param {History} h
 * @param {boolean} collapse
 */
function layColumns(h, collapse) {
    const least = h.clockLeast;
    const range = h.clockMost - least + 1;
    if (!(range <= COLUMNS_MAX)) {
        return undefined;
    }
    const columns = new Uint32Array(range + 1);
    const { kind, stream, clock } = h;
    for (let id = 0; id < clock.length; id++) {
        if (!collapse || !isRepeated(kind[id], stream[id])) {
            columns[clock[id] - least + 1] = 1;
        }
    }
    for (let i = 1, sum = 0; i <= range; i++) {
        sum += columns[i];
        columns[i] = sum;
    }
    return columns;
}

/**
 * Where each event is. Within a line they never go back, in a trace that breaks the rules, too.
 * @param {History} h
 * @param {Choice} choice
 */
function layEvents(h, { wall, collapse }) {
    const { kind, clock, clockLeast: least } = h;
    const x = new Float64Array(h.count);
    const columns = wall ? undefined : layColumns(h, collapse);
    const time = wall ? h.time : undefined;
    for (const line of h.lines) {
        let last = -Infinity;
        let recorded = -1; // the clock of the last record
        for (let id = line.first; id < line.end; id++) {
            let here;
            if (time !== undefined) {
                here = time[id];
            } else {
                here = clock[id] - least;
                here = columns === undefined ? here : columns[here];
                if (kind[id] === RECORD) {
                    here += MARK_RECORD;
                    recorded = clock[id];
                } else if (!ticks(h, line, id)) {
                    here += clock[id] === recorded ? MARK_RECORDED : MARK;
                }
            }
            last = here > last ? here : last;
            x[id] = last;
        }
    }
    const shift = wall ? 0 : least;
    /** @type {Pick<Scene, 'x' | 'value' | 'place'>} */
    const laid = { x, value: (at) => at + shift, place: (value) => value - shift };
    if (columns !== undefined) {
        const range = columns.length - 1;
        laid.value = (at) => lower(columns, 1, range, Math.floor(at) + 1) - 1 + least;
        laid.place = (value) => columns[Math.min(Math.max(Math.ceil(value - least), 0), range)];
    }
    return laid;
}

/**
 * @param {History} h
 * @param {Choice} choice
 * @param {number[]} lines
 */
function chooseEvents(h, choice, lines) {
    const { kind, stream } = h;
    const { collapse, from, to } = choice;
    const hidden = Uint8Array.from(h.kinds, (_, i) => (choice.kinds.has(i) ? 1 : 0));
    const always = from === -Infinity && to === Infinity;
    const axis = choice.wall ? h.time : h.clock;
    const ids = new Uint32Array(lines.reduce((sum, line) => sum + h.lines[line].count, 0));
    let count = 0;
    let bottom = 0;
    const rows = lines.map((line) => {
        const { first, end, role } = h.lines[line];
        const begin = count;
        for (let id = first; id < end; id++) {
            if (
                hidden[kind[id]] === 0 &&
                (always || (axis[id] >= from && axis[id] <= to)) &&
                !(collapse && isRepeated(kind[id], stream[id]))
            ) {
                ids[count++] = id;
            }
        }
        const high = role === 1 && lines.length <= FEW_ROWS ? CONSENSUS_HIGH : 1;
        bottom += high;
        return { line, from: begin, to: count, top: bottom - high, high };
    });
    return { rows, high: bottom, ids: ids.subarray(0, count) };
}

/**
 * @param {History} h
 * @param {Choice} choice
 * @returns {Scene}
 */
export function layScene(h, choice) {
    const laid = layEvents(h, choice);
    const lines = h.lines.map((_, i) => i).filter((i) => choice.process(h.lines[i].process));
    lines.sort((a, b) => h.lines[a].incarnation - h.lines[b].incarnation || a - b);
    const { rows, high, ids } = chooseEvents(h, choice, lines);
    const rowOf = new Int32Array(h.lines.length).fill(-1);
    lines.forEach((line, row) => {
        rowOf[line] = row;
    });
    const areAll = ids.length === h.count && lines.every((line, row) => line === row);
    const at = areAll ? laid.x : Float64Array.from(ids, (id) => laid.x[id]);
    const seen = rows.filter(({ from, to }) => from < to);
    return {
        h,
        choice,
        ...laid,
        rows,
        high,
        rowOf,
        ids,
        at,
        reach: new Float64Array(Math.ceil(ids.length / BLOCK)).fill(NaN),
        left: seen.length > 0 ? Math.min(...seen.map(({ from }) => at[from])) : 0,
        right: seen.length > 0 ? Math.max(...seen.map(({ to }) => at[to - 1])) : 1,
    };
}

/**
 * Where the oldest message was sent that is received in this block.
 * @param {Scene} scene
 * @param {number} block
 */
export function reachOf({ h, x, ids, reach }, block) {
    if (Number.isNaN(reach[block])) {
        const end = Math.min((block + 1) * BLOCK, ids.length);
        let least = Infinity;
        for (let i = block * BLOCK; i < end; i++) {
            const send = h.kind[ids[i]] === RECEIVE ? h.partner[ids[i]] : NOWHERE;
            if (send !== NOWHERE && x[send] < least) {
                least = x[send];
            }
        }
        reach[block] = least;
    }
    return reach[block];
}
