// The end of what a job has printed.
import { make } from './make.js';

const MOST = 2 ** 20; // bytes that a page shows

/** @type {import('./main.js').Viewer} */
export function show(text, { path }) {
    const [resource, query] = path.split('?');
    const tail = Number(new URLSearchParams(query).get('tail') ?? MOST);
    const isCut = new Blob([text]).size >= tail;
    const shown = isCut ? `…\n${text.slice(-tail).replace(/^.*\n(?=.)/, '')}` : text;
    return [
        make('h3', {}, 'Output'),
        text
            ? make(
                  'div',
                  { class: 'log', tabindex: 0, role: 'region', 'aria-label': 'output of the job' },
                  make('pre', {}, shown),
              )
            : make('p', { class: 'faint' }, 'Nothing yet.'),
        isCut && tail < MOST && make('p', {}, make('a', { href: `#${resource}?tail=${MOST}` }, 'Earlier output')),
    ];
}
