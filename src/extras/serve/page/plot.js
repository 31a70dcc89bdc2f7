// Bars of a column of an answer, each named by the first column.
import { makeSvg } from './make.js';

const BARS = 30;
const HEIGHT = 22;
const LEFT = 150;
const WIDE = 420;

/** A number that fits behind the longest bar. @param {string} text */
const short = (text) => (text.length > 12 ? Number(text).toPrecision(6) : text);

/** @param {string[]} heads @param {string[][]} rows @param {number} column */
export function plot(heads, rows, column) {
    const shown = rows.slice(0, BARS);
    const values = shown.map((row) => Number(row[column]));
    const most = Math.max(...values.map(Math.abs), Number.MIN_VALUE);
    const bars = shown.map((row, i) => {
        const width = (Math.abs(values[i]) / most) * WIDE;
        return makeSvg(
            'g',
            { transform: `translate(0 ${i * HEIGHT})` },
            makeSvg('text', { x: LEFT - 8, y: 15, 'text-anchor': 'end' }, row[0].slice(0, 20)),
            makeSvg('rect', { x: LEFT, y: 3, width, height: HEIGHT - 6, rx: 2, class: values[i] < 0 ? 'below' : null }),
            makeSvg('text', { x: LEFT + width + 6, y: 15 }, short(row[column])),
        );
    });
    return makeSvg(
        'svg',
        {
            viewBox: `0 0 ${LEFT + WIDE + 110} ${bars.length * HEIGHT}`,
            class: 'plot',
            role: 'img',
            'aria-label': `${heads[column]} by ${heads[0]}: bars; the table has the numbers`,
        },
        ...bars,
    );
}
