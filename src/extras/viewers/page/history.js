// What `cairn trace draw` put into this file, as typed arrays: an event is its place in all of
// them. page.c writes it.
import { MORE, readColumns, unfolded, unfoldedSmall } from './data.js';

/** @typedef {import('./data.js').Column} Column */

/** Numbers of kinds, as event.h has them. */
export const LOCAL = 1;
export const SEND = 2;
export const RECEIVE = 3;
export const MARKER = 4;
export const RECORD = 5;
export const STATE = 6;
export const COMMIT = 7;
export const CHOSEN = 20;
export const PAXOS_SEND = 24;

/** Kinds of edges, as edges.h has them. */
export const EDGE_CLIENT = 1;
export const EDGE_CHOSEN = 4;
export const EDGE_PAXOS = 5;

/** No such event. */
export const NOWHERE = -1;

const TIME_STEP = 1e-8; // seconds

/**
 * What one process did between two recoveries.
 * @typedef {object} Line
 * @property {number} role 0: the program; 1: the rank's consensus; 2: its outside clients
 * @property {number} process
 * @property {number} incarnation
 * @property {number} count of its events
 * @property {number} dropped older events, which the trace does not have
 * @property {number} origin the record that it goes on from, or NOWHERE
 * @property {number} alive its events from this one on were undone by a recovery
 * @property {boolean} killed
 * @property {string[]} labels
 * @property {number} first its first event
 * @property {number} end behind its last event
 */

/**
 * A snapshot's cut, and the messages that cross it.
 * @typedef {object} Cut
 * @property {number} snapshot
 * @property {number[]} records where each process was recorded
 * @property {number[]} markers where one arrived whose sender's record the trace has
 * @property {number[]} crossing sends of the messages in its channels
 */

/**
 * The edges of happened-before other than messages and recoveries, sorted by `to`.
 * @typedef {object} Edges
 * @property {Int32Array} from
 * @property {Int32Array} to
 * @property {Uint8Array} kind
 */

/**
 * @typedef {object} History
 * @property {string} title
 * @property {string[]} kinds names, by number
 * @property {number} processes
 * @property {number} clockLeast
 * @property {number} clockMost
 * @property {number} clockFrom what is to be shown first, or -1: all
 * @property {number} clockTo
 * @property {number} failure the last event before the newest failure, or NOWHERE
 * @property {Line[]} lines by role, process and incarnation
 * @property {number} count of events
 * @property {Uint8Array} kind
 * @property {Uint8Array} stream of a local event, 1: the one before it was the same
 * @property {Uint8Array | Uint16Array} peer
 * @property {Uint32Array} number
 * @property {Uint32Array | Float64Array} clock
 * @property {Float64Array} time seconds since the first event
 * @property {Int32Array} partner of a receive and of a message in a channel: the send; of a send:
 *     the first receive; of a marker: its sender's record
 * @property {Map<number, number[]>} again later receives of a send: recoveries repeat them
 * @property {Edges} edges
 * @property {Cut[]} cuts of committed snapshots
 */

/** @typedef {Pick<History, 'lines' | 'count' | 'processes' | 'kind' | 'stream' | 'peer'>} Events */

/**
 * Whom an event has to do with: as they lie there, if all of them have a byte.
 * @param {Column} column
 */
function readPeers(column) {
    const { small, large } = column;
    const peer = large.length > 0 ? Uint16Array.from(small) : small;
    for (let id = small.indexOf(MORE); id >= 0; id = small.indexOf(MORE, id + 1)) {
        peer[id] = column.next();
    }
    return peer;
}

/**
 * @param {Column} column
 * @param {Line[]} lines
 * @param {number} most of all clocks
 */
function readClocks(column, lines, most) {
    const { small } = column;
    const clock = most < 2 ** 32 ? new Uint32Array(small.length) : new Float64Array(small.length);
    for (const { first, end } of lines) {
        let value = 0;
        for (let id = first; id < end; id++) {
            const step = small[id];
            value += step === MORE ? unfolded(column.next()) : unfoldedSmall(step);
            clock[id] = value;
        }
    }
    return clock;
}

/**
 * Of all events but messages.
 * @param {Column} column
 * @param {Uint8Array} kind
 */
function readNumbers(column, kind) {
    const { small } = column;
    const number = new Uint32Array(kind.length);
    let at = 0;
    for (let id = 0; id < kind.length; id++) {
        if (kind[id] !== SEND && kind[id] !== RECEIVE) {
            const here = small[at++];
            number[id] = here === MORE ? column.next() : here;
        }
    }
    return number;
}

/**
 * The number of a message is one more than that of the one before it in its channel, as a rule;
 * what differs was written.
 * @param {Column} column
 * @param {Events} events
 * @param {Uint32Array} number
 */
function numberMessages(column, { lines, processes, kind, stream, peer }, number) {
    const { small } = column;
    const last = new Uint32Array(4 * processes);
    let at = 0;
    for (const { first, end } of lines) {
        last.fill(0);
        for (let id = first; id < end; id++) {
            if (kind[id] === SEND || kind[id] === RECEIVE) {
                const step = small[at++];
                const channel = 4 * peer[id] + 2 * stream[id] + (kind[id] & 1);
                last[channel] += 1 + (step === MORE ? unfolded(column.next()) : unfoldedSmall(step));
                number[id] = last[channel];
            }
        }
    }
}

/**
 * The other end of each message: a receive has the difference of its send to that of the message
 * before it in the channel.
 * @param {Column} column
 * @param {Events} events
 */
function readSends(column, { lines, count, processes, kind, stream, peer }) {
    const { small } = column;
    const partner = new Int32Array(count).fill(NOWHERE);
    const last = new Int32Array(2 * processes);
    /** @type {Map<number, number[]>} */
    const again = new Map();
    let at = 0;
    for (const { first, end } of lines) {
        last.fill(0);
        for (let id = first; id < end; id++) {
            const is = kind[id];
            if (is !== RECEIVE && is !== STATE) {
                continue;
            }
            const step = small[at++];
            if (step === 0) {
                continue; // nobody knows
            }
            const channel = 2 * peer[id] + stream[id];
            const send = last[channel] + (step === MORE ? unfolded(column.next() - 1) : unfoldedSmall(step - 1));
            last[channel] = send;
            partner[id] = send;
            if (is === RECEIVE && partner[send] === NOWHERE) {
                partner[send] = id;
            } else if (is === RECEIVE) {
                again.set(send, [...(again.get(send) ?? []), id]);
            }
        }
    }
    return { partner, again };
}

/**
 * @param {Column} column
 * @param {Line[]} lines
 */
function readTimes(column, lines) {
    const { small } = column;
    const time = new Float64Array(small.length);
    for (const { first, end } of lines) {
        let value = 0;
        for (let id = first; id < end; id++) {
            value += small[id] === MORE ? column.next() : small[id];
            time[id] = value * TIME_STEP;
        }
    }
    return time;
}

/**
 * @param {Column} column
 * @returns {Edges}
 */
function readEdges(column) {
    const { small } = column;
    const count = small.length / 3;
    const edges = { from: new Int32Array(count), to: new Int32Array(count), kind: new Uint8Array(count) };
    const numberAt = (/** @type {number} */ at) => (small[at] === MORE ? column.next() : small[at]);
    for (let i = 0, to = 0; i < count; i++) {
        to += numberAt(3 * i);
        edges.to[i] = to;
        edges.from[i] = to + unfolded(numberAt(3 * i + 1));
        edges.kind[i] = small[3 * i + 2];
    }
    return edges;
}

/**
 * Also gives each marker its partner.
 * @param {Events & Pick<History, 'number' | 'partner'>} h
 * @returns {Cut[]}
 */
function findCuts(h) {
    /** @type {Map<string, Cut>} */
    const all = new Map();
    /** @type {Map<number, number>} of each record */
    const processOf = new Map();
    const committed = new Set();
    for (const line of h.lines) {
        /** @type {Cut | undefined} */
        let recorded;
        for (let id = line.first; id < line.end; id++) {
            if (h.kind[id] < MARKER || h.kind[id] > COMMIT) {
                continue;
            }
            if (h.kind[id] === STATE) {
                if (h.partner[id] !== NOWHERE) {
                    recorded?.crossing.push(h.partner[id]);
                }
                continue;
            }
            const name = `${line.incarnation} ${h.number[id]}`;
            const cut = all.get(name) ?? { snapshot: h.number[id], records: [], markers: [], crossing: [] };
            all.set(name, cut);
            if (h.kind[id] === COMMIT) {
                committed.add(cut);
            } else if (h.kind[id] === MARKER) {
                cut.markers.push(id);
            } else {
                recorded = cut;
                cut.records.push(id);
                processOf.set(id, line.process);
            }
        }
    }
    const cuts = [...all.values()].filter((cut) => committed.has(cut) && cut.records.length > 0);
    for (const cut of cuts) {
        const recordOf = new Map(cut.records.map((id) => [processOf.get(id), id]));
        cut.markers.forEach((id) => (h.partner[id] = recordOf.get(h.peer[id]) ?? NOWHERE));
        cut.markers = cut.markers.filter((id) => h.partner[id] !== NOWHERE);
    }
    return cuts;
}

/**
 * What nobody asks for before the first picture is worked out when somebody does.
 * @returns {Promise<History>}
 */
export async function readHistory() {
    const about = JSON.parse(document.getElementById('about')?.textContent ?? '');
    const { lines, processes } = about;
    let count = 0;
    for (const line of lines) {
        line.first = count;
        count += line.count;
        line.end = count;
    }
    const [kinds, streams, peers, clocks, numbers, sends, messages, times, edges] = await readColumns(about.columns);
    const kind = kinds.small;
    const events = { lines, count, processes, kind, stream: streams.small, peer: readPeers(peers) };
    const marks = { ...events, number: readNumbers(numbers, kind), ...readSends(sends, events) };
    let numbered = false;
    /** @type {Float64Array | undefined} */
    let time;
    return {
        ...about,
        ...marks,
        clock: readClocks(clocks, lines, about.clockMost),
        cuts: findCuts(marks),
        edges: readEdges(edges),
        get number() {
            if (!numbered) {
                numberMessages(messages, events, marks.number);
                numbered = true;
            }
            return marks.number;
        },
        get time() {
            time ??= readTimes(times, lines);
            return time;
        },
    };
}
