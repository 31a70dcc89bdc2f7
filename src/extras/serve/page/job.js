// One job: its buttons, and the resources that describe it.
import { danger, jobBadge, make } from './make.js';

// Listing the ranks reads a file of each host, so a large job shows them only on request.
const EMBEDDED_RANKS = 64;
const OUTPUT_BYTES = 20000;

/** @type {import('./main.js').Viewer} */
export function show(job, tools) {
    const path = `jobs/${job.id}`;
    const store = tools.path === 'jobs/current' ? '' : `${path}/`; // at the root, locks can be released
    const isActive = job.state === 'running' || job.state === 'starting';
    const hasHalted = job.state === 'stopped' || job.state === 'failed';
    const launches = job.launches > 1 ? ` · ${job.launches} launches` : '';
    const snapshot = () =>
        tools.operate(`${path}/snapshots`, 'POST', 'Taking a snapshot…', 'The snapshot is committed');
    const stop = () => tools.operate(path, 'DELETE', 'Stopping after a last snapshot…', 'Stopped');
    const resume = () => tools.operate(path, 'POST', 'Resuming…', 'Resumed');
    document.title = `${job.arguments[0] ?? 'Job'}: ${job.state} · Cairn`;
    return [
        make('h2', {}, job.arguments[0] ?? 'Job', ' ', jobBadge(job)),
        make(
            'p',
            {},
            make('code', {}, job.arguments.join(' ')),
            make('span', { class: 'faint' }, ` in ${job.directory}${launches}`),
        ),
        make(
            'div',
            { class: 'row' },
            make('button', { disabled: !isActive, click: snapshot }, 'Take a snapshot'),
            danger('Stop', 'the job', stop, !isActive),
            make('button', { disabled: !hasHalted || 'cannot_resume' in job, click: resume }, 'Resume'),
            job.traced && make('a', { href: `#${path}/trace` }, 'Space-time diagram'),
            job.has_store && make('a', { href: `#${store}keys?limit=1000` }, 'Keys'),
            job.has_store && make('a', { href: `#${store}locks` }, 'Locks'),
        ),
        job.cannot_resume && make('p', { 'data-key': 'obstacle' }, `It cannot be resumed here: ${job.cannot_resume}.`),
        job.launches > 0 && tools.embed(`${path}/summary`, 'Summary'),
        tools.embed(`${path}/timeline`, 'Timeline'),
        tools.embed(`${path}/output?tail=${OUTPUT_BYTES}`, 'Output'),
        tools.embed(`${path}/snapshots`, 'Snapshots'),
        job.ranks > EMBEDDED_RANKS
            ? make('p', {}, make('a', { href: `#${path}/processes` }, `List the ${job.ranks} ranks`))
            : (job.ranks !== undefined || job.state !== 'starting') && tools.embed(`${path}/processes`, 'Ranks'),
    ];
}
