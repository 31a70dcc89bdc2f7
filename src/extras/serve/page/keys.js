// Keys of a store, which can be set and deleted here.
import { fold, form } from './form.js';
import { danger, make } from './make.js';
import { table } from './table.js';

const LONGEST = 300; // characters of a value in the list; its key leads to all of it

/** @param {any} one */
function valueOf({ value, value_encoding: encoding }) {
    const rest = value.length - LONGEST;
    const text = rest > 0 ? `${value.slice(0, LONGEST)}… and ${rest} more` : value;
    return encoding ? `(${encoding}) ${text}` : text;
}

/** @type {import('./main.js').Viewer} */
export function show(value, tools) {
    /** @type {any[]} */
    const keys = value.keys.filter((/** @type {any} */ one) => !one.key.startsWith('serve/once/'));
    const root = tools.path.split('?')[0];
    // In a path, a browser takes a key of one or two dots for a folder.
    const path = (/** @type {string} */ key) =>
        `${root}${/^\.\.?$/.test(key) ? '?key=' : '/'}${encodeURIComponent(key)}`;
    const set = form(
        'Set',
        { key: { label: 'Key', needed: true, hint: 'config/rate' }, value: { label: 'Value', size: 32 } },
        (fields) => tools.act(path(fields.key), { method: 'PUT', body: fields.value }),
    );
    return [
        make('h2', {}, 'Keys'),
        fold('Set a key', set),
        table(
            `${keys.length} key${keys.length === 1 ? '' : 's'}${value.after ? ', and there are more' : ''}, at revision ${value.revision}`,
            ['Key', 'Value', 'Revision#~', ''],
            {
                items: keys,
                key: (one) => one.key,
                cells: (one) => [
                    make('a', { href: `#${path(one.key)}` }, make('code', {}, one.key)),
                    valueOf(one),
                    one.modified,
                    !/^(cairn|serve)\//.test(one.key) && // Cairn's own
                        danger('Delete', one.key, () => tools.act(path(one.key), { method: 'DELETE' })),
                ],
                long: 'keys',
            },
        ),
        value.next && make('p', {}, make('a', { href: `#${root}${value.next}` }, 'More keys')),
    ];
}
