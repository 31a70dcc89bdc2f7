// The page: its fields, and what it says about the chosen event.
import { ranksOfInterest, readDeadlock, showDeadlock } from './deadlock.js';
import { Diagram } from './diagram.js';
import { find, readProcesses, sentence } from './find.js';
import { NOWHERE, readHistory } from './history.js';
import { showOpening } from './opening.js';
import { lineOf } from './past.js';
import { layScene } from './scene.js';
import { duration, nameOf, nameOfLine } from './text.js';

/** @typedef {import('./history.js').History} History */
/** @typedef {import('./scene.js').Choice} Choice */

/**
 * @template {HTMLElement} T
 * @param {string} id
 * @param {new () => T} type
 */
function element(id, type) {
    const found = document.getElementById(id);
    if (!(found instanceof type)) {
        throw new Error(`#${id} is missing`);
    }
    return found;
}

const field = (/** @type {string} */ id) => element(id, HTMLInputElement);

/**
 * The filter and the legend have only the kinds of events that the trace has.
 * @param {History} h
 */
function makeKinds(h) {
    const list = element('kinds', HTMLElement);
    const seen = new Uint8Array(h.kinds.length);
    for (let id = 0; id < h.count; id++) {
        seen[h.kind[id]] = 1;
    }
    h.kinds.forEach((name, kind) => {
        if (seen[kind] === 1) {
            const label = document.createElement('label');
            const box = document.createElement('input');
            box.type = 'checkbox';
            box.checked = true;
            box.value = String(kind);
            label.append(box, ` ${name}`);
            list.append(label);
        }
    });
    for (const entry of element('legend', HTMLElement).querySelectorAll('li')) {
        entry.hidden = entry.dataset.kinds?.split(',').every((name) => !seen[h.kinds.indexOf(name)]) ?? false;
    }
    element('killed', HTMLElement).hidden = !h.lines.some(({ killed }) => killed);
}

/** @returns {Choice} */
function readChoice() {
    const process = readProcesses(field('processes').value);
    const wall = field('wall').checked;
    const number = (/** @type {HTMLInputElement} */ from, /** @type {number} */ none) =>
        Number.isNaN(from.valueAsNumber) ? none : from.valueAsNumber;
    field('processes').setCustomValidity(process === undefined ? 'Numbers and ranges, such as 0-3, 7' : '');
    field('processes').reportValidity();
    element('unit', HTMLElement).textContent = wall ? 'seconds' : 'clock';
    const boxes = /** @type {NodeListOf<HTMLInputElement>} */ (document.querySelectorAll('#kinds input:not(:checked)'));
    return {
        wall,
        collapse: field('collapse').checked,
        kinds: new Set(Array.from(boxes, (box) => Number(box.value))),
        process: process ?? (() => true),
        from: number(field('from'), -Infinity),
        to: number(field('to'), Infinity),
    };
}

/**
 * @param {Diagram} diagram
 * @param {number | undefined} id
 */
function showEvent(diagram, id) {
    const { scene, cone } = diagram.frame;
    const { h } = scene;
    element('event', HTMLElement).hidden = id === undefined;
    if (id === undefined || cone === undefined) {
        element('said', HTMLElement).textContent = '';
        return;
    }
    element('said', HTMLElement).textContent =
        `${sentence(scene, id)}, clock ${h.clock[id]}, ${duration(h.time[id])}. ` +
        `${cone.before} events before it, ${cone.after} after it, ${cone.concurrent} concurrent.`;
    const link = (/** @type {number} */ other) => {
        const cell = document.createElement('td');
        if (other >= 0) {
            const button = document.createElement('button');
            button.textContent = nameOf(h, other);
            button.title = sentence(scene, other);
            button.addEventListener('click', () => diagram.visit(other));
            cell.append(button);
        }
        return cell;
    };
    const rows = scene.rows.map(({ line }) => {
        const { first, end } = h.lines[line];
        const row = document.createElement('tr');
        const name = document.createElement('th');
        name.scope = 'row';
        name.textContent = nameOfLine(h.lines[line]);
        const past = cone.past[line] - 1 - (cone.past[line] - 1 === id ? 1 : 0);
        const future = cone.future[line] + (cone.future[line] === id ? 1 : 0);
        row.append(name, link(past >= first ? past : -1), link(future < end ? future : -1));
        return row;
    });
    element('around', HTMLElement).replaceChildren(...rows);
}

/** @param {Diagram} diagram */
function listenToSearch(diagram) {
    let search = new AbortController();
    /** @type {number[]} */
    let found = [];
    let at = -1;
    const said = element('found', HTMLElement);
    const go = (/** @type {number} */ by) => {
        if (found.length > 0) {
            at = (at + by + found.length) % found.length;
            said.textContent = `${at + 1} of ${found.length}`;
            diagram.visit(found[at]);
        }
    };
    const begin = async () => {
        search.abort();
        search = new AbortController();
        const { signal } = search;
        found = [];
        at = -1;
        const all = await find(diagram.frame.scene, field('find').value, signal, (count) => {
            said.textContent = `${count} ...`;
        });
        if (!signal.aborted) {
            found = all;
            said.textContent = field('find').value.trim() === '' ? '' : `${found.length} found`;
            diagram.setFound(found);
        }
    };
    let ready = Promise.resolve();
    field('find').addEventListener('input', () => {
        ready = begin();
    });
    element('search', HTMLFormElement).addEventListener('submit', (event) => {
        event.preventDefault();
        const back = event.submitter?.id === 'back';
        void ready.then(() => go(back ? -1 : 1));
    });
}

/**
 * Moves to the newest failure in the clocks that were asked for, or else to a snapshot.
 * @param {Diagram} diagram
 * @returns {string} what is to be seen
 */
function showFirst(diagram) {
    const { h, choice } = diagram.frame.scene;
    if (h.failure === NOWHERE || h.clock[h.failure] < choice.from || h.clock[h.failure] > choice.to) {
        return showOpening(diagram);
    }
    diagram.center(h.failure);
    return `The newest failure: process ${h.lines[lineOf(h, h.failure)].process} ends at clock ${h.clock[h.failure]}.`;
}

async function main() {
    const h = await readHistory();
    document.title = `${h.title}: what happened`;
    element('title', HTMLElement).textContent = h.title;
    element('size', HTMLElement).textContent = `${h.count} events of ${h.processes} processes`;
    makeKinds(h);
    if (h.clockFrom >= 0) {
        field('from').valueAsNumber = h.clockFrom;
        field('to').valueAsNumber = h.clockTo;
    }
    const deadlock = readDeadlock();
    if (deadlock !== undefined) {
        field('processes').value = ranksOfInterest(deadlock, h.processes);
    }
    const tip = element('tip', HTMLElement);
    /** @type {Diagram} */
    const diagram = new Diagram(
        {
            element: element('diagram', HTMLCanvasElement),
            overview: element('overview', HTMLCanvasElement),
            partial: element('partial', HTMLElement),
        },
        layScene(h, readChoice()),
        (id) => showEvent(diagram, id),
        (id, x, y) => {
            tip.hidden = id === undefined;
            if (id !== undefined) {
                tip.textContent = sentence(diagram.frame.scene, id);
                tip.style.translate = `${x + 12}px ${y + 12}px`;
            }
        },
    );
    element('choice', HTMLFormElement).addEventListener('submit', (event) => event.preventDefault());
    element('choice', HTMLFormElement).addEventListener('change', (event) => {
        if (event.target === field('wall') || event.target === field('logical')) {
            field('from').value = '';
            field('to').value = '';
        }
        diagram.setScene(layScene(h, readChoice()));
        showEvent(diagram, diagram.frame.cone?.event);
    });
    listenToSearch(diagram);
    if (deadlock === undefined) {
        element('said', HTMLElement).textContent = `${showFirst(diagram)} Home shows all events.`;
    } else {
        showDeadlock(deadlock, diagram);
        element('said', HTMLElement).textContent =
            'The last event of each rank in the cycle is marked. Click a rank to see its past. Home shows all events.';
    }
    requestAnimationFrame(() => requestAnimationFrame(() => performance.mark('drawn')));
}

main().catch((error) => {
    element('said', HTMLElement).textContent = `This trace cannot be shown: ${error.message}`;
    throw error;
});
