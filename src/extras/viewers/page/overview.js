// The strip below the diagram: the whole run in small, with a frame around what is seen of it.
import { BOTTOM, LEFT, middleOf } from './paint.js';

/** @typedef {import('./paint.js').Frame} Frame */

const RIM = 4; // pixels around the run
const FRAME_LEAST = 8;

/**
 * @param {HTMLCanvasElement} element
 * @param {Frame} frame
 */
function scalesOf(element, { scene, step }) {
    return {
        along: (element.clientWidth - LEFT - RIM) / (scene.right - scene.left || 1),
        down: (element.clientHeight - 2 * RIM) / ((scene.high + 0.5) * step),
    };
}

/**
 * @param {HTMLCanvasElement} element
 * @param {Frame} frame
 */
export function paintOverview(element, frame) {
    const { scene, view, colours } = frame;
    const { h, x, left } = scene;
    const { along, down } = scalesOf(element, frame);
    const pixel = (/** @type {number} */ at) => Math.round(LEFT + (at - left) * along);
    const height = element.clientHeight - 2 * RIM;
    const canvas = /** @type {CanvasRenderingContext2D} */ (element.getContext('2d'));
    element.width = element.clientWidth * devicePixelRatio;
    element.height = element.clientHeight * devicePixelRatio;
    canvas.scale(devicePixelRatio, devicePixelRatio);
    canvas.rect(LEFT - RIM, 0, element.clientWidth, element.clientHeight);
    canvas.clip();

    canvas.fillStyle = colours.cut;
    for (const at of new Set(h.cuts.map(({ records }) => pixel(x[records[0]])))) {
        canvas.fillRect(at, RIM, 1, height);
    }
    scene.rows.forEach(({ line, from, to }, i) => {
        if (from < to) {
            const y = Math.round(RIM + (middleOf(frame, i) + view.top) * down);
            const [begin, end] = [pixel(scene.at[from]), pixel(scene.at[to - 1])];
            canvas.fillStyle = colours.faint;
            canvas.fillRect(begin, y, end - begin, Math.min(frame.step * down * 0.3, 1));
            if (h.lines[line].killed) {
                canvas.fillStyle = colours.kill;
                canvas.fillRect(end - 2, y - 2, 5, 5);
            }
        }
    });

    const wide = Math.max((view.to - view.from) * along, FRAME_LEAST);
    const high = Math.min((view.height - BOTTOM) * down, height);
    canvas.strokeStyle = colours.chosen;
    canvas.lineWidth = 2;
    canvas.strokeRect(pixel((view.from + view.to) / 2) - wide / 2, RIM + view.top * down, wide, high);
}

/**
 * A click or a drag moves the diagram to that place, at the scale that it has.
 * @param {HTMLCanvasElement} element
 * @param {import('./diagram.js').Diagram} diagram
 */
export function listenToOverview(element, diagram) {
    const follow = (/** @type {PointerEvent} */ event) => {
        if (element.hasPointerCapture(event.pointerId)) {
            const { scene, view } = diagram.frame;
            const { along, down } = scalesOf(element, diagram.frame);
            diagram.lookAround(scene.left + (event.offsetX - LEFT) / along, view.to - view.from);
            diagram.move(0, (event.offsetY - RIM) / down - view.height / 2 - view.top);
        }
    };
    element.addEventListener('pointerdown', (event) => {
        element.setPointerCapture(event.pointerId);
        follow(event);
    });
    element.addEventListener('pointermove', follow);
}
