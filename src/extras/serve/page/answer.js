// The answer to a question: a table, and a plot of one of its columns.
import { make } from './make.js';
import { plot } from './plot.js';
import { table } from './table.js';

const SHOWN = 1000; // rows

/** @typedef {{heads: string[], rows: string[][], numbers: boolean[], plotted: number}} Answer */

/** CSV as scan writes it. @param {string} text @returns {Answer} */
export function parse(text) {
    /** @type {string[][]} */
    const rows = [[]];
    for (const [, quoted, plain, end] of text.matchAll(/(?:"((?:[^"]|"")*)"|([^",\n]*))(,|\n|$)/g)) {
        rows[rows.length - 1].push(quoted === undefined ? plain : quoted.replaceAll('""', '"'));
        if (end === '\n') {
            rows.push([]);
        } else if (end === '') {
            break;
        }
    }
    const [heads = [], ...all] = rows.filter((row) => row.length > 1 || row[0]);
    const numbers = heads.map((_, i) => all.every((row) => !row[i] || !Number.isNaN(Number(row[i]))));
    return { heads, rows: all, numbers, plotted: numbers.lastIndexOf(true) };
}

/** @param {Answer} answer @param {import('./main.js').Tools} tools */
function showPlot(answer, tools) {
    const { heads, rows, numbers, plotted } = answer;
    const change = (/** @type {Event} */ event) => {
        answer.plotted = Number(/** @type {HTMLSelectElement} */ (event.currentTarget).value);
        tools.redraw();
    };
    const choices = heads.flatMap((head, i) =>
        i > 0 && numbers[i] ? [make('option', { value: i, selected: i === plotted }, head)] : [],
    );
    return [
        make('label', { class: 'filter' }, 'Plot of ', make('select', { id: 'plotted', change }, ...choices)),
        make('div', { class: 'scroll' }, plot(heads, rows, plotted)),
    ];
}

/** @param {Answer | string | undefined} answer @param {import('./main.js').Tools} tools */
export function showAnswer(answer, tools) {
    if (answer === undefined || typeof answer === 'string') {
        return [answer && make('p', { class: 'problem', role: 'alert' }, answer)];
    }
    const { heads, rows, numbers, plotted } = answer;
    return [
        ...(rows.length > 1 && plotted > 0 ? showPlot(answer, tools) : []),
        table(
            `${rows.length} ${rows.length === 1 ? 'row' : 'rows'}`,
            heads.map((head, i) => head + (numbers[i] ? '#' : '')),
            { items: rows.slice(0, SHOWN), cells: (row) => row },
        ),
        rows.length > SHOWN && make('p', { class: 'faint' }, `The first ${SHOWN} are shown.`),
    ];
}
