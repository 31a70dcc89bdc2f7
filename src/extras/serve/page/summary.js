// How a job is doing: the facts of `cairn status`.
import { duration, make, progressBar, time } from './make.js';
import { stepTable } from './steps.js';

/** @typedef {import('./make.js').Child} Child */

const LEVELS = /** @type {Record<string, string>} */ ({ local: ', on local disks', memory: ', in memory' });

/** @param {string} name @param {Child} value @param {Child} [detail] */
const fact = (name, value, detail) =>
    make('div', {}, make('dt', {}, name), make('dd', {}, value ?? '–', make('small', {}, detail)));

/** @param {number} count @param {string} noun */
const counted = (count, noun) => `${count} ${noun}${count === 1 ? '' : 's'}`;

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

/** @param {any} snapshot */
function newestSnapshot(snapshot) {
    if (!snapshot) {
        return fact('Newest snapshot', 'none');
    }
    const step = snapshot.step === null ? '' : `, step ${snapshot.step}`;
    const name = `number ${snapshot.number}${step}${LEVELS[snapshot.level] ?? ''}`;
    return fact('Newest snapshot', snapshot.age === null ? null : `${duration(snapshot.age)} ago`, name);
}

/** @type {import('./main.js').Viewer} */
export function show(summary) {
    const { progress, seconds, availability, snapshots, hosts, steps } = summary;
    const failures = [summary, ...steps.listed].flatMap((part) => part.failures);
    const lost = steps.total > 0 ? failures.reduce((sum, one) => sum + one.seconds_lost, 0) : seconds.lost;
    const hasTimes = seconds.total !== null;
    const reason = summary.reason && `${summary.state === 'failed' ? 'Failed' : 'Stopped'}: ${summary.reason}`;
    return [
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
            newestSnapshot(summary.snapshot),
            fact(
                'Snapshots',
                hasTimes ? snapshots.count : null,
                hasTimes && `paused the job ${duration(snapshots.seconds_paused)}`,
            ),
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
