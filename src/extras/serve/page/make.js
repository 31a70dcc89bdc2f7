// Elements of the page. Texts are always texts: nothing that a job has stored becomes markup.

/** @typedef {Node | string | number | null | undefined | false} Child */

const SVG = 'http://www.w3.org/2000/svg';

/**
 * @param {Element} element
 * @param {Record<string, any>} attributes functions are for events that patch.js knows
 * @param {Child[]} children
 */
function fill(element, attributes, children) {
    for (const [name, value] of Object.entries(attributes)) {
        if (typeof value === 'function') {
            /** @type {any} */ (element)[`on${name}`] = value;
        } else if (value !== false && value !== null && value !== undefined) {
            element.setAttribute(name, value === true ? '' : String(value));
        }
    }
    element.append(
        ...children
            .filter((child) => child !== null && child !== undefined && child !== false)
            .map((child) => (child instanceof Node ? child : String(child))),
    );
}

/**
 * @template {keyof HTMLElementTagNameMap} T
 * @param {T} tag
 * @param {Record<string, any>} [attributes]
 * @param {Child[]} children
 * @returns {HTMLElementTagNameMap[T]}
 */
export function make(tag, attributes = {}, ...children) {
    const element = document.createElement(tag);
    fill(element, attributes, children);
    return element;
}

/** @param {string} tag @param {Record<string, any>} attributes @param {Child[]} children */
export function makeSvg(tag, attributes, ...children) {
    const element = document.createElementNS(SVG, tag);
    fill(element, attributes, children);
    return element;
}

/** @param {string} state */
export const badge = (state) => make('span', { class: `badge ${state}` }, state);

/**
 * A job that runs shows its phase. A script is red once a step has failed, even if it goes on.
 *
 * @param {{state: string, phase?: string, failed_steps?: number}} job
 */
export function jobBadge({ state, phase, failed_steps: failed }) {
    const name = phase === 'computing' ? 'running' : (phase ?? state);
    return failed
        ? make('span', { class: 'badge failed' }, `${name}, ${failed} failed step${failed === 1 ? '' : 's'}`)
        : badge(name);
}

/** @param {number} percent @param {string} name */
export const progressBar = (percent, name) =>
    make(
        'span',
        { class: 'progress' },
        make('progress', { max: 100, value: percent, 'aria-label': name }),
        ` ${percent} %`,
    );

/** In its two largest units, such as "3 d 4 h". @param {number} seconds */
export function duration(seconds) {
    const whole = Math.round(seconds);
    if (whole < 60) {
        return `${seconds < 10 ? seconds.toFixed(1) : whole} s`;
    }
    const counts = [whole / 86400, (whole / 3600) % 24, (whole / 60) % 60, whole % 60].map(Math.floor);
    const first = counts.findIndex((count) => count > 0);
    return ['d', 'h', 'min', 's']
        .flatMap((unit, i) => (i <= first + 1 && counts[i] ? [counts[i], unit] : []))
        .join(' ');
}

/** @param {string | number} bytes */
export function size(bytes) {
    let left = Number(bytes);
    let unit = 0;
    for (; left >= 1024 && unit < 5; unit++) {
        left /= 1024;
    }
    return `${unit === 0 ? left : left.toFixed(1)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'][unit]}`;
}

const format = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'medium' });

/** @param {Date} date */
export const time = (date) => make('time', { datetime: date.toISOString() }, format.format(date));

/**
 * A button for what cannot be undone: it asks once more. A double click, or a key that is held, is
 * no answer to that.
 *
 * @param {string} label
 * @param {string} what of several things, for who does not see where the button is
 * @param {() => void} act
 * @param {boolean} [disabled]
 */
export function danger(label, what, act, disabled = false) {
    const name = `${label} ${what}`;
    const forget = (/** @type {Event} */ event) => {
        const button = /** @type {HTMLButtonElement} */ (event.currentTarget);
        delete button.dataset.asked;
        button.textContent = label;
        button.setAttribute('aria-label', name);
    };
    return make(
        'button',
        {
            class: 'danger',
            disabled,
            'aria-label': name,
            keydown: (/** @type {KeyboardEvent} */ event) => !event.repeat, // false cancels it
            click: (/** @type {MouseEvent} */ event) => {
                const button = /** @type {HTMLButtonElement} */ (event.currentTarget);
                if (event.detail > 1) {
                    return;
                }
                if (button.dataset.asked) {
                    forget(event); // a click does not give the focus in every browser
                    button.blur();
                    act();
                } else {
                    button.dataset.asked = 'yes';
                    button.textContent = 'Sure?';
                    button.setAttribute('aria-label', `Sure? ${name}`);
                }
            },
            blur: forget,
        },
        label,
    );
}
