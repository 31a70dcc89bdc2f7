// All jobs, and a form that starts one.
import { fold, form, words } from './form.js';
import { jobBadge, make, progressBar, time } from './make.js';
import { programs } from './programs.js';
import { table } from './table.js';

let wanted = '';

/** @type {import('./main.js').Viewer} */
export function show(value, tools) {
    /** @type {any[]} */
    const jobs = value.jobs;
    const shown = jobs.filter((job) =>
        `${job.id} ${job.directory} ${job.state} ${job.arguments.join(' ')}`.includes(wanted),
    );
    const start = form(
        'Start',
        {
            program: { label: 'Program', needed: true, hint: 'heat', list: 'programs' },
            arguments: { label: 'Arguments', words: true, size: 32, hint: '--steps 1000' },
            processes: { label: 'Ranks', value: '2', whole: [1, 4096] },
            spares: { label: 'Spares', value: '0', whole: [0, 4096] },
            interval: { label: 'Snapshot every … s', hint: 'auto', seconds: true },
            trace: { label: 'Trace', choice: true },
        },
        async (fields) => {
            const body = {
                program: fields.program,
                arguments: words(fields.arguments),
                processes: Number(fields.processes),
                spares: Number(fields.spares),
                ...(fields.interval && { interval: Number(fields.interval) }),
                trace: fields.trace === 'on',
            };
            const answer = await tools.act('jobs', { method: 'POST', body });
            if (answer) {
                tools.go(`jobs/${answer.value.id}`);
            }
        },
    );
    const filter = make('input', {
        id: 'filter',
        type: 'search',
        value: wanted,
        placeholder: 'running',
        input: (/** @type {Event} */ event) => {
            wanted = /** @type {HTMLInputElement} */ (event.currentTarget).value;
            tools.redraw();
        },
    });
    return [
        make('h2', {}, 'Jobs'),
        fold('Start a job', start, programs(tools)),
        make('label', { class: 'filter' }, 'Filter jobs ', filter),
        table(
            `${shown.length} of ${jobs.length} job${jobs.length === 1 ? '' : 's'}`,
            ['State', 'Command and directory', 'Progress', 'Ranks~#', 'Failures~#', 'Started~'],
            {
                items: shown,
                key: (job) => job.id,
                cells: (job) => [
                    jobBadge(job),
                    make(
                        'span',
                        {},
                        make('a', { href: `#jobs/${job.id}` }, job.arguments.join(' ') || job.id),
                        make('small', {}, job.directory),
                        job.warning && make('p', { class: 'alert' }, `Warning: ${job.warning}`),
                    ),
                    job.percent === undefined ? '' : progressBar(job.percent, 'progress'),
                    job.ranks ?? '',
                    job.failures,
                    job.started ? time(new Date(job.started)) : '',
                ],
                long: 'jobs',
            },
        ),
        value.next && make('p', {}, make('a', { href: `#jobs${value.next}` }, 'Older jobs')),
    ];
}
