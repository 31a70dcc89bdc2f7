// The timeline of a job: what it did when, its snapshots, and its other events as a list. The
// server groups the snapshots of the range, so the picture has a bounded size.
import { duration, make, makeSvg, time } from './make.js';
import { table } from './table.js';

/**
 * @typedef {object} RunEvent
 * @property {number} time
 * @property {string} kind
 * @property {string} [text]
 * @property {string} [snapshot]
 * @property {string} [slurm_job]
 * @property {string} [state] at an end
 * @property {string} [recovery] of a failure
 * @property {number} [seconds_lost]
 * @property {number} [script_step]
 * @property {number} [exit_status] at the end of a step
 */

/**
 * @typedef {{from: number, to: number, script_step?: number}} Span
 * @typedef {Span & {activity: keyof typeof ACTIVITIES}} Period
 */

/**
 * @typedef {object} Timeline All times are seconds since 1970.
 * @property {number} start of the run
 * @property {number} end of the run, or now
 * @property {number} from of the range that is shown
 * @property {number} to
 * @property {Period[]} periods
 * @property {Period[]} step_periods
 * @property {(Span & {count: number, last: string})[]} snapshots
 * @property {RunEvent[]} events newest first
 * @property {number} omitted older events of the range
 * @property {number} omitted_steps
 */

/** @typedef {import('./main.js').Tools} Tools */

// Where steps overlap, a later activity covers an earlier one.
const ACTIVITIES = {
    idle: 'not running',
    computing: 'computing',
    starting: 'starting',
    lost: 'lost work',
    failed: 'failed step',
};
const [MINUTE, HOUR, DAY] = [60, 3600, 86400];
const RANGES = { 'Last week': 7 * DAY, 'Last day': DAY, 'Last hour': HOUR };
const STEPS = [
    ...[1, 2, 5, 10, 15, 30].flatMap((n) => [n, n * MINUTE]),
    ...[1, 2, 3, 6, 12].map((n) => n * HOUR),
    ...[1, 2, 7, 14, 28].map((n) => n * DAY),
].sort((a, b) => a - b);
const TICKS = 7; // at most
const DRAG = 5; // pixels that select a range
const MARKS = /** @type {Record<string, string>} */ ({ failure: '✕', recovery: '▲' });

const dateOf = (/** @type {number} */ seconds) => new Date(seconds * 1000);
const textOf = (/** @type {number} */ seconds) => time(dateOf(seconds)).textContent;

/** @param {Timeline} timeline @param {number} seconds */
const shareOf = ({ from, to }, seconds) => Math.min(Math.max((seconds - from) / (to - from || 1), 0), 1);
const percent = (/** @type {number} */ share) => `${(100 * share).toFixed(3)}%`;

/** @param {{script_step?: number}} owner */
const stepOf = ({ script_step: step }) => (step ? `Step ${step}: ` : '');

/** @param {RunEvent} event */
function describe(event) {
    const { kind, text, snapshot, slurm_job: job, state, recovery, seconds_lost: lost, exit_status: status } = event;
    const point = snapshot ? `snapshot ${snapshot}` : 'the beginning';
    const detail = text ? `: ${text}` : status ? ` with exit status ${status}` : '';
    const cost =
        recovery === 'survived' ? '; the other ranks continue' : lost ? `; ${duration(lost)} of work lost` : '';
    /** @type {Record<string, string>} */
    const sentences = {
        start: `Started${job ? ` in Slurm job ${job}` : ''}${detail}`,
        computing: `Resumed from ${point}`,
        failure: `Failure${detail}${cost}`,
        recovery: `Recovered from ${point}`,
        stop: `Stopping${detail}`,
        end: state === 'finished' ? 'Finished' : `${state === 'failed' ? 'Failed' : 'Stopped'}${detail}`,
        went_on: 'Went on, since the last snapshot has failed',
        went_back: `Went back to ${point}`,
        branched: `Began with ${point} of ${text}`,
    };
    return stepOf(event) + (sentences[kind] ?? `${kind}${detail}`);
}

/** Ticks at round values of the local time. @param {Timeline} timeline */
function axis(timeline) {
    const { from, to } = timeline;
    const least = (to - from) / TICKS;
    const step = STEPS.find((one) => one >= least) ?? Math.ceil(least / DAY) * DAY;
    const zone = dateOf(to).getTimezoneOffset() * MINUTE;
    const day = new Intl.DateTimeFormat(undefined, { month: 'short', day: 'numeric', timeZone: 'UTC' });
    const clock = new Intl.DateTimeFormat(undefined, {
        timeStyle: step < MINUTE ? 'medium' : 'short',
        hourCycle: 'h23',
        timeZone: 'UTC',
    });
    const ticks = [];
    for (let local = Math.ceil((from - zone) / step) * step; local + zone <= to; local += step) {
        const share = shareOf(timeline, local + zone);
        const x = percent(share);
        const anchor = share < 0.08 ? 'start' : share > 0.92 ? 'end' : 'middle';
        const label = (local % DAY === 0 ? day : clock).format(dateOf(local));
        ticks.push(
            makeSvg('line', { class: 'grid', x1: x, x2: x, y1: 20, y2: 74 }),
            makeSvg('text', { x, y: 88, 'text-anchor': anchor, class: (local / step) % 2 ? 'extra' : null }, label),
        );
    }
    return makeSvg('g', {}, ...ticks);
}

/** @param {Timeline} timeline */
function periods(timeline) {
    const rank = (/** @type {Period} */ one) => Object.keys(ACTIVITIES).indexOf(one.activity);
    const ofSteps = [...timeline.step_periods].sort((a, b) => rank(a) - rank(b));
    const bars = [...timeline.periods, ...ofSteps].map((one) => {
        const { from, to, activity } = one;
        const [left, right] = [shareOf(timeline, from), shareOf(timeline, to)];
        return makeSvg(
            'rect',
            { class: activity, x: percent(left), width: percent(right - left), y: 24, height: 24 },
            makeSvg('title', {}, `${stepOf(one)}${ACTIVITIES[activity]}: ${textOf(from)} to ${textOf(to)}`),
        );
    });
    return makeSvg('g', {}, ...bars);
}

/** @param {Timeline} timeline */
function snapshots(timeline) {
    const ticks = timeline.snapshots.map(({ from, to, count, last, script_step: step }) => {
        const [left, right] = [shareOf(timeline, from), shareOf(timeline, to)];
        const name = count === 1 ? `snapshot ${last}` : `${count} snapshots, up to number ${last}`;
        return makeSvg(
            'rect',
            { class: 'snapshot', x: percent(left), width: percent(Math.max(right - left, 1e-5)), y: 54, height: 14 },
            makeSvg('title', {}, `${name}${step ? ` of step ${step}` : ''}: ${textOf(to)}`),
        );
    });
    return makeSvg('g', {}, ...ticks);
}

/** Failures come last, so that nothing covers them. @param {Timeline} timeline */
function marks(timeline) {
    const all = ['recovery', 'failure'].flatMap((kind) => timeline.events.filter((one) => one.kind === kind));
    const texts = all.map((one) =>
        makeSvg(
            'text',
            {
                class: `mark ${one.kind}`,
                x: percent(shareOf(timeline, one.time)),
                y: one.kind === 'failure' ? 11 : 22,
                'text-anchor': 'middle',
            },
            makeSvg('title', {}, `${textOf(one.time)}: ${describe(one)}`),
            MARKS[one.kind],
        ),
    );
    return makeSvg('g', {}, ...texts);
}

/** @param {Tools} tools @param {number} from @param {number} to */
const zoom = (tools, from, to) => tools.select(`?from=${Math.max(Math.floor(from), 0)}&to=${Math.ceil(to)}`);

/** Where the pointer went down, as a share of the width. @type {number | undefined} */
let dragged;

/** Handlers that select a range by dragging. @param {Timeline} timeline @param {Tools} tools */
function dragging({ from, to }, tools) {
    /** @param {PointerEvent} event @param {boolean} ends */
    const follow = (event, ends) => {
        const chart = /** @type {SVGElement} */ (event.currentTarget);
        const { left, width } = chart.getBoundingClientRect();
        const here = Math.min(Math.max((event.clientX - left) / width, 0), 1);
        const [low, high] = [Math.min(dragged ?? here, here), Math.max(dragged ?? here, here)];
        chart.querySelector('.selection')?.setAttribute('x', percent(low));
        chart.querySelector('.selection')?.setAttribute('width', percent(ends ? 0 : high - low));
        dragged = ends ? undefined : (dragged ?? here);
        if (event.type === 'pointerup' && (high - low) * width >= DRAG) {
            zoom(tools, from + low * (to - from), from + high * (to - from));
        }
    };
    return {
        pointerdown: (/** @type {PointerEvent} */ event) => {
            /** @type {SVGElement} */ (event.currentTarget).setPointerCapture(event.pointerId);
            follow(event, false);
        },
        pointermove: (/** @type {PointerEvent} */ event) => void (dragged !== undefined && follow(event, false)),
        pointerup: (/** @type {PointerEvent} */ event) => follow(event, true),
        pointercancel: (/** @type {PointerEvent} */ event) => follow(event, true),
    };
}

/** @param {Timeline} timeline @param {Tools} tools */
function ranges({ start, end }, tools) {
    const button = (/** @type {string} */ label, /** @type {string} */ query) =>
        make(
            'button',
            { class: 'link', 'aria-pressed': String(tools.query === query), click: () => tools.select(query) },
            label,
        );
    const shorter = Object.entries(RANGES).filter(([, seconds]) => seconds < end - start);
    return make(
        'div',
        { class: 'row' },
        button('Whole run', ''),
        ...shorter.map(([label, seconds]) => button(label, `?last=${seconds}`)),
        make('span', { class: 'faint' }, 'Drag to zoom in.'),
    );
}

/** @param {Timeline} timeline */
function legend(timeline) {
    const entry = (/** @type {string} */ kind, /** @type {string} */ label) =>
        make('span', {}, make('i', { class: MARKS[kind] ? `mark ${kind}` : `swatch ${kind}` }, MARKS[kind]), label);
    const kinds = Object.entries({ ...ACTIVITIES, snapshot: 'snapshot', failure: 'failure', recovery: 'recovery' });
    const shown = kinds.filter(([kind]) => kind !== 'failed' || timeline.step_periods.length > 0);
    return make('p', { class: 'legend' }, ...shown.map(([kind, label]) => entry(kind, label)));
}

/** @param {Timeline} timeline @param {Tools} tools */
function list({ events, omitted }, tools) {
    const more = omitted > 0 ? `; zoom in for ${omitted} older ones` : '';
    const rows = table(`Events, newest first${more}`, ['Time', 'Event'], {
        // An end does not repeat the cause of the event before it.
        items: events.map((one, i) =>
            one.kind === 'end' && one.text === events[i + 1]?.text ? { ...one, text: '' } : one,
        ),
        cells: (one) => [
            make(
                'button',
                { class: 'link', title: 'Zoom in', click: () => zoom(tools, one.time - HOUR, one.time + HOUR) },
                time(dateOf(one.time)),
            ),
            make('span', { class: one.kind === 'failure' || one.state === 'failed' ? 'problem' : null }, describe(one)),
        ],
    });
    rows.classList.add('events');
    return rows;
}

/** @type {(timeline: Timeline, tools: Tools) => import('./make.js').Child[]} */
export function show(timeline, tools) {
    if (timeline.start === timeline.end) {
        return [make('h3', {}, 'Timeline'), make('p', { class: 'faint' }, 'No events are recorded.')];
    }
    const count = timeline.snapshots.reduce((sum, group) => sum + group.count, 0);
    const name = `Timeline from ${textOf(timeline.from)} to ${textOf(timeline.to)}, with ${count} snapshots`;
    return [
        make('div', { class: 'heading' }, make('h3', {}, 'Timeline'), ranges(timeline, tools)),
        makeSvg(
            'svg',
            { class: 'timeline', role: 'img', 'aria-label': name, ...dragging(timeline, tools) },
            axis(timeline),
            periods(timeline),
            snapshots(timeline),
            marks(timeline),
            makeSvg('rect', { class: 'selection', x: 0, width: 0, y: 0, height: 74 }),
        ),
        legend(timeline),
        timeline.omitted_steps > 0 &&
            make('p', { class: 'faint' }, `Earlier steps that are not shown: ${timeline.omitted_steps}.`),
        timeline.events.length > 0 && list(timeline, tools),
    ];
}
