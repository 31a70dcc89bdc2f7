// One job, with its processes, snapshots, output and space-time diagram.
import { badge, danger, make } from './make.js';

/** @type {import('./main.js').Viewer} */
export function show(job, tools) {
    const path = `jobs/${job.id}`;
    const on = job.state === 'running' || job.state === 'starting';
    const launches = job.launches > 1 ? ` · ${job.launches} launches` : '';
    return [
        make('h2', {}, job.arguments[0] ?? 'Job', ' ', badge(job.state)),
        make('p', { class: 'faint' }, `Job ${job.id}${launches}`),
        make('p', {}, make('code', {}, job.arguments.join(' '))),
        make(
            'div',
            { class: 'row' },
            make(
                'button',
                { disabled: !on, click: () => tools.act(`${path}/snapshots`, { method: 'POST' }) },
                'Take a snapshot',
            ),
            danger('Stop', 'the job', () => tools.act(path, { method: 'DELETE' }), !on),
            ['stopped', 'failed', 'interrupted'].includes(job.state) &&
                make('button', { click: () => tools.act(path, { method: 'POST' }) }, 'Resume from the last snapshot'),
            make('a', { href: `#${path}/trace` }, 'Space-time diagram'),
            make('a', { href: `#${path}/keys` }, 'Keys'),
            make('a', { href: `#${path}/locks` }, 'Locks'),
        ),
        tools.embed(`${path}/processes`, 'Ranks'),
        tools.embed(`${path}/snapshots`, 'Snapshots'),
        tools.embed(`${path}/output`, 'Output'),
    ];
}
