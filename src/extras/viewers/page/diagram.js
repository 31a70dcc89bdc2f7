// The canvas: what it shows, and what a reader does to it with a pointer or with keys.
import { lower } from './data.js';
import { EDGE_PAXOS, NOWHERE } from './history.js';
import { listenToOverview, paintOverview } from './overview.js';
import { BOTTOM, LEFT, middleOf, paint, pixelOf, scaleOf, stepOf } from './paint.js';
import { coneOf, lineOf } from './past.js';
import { Raster, pixelColour } from './raster.js';

/** @typedef {import('./scene.js').Scene} Scene */
/** @typedef {import('./paint.js').Frame} Frame */
/** @typedef {import('./paint.js').Colours} Colours */

const CLICK = 4; // pixels that a pointer may move and still click
const AROUND = 12; // and be from what it points at

/** Those of page.css, light or dark. */
function readColours() {
    const style = getComputedStyle(document.documentElement);
    const names = [
        'paper',
        'ink',
        'faint',
        'message',
        'cut',
        'marker',
        'kept',
        'paxos',
        'store',
        'kill',
        'past',
        'future',
        'chosen',
    ];
    const all = names.map((name) => [name, style.getPropertyValue(`--${name}`).trim()]);
    const colours = /** @type {Colours} */ (Object.fromEntries(all));
    const pixels = Object.fromEntries(all.map(([name, hex]) => [name, pixelColour(hex)]));
    return { colours, pixels: /** @type {Record<keyof Colours, number>} */ (pixels) };
}

export class Diagram {
    /**
     * @param {object} parts of the page
     * @param {HTMLCanvasElement} parts.element
     * @param {HTMLCanvasElement} parts.overview
     * @param {HTMLElement} parts.partial says that messages are left out
     * @param {Scene} scene
     * @param {(id: number | undefined) => void} told of the event that was chosen
     * @param {(id: number | undefined, x: number, y: number) => void} pointed at an event
     */
    constructor({ element, overview, partial }, scene, told, pointed) {
        this.element = element;
        this.overview = overview;
        this.partial = partial;
        this.told = told;
        this.pointed = pointed;
        /** @type {Frame} */
        this.frame = {
            canvas: /** @type {CanvasRenderingContext2D} */ (element.getContext('2d', { alpha: false })),
            scene,
            view: { from: 0, to: 1, top: 0, width: 0, height: 0 },
            raster: new Raster(1, 1, 1),
            ...readColours(),
            step: 1,
            cuts: [],
            cone: undefined,
            found: new Set(),
        };
        this.waiting = false;
        new ResizeObserver(() => {
            this.resize();
            this.paintNow(); // resizing clears the canvas to black, after this frame's repaint
        }).observe(element);
        matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => {
            Object.assign(this.frame, readColours());
            this.repaint();
        });
        this.listenToPointer();
        listenToOverview(overview, this);
        element.addEventListener('keydown', (event) => this.press(event));
        this.resize();
        this.showAll();
    }

    paintNow() {
        this.partial.hidden = paint(this.frame);
        paintOverview(this.overview, this.frame);
    }

    repaint() {
        if (!this.waiting) {
            this.waiting = true;
            requestAnimationFrame(() => {
                this.waiting = false;
                this.paintNow();
            });
        }
    }

    resize() {
        const { element, frame } = this;
        const ratio = devicePixelRatio;
        frame.view.width = Math.max(element.clientWidth, LEFT + 50);
        frame.view.height = Math.max(element.clientHeight, BOTTOM + 50);
        element.width = frame.view.width * ratio;
        element.height = frame.view.height * ratio;
        frame.canvas.setTransform(ratio, 0, 0, ratio, 0, 0);
        frame.raster = new Raster(element.width, element.height, ratio);
        frame.step = stepOf(frame.scene, frame.view.height);
        this.move(0, 0);
    }

    /**
     * Other events or places. The view stays, unless the axis or its range is another one.
     * @param {Scene} scene
     */
    setScene(scene) {
        const { scene: old, view } = this.frame;
        this.frame.scene = scene;
        this.frame.step = stepOf(scene, view.height);
        const [a, b] = [old.choice, scene.choice];
        if (a.wall === b.wall && a.from === b.from && a.to === b.to) {
            this.lookAround(scene.place(old.value((view.from + view.to) / 2)), view.to - view.from);
        } else {
            this.showAll();
        }
        this.move(0, 0);
    }

    /** @param {number[]} ids */
    setFound(ids) {
        this.frame.found = new Set(ids);
        this.repaint();
    }

    showAll() {
        const { left, right } = this.frame.scene;
        const margin = Math.max((right - left) * 0.02, right > left ? 0 : 1);
        this.look(left - margin, right + margin);
    }

    /**
     * @param {number} from
     * @param {number} to
     */
    look(from, to) {
        const { view, scene } = this.frame;
        const least = scene.choice.wall ? 1e-7 : 4;
        const most = Math.max((scene.right - scene.left) * 1.5, least);
        const width = Math.min(Math.max(to - from, least), most);
        const middle = Math.min(Math.max((from + to) / 2, scene.left - width * 0.4), scene.right + width * 0.4);
        view.from = middle - width / 2;
        view.to = middle + width / 2;
        this.repaint();
    }

    /**
     * @param {number} middle
     * @param {number} width
     */
    lookAround(middle, width) {
        this.look(middle - width / 2, middle + width / 2);
    }

    /**
     * @param {number} x pixels to the right
     * @param {number} y down
     */
    move(x, y) {
        const { view, scene, step } = this.frame;
        const by = x / scaleOf(this.frame);
        const last = scene.rows.length - 1;
        const rows = last < 0 ? 0 : middleOf(this.frame, last) + view.top + step / 2 + BOTTOM;
        view.top = Math.min(Math.max(view.top + y, 0), Math.max(rows - view.height, 0));
        this.look(view.from + by, view.to + by);
    }

    /**
     * @param {number} times closer
     * @param {number} [at] pixel that stays where it is
     */
    zoom(times, at = (this.frame.view.width + LEFT) / 2) {
        const { view } = this.frame;
        const fixed = view.from + (at - LEFT) / scaleOf(this.frame);
        this.look(fixed - (fixed - view.from) / times, fixed + (view.to - fixed) / times);
    }

    /** @param {number | undefined} id */
    choose(id) {
        this.frame.cone = id === undefined ? undefined : coneOf(this.frame.scene.h, id);
        this.repaint();
        this.told(id);
    }

    /**
     * Centers an event and chooses it.
     * @param {number} id
     */
    visit(id) {
        this.center(id);
        this.choose(id);
    }

    /**
     * Moves an event into the middle, close enough to tell it from others.
     * @param {number} id
     */
    center(id) {
        const { scene, view, step } = this.frame;
        const row = scene.rowOf[lineOf(scene.h, id)];
        const first = scene.rows[Math.max(row, 0)];
        const i = lower(scene.at, first.from, first.to, scene.x[id]);
        const around = scene.at[Math.min(i + 20, first.to - 1)] - scene.at[Math.max(i - 20, first.from)];
        const width = Math.min(view.to - view.from, Math.max(around, scene.choice.wall ? 1e-6 : 10));
        this.lookAround(scene.x[id], width);
        if (row >= 0) {
            const y = middleOf(this.frame, row);
            this.move(0, y < step || y > view.height - BOTTOM - step ? y - view.height / 2 : 0);
        }
    }

    /**
     * The event at a place of the canvas.
     * @param {number} x
     * @param {number} y
     */
    eventAt(x, y) {
        const { scene, step, view } = this.frame;
        const row = scene.rows.findIndex(({ high }, i) => Math.abs(middleOf(this.frame, i) - y) <= (step * high) / 2);
        return row < 0 || x < LEFT || y > view.height - BOTTOM ? undefined : this.nearest(row, x, AROUND);
    }

    /**
     * @param {number} row
     * @param {number} pixel
     * @param {number} most pixels away
     */
    nearest(row, pixel, most) {
        const { scene, view } = this.frame;
        const { from, to } = scene.rows[row];
        const x = view.from + (pixel - LEFT) / scaleOf(this.frame);
        const after = lower(scene.at, from, to, x);
        const near = [after - 1, after].filter((i) => i >= from && i < to);
        near.sort((a, b) => Math.abs(scene.at[a] - x) - Math.abs(scene.at[b] - x));
        const found = near.length > 0 && Math.abs(pixelOf(this.frame, scene.at[near[0]]) - pixel) <= most;
        return found ? scene.ids[near[0]] : undefined;
    }

    listenToPointer() {
        const { element } = this;
        let moved = 0;
        element.addEventListener('pointerdown', (event) => {
            element.setPointerCapture(event.pointerId);
            moved = 0;
        });
        element.addEventListener('pointermove', (event) => {
            if (element.hasPointerCapture(event.pointerId)) {
                moved += Math.abs(event.movementX) + Math.abs(event.movementY);
                this.move(-event.movementX, -event.movementY);
            } else {
                this.pointed(this.eventAt(event.offsetX, event.offsetY), event.offsetX, event.offsetY);
            }
        });
        element.addEventListener('pointerup', (event) => {
            if (moved <= CLICK) {
                this.choose(this.eventAt(event.offsetX, event.offsetY));
            }
        });
        element.addEventListener('pointerleave', () => this.pointed(undefined, 0, 0));
        element.addEventListener(
            'wheel',
            (event) => {
                event.preventDefault();
                if (event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY)) {
                    this.move(event.deltaX || event.deltaY, 0);
                } else {
                    this.zoom(1.002 ** -event.deltaY, event.offsetX);
                }
            },
            { passive: false },
        );
    }

    /** @param {KeyboardEvent} event */
    press(event) {
        const { view, cone } = this.frame;
        /** @type {Record<string, () => void>} */
        const keys = {
            ArrowLeft: () => this.step(-1),
            ArrowRight: () => this.step(1),
            ArrowUp: () => this.jump(-1),
            ArrowDown: () => this.jump(1),
            Enter: () => this.follow(),
            PageUp: () => this.move(-view.width * 0.8, 0),
            PageDown: () => this.move(view.width * 0.8, 0),
            Home: () => this.showAll(),
            '+': () => this.zoom(1.5, cone && pixelOf(this.frame, this.frame.scene.x[cone.event])),
            '-': () => this.zoom(1 / 1.5, cone && pixelOf(this.frame, this.frame.scene.x[cone.event])),
            Escape: () => this.choose(undefined),
        };
        const act =
            event.ctrlKey || event.altKey || event.metaKey ? undefined : keys[event.key === '=' ? '+' : event.key];
        if (act !== undefined) {
            event.preventDefault();
            act();
        }
    }

    /** The chosen event's row, or the first one that has events. */
    currentRow() {
        const { scene, cone } = this.frame;
        const row = cone === undefined ? -1 : scene.rowOf[lineOf(scene.h, cone.event)];
        return row >= 0 ? row : scene.rows.findIndex(({ from, to }) => from < to);
    }

    /** @param {number} by to the next event of the process, or the one before */
    step(by) {
        const { scene, cone, view } = this.frame;
        const row = scene.rows[this.currentRow()];
        if (row === undefined) {
            return;
        }
        const first = lower(scene.at, row.from, row.to, view.from);
        const at = cone === undefined ? first - by : lower(scene.ids, row.from, row.to, cone.event);
        const next = Math.min(Math.max(at + by, row.from), row.to - 1);
        this.visit(scene.ids[next]);
    }

    /** @param {number} by to the nearest event of the process below, or above */
    jump(by) {
        const { scene, cone, view } = this.frame;
        const pixel = cone === undefined ? view.width / 2 : pixelOf(this.frame, scene.x[cone.event]);
        for (let row = this.currentRow() + by; row >= 0 && row < scene.rows.length; row += by) {
            const id = this.nearest(row, pixel, Infinity);
            if (id !== undefined) {
                this.visit(id);
                return;
            }
        }
    }

    /** Along the arrow of the chosen event to its other end. */
    follow() {
        const { scene, cone } = this.frame;
        if (cone === undefined) {
            return;
        }
        const { partner, edges } = scene.h;
        const edge = edges.kind.findIndex(
            (kind, i) => kind <= EDGE_PAXOS && (edges.to[i] === cone.event || edges.from[i] === cone.event),
        );
        const other = edge < 0 ? partner[cone.event] : edges.from[edge] + edges.to[edge] - cone.event;
        if (other !== NOWHERE) {
            this.visit(other);
        }
    }
}
