// The snapshots of a job.
import { badge, make, size, time } from './make.js';
import { table } from './table.js';

/** @type {import('./main.js').Viewer} */
export const show = (value) => [
    make('h3', {}, 'Snapshots'),
    value.snapshots.length === 0
        ? make('p', { class: 'faint' }, 'None yet.')
        : table('Newest first', ['Number#', 'Usable', 'Committed', 'Step#~', 'Ranks#~', 'Size#'], {
              items: /** @type {any[]} */ (value.snapshots),
              key: (one) => one.number,
              cells: (one) => [
                  one.number,
                  make('span', { title: one.why }, badge(one.usable)),
                  one.committed ? time(new Date(one.committed)) : '',
                  one.step ?? '',
                  one.processes ?? '',
                  size(one.bytes),
              ],
          }),
];
