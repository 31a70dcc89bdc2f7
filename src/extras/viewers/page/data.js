// The bytes that `cairn trace draw` put into this file, and the numbers in them.

/** In a column: the number does not fit into a byte, and stands behind all others. */
export const MORE = 255;

const VALUES = new Uint8Array(128);
Array.from('ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/', (digit, i) => {
    VALUES[digit.charCodeAt(0)] = i;
});

/**
 * Base64, of whole groups of four.
 * @param {string} text
 * @returns {Uint8Array<ArrayBuffer>}
 */
function decode(text) {
    if ('fromBase64' in Uint8Array) {
        return /** @type {any} */ (Uint8Array).fromBase64(text);
    }
    const bytes = new Uint8Array((text.length / 4) * 3);
    for (let i = 0, at = 0; i < text.length; i += 4) {
        const four =
            (VALUES[text.charCodeAt(i)] << 18) |
            (VALUES[text.charCodeAt(i + 1)] << 12) |
            (VALUES[text.charCodeAt(i + 2)] << 6) |
            VALUES[text.charCodeAt(i + 3)];
        bytes[at++] = four >> 16;
        bytes[at++] = four >> 8;
        bytes[at++] = four;
    }
    return bytes.subarray(0, bytes.length - (text.endsWith('==') ? 2 : text.endsWith('=') ? 1 : 0));
}

/**
 * The columns, deflated in the elements of class `data`, each of which goes when it was read.
 * @param {number} length
 */
async function inflate(length) {
    const packed = new ReadableStream({
        pull(controller) {
            const element = document.querySelector('script.data');
            if (element === null) {
                controller.close();
                return;
            }
            controller.enqueue(decode(element.textContent ?? ''));
            element.remove();
        },
    });
    const reader = packed.pipeThrough(new DecompressionStream('deflate')).getReader();
    const bytes = new Uint8Array(length);
    let at = 0;
    for (;;) {
        const { done, value } = await reader.read();
        if (done) {
            break;
        }
        bytes.set(value, at);
        at += value.length;
    }
    if (at !== length) {
        throw new Error(`its events are damaged: ${at} bytes instead of ${length}`);
    }
    return bytes;
}

/** Numbers of a column, a byte each. */
export class Column {
    /**
     * @param {Uint8Array} bytes
     * @param {number} count
     */
    constructor(bytes, count) {
        this.small = bytes.subarray(0, count);
        this.large = bytes.subarray(count);
        this.at = 0;
    }

    /** The next one that `small` has as MORE: seven bits a byte, the low ones first. */
    next() {
        let value = 0;
        let byte = 128;
        for (let scale = 1; byte > 127; scale *= 128) {
            byte = this.large[this.at++];
            value += (byte & 127) * scale;
        }
        return value;
    }
}

/**
 * The first place in [low, high) of sorted numbers that is not below the value.
 * @param {ArrayLike<number>} sorted
 * @param {number} low
 * @param {number} high
 * @param {number} value
 */
export function lower(sorted, low, high, value) {
    while (low < high) {
        const middle = (low + high) >>> 1;
        if (sorted[middle] < value) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/**
 * 0, -1, 1, -2, 2 ... were written as 0, 1, 2, 3, 4 ...
 * @param {number} value
 */
export function unfolded(value) {
    return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
}

/**
 * The same, for what has a byte.
 * @param {number} value
 */
export function unfoldedSmall(value) {
    return (value >> 1) ^ -(value & 1);
}

/**
 * @param {[count: number, bytes: number][]} sizes of columns: their numbers, and all their bytes
 */
export async function readColumns(sizes) {
    const bytes = await inflate(sizes.reduce((sum, [, size]) => sum + size, 0));
    let at = 0;
    return sizes.map(([count, size]) => {
        at += size;
        return new Column(bytes.subarray(at - size, at), count);
    });
}
