// node exports.mjs CHROME SHIVIZ: what `cairn trace export` wrote, checked by the rules of the
// formats.
import { readFileSync } from 'node:fs';

const [chrome, shiviz] = process.argv.slice(2);
let failures = 0;

/**
 * @param {boolean} good
 * @param {string} what
 */
function check(good, what) {
    if (!good && failures++ < 10) {
        console.log(`FAILED: ${what}`);
    }
}

/** @typedef {{ph: string, tid: number, ts: number, dur: number}} Slice */

/**
 * Trace Event Format: slices of a thread do not overlap, and a flow goes from one slice to another.
 * @param {(Slice & {id: number, bp: string, cat: string})[]} events
 */
function checkChrome(events) {
    /** @type {Map<number, {from: number, to: number}[]>} */
    const threads = new Map();
    for (const { ph, tid, ts, dur } of events) {
        if (ph === 'X') {
            const slices = threads.get(tid) ?? [];
            const last = slices.at(-1);
            check(last === undefined || ts >= last.to - 1e-4, `thread ${tid}: slices overlap at ${ts}`);
            slices.push({ from: ts, to: ts + dur });
            threads.set(tid, slices);
        }
    }
    const inSlice = (/** @type {number} */ tid, /** @type {number} */ ts) =>
        threads.get(tid)?.some(({ from, to }) => ts >= from && ts <= to);
    const begun = new Set();
    let flows = 0;
    for (const { ph, tid, ts, id, bp, cat } of events.filter((e) => e.ph === 's' || e.ph === 'f')) {
        check(inSlice(tid, ts) === true, `flow ${id} is bound to no slice`);
        if (ph === 's') {
            begun.add(id);
        } else {
            check(begun.delete(id) && bp === 'e', `flow ${id} ends, and did not begin`);
            flows += cat === 'message' ? 1 : 0;
        }
    }
    check(begun.size === 0, `${begun.size} flows do not end`);
    return flows;
}

/**
 * ShiViz: two lines an event. A host counts its own events without a gap, and knows of others only
 * what has happened.
 * @param {string} text
 */
function checkShiviz(text) {
    const lines = text.trimEnd().split('\n');
    /** @type {Map<string, number>} */
    const counts = new Map();
    for (let i = 0; i < lines.length; i += 2) {
        const found = /^(\S+) (\{.*\})$/.exec(lines[i + 1]);
        const [, host, clock] = found ?? ['', '', '{}'];
        const vector = JSON.parse(clock);
        check(vector[host] === (counts.get(host) ?? 0) + 1, `${lines[i]}: its own entry is ${vector[host]}`);
        counts.set(host, vector[host]);
        for (const [other, count] of Object.entries(vector)) {
            check(count <= (counts.get(other) ?? 0), `${lines[i]}: it knows ${count} events of ${other}`);
        }
    }
    return lines.length / 2;
}

const flows = checkChrome(JSON.parse(readFileSync(chrome, 'utf8')).traceEvents);
console.log(`${flows} flows, ${checkShiviz(readFileSync(shiviz, 'utf8'))} events`);
process.exit(failures > 0 ? 1 : 0);
