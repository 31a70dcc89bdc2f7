// Data sets, and questions to them.
import { parse, showAnswer } from './answer.js';
import { ask } from './ask.js';
import { form } from './form.js';
import { make, size } from './make.js';
import { table } from './table.js';

/** @type {{name: string, columns: {name: string, holds: string}[]}} */
let chosen = { name: '', columns: [] };
/** @type {import('./answer.js').Answer | string | undefined} */
let answer; // or why there is none
let asked = 0; // times: an earlier answer may come after a later one

/** @param {Record<string, string>} fields @param {import('./main.js').Tools} tools */
async function send(fields, tools) {
    const given = Object.entries(fields).filter(([, value]) => value);
    const number = ++asked;
    /** @type {typeof answer} */
    let got;
    tools.say('Asking…');
    try {
        const path = `data/${encodeURIComponent(chosen.name)}/rows?${new URLSearchParams(given)}`;
        got = parse((await ask(path, { accept: 'text/csv' })).value);
    } catch (error) {
        got = error instanceof Error ? error.message : String(error);
    }
    if (number === asked) {
        answer = got;
        tools.say(typeof got === 'string' ? '' : 'Query finished');
        tools.redraw();
    }
}

/** @param {string} name @param {import('./main.js').Tools} tools */
async function choose(name, tools) {
    chosen = { name, columns: [] };
    answer = undefined;
    asked++; // what is still asked is about another one
    try {
        const { value } = await ask(`data/${encodeURIComponent(name)}`);
        if (chosen.name === name) {
            chosen = value;
        }
    } catch (error) {
        tools.say(error instanceof Error ? error.message : String(error), true);
    }
    tools.redraw();
}

/** @type {import('./main.js').Viewer} */
export function show(value, tools) {
    /** @type {any[]} */
    const sets = value.data;
    if (sets.length > 0 && !sets.some((one) => one.name === chosen.name)) {
        void choose(sets[0].name, tools);
    }
    const names = chosen.columns.map((column) => column.name);
    return [
        make('h2', {}, 'Data sets'),
        sets.length === 0
            ? make('p', { class: 'faint' }, 'None. Add some with `cairn serve --data DIRECTORY`.')
            : table('Choose one to query', ['Name', 'Size#', 'Files#~'], {
                  items: sets.map((one) => ({ ...one, chosen: one.name === chosen.name })),
                  key: (one) => one.name,
                  cells: (one) => [
                      make(
                          'button',
                          { class: 'link', 'aria-pressed': String(one.chosen), click: () => choose(one.name, tools) },
                          one.name,
                      ),
                      size(one.bytes),
                      one.files,
                  ],
              }),
        ...(chosen.name
            ? [
                  make('h3', {}, `Query ${chosen.name}`),
                  make(
                      'p',
                      { class: 'faint' },
                      'Columns: ',
                      ...chosen.columns.flatMap(({ name, holds }, i) => [
                          i > 0 && ', ',
                          make('code', {}, name),
                          ` (${holds})`,
                      ]),
                  ),
                  make('datalist', { id: 'columns' }, ...names.map((name) => make('option', { value: name }))),
                  form(
                      'Run query',
                      {
                          where: { label: 'Where', size: 24, hint: 'delay > 60' },
                          'group-by': { label: 'Group by', list: 'columns', hint: names[names.length - 1] },
                          agg: { label: 'Aggregates', value: 'count', hint: 'count,max(delay)' },
                          'order-by': { label: 'Order by', hint: 'count desc' },
                          limit: { label: 'Rows', value: '100', whole: [1, 1000000] },
                      },
                      (fields) => send(fields, tools),
                  ),
                  make('div', { id: 'answer', role: 'region', 'aria-label': 'answer' }, ...showAnswer(answer, tools)),
              ]
            : []),
    ];
}
