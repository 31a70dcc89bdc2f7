// Thin lines, dots and bars, written into pixels: thousands of them take a canvas without a
// graphics card far longer.

/** A colour as the pixels have it: 0xAABBGGRR. @param {string} hex such as #a0149a */
export function pixelColour(hex) {
    const value = parseInt(hex.slice(1), 16);
    return (0xff000000 | ((value & 0xff) << 16) | (value & 0xff00) | (value >> 16)) >>> 0;
}

const NARROW = 16; // pixels: less are written one by one faster than by fill()

/**
 * A pixel with a colour over it.
 * @param {number} old
 * @param {number} colour
 * @param {number} cover from 0 to 256
 */
function mix(old, colour, cover) {
    const rest = 256 - cover;
    const outer = (Math.imul(colour & 0xff00ff, cover) + Math.imul(old & 0xff00ff, rest)) >>> 8;
    const inner = (Math.imul(colour & 0xff00, cover) + Math.imul(old & 0xff00, rest)) >>> 8;
    return 0xff000000 | (outer & 0xff00ff) | (inner & 0xff00);
}

export class Raster {
    /**
     * @param {number} width of the canvas, in pixels of the screen
     * @param {number} height
     * @param {number} ratio of these to the units that all else is given in
     */
    constructor(width, height, ratio) {
        this.image = new ImageData(width, height);
        this.pixels = new Int32Array(this.image.data.buffer); // bits: signed ones are faster
        this.width = width;
        this.height = height;
        this.ratio = ratio;
        this.left = 0;
    }

    /**
     * Nothing is drawn to the left of this any more.
     * @param {number} left
     */
    clip(left) {
        this.left = Math.round(left * this.ratio);
    }

    /**
     * @param {number} x
     * @param {number} y
     * @param {number} width
     * @param {number} height
     * @param {number} colour
     * @param {number} [cover]
     */
    bar(x, y, width, height, colour, cover = 256) {
        const { ratio, pixels, width: line } = this;
        const from = Math.max(Math.round(x * ratio), this.left);
        const to = Math.min(Math.max(Math.round((x + width) * ratio), Math.round(x * ratio) + 1), this.width);
        const bottom = Math.min(Math.max(Math.round((y + height) * ratio), Math.round(y * ratio) + 1), this.height);
        for (let row = Math.max(Math.round(y * ratio), 0); row < bottom && from < to; row++) {
            const end = row * line + to;
            let at = row * line + from;
            if (cover === 256 && to - from > NARROW) {
                pixels.fill(colour, at, end);
            } else if (cover === 256) {
                for (; at < end; at++) {
                    pixels[at] = colour;
                }
            } else {
                for (; at < end; at++) {
                    pixels[at] = mix(pixels[at], colour, cover);
                }
            }
        }
    }

    /**
     * @param {number} x of its middle
     * @param {number} y
     * @param {number} radius
     * @param {number} colour
     */
    dot(x, y, radius, colour) {
        const middle = x * this.ratio;
        const line = y * this.ratio;
        const size = radius * this.ratio + 0.5;
        const { pixels, width } = this;
        const bottom = Math.min(line + size, this.height);
        const from = Math.max(Math.ceil(middle - size - 0.5), this.left);
        const to = Math.min(middle + size, width);
        for (let row = Math.max(Math.ceil(line - size - 0.5), 0); row < bottom; row++) {
            const down = row + 0.5 - line;
            for (let column = from; column < to; column++) {
                const aside = column + 0.5 - middle;
                const inside = size - Math.sqrt(aside * aside + down * down);
                if (inside > 0) {
                    const at = row * width + column;
                    pixels[at] = inside >= 1 ? colour : mix(pixels[at], colour, inside * 256);
                }
            }
        }
    }

    /**
     * As Wu draws it: at each step two pixels share what the line covers.
     * @param {number} x0
     * @param {number} y0
     * @param {number} x1
     * @param {number} y1
     * @param {number} colour
     * @param {number} cover
     */
    line(x0, y0, x1, y1, colour, cover) {
        const { ratio, width, height, left, pixels } = this;
        const steep = Math.abs(y1 - y0) > Math.abs(x1 - x0);
        const [a, b, c, d] = steep ? [y0, x0, y1, x1] : [x0, y0, x1, y1];
        const first = Math.min(a, c) * ratio - 0.5;
        const slope = a === c ? 0 : (d - b) / (c - a);
        const from = Math.max(Math.ceil(first), steep ? 0 : left);
        const to = Math.min(Math.floor(Math.max(a, c) * ratio - 0.5), (steep ? height : width) - 1);
        const low = steep ? left : 0;
        const high = (steep ? width : height) - 1;
        const along = steep ? width : 1;
        const across = steep ? 1 : width;
        let other = (a < c ? b : d) * ratio - 0.5 + (from - first) * slope;
        for (let i = from; i <= to; i++, other += slope) {
            const pixel = Math.floor(other);
            if (pixel >= low && pixel < high) {
                const second = ((other - pixel) * cover) | 0;
                const at = i * along + pixel * across;
                pixels[at] = mix(pixels[at], colour, cover - second);
                pixels[at + across] = mix(pixels[at + across], colour, second);
            }
        }
    }
}
