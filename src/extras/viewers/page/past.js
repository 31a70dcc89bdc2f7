// What was before an event, what came of it, and what is concurrent with it: it follows the edges
// that edges.c has found.
import { lower } from './data.js';
import { NOWHERE, RECEIVE, SEND } from './history.js';

/** @typedef {import('./history.js').History} History */

/**
 * In each line the past is its beginning, and the future its end.
 * @typedef {object} Cone
 * @property {number} event
 * @property {Float64Array} past by line: behind its last event that was before or is `event`
 * @property {Float64Array} future by line: its first event that came after or is `event`
 * @property {number} before how many events were before it
 * @property {number} after
 * @property {number} concurrent
 */

/**
 * The line of an event.
 * @param {History} h
 * @param {number} id
 */
export function lineOf(h, id) {
    let low = 0;
    let high = h.lines.length;
    while (high - low > 1) {
        const middle = (low + high) >> 1;
        if (h.lines[middle].first <= id) {
            low = middle;
        } else {
            high = middle;
        }
    }
    return low;
}

/**
 * @param {History} h
 * @param {number} event
 */
function findPast(h, event) {
    const past = Float64Array.from(h.lines, (line) => line.first);
    const todo = [event];
    for (let id = todo.pop(); id !== undefined; id = todo.pop()) {
        const line = lineOf(h, id);
        const { first, origin } = h.lines[line];
        const known = past[line];
        if (id < known) {
            continue;
        }
        past[line] = id + 1;
        for (let at = known; at <= id; at++) {
            if (h.kind[at] === RECEIVE && h.partner[at] !== NOWHERE) {
                todo.push(h.partner[at]);
            }
        }
        const { from, to } = h.edges;
        for (let i = lower(to, 0, to.length, known); to[i] <= id; i++) {
            todo.push(from[i]);
        }
        if (known === first && origin !== NOWHERE) {
            todo.push(origin);
        }
    }
    return past;
}

/**
 * @param {History} h
 * @param {number} event
 */
function findFuture(h, event) {
    const future = Float64Array.from(h.lines, (line) => line.end);
    /** @type {number[][]} lines that go on from a record of this one */
    const heirs = h.lines.map(() => []);
    h.lines.forEach(({ origin }, line) => {
        if (origin !== NOWHERE) {
            heirs[lineOf(h, origin)].push(line);
        }
    });
    const { from, to } = h.edges;
    const order = Uint32Array.from(from.keys()).sort((a, b) => from[a] - from[b]);
    const starts = order.map((i) => from[i]);
    const todo = [event];
    for (let id = todo.pop(); id !== undefined; id = todo.pop()) {
        const line = lineOf(h, id);
        const known = future[line];
        if (id >= known) {
            continue;
        }
        future[line] = id;
        for (let at = id; at < known; at++) {
            if (h.kind[at] === SEND && h.partner[at] !== NOWHERE) {
                todo.push(h.partner[at], ...(h.again.get(at) ?? []));
            }
        }
        for (let i = lower(starts, 0, starts.length, id); starts[i] < known; i++) {
            todo.push(to[order[i]]);
        }
        for (const heir of heirs[line]) {
            if (h.lines[heir].origin >= id && h.lines[heir].first < h.lines[heir].end) {
                todo.push(h.lines[heir].first);
            }
        }
    }
    return future;
}

/**
 * @param {History} h
 * @param {number} event
 * @returns {Cone}
 */
export function coneOf(h, event) {
    const past = findPast(h, event);
    const future = findFuture(h, event);
    let before = -1; // without the event itself
    let after = -1;
    h.lines.forEach((line, i) => {
        before += past[i] - line.first;
        after += line.end - future[i];
    });
    return { event, past, future, before, after, concurrent: h.count - 1 - before - after };
}
