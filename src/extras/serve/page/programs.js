// The programs that the server starts, for forms to propose.
import { ask } from './ask.js';
import { make } from './make.js';

/** @type {string[] | undefined} */
let names;

/** A datalist with the id "programs". @param {import('./main.js').Tools} tools */
export function programs(tools) {
    if (!names) {
        names = [];
        ask('programs').then(
            ({ value }) => {
                names = value.programs;
                tools.redraw();
            },
            () => {
                names = undefined; // the next look may find them
            },
        );
    }
    return make('datalist', { id: 'programs' }, ...(names ?? []).map((name) => make('option', { value: name })));
}
