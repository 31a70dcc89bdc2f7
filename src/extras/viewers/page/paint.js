// A frame of the diagram. What it costs depends on the width of the window, not on the number of
// events: where they are closer than dots can be, a line shows how many there are, and only some of
// the messages are drawn.
//
// First come lines and dots, as pixels, then what the canvas draws over them: cuts, markers and
// rings, and at last the labels, the most important ones first.
import { lower } from './data.js';
import { CHOSEN, COMMIT, LOCAL, MARKER, PAXOS_SEND, RECORD, STATE } from './history.js';
import { Labels } from './labels.js';
import {
    cutsSeen,
    nameCuts,
    paintChosenArrow,
    paintCuts,
    paintEdges,
    paintMarkers,
    paintMessages,
} from './messages.js';
import { lineOf } from './past.js';
import { isRepeated, ticks } from './scene.js';
import { PHASES, ROLES, duration } from './text.js';

/** @typedef {import('./scene.js').Scene} Scene */
/** @typedef {import('./scene.js').Row} Row */
/** @typedef {import('./past.js').Cone} Cone */

/**
 * What is seen: [from, to] of the axis, and from `top` pixels of the rows on.
 * @typedef {object} View
 * @property {number} from
 * @property {number} to
 * @property {number} top
 * @property {number} width
 * @property {number} height
 */

/** @typedef {'paper' | 'ink' | 'faint' | 'message' | 'cut' | 'marker' | 'kept'} PlainColour */
/** @typedef {PlainColour | 'paxos' | 'store' | 'kill' | 'past' | 'future' | 'chosen'} Colour */
/** @typedef {Record<Colour, string>} Colours */

/**
 * @typedef {object} Frame
 * @property {CanvasRenderingContext2D} canvas
 * @property {import('./raster.js').Raster} raster
 * @property {Scene} scene
 * @property {View} view
 * @property {Colours} colours
 * @property {Record<keyof Colours, number>} pixels the same, for the raster
 * @property {number} step between rows
 * @property {import('./messages.js').SeenCut[]} cuts
 * @property {Cone | undefined} cone
 * @property {Set<number>} found
 */

export const LEFT = 84; // names of processes
export const TOP = 20; // names of cuts
export const BOTTOM = 24; // the axis
export const CLOCK_SIZE = 10; // of the digits of an event's Lamport time
const GAP = 18; // between incarnations
const DOT = 3;
const NEAR = 5; // pixels between events: closer ones are drawn as a sum
const ROOMY = 11; // and closer ones have no Lamport times written at them
const RUN = 1000; // local events that are counted when they are drawn as one

/** @param {Frame} frame */
export function scaleOf({ view }) {
    return (view.width - LEFT) / (view.to - view.from);
}

/**
 * @param {Frame} frame
 * @param {number} x
 */
export function pixelOf(frame, x) {
    return LEFT + (x - frame.view.from) * scaleOf(frame);
}

/**
 * Rows share the window's height, within limits. Where they would get too low for their labels,
 * only those of the programs have to fit.
 * @param {Scene} scene
 * @param {number} height
 */
export function stepOf(scene, height) {
    const lines = scene.rows.map(({ line }) => scene.h.lines[line]);
    const room = height - TOP - BOTTOM - (lines.some(({ incarnation }) => incarnation > 0) ? GAP : 0);
    const processes = new Set(lines.map(({ process }) => process)).size;
    const least = Math.min(Math.max(room / (processes + 0.2), 18), 44);
    return Math.min(Math.max(room / scene.high, least), 140);
}

/**
 * @param {Frame} frame
 * @param {number} row
 */
export function middleOf({ scene, view, step }, row) {
    const { line, top, high } = scene.rows[row];
    return TOP + (top + high / 2) * step + (scene.h.lines[line].incarnation > 0 ? GAP : 0) - view.top;
}

/**
 * The past of the chosen event, and its future; what is between them is concurrent with it.
 * @param {Frame} frame
 * @param {Row} row
 * @param {number} y
 */
function paintCone(frame, row, y) {
    const { raster, scene, pixels, cone } = frame;
    const step = frame.step * row.high;
    const { first, end } = scene.h.lines[row.line];
    const band = (/** @type {number} */ a, /** @type {number} */ b, /** @type {number} */ colour) => {
        const from = pixelOf(frame, scene.x[a]) - DOT - 1;
        raster.bar(from, y - step / 2 + 1, pixelOf(frame, scene.x[b]) + DOT + 1 - from, step - 2, colour);
    };
    if (cone !== undefined && cone.past[row.line] > first) {
        band(first, cone.past[row.line] - 1, pixels.past);
    }
    if (cone !== undefined && cone.future[row.line] < end) {
        band(cone.future[row.line], end - 1, pixels.future);
    }
}

/**
 * How many events are at each place: the more, the higher.
 * @param {Frame} frame
 * @param {number} from
 * @param {number} to
 * @param {number} y
 */
function paintSum({ raster, scene, view, pixels, step }, from, to, y) {
    const wide = 2;
    const each = ((view.to - view.from) / (view.width - LEFT)) * wide;
    const highest = step * 0.36;
    let at = from;
    for (let x = LEFT, end = view.from + each; at < to && x < view.width; x += wide, end += each) {
        const next = lower(scene.at, at, to, end);
        if (next > at) {
            const high = Math.min(2 + Math.log2(next - at + 1) * 1.2, highest);
            raster.bar(x, y - high, wide, 2 * high, pixels.faint, 150);
        }
        at = next;
    }
}

/**
 * @param {Frame} frame
 * @param {number} i the row
 */
function paintEvents(frame, i) {
    const { raster, scene, view, pixels } = frame;
    const step = frame.step * scene.rows[i].high;
    const line = scene.h.lines[scene.rows[i].line];
    const y = middleOf(frame, i);
    const { begin, end, apart } = eventsSeen(frame, i);
    if (apart < NEAR) {
        paintSum(frame, begin, end, y);
    } else {
        for (let at = begin; at < end; at++) {
            const kind = scene.h.kind[scene.ids[at]];
            const x = pixelOf(frame, scene.at[at]);
            if (ticks(scene.h, line, scene.ids[at])) {
                raster.dot(x, y, DOT, pixels.ink);
            } else if (kind === RECORD) {
                raster.bar(x - 4, y - 7, 8, 14, pixels.cut);
            } else if (kind === MARKER) {
                raster.bar(x - 1.5, y - 5, 3, 10, pixels.marker);
            } else if (kind !== STATE) {
                raster.bar(x - 0.5, y - DOT, 1, 2 * DOT, pixels.ink);
            }
        }
        paintRuns(frame, begin, end, y);
    }
    const { alive, end: last } = line;
    if (alive < last) {
        const undone = pixelOf(frame, scene.x[alive]) - DOT - 1;
        raster.bar(undone, y - step / 2, view.width - undone, step, pixels.paper, 150);
    }
}

/**
 * The events of a row in the window, and the pixels between them. Marks share the column of a
 * clock, so however many they are, they make no row denser than its columns.
 * @param {Frame} frame
 * @param {number} i the row
 */
function eventsSeen(frame, i) {
    const { scene, view } = frame;
    const begin = lower(scene.at, scene.rows[i].from, scene.rows[i].to, view.from);
    const end = lower(scene.at, begin, scene.rows[i].to, view.to);
    const column = scene.choice.wall ? 0 : scaleOf(frame);
    return { begin, end, column, apart: Math.max((view.width - LEFT) / (end - begin), column) };
}

/**
 * The last of the local events that this one stands for.
 * @param {Scene} scene
 * @param {number} id
 * @param {import('./history.js').Line} line
 */
function endOfRun({ h, choice }, id, line) {
    const most = choice.collapse ? Math.min(line.end, id + RUN + 1) : id;
    let next = id + 1;
    while (next < most && isRepeated(h.kind[next], h.stream[next])) {
        next++;
    }
    return next - 1;
}

/**
 * @param {Frame} frame
 * @param {number} from
 * @param {number} to
 * @param {number} y
 */
function paintRuns(frame, from, to, y) {
    const { raster, scene, pixels } = frame;
    const line = scene.h.lines[lineOf(scene.h, scene.ids[from] ?? 0)];
    for (let i = from; i < to; i++) {
        const last = endOfRun(scene, scene.ids[i], line);
        if (last > scene.ids[i]) {
            const at = pixelOf(frame, scene.at[i]);
            const width = Math.max(pixelOf(frame, scene.x[last]) - at - 2 * DOT, DOT);
            raster.bar(at, y - DOT - 1, width, 2 * DOT + 2, pixels.ink);
        }
    }
}

/**
 * Where the process was killed, and where it goes on from.
 * @param {Frame} frame
 * @param {number} i the row
 */
function paintEnds(frame, i) {
    const { canvas, scene, view, colours } = frame;
    const line = scene.h.lines[scene.rows[i].line];
    const y = middleOf(frame, i);
    if (line.first === line.end) {
        return;
    }
    const to = pixelOf(frame, scene.x[line.end - 1]) + 8;
    if (line.killed && to < view.width && to >= LEFT) {
        canvas.strokeStyle = colours.kill;
        canvas.lineWidth = 2.5;
        canvas.beginPath();
        canvas.moveTo(to - 5, y - 5);
        canvas.lineTo(to + 5, y + 5);
        canvas.moveTo(to - 5, y + 5);
        canvas.lineTo(to + 5, y - 5);
        canvas.stroke();
    }
    const older = line.origin < 0 ? -1 : scene.rowOf[lineOf(scene.h, line.origin)];
    const begin = line.origin < 0 ? -1 : pixelOf(frame, scene.x[line.origin]);
    if (begin >= LEFT && begin <= view.width && older >= 0) {
        canvas.strokeStyle = colours.ink;
        canvas.lineWidth = 1;
        canvas.setLineDash([2, 3]);
        canvas.beginPath();
        canvas.moveTo(begin, middleOf(frame, older));
        canvas.lineTo(begin, y);
        canvas.lineTo(Math.max(pixelOf(frame, scene.x[line.first]) - 8, begin), y);
        canvas.stroke();
        canvas.setLineDash([]);
    }
}

/**
 * What is written above an event, or ''. A message to several members has one label.
 * @param {Scene} scene
 * @param {import('./history.js').Line} line
 * @param {number} id
 */
function labelOf(scene, line, id) {
    const { h } = scene;
    switch (h.kind[id]) {
        case LOCAL: {
            const times = endOfRun(scene, id, line) - id + 1;
            const count = times > RUN ? `over ${RUN}` : times;
            return `${times > 1 ? `${count} × ` : ''}${line.labels[h.number[id]] ?? ''}`;
        }
        case PAXOS_SEND: {
            const isSame = [h.kind, h.stream, h.number].every((column) => column[id] === column[id - 1]);
            return isSame ? '' : `${PHASES[h.stream[id]]} ${h.number[id]}`;
        }
        case CHOSEN:
            return `chosen ${h.number[id]}`;
        case COMMIT:
            return `${h.number[id]} committed`;
        default:
            return '';
    }
}

/**
 * Below each event its Lamport time, and above it what it is.
 * @param {Frame} frame
 * @param {Labels} labels
 * @param {number} i the row
 */
function labelEvents(frame, labels, i) {
    const { scene, colours } = frame;
    const step = frame.step * scene.rows[i].high;
    const line = scene.h.lines[scene.rows[i].line];
    const y = middleOf(frame, i);
    const { begin, end, column, apart } = eventsSeen(frame, i);
    const word = { colour: line.role === 1 ? colours.paxos : colours.ink, size: 11 };
    const digits = { colour: colours.ink, size: CLOCK_SIZE };
    const below = step >= 80 ? 23 : 15; // the tips of arrows stay free where there is room
    const heights = step >= 48 ? [below - 7, below + 6] : [7];
    for (let at = begin; at < end && (column || apart) >= NEAR; at++) {
        const id = scene.ids[at];
        const x = pixelOf(frame, scene.at[at]);
        const text = labelOf(scene, line, id);
        if ((column || apart) >= ROOMY && ticks(scene.h, line, id)) {
            labels.write(String(scene.h.clock[id]), x, y + below, digits);
        }
        if (text !== '') {
            heights.some((above) => labels.write(text, x, y - above, word));
        }
    }
}

/**
 * Rings around what was found, and around the chosen event.
 * @param {Frame} frame
 */
function paintRings(frame) {
    const { canvas, scene, view, colours, cone, found } = frame;
    const ring = (/** @type {number} */ id, /** @type {number} */ radius) => {
        const row = scene.rowOf[lineOf(scene.h, id)];
        const at = pixelOf(frame, scene.x[id]);
        if (row >= 0 && at >= LEFT && at <= view.width) {
            canvas.moveTo(at + radius, middleOf(frame, row));
            canvas.arc(at, middleOf(frame, row), radius, 0, 2 * Math.PI);
        }
    };
    canvas.strokeStyle = colours.chosen;
    canvas.lineWidth = 1.5;
    canvas.beginPath();
    let rings = 0;
    for (const id of found) {
        if (scene.x[id] >= view.from && scene.x[id] <= view.to && rings++ < 2000) {
            ring(id, DOT + 2);
        }
    }
    canvas.stroke();
    if (cone !== undefined) {
        canvas.lineWidth = 2.5;
        canvas.beginPath();
        ring(cone.event, DOT + 3.5);
        canvas.stroke();
    }
}

/**
 * @param {Frame} frame
 * @param {Labels} labels
 */
function paintAxis(frame, labels) {
    const { canvas, scene, view, colours } = frame;
    const { choice } = scene;
    const y = view.height - BOTTOM;
    canvas.fillStyle = colours.paper;
    canvas.fillRect(0, y, view.width, BOTTOM);
    canvas.fillStyle = colours.faint;
    canvas.fillRect(LEFT, y, view.width - LEFT, 1);
    const style = { colour: colours.faint, size: 11 };
    labels.write(choice.wall ? 'time' : 'Lamport time', LEFT - 4, y + 17, { ...style, anchor: 1 });
    const rough = ((view.to - view.from) * 90) / (view.width - LEFT);
    const power = 10 ** Math.floor(Math.log10(rough));
    const step = Math.max([1, 2, 5, 10].map((m) => m * power).find((s) => s >= rough) ?? rough, choice.wall ? 0 : 1);
    for (let x = Math.ceil(view.from / step) * step, last = NaN; x <= view.to; x += step) {
        const value = Math.round(scene.value(x) / step) * step; // a round one near here
        const at = pixelOf(frame, scene.place(value));
        if (x >= scene.left - step && x <= scene.right + step && value !== last && at >= LEFT) {
            canvas.fillStyle = colours.faint;
            canvas.fillRect(at, y, 1, 5);
            labels.write(choice.wall ? duration(value) : String(value), at, y + 17, style);
        }
        last = value;
    }
}

/**
 * @param {Frame} frame
 * @param {number[]} rows
 */
function paintLabels(frame, rows) {
    const { canvas, scene, view, colours } = frame;
    const labels = new Labels(canvas, colours.paper, { left: 0, right: view.width, top: 0, bottom: view.height });
    paintAxis(frame, labels);
    labels.area.bottom -= BOTTOM;
    for (const i of rows) {
        const { role, incarnation, process } = scene.h.lines[scene.rows[i].line];
        const name = `${incarnation > 0 && role === 0 ? 'again' : ROLES[role]} ${process}`;
        const style = { colour: colours.ink, size: 11, anchor: 0 };
        labels.write(name, 4, middleOf(frame, i) + 4, style);
    }
    labels.area.left = LEFT;
    nameCuts(frame, labels);
    rows.forEach((i) => labelEvents(frame, labels, i));
}

/**
 * @param {Frame} frame
 * @returns {boolean} all messages of the window are drawn
 */
export function paint(frame) {
    const { canvas, raster, scene, view, pixels, step } = frame;
    const seen = scene.rows
        .map((_, i) => i)
        .filter((i) => {
            const y = middleOf(frame, i);
            return y > -step && y < view.height;
        });
    frame.cuts = cutsSeen(frame);
    raster.clip(0);
    raster.bar(0, 0, view.width, view.height, pixels.paper);
    raster.clip(LEFT);
    for (const i of seen) {
        const { first, end } = scene.h.lines[scene.rows[i].line];
        paintCone(frame, scene.rows[i], middleOf(frame, i));
        if (first < end) {
            const from = pixelOf(frame, scene.x[first]) - 8;
            raster.bar(from, middleOf(frame, i) - 0.5, pixelOf(frame, scene.x[end - 1]) + 8 - from, 1, pixels.ink);
        }
    }
    const all = [paintMessages(frame, seen), paintEdges(frame, seen)].every(Boolean);
    seen.forEach((i) => paintEvents(frame, i));
    canvas.putImageData(raster.image, 0, 0);
    seen.forEach((i) => paintEnds(frame, i));
    canvas.save();
    canvas.beginPath();
    canvas.rect(LEFT, 0, view.width - LEFT, view.height);
    canvas.clip();
    paintCuts(frame);
    paintMarkers(frame);
    paintChosenArrow(frame);
    paintRings(frame);
    canvas.restore();
    paintLabels(frame, seen);
    return all;
}
