// A frame of the diagram. What it costs depends on the width of the window, not on the number of
// events: where they are closer than dots can be, a line shows how many there are, and only some of
// the messages are drawn.
//
// First come lines and dots, as pixels, then what the canvas draws over them: texts, cuts and
// rings.
import { lower } from './data.js';
import { LOCAL, PAXOS_SEND } from './history.js';
import { paintCuts, paintEdges, paintMessages } from './messages.js';
import { lineOf } from './past.js';
import { isRepeated } from './scene.js';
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

/** @typedef {'paper' | 'ink' | 'faint' | 'message' | 'cut' | 'kept'} PlainColour */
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
 * @property {Cone | undefined} cone
 * @property {Set<number>} found
 */

export const LEFT = 84; // names of processes
export const BOTTOM = 24; // the axis
const GAP = 18; // between incarnations
const DOT = 3;
const NEAR = 5; // pixels between events: closer ones are drawn as a sum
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
 * Rows share the window's height, within limits.
 * @param {Scene} scene
 * @param {number} height
 */
export function stepOf(scene, height) {
    return Math.min(Math.max((height - BOTTOM - 8) / Math.max(scene.rows.length, 1), 16), 64);
}

/**
 * @param {Frame} frame
 * @param {number} row
 */
export function middleOf({ scene, view, step }, row) {
    const { incarnation } = scene.h.lines[scene.rows[row].line];
    return 8 + (row + 0.5) * step + (incarnation > 0 ? GAP : 0) - view.top;
}

/**
 * The past of the chosen event, and its future; what is between them is concurrent with it.
 * @param {Frame} frame
 * @param {Row} row
 * @param {number} y
 */
function paintCone(frame, row, y) {
    const { raster, scene, pixels, step, cone } = frame;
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
            raster.bar(x, y - high, wide, 2 * high, pixels.ink);
        }
        at = next;
    }
}

/**
 * @param {Frame} frame
 * @param {number} i the row
 */
function paintEvents(frame, i) {
    const { raster, scene, view, pixels, step } = frame;
    const { line, from, to } = scene.rows[i];
    const y = middleOf(frame, i);
    const begin = lower(scene.at, from, to, view.from);
    const end = lower(scene.at, begin, to, view.to);
    if (isDense(frame, begin, end)) {
        paintSum(frame, begin, end, y);
    } else {
        for (let at = begin; at < end; at++) {
            raster.dot(pixelOf(frame, scene.at[at]), y, DOT, pixels.ink);
        }
        paintRuns(frame, begin, end, y);
    }
    const { alive, end: last } = scene.h.lines[line];
    if (alive < last) {
        const undone = pixelOf(frame, scene.x[alive]) - DOT - 1;
        raster.bar(undone, y - step / 2, view.width - undone, step, pixels.paper, 150);
    }
}

/**
 * @param {Frame} frame
 * @param {number} from
 * @param {number} to
 */
function isDense({ view }, from, to) {
    return (to - from) * NEAR > view.width - LEFT;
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
 * The process's name, where it was killed, where it goes on from, and labels of its events.
 * @param {Frame} frame
 * @param {number} i the row
 */
function paintWords(frame, i) {
    const { canvas, scene, view, colours } = frame;
    const row = scene.rows[i];
    const line = scene.h.lines[row.line];
    const y = middleOf(frame, i);
    canvas.fillStyle = colours.ink;
    canvas.textAlign = 'right';
    const role = line.incarnation > 0 && line.role === 0 ? 'again' : ROLES[line.role];
    canvas.fillText(`${role} ${line.process}`, LEFT - 10, y + 4);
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
    paintLabels(frame, row, y);
}

/**
 * @param {Frame} frame
 * @param {Row} row
 * @param {number} y
 */
function paintLabels(frame, row, y) {
    const { canvas, scene, view } = frame;
    const { h } = scene;
    const line = h.lines[row.line];
    const from = lower(scene.at, row.from, row.to, view.from);
    const to = lower(scene.at, from, row.to, view.to);
    canvas.textAlign = 'left';
    for (let i = from; i < to && !isDense(frame, from, to); i++) {
        const id = scene.ids[i];
        if (h.kind[id] === LOCAL) {
            const times = endOfRun(scene, id, line) - id + 1;
            const label = line.labels[h.number[id]] ?? '';
            const text = times > RUN ? `over ${RUN} × ${label}` : times > 1 ? `${times} × ${label}` : label;
            canvas.fillText(text, pixelOf(frame, scene.at[i]) - DOT, y - DOT - 5);
        } else if (h.kind[id] === PAXOS_SEND && h.kind[id - 1] !== PAXOS_SEND) {
            canvas.fillText(PHASES[h.stream[id]], pixelOf(frame, scene.at[i]) - DOT, y - DOT - 5);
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

/** @param {Frame} frame */
function paintAxis(frame) {
    const { canvas, scene, view, colours } = frame;
    const { choice } = scene;
    const y = view.height - BOTTOM;
    canvas.fillStyle = colours.paper;
    canvas.fillRect(0, y, view.width, BOTTOM);
    canvas.fillStyle = colours.faint;
    canvas.fillRect(LEFT, y, view.width - LEFT, 1);
    canvas.textAlign = 'right';
    canvas.fillText(choice.wall ? 'time' : 'clock', LEFT - 10, y + 16);
    canvas.textAlign = 'center';
    const rough = ((view.to - view.from) * 90) / (view.width - LEFT);
    const power = 10 ** Math.floor(Math.log10(rough));
    const step = Math.max([1, 2, 5, 10].map((m) => m * power).find((s) => s >= rough) ?? rough, choice.wall ? 0 : 1);
    for (let x = Math.ceil(view.from / step) * step, last = NaN; x <= view.to; x += step) {
        const value = Math.round(scene.value(x) / step) * step; // a round one near here
        const at = pixelOf(frame, scene.place(value));
        if (x >= scene.left - step && x <= scene.right + step && value !== last && at >= LEFT) {
            canvas.fillRect(at, y, 1, 5);
            canvas.fillText(choice.wall ? duration(value) : String(value), at, y + 17);
        }
        last = value;
    }
}

/** @param {Frame} frame */
export function paint(frame) {
    const { canvas, raster, scene, view, pixels, step } = frame;
    const seen = scene.rows
        .map((_, i) => i)
        .filter((i) => {
            const y = middleOf(frame, i);
            return y > -step && y < view.height;
        });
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
    canvas.font = '11px system-ui, sans-serif';
    seen.forEach((i) => paintWords(frame, i));
    canvas.save();
    canvas.beginPath();
    canvas.rect(LEFT, 0, view.width - LEFT, view.height);
    canvas.clip();
    paintCuts(frame);
    paintRings(frame);
    canvas.restore();
    paintAxis(frame);
    if (!all) {
        canvas.textAlign = 'right';
        canvas.fillText('Only some of the messages are drawn: zoom in.', view.width - 8, view.height - BOTTOM - 8);
    }
}
