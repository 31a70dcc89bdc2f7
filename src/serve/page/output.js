// The end of what a job has printed.
import { make } from './make.js';

const SHOWN = 20000;

/** @type {import('./main.js').Viewer} */
export const show = (text) => [
    make('h3', {}, 'Output'),
    text
        ? make(
              'div',
              { class: 'log', tabindex: 0, role: 'region', 'aria-label': 'output of the job' },
              make('pre', {}, text.length > SHOWN ? `…${text.slice(-SHOWN)}` : text),
          )
        : make('p', { class: 'faint' }, 'Nothing yet.'),
];
