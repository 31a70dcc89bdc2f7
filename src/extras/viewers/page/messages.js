// Arrows, and the cuts that they cross.
import { lower } from './data.js';
import { EDGE_CHOSEN, EDGE_CLIENT, EDGE_PAXOS, MARKER, NOWHERE, RECEIVE, SEND } from './history.js';
import { LEFT, TOP, middleOf, pixelOf } from './paint.js';
import { lineOf } from './past.js';
import { BLOCK, reachOf } from './scene.js';

/** @typedef {import('./paint.js').Frame} Frame */
/** @typedef {import('./history.js').Cut} Cut */

const ARROWS = 1000; // in a frame
const TIPS = 400; // with more arrows than this they have no tips
const BETWEEN_CUTS = 14; // pixels
const ROW_LEAST = 64; // events of a row whose arrows are all drawn, however many rows there are
const FEW_CUTS = 3; // with more of them they are thin, and their markers have no arrows
const CLEAR = 30; // arrows of one colour; more of them are paler
const ARC = 12; // straight pieces of an arrow that returns to its line

/**
 * @param {Frame} frame
 * @param {number} send
 * @param {number} receive
 * @param {number} colour
 * @param {number} cover
 * @param {boolean} tip
 */
function arrow(frame, send, receive, colour, cover, tip) {
    const { raster, scene, step } = frame;
    const { h, x, rowOf } = scene;
    const from = rowOf[lineOf(h, send)];
    const to = rowOf[lineOf(h, receive)];
    if (from < 0 || to < 0 || x[send] < scene.left) {
        return;
    }
    const x0 = pixelOf(frame, x[send]);
    const y0 = middleOf(frame, from);
    const x1 = pixelOf(frame, x[receive]);
    const y1 = middleOf(frame, to);
    let [lastX, lastY] = [x0, y0];
    for (let i = 1; from === to && i < ARC; i++) {
        const high = Math.min(step * 0.45, 8 + Math.abs(x1 - x0) / 8);
        const [nextX, nextY] = [
            x0 + ((x1 - x0) * (1 - Math.cos((Math.PI * i) / ARC))) / 2,
            y0 - high * Math.sin((Math.PI * i) / ARC),
        ];
        raster.line(lastX, lastY, nextX, nextY, colour, cover);
        [lastX, lastY] = [nextX, nextY];
    }
    raster.line(lastX, lastY, x1, y1, colour, cover);
    if (tip) {
        const angle = Math.atan2(y1 - lastY, x1 - lastX);
        const ahead = [x1 - 4 * Math.cos(angle), y1 - 4 * Math.sin(angle)];
        for (const side of [-0.35, -0.15, 0.15, 0.35]) {
            const back = [x1 - 11 * Math.cos(angle + side), y1 - 11 * Math.sin(angle + side)];
            raster.line(ahead[0], ahead[1], back[0], back[1], colour, cover);
        }
    }
}

/**
 * How dark each of so many arrows is.
 * @param {number} count
 */
const coverOf = (count) => Math.round(256 * Math.min(Math.max(Math.sqrt(CLEAR / count), 0.2), 1));

/**
 * Receives in the window, and those behind it whose sends are not. Of too many, some at all places.
 * @param {Frame} frame
 * @param {number[]} rows
 */
function receivesSeen({ scene, view }, rows) {
    const { h, x, ids, at } = scene;
    /** @type {number[]} */
    const seen = [];
    const each = Math.max(ARROWS / 2 / Math.max(rows.length, 1), ROW_LEAST);
    let all = true;
    for (const { from, to } of rows.map((i) => scene.rows[i])) {
        const begin = lower(at, from, to, view.from);
        const end = lower(at, begin, to, view.to);
        const step = Math.max(Math.floor((end - begin) / each), 1);
        all = all && step === 1;
        // Always the same ones, wherever the window begins.
        for (let i = Math.ceil(begin / step) * step; i < end; i += step) {
            let next = i;
            while (next < end && next < i + step && h.kind[ids[next]] !== RECEIVE) {
                next++;
            }
            if (next < end && next < i + step && h.partner[ids[next]] !== NOWHERE) {
                seen.push(ids[next]);
            }
        }
        let left = each;
        for (let i = end; i < to && left > 0; i++) {
            if (reachOf(scene, Math.floor(i / BLOCK)) >= view.to) {
                i = (Math.floor(i / BLOCK) + 1) * BLOCK - 1;
            } else if (h.kind[ids[i]] === RECEIVE && h.partner[ids[i]] !== NOWHERE && x[h.partner[ids[i]]] < view.to) {
                seen.push(ids[i]);
                left--;
            }
        }
        all = all && left > 0;
    }
    return { seen, all };
}

/**
 * @param {Frame} frame
 * @param {number[]} rows
 * @returns {boolean} all of the window are drawn
 */
export function paintMessages(frame, rows) {
    const { scene, pixels } = frame;
    const { choice, h } = scene;
    if (choice.kinds.has(SEND) || choice.kinds.has(RECEIVE)) {
        return true;
    }
    const { seen, all } = receivesSeen(frame, rows);
    const crossing = frame.cuts.flatMap((cut) => cut.crossing).slice(0, ARROWS);
    const kept = new Set(crossing);
    const plain = seen.filter((id) => !kept.has(h.partner[id]));
    const cover = coverOf(seen.length) * (kept.size > 0 ? 0.6 : 0.9); // those in flight stand out
    for (const id of plain) {
        arrow(frame, h.partner[id], id, pixels.message, Math.round(cover), seen.length <= TIPS);
    }
    for (const send of crossing) {
        for (const receive of [h.partner[send], ...(h.again.get(send) ?? [])]) {
            if (receive !== NOWHERE) {
                arrow(frame, send, receive, pixels.kept, coverOf(kept.size), kept.size <= TIPS);
            }
        }
    }
    return all;
}

/**
 * The arrows of Paxos and of the store that end in the window; of too many, some at all places.
 * @param {Frame} frame
 * @param {number[]} rows
 * @returns {boolean} all are drawn
 */
export function paintEdges(frame, rows) {
    const { scene, view, pixels } = frame;
    const { h, x, choice } = scene;
    const { from, to, kind } = h.edges;
    const each = Math.max(ARROWS / 2 / Math.max(rows.length, 1), ROW_LEAST);
    let all = true;
    for (const { first, end } of rows.map((i) => h.lines[scene.rows[i].line])) {
        const begin = lower(to, 0, to.length, lower(x, first, end, view.from));
        const stop = lower(to, begin, to.length, lower(x, first, end, Math.min(view.to, scene.right + 1e-9)));
        const step = Math.max(Math.floor((stop - begin) / each), 1);
        all = all && step === 1;
        for (let i = Math.ceil(begin / step) * step; i < stop; i += step) {
            const isHidden = choice.kinds.has(h.kind[from[i]]) || choice.kinds.has(h.kind[to[i]]);
            if (kind[i] <= EDGE_PAXOS && kind[i] !== EDGE_CLIENT && !isHidden) {
                const colour = kind[i] >= EDGE_CHOSEN ? pixels.paxos : pixels.store;
                arrow(frame, from[i], to[i], colour, step === 1 && kind[i] !== EDGE_CHOSEN ? 230 : 90, step === 1);
            }
        }
    }
    return all;
}

/**
 * A cut in the window, with the places at which it crosses the rows.
 * @typedef {Omit<Cut, 'records'> & {points: {at: number, row: number}[]}} SeenCut
 */

/**
 * Where the cuts in the window cross the rows; of those too near to each other, one.
 * @param {Frame} frame
 * @returns {SeenCut[]}
 */
export function cutsSeen(frame) {
    const { scene, view } = frame;
    const { h, x, rowOf } = scene;
    let last = -Infinity;
    const seen = [];
    for (const { snapshot, records, markers, crossing } of h.cuts) {
        const points = records
            .map((id) => ({ at: pixelOf(frame, x[id]), row: rowOf[lineOf(h, id)] }))
            .filter(({ row }) => row >= 0)
            .sort((a, b) => a.row - b.row);
        const places = points.map(({ at }) => at);
        if (
            points.length > 0 &&
            Math.max(...places) >= LEFT &&
            Math.min(...places) <= view.width &&
            Math.abs(points[0].at - last) >= BETWEEN_CUTS
        ) {
            last = points[0].at;
            seen.push({ snapshot, markers, crossing, points });
        }
    }
    return seen;
}

/**
 * A strong arrow, over all that the raster has.
 * @param {Frame} frame
 * @param {number} from
 * @param {number} to
 * @param {number[]} dashes
 */
function strokeArrow(frame, from, to, dashes) {
    const { canvas, scene } = frame;
    const rows = [from, to].map((id) => scene.rowOf[lineOf(scene.h, id)]);
    if (rows.includes(-1) || rows[0] === rows[1]) {
        return;
    }
    const [x0, x1] = [from, to].map((id) => pixelOf(frame, scene.x[id]));
    const [y0, y1] = rows.map((row) => middleOf(frame, row));
    const angle = Math.atan2(y1 - y0, x1 - x0);
    const back = (/** @type {number} */ by, side = 0) =>
        canvas.lineTo(x1 - by * Math.cos(angle + side), y1 - by * Math.sin(angle + side));
    canvas.setLineDash(dashes);
    canvas.beginPath();
    canvas.moveTo(x0, y0);
    back(12);
    canvas.stroke();
    canvas.setLineDash([]);
    canvas.beginPath();
    back(4);
    back(15, 0.28);
    back(15, -0.28);
    canvas.fill();
}

/**
 * An arrow from its sender's record to each marker. Of many, only the first one that each process
 * gets has an arrow.
 * @param {Frame} frame
 */
export function paintMarkers(frame) {
    const { canvas, scene, colours } = frame;
    const { h } = scene;
    const isHidden = scene.choice.kinds.has(MARKER) || frame.cuts.length > FEW_CUTS;
    const all = isHidden ? [] : frame.cuts.flatMap(({ markers }) => markers);
    const isFirst = (/** @type {number} */ id, /** @type {number} */ i) =>
        i === 0 || h.number[all[i - 1]] !== h.number[id] || lineOf(h, all[i - 1]) !== lineOf(h, id);
    canvas.strokeStyle = canvas.fillStyle = colours.marker;
    canvas.lineWidth = 1.8;
    for (const id of all.length <= CLEAR ? all : all.filter(isFirst)) {
        strokeArrow(frame, h.partner[id], id, [2, 3]);
    }
}

/**
 * The message or marker of the chosen event, which can so be followed through any crowd.
 * @param {Frame} frame
 */
export function paintChosenArrow(frame) {
    const { canvas, scene, colours, cone } = frame;
    const { kind, partner } = scene.h;
    if (cone !== undefined && kind[cone.event] <= MARKER && partner[cone.event] !== NOWHERE) {
        const ends = [partner[cone.event], cone.event];
        const [from, to] = kind[cone.event] === SEND ? ends.reverse() : ends;
        canvas.strokeStyle = canvas.fillStyle = colours.chosen;
        canvas.lineWidth = 2;
        strokeArrow(frame, from, to, []);
    }
}

/**
 * A cut goes straight through each row. If the window has only one, what is before it is tinted.
 * @param {Frame} frame
 */
export function paintCuts(frame) {
    const { canvas, colours, step, cuts, cone } = frame;
    canvas.strokeStyle = canvas.fillStyle = colours.cut;
    canvas.lineWidth = cuts.length > FEW_CUTS ? 1.5 : 2.5;
    canvas.setLineDash([9, 4]);
    for (const { points } of cuts) {
        const end = points[points.length - 1];
        const top = middleOf(frame, points[0].row) - step * 0.5;
        const bottom = middleOf(frame, end.row) + step * 0.35;
        canvas.beginPath();
        canvas.moveTo(points[0].at, top);
        for (const { at, row } of points) {
            canvas.lineTo(at, middleOf(frame, row) - step * 0.35);
            canvas.lineTo(at, middleOf(frame, row) + step * 0.35);
        }
        canvas.stroke();
        if (cuts.length === 1 && cone === undefined) {
            canvas.lineTo(0, bottom);
            canvas.lineTo(0, top);
            canvas.globalAlpha = 0.08;
            canvas.fill();
            canvas.globalAlpha = 1;
        }
    }
    canvas.setLineDash([]);
}

/**
 * @param {Frame} frame
 * @param {import('./labels.js').Labels} labels
 */
export function nameCuts(frame, labels) {
    const style = { colour: frame.colours.cut, size: 13, bold: true };
    for (const { snapshot, points } of frame.cuts) {
        const first = points.find(({ at }) => at >= LEFT && at <= frame.view.width) ?? points[0];
        const y = middleOf(frame, first.row) - frame.step * 0.5 - 5;
        labels.write(`snapshot ${snapshot}`, first.at, Math.max(y, TOP - 6), style);
    }
}
