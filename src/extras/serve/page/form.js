// Forms, whose fields are asked for by name.
import { make } from './make.js';

const QUOTED = `(?:"[^"]*"|'[^']*'|[^"'])*`;

/**
 * @typedef {object} Field
 * @property {string} label
 * @property {string} [value]
 * @property {number} [size]
 * @property {string} [hint] an example
 * @property {boolean} [needed]
 * @property {boolean} [choice] it is "on", or nothing
 * @property {[number, number]} [whole] a whole number, from the first to the second
 * @property {boolean} [seconds] a number of them, or nothing
 * @property {boolean} [words] as a shell has them, with quotes
 * @property {string[]} [among] one of these
 * @property {string} [list] id of a datalist with proposals
 */

/** @param {HTMLInputElement | HTMLSelectElement} input */
const valueOf = (input) =>
    input instanceof HTMLInputElement && input.type === 'checkbox' && !input.checked ? '' : input.value;

/** What the browser asks of a value before it is sent. @param {Field} field */
function rulesOf({ whole, seconds, words: quoted }) {
    if (whole) {
        return { type: 'number', min: whole[0], max: whole[1], step: 1, required: true };
    }
    if (seconds) {
        return { type: 'number', min: 0, step: 'any' };
    }
    return quoted ? { pattern: QUOTED, title: 'Close every quote.' } : {};
}

/** @param {string} name @param {Field} field */
function inputOf(name, field) {
    if (field.among) {
        const options = field.among.map((one) => make('option', { selected: one === field.value }, one));
        return make('select', { name }, ...options);
    }
    return field.choice
        ? make('input', { name, type: 'checkbox', checked: field.value === 'on' })
        : make('input', {
              name,
              value: field.value ?? '',
              size: field.size ?? 16,
              required: field.needed,
              placeholder: field.hint,
              list: field.list,
              autocomplete: 'off',
              spellcheck: 'false',
              ...rulesOf(field),
          });
}

/**
 * @param {string} label of the button
 * @param {Record<string, Field>} fields
 * @param {(values: Record<string, string>) => Promise<unknown> | unknown} send
 */
export function form(label, fields, send) {
    return make(
        'form',
        {
            submit: async (/** @type {Event} */ event) => {
                event.preventDefault();
                const sent = /** @type {HTMLFormElement} */ (event.currentTarget);
                const inputs = Object.keys(fields).map((name) => [
                    name,
                    valueOf(/** @type {HTMLInputElement} */ (sent.elements.namedItem(name))),
                ]);
                await send(Object.fromEntries(inputs));
            },
        },
        ...Object.entries(fields).map(([name, field]) =>
            make('label', { class: field.choice ? 'choice' : null }, `${field.label} `, inputOf(name, field)),
        ),
        make('button', {}, label),
    );
}

/** A form that is seen when it is wanted. @param {string} title @param {HTMLElement[]} inside */
export const fold = (title, ...inside) => make('details', {}, make('summary', {}, title), ...inside);

/** Words as a shell has them, with quotes. @param {string} text */
export const words = (text) =>
    [...text.matchAll(/(?:"[^"]*"|'[^']*'|[^\s"'])+/g)].map(([word]) => word.replace(/"([^"]*)"|'([^']*)'/g, '$1$2'));
