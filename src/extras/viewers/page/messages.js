// Arrows, and the cuts that they cross.
import { lower } from './data.js';
import { EDGE_CHOSEN, EDGE_CLIENT, EDGE_PAXOS, NOWHERE, RECEIVE, SEND } from './history.js';
import { LEFT, middleOf, pixelOf } from './paint.js';
import { lineOf } from './past.js';
import { BLOCK, reachOf } from './scene.js';

/** @typedef {import('./paint.js').Frame} Frame */

const ARROWS = 1000; // in a frame
const TIPS = 400; // with more arrows than this they have no tips
const APART = 14; // pixels between cuts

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
    if (from === to) {
        const high = y0 - step * 0.35;
        const bend = Math.min((x1 - x0) / 4, step);
        raster.line(x0, y0, x0 + bend, high, colour, cover);
        raster.line(x0 + bend, high, x1 - bend, high, colour, cover);
        raster.line(x1 - bend, high, x1, y1, colour, cover);
        return;
    }
    raster.line(x0, y0, x1, y1, colour, cover);
    if (tip) {
        const angle = Math.atan2(y1 - y0, x1 - x0);
        const ahead = [x1 - 4 * Math.cos(angle), y1 - 4 * Math.sin(angle)];
        for (const side of [-0.35, -0.15, 0.15, 0.35]) {
            const back = [x1 - 11 * Math.cos(angle + side), y1 - 11 * Math.sin(angle + side)];
            raster.line(ahead[0], ahead[1], back[0], back[1], colour, cover);
        }
    }
}

/**
 * Receives in the window, and those behind it whose sends are not. Of too many, some at all places.
 * @param {Frame} frame
 * @param {number[]} rows
 */
function receivesSeen({ scene, view }, rows) {
    const { h, x, ids, at } = scene;
    /** @type {number[]} */
    const seen = [];
    const each = Math.max(ARROWS / 2 / Math.max(rows.length, 1), 1);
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
    const few = seen.length <= TIPS;
    for (const id of seen) {
        arrow(frame, h.partner[id], id, pixels.message, few ? 230 : 90, few);
    }
    let left = ARROWS;
    for (const cut of cutsSeen(frame)) {
        for (const send of cut.crossing.slice(0, left)) {
            for (const receive of [h.partner[send], ...(h.again.get(send) ?? [])]) {
                if (receive !== NOWHERE) {
                    arrow(frame, send, receive, pixels.kept, 256, true);
                }
            }
        }
        left = Math.max(left - cut.crossing.length, 0);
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
    const each = Math.max(ARROWS / 2 / Math.max(rows.length, 1), 1);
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
 * Where the cuts in the window cross the rows; of those too near to each other, one.
 * @param {Frame} frame
 */
function cutsSeen(frame) {
    const { scene, view } = frame;
    const { h, x, rowOf } = scene;
    let last = -Infinity;
    const seen = [];
    for (const { snapshot, records, crossing } of h.cuts) {
        const points = records
            .map((id) => ({ at: pixelOf(frame, x[id]), row: rowOf[lineOf(h, id)] }))
            .filter(({ row }) => row >= 0)
            .sort((a, b) => a.row - b.row);
        const places = points.map(({ at }) => at);
        if (
            points.length > 0 &&
            Math.max(...places) >= LEFT &&
            Math.min(...places) <= view.width &&
            Math.abs(points[0].at - last) >= APART
        ) {
            last = points[0].at;
            seen.push({ snapshot, crossing, points });
        }
    }
    return seen;
}

/** @param {Frame} frame */
export function paintCuts(frame) {
    const { canvas, colours, step } = frame;
    canvas.strokeStyle = colours.cut;
    canvas.fillStyle = colours.cut;
    canvas.lineWidth = 1.6;
    canvas.setLineDash([6, 3]);
    canvas.textAlign = 'center';
    /** @type {Map<number, number>} where the last name ends, at each height */
    const ends = new Map();
    for (const { snapshot, points } of cutsSeen(frame)) {
        const end = points[points.length - 1];
        const top = middleOf(frame, points[0].row) - step * 0.45;
        canvas.beginPath();
        canvas.moveTo(points[0].at, top);
        points.forEach(({ at, row }) => canvas.lineTo(at, middleOf(frame, row)));
        canvas.lineTo(end.at, middleOf(frame, end.row) + step * 0.45);
        canvas.stroke();
        const name = `snapshot ${snapshot}`;
        const half = canvas.measureText(name).width / 2;
        if (points[0].at - half > (ends.get(top) ?? -Infinity)) {
            canvas.fillText(name, points[0].at, top - 2);
            ends.set(top, points[0].at + half + 4);
        }
    }
    canvas.setLineDash([]);
}
