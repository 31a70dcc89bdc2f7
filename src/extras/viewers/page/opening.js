// Where the page opens: on the snapshot that is easiest to read, and so close that each event has
// room for its Lamport time.
import { lower } from './data.js';
import { NOWHERE } from './history.js';
import { fontOf } from './labels.js';
import { CLOCK_SIZE, LEFT, TOP, middleOf } from './paint.js';
import { lineOf } from './past.js';

/** @typedef {import('./diagram.js').Diagram} Diagram */
/** @typedef {import('./scene.js').Scene} Scene */

const COLUMN_MOST = 56; // pixels
const CUT_WIDEST = 40; // columns that a usual window has room for
const BESIDE = 2; // columns before and behind a snapshot

/**
 * @param {Scene} scene
 * @param {number[]} ids
 */
function extentOf({ x }, ids) {
    const from = ids.reduce((least, id) => Math.min(least, x[id]), Infinity);
    const to = ids.reduce((most, id) => Math.max(most, x[id]), -Infinity);
    return { middle: (from + to) / 2, width: to - from + 2 * BESIDE };
}

/**
 * A snapshot shows the idea if it has all processes, messages in flight, a cut that fits, markers,
 * and some of Paxos below it. Markers move no clock, so one can point to the left, which a first
 * picture does better without. Each flaw weighs more than all that follow it.
 * @param {Scene} scene
 * @param {import('./history.js').Cut} cut
 */
function flawsOf(scene, { records, crossing, markers }) {
    const { h, x } = scene;
    const { middle, width } = extentOf(scene, [...records, ...markers]);
    const isBelow = (/** @type {import('./history.js').Line} */ { role, first, end }) =>
        role === 1 && lower(x, first, end, middle - width / 2) < lower(x, first, end, middle + width / 2);
    const flaws = [
        records.length < h.processes,
        crossing.length === 0,
        extentOf(scene, records).width > CUT_WIDEST,
        markers.length === 0,
        markers.some((id) => x[id] < x[h.partner[id]]),
        !h.lines.some(isBelow),
    ];
    return flaws.reduce((sum, has) => 2 * sum + Number(has), 0);
}

/**
 * Of the snapshots with the fewest flaws, the narrowest one.
 * @param {Scene} scene
 */
function clearestCut(scene) {
    const { h, x, left, right } = scene;
    const candidates = h.cuts
        .filter(({ records }) => records.every((id) => x[id] >= left && x[id] <= right))
        .map((cut) => {
            const receives = cut.crossing.map((send) => h.partner[send]).filter((id) => id !== NOWHERE);
            const whole = extentOf(scene, [...cut.records, ...cut.markers, ...cut.crossing, ...receives]);
            return { cut, whole, flaws: flawsOf(scene, cut) };
        });
    return candidates.sort((a, b) => a.flaws - b.flaws || a.whole.width - b.whole.width).at(0);
}

/**
 * How many columns the window takes, if each is as wide as the clocks up to this place.
 * @param {import('./paint.js').Frame} frame
 * @param {number} place
 */
function readableColumns({ canvas, scene, view }, place) {
    canvas.font = fontOf({ size: CLOCK_SIZE });
    const clock = String(scene.value(place + view.width / CLOCK_SIZE / 2));
    return (view.width - LEFT) / (canvas.measureText(clock).width + 7);
}

/**
 * Without a snapshot it shows the first events.
 * @param {Diagram} diagram
 * @returns {string} what is to be seen
 */
export function showOpening(diagram) {
    const { frame } = diagram;
    const { scene, view } = frame;
    const best = clearestCut(scene);
    if (best === undefined) {
        const width = Math.min(readableColumns(frame, scene.left), scene.right - scene.left + 2);
        diagram.look(scene.left - 1, scene.left - 1 + width);
        return 'The first events.';
    }
    const { snapshot, records, markers, crossing } = best.cut;
    const most = readableColumns(frame, best.whole.middle);
    const least = Math.min((view.width - LEFT) / COLUMN_MOST, most);
    const inSight = [best.whole, extentOf(scene, [...records, ...markers]), extentOf(scene, records)];
    const { middle } = inSight.find(({ width }) => width <= most) ?? extentOf(scene, [records[0]]);
    diagram.lookAround(middle, Math.min(Math.max(best.whole.width, least), most));
    diagram.move(0, middleOf(frame, Math.max(scene.rowOf[lineOf(scene.h, records[0])], 0)) - frame.step - TOP);
    const flight = crossing.length === 1 ? '1 message that was' : `${crossing.length} messages that were`;
    return `Snapshot ${snapshot} has the state of each process at the cut, and the ${flight} in flight across it.`;
}
