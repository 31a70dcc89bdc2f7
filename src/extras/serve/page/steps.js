// The steps of a job script, below its summary.
import { duration, jobBadge, make } from './make.js';
import { table } from './table.js';

/** @param {any} step */
const cells = (step) => [
    step.number,
    make('span', {}, jobBadge(step), step.exit_status > 0 && ` status ${step.exit_status}`),
    make('code', {}, step.command.join(' ')),
    step.ranks ?? '',
    step.seconds === null ? '' : duration(step.seconds),
    typeof step.snapshot?.age === 'number' ? `${duration(step.snapshot.age)} ago` : '',
    step.failures.length,
];

/** @param {{total: number, ended: number, listed: any[]}} steps */
export function stepTable({ total, ended, listed }) {
    const omitted = total > listed.length ? `; ${total - listed.length} earlier ones are not listed` : '';
    return make(
        'div',
        { class: 'steps', 'data-key': 'steps' },
        make('h3', {}, 'Steps'),
        table(
            `${ended} of ${total} have ended${omitted}`,
            ['Step#', 'State', 'Command', 'Ranks#~', 'Time#~', 'Snapshot#~', 'Failures#~'],
            { items: listed, key: (step) => `step ${step.number}`, cells },
        ),
    );
}
