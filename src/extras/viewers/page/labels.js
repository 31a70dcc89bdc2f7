// All text on the diagram is written here, and only where no other text is. So labels cannot
// overlap at any scale: what is written first stays, and what finds no room is left out.

const BAND = 16; // pixels: boxes are kept by their height, so that few have to be compared
const APART = 3; // between two labels of a line

/** @typedef {{left: number, right: number, top: number, bottom: number}} Box */

/**
 * @typedef {object} Style
 * @property {string} colour
 * @property {number} size of the letters
 * @property {number} [anchor] where x is: 0 at the left end, 0.5 in the middle, 1 at the right end
 * @property {boolean} [bold]
 */

/** @param {Pick<Style, 'size' | 'bold'>} style */
export const fontOf = ({ size, bold }) => `${bold ? 'bold ' : ''}${size}px system-ui, sans-serif`;

/** The labels of one frame. */
export class Labels {
    /** @type {Box[][]} */
    #bands = [];
    #font = '';

    /**
     * @param {CanvasRenderingContext2D} canvas
     * @param {string} paper the colour around the letters, which keeps lines out of them
     * @param {Box} area that labels have to be in; it may be changed between them
     */
    constructor(canvas, paper, area) {
        this.canvas = canvas;
        this.area = area;
        Object.assign(canvas, { strokeStyle: paper, lineWidth: 3.5, lineJoin: 'round' });
    }

    /** @param {Box} box */
    #claim(box) {
        const { left, right, top, bottom } = this.area;
        if (!(box.left >= left && box.right <= right && box.top >= top && box.bottom <= bottom)) {
            return false;
        }
        const bands = [];
        for (let i = Math.floor(box.top / BAND); i <= box.bottom / BAND; i++) {
            bands.push((this.#bands[i] ??= []));
        }
        const touches = (/** @type {Box} */ other) =>
            box.left < other.right + APART &&
            other.left < box.right + APART &&
            box.top < other.bottom &&
            other.top < box.bottom;
        if (bands.some((band) => band.some(touches))) {
            return false;
        }
        bands.forEach((band) => band.push(box));
        return true;
    }

    /**
     * @param {string} text
     * @param {number} x
     * @param {number} y of the baseline
     * @param {Style} style
     * @returns {boolean} there was room for it
     */
    write(text, x, y, style) {
        const { canvas } = this;
        if (this.#font !== fontOf(style)) {
            canvas.font = this.#font = fontOf(style);
        }
        const ink = canvas.measureText(text);
        const start = x - ink.width * (style.anchor ?? 0.5);
        const box = {
            left: start - Math.max(ink.actualBoundingBoxLeft, 0),
            right: start + Math.max(ink.actualBoundingBoxRight, ink.width),
            top: y - ink.actualBoundingBoxAscent - 1,
            bottom: y + ink.actualBoundingBoxDescent + 1,
        };
        if (!this.#claim(box)) {
            return false;
        }
        canvas.strokeText(text, start, y);
        canvas.fillStyle = style.colour;
        canvas.fillText(text, start, y);
        return true;
    }
}
