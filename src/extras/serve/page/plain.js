// Any resource without a viewer of its own.
import { make } from './make.js';

/** @param {string} path */
function nameOf(path) {
    try {
        return decodeURIComponent(path.split('?')[0]);
    } catch {
        return path; // somebody has typed it
    }
}

/** @type {import('./main.js').Viewer} */
export const show = (value, { path }) => [
    make('h2', {}, nameOf(path)),
    make('pre', {}, typeof value === 'string' ? value : JSON.stringify(value, null, 2)),
];
