// What the processes of a job say of themselves.
import { badge, make, progressBar, size } from './make.js';
import { table } from './table.js';

/** @param {any} one */
function progress(one) {
    const percent = Math.floor((100 * Number(one.done)) / Number(one.total));
    return Number(one.total) > 0 ? progressBar(percent, `rank ${one.process}`) : '';
}

/** @type {import('./main.js').Viewer} */
export const show = (value) => [
    make('h3', {}, 'Ranks'),
    value.processes.length === 0
        ? make('p', { class: 'faint' }, 'None: the job has ended, or has not started.')
        : table(
              'From the last heartbeats',
              ['Rank#', 'State', 'Progress', 'Step#~', 'Snapshot#~', 'Messages#~', 'Bytes#~', 'Host~'],
              {
                  items: /** @type {any[]} */ (value.processes),
                  key: (one) => `process ${one.process}`,
                  cells: (one) => [
                      one.process,
                      badge(one.state),
                      progress(one),
                      one.step ?? '',
                      one.snapshot === '0' ? '' : one.snapshot,
                      one.messages,
                      size(one.bytes),
                      one.host,
                  ],
              },
          ),
];
