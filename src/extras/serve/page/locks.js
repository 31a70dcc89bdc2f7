// Locks, and who holds them.
import { danger, make } from './make.js';
import { table } from './table.js';

/** @type {import('./main.js').Viewer} */
export function show(value, tools) {
    /** @type {any[]} */
    const locks = value.locks;
    const root = tools.path.split('?')[0];
    const own = root === 'locks'; // those of other jobs are only looked at
    const free = (/** @type {string} */ name) => tools.act(`locks/${encodeURIComponent(name)}`, { method: 'DELETE' });
    return [
        make('h2', {}, 'Locks'),
        locks.length === 0
            ? make('p', { class: 'faint' }, 'No lock is held.')
            : table('Locks that are held', ['Lock', 'Held by', 'Fencing token#', 'Session#~', ''], {
                  items: locks,
                  key: (one) => one.name,
                  cells: (one) => [
                      make('code', {}, one.name),
                      one.holder ?? `session ${one.session}`,
                      one.token,
                      one.session,
                      own && danger('Release', one.name, () => free(one.name)),
                  ],
              }),
        value.next && make('p', {}, make('a', { href: `#${root}${value.next}` }, 'More locks')),
    ];
}
