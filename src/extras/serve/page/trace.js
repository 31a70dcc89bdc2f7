// The space-time diagram of a job: a picture, and all events in a frame.
import { ask } from './ask.js';
import { make } from './make.js';

/** @type {{text: string, url: string}} */
let picture = { text: '', url: '' };
/** All events of this job. */
let events = { path: '', url: '' };

/** @param {string} text @param {string} type */
const urlOf = (text, type) => URL.createObjectURL(new Blob([text], { type }));

/** @param {import('./main.js').Tools} tools */
async function explore(tools) {
    tools.say('Reading the trace…');
    try {
        const { value } = await ask(tools.path, { accept: 'text/html' });
        URL.revokeObjectURL(events.url);
        events = { path: tools.path, url: urlOf(value, 'text/html') };
        tools.say('');
        tools.redraw();
    } catch (error) {
        tools.say(error instanceof Error ? error.message : String(error), true);
    }
}

/**
 * Scrolls a new picture to its last cross, which marks a failed rank.
 *
 * @param {Event} event
 */
function scrollToFailure(event) {
    const frame = /** @type {HTMLElement} */ (/** @type {HTMLElement} */ (event.currentTarget).parentElement);
    const cross = [...picture.text.matchAll(/class="kill" d="M([\d.]+)/g)].at(-1);
    if (cross && frame.scrollLeft === 0) {
        frame.scrollLeft = Number(cross[1]) - frame.clientWidth * 0.7;
    }
}

/** @type {import('./main.js').Viewer} */
export function show(value, tools) {
    if (picture.text !== value) {
        URL.revokeObjectURL(picture.url);
        picture = { text: value, url: urlOf(value, 'image/svg+xml') };
    }
    return [
        make('h2', {}, 'Space-time diagram'),
        make('p', {}, make('a', { href: `#${tools.path.replace(/\/trace$/, '')}` }, 'Back to the job')),
        make('p', {}, make('button', { click: () => explore(tools) }, 'Explore all events')),
        events.path === tools.path
            ? // Without the origin of this page, whose token is not for it.
              make('iframe', { src: events.url, sandbox: 'allow-scripts', title: 'All events' })
            : make(
                  'div',
                  { class: 'scroll', tabindex: 0, role: 'region', 'aria-label': 'space-time diagram' },
                  make('img', {
                      src: picture.url,
                      alt: 'A line for each rank, and an arrow for each message',
                      load: scrollToFailure,
                  }),
              ),
    ];
}
