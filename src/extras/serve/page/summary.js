// How a job is doing: the facts of `cairn status`.
import { duration, make, progressBar, size, time } from './make.js';
import { stepTable } from './steps.js';

/** @typedef {import('./make.js').Child} Child */

const LEVELS = /** @type {Record<string, string>} */ ({ local: ', on local disks', memory: ', in memory' });

/** @param {string} name @param {Child} value @param {Child} [detail] */
const fact = (name, value, detail) =>
    make('div', {}, make('dt', {}, name), make('dd', {}, value ?? '–', make('small', {}, detail)));

/** @param {number} count @param {string} noun */
const counted = (count, noun) => `${count} ${noun}${count === 1 ? '' : 's'}`;

const ownerOf = (/** @type {any} */ part) => (part.number ? ` of step ${part.number}` : '');

/** @param {any} summary */
function timeLeft({ state, progress, ended }) {
    if (state === 'finished') {
        return fact('Time left', 'none', ended && time(new Date(ended)));
    }
    const left = progress.seconds_left;
    const end = new Date(Date.now() + 1000 * left).toLocaleString(undefined, {
        dateStyle: 'medium',
        timeStyle: 'short',
    });
    return left === null
        ? fact('Time left', null)
        : fact('Time left', duration(left), state === 'running' ? `until ${end}` : 'once it is resumed');
}

/** Of the run or of one of its steps. @param {any[]} parts */
function newestSnapshot(parts) {
    const [part] = parts.filter((one) => one.snapshot).sort((a, b) => a.snapshot.age - b.snapshot.age);
    if (!part) {
        return fact('Newest snapshot', 'none');
    }
    const { snapshot } = part;
    const step = snapshot.step === null ? '' : `, step ${snapshot.step}`;
    const name = `number ${snapshot.number}${ownerOf(part)}${step}${LEVELS[snapshot.level] ?? ''}`;
    return fact('Newest snapshot', snapshot.age === null ? null : `${duration(snapshot.age)} ago`, name);
}

/** @param {any} part */
function transferOf(part) {
    const { kind, snapshot, bytes_done: done, bytes_total: total, seconds_left: left } = part.transfer;
    const action = kind === 'rollback' ? 'rolling back files' : `${kind} snapshot ${snapshot}`;
    const name = `${action}${ownerOf(part)}`;
    return make(
        'p',
        { 'data-key': `transfer ${part.number}` },
        progressBar(Math.floor((100 * done) / total), name),
        ` · ${name}: ${size(done)} of ${size(total)}${left === null ? '' : `, ${duration(left)} left`}`,
    );
}

/** @type {import('./main.js').Viewer} */
export function show(summary) {
    const { progress, seconds, availability, hosts, steps } = summary;
    const parts = [summary, ...steps.listed];
    const snapshots = parts.reduce((sum, part) => sum + part.snapshots.count, 0);
    const paused =
        steps.total > 0 ? 'with the listed steps' : `paused the job ${duration(summary.snapshots.seconds_paused)}`;
    const failures = parts.flatMap((part) => part.failures);
    const lost = steps.total > 0 ? failures.reduce((sum, one) => sum + one.seconds_lost, 0) : seconds.lost;
    const hasTimes = seconds.total !== null;
    const reason = summary.reason && `${summary.state === 'failed' ? 'Failed' : 'Stopped'}: ${summary.reason}`;
    return [
        summary.deadlock && make('p', { class: 'alert', 'data-key': 'deadlock' }, `Deadlock: ${summary.deadlock}`),
        summary.warning && make('p', { class: 'alert', 'data-key': 'warning' }, `Warning: ${summary.warning}`),
        reason && make('p', { class: summary.state === 'failed' ? 'alert' : null, 'data-key': 'reason' }, reason),
        summary.phase === 'silent' &&
            make('p', { class: 'alert', 'data-key': 'silent' }, `No heartbeat from ${summary.supervisor}.`),
        make(
            'dl',
            { class: 'facts' },
            fact(
                'Progress',
                progress.fraction === null ? null : progressBar(Math.floor(100 * progress.fraction + 1e-6), 'the job'),
                progress.step !== null && `step ${progress.step}`,
            ),
            timeLeft(summary),
            fact(
                steps.total > 0 ? 'Availability of the script' : 'Availability',
                availability === null ? null : `${(100 * availability).toFixed(1)} %`,
                hasTimes && `of ${duration(seconds.total)}`,
            ),
            newestSnapshot(parts),
            fact('Snapshots', hasTimes ? snapshots : null, hasTimes && paused),
            fact('Failures', hasTimes ? failures.length : null, lost > 0 && `${duration(lost)} of work lost`),
            fact(
                steps.total > 0 ? 'Steps' : 'Ranks',
                steps.total || summary.ranks,
                [
                    !steps.total && hosts && `on ${counted(hosts, 'host')}`,
                    summary.slurm_job && `Slurm job ${summary.slurm_job}`,
                ]
                    .filter(Boolean)
                    .join(', '),
            ),
        ),
        ...parts.filter((part) => part.transfer).map(transferOf),
        steps.total > 0 && stepTable(steps),
        summary.note && make('p', { class: 'remark', 'data-key': 'note' }, `Note: ${summary.note}`),
        summary.resume &&
            make(
                'p',
                { class: 'remark', 'data-key': 'resume' },
                summary.slurm_job ? 'In a batch job: ' : 'In a terminal: ',
                make('code', {}, summary.resume),
            ),
    ];
}
