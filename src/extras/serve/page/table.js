// Tables, whose rows are made only when they are wanted: a list may have a thousand of them.
import { make } from './make.js';
import { postpone } from './patch.js';

/**
 * @template T
 * @typedef {object} Rows
 * @property {T[]} items one for each row
 * @property {(item: T) => import('./make.js').Child[]} cells made of nothing but the item: so a row
 *     stays as it is while its item does
 * @property {(item: T) => string} [key] by which a row is known again when others come before it
 * @property {string} [long] for a table that may be long: the class that gives its columns a width
 */

/**
 * @template T
 * @param {string} caption
 * @param {string[]} heads with # behind them for numbers, with ~ if a phone leaves them out
 * @param {Rows<T>} rows
 */
export function table(caption, heads, { items, cells, key, long }) {
    // A row of a long table is a box of its own, so that a browser leaves out those that nobody
    // sees. It has to be told then that this is a table.
    const role = (/** @type {string} */ name) => (long ? name : null);
    const kind = heads.map((head) => {
        const marks = /[#~]*$/.exec(head)?.[0] ?? '';
        return [marks.includes('#') && 'number', marks.includes('~') && 'extra'].filter(Boolean).join(' ') || null;
    });
    const names = heads.map((head, i) =>
        make('th', { scope: 'col', class: kind[i], role: role('columnheader') }, head.replace(/[#~]*$/, '')),
    );
    const body = items.map((item) => {
        const row = make('tr', { 'data-key': key?.(item), role: role('row') });
        postpone(row, JSON.stringify(item), () =>
            cells(item).map((cell, i) => make('td', { class: kind[i], role: role('cell') }, cell)),
        );
        return row;
    });
    return make(
        'div',
        { class: 'scroll' },
        make(
            'table',
            { class: long ? `long ${long}` : null, role: role('table') },
            make('caption', {}, caption),
            make('thead', { role: role('rowgroup') }, make('tr', { role: role('row') }, ...names)),
            make('tbody', { role: role('rowgroup') }, ...body),
        ),
    );
}
