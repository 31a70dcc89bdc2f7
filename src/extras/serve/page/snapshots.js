// The snapshots of a job, and before them those of a job script's steps that have not ended.
import { badge, make, size, time } from './make.js';
import { table } from './table.js';

/** @param {number | undefined} taken by a job that has ended */
function whyNone(taken) {
    if (taken === undefined) {
        return 'None yet.';
    }
    return taken === 0 ? 'The run took none.' : `The run took ${taken} and has ended. None is left in its directory.`;
}

/** @type {import('./main.js').Viewer} */
export function show({ snapshots, steps, taken }) {
    const hasSteps = steps.length > 0;
    /** @type {any[]} */
    const items = [...steps, { snapshots }].flatMap(({ script_step: step, snapshots: own }) =>
        own.map((/** @type {any} */ one) => ({ ...one, owner: step ? `step ${step}` : 'the script' })),
    );
    const heads = ['Number#', 'Usable', 'Committed', 'Step#~', 'Ranks#~', 'Size#'];
    return [
        make('h3', {}, 'Snapshots'),
        items.length === 0
            ? make('p', { class: 'faint' }, whyNone(taken))
            : table('Newest first', hasSteps ? ['Of', ...heads] : heads, {
                  items,
                  key: (one) => `${one.owner} ${one.number}`,
                  cells: (one) => [
                      ...(hasSteps ? [one.owner] : []),
                      one.number,
                      make('span', { title: one.why }, badge(one.usable)),
                      one.committed ? time(new Date(one.committed)) : '',
                      one.step ?? '',
                      one.processes ?? '',
                      size(one.bytes),
                  ],
              }),
    ];
}
