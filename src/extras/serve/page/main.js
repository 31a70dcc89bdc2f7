// The page shows resources. It knows none of them: each answer names the module that shows it.
import { ask, hasToken, Problem, setToken, takeTokenFromAddress } from './ask.js';
import { make } from './make.js';
import { patch } from './patch.js';
import { markTab, showTabs } from './tabs.js';

/**
 * What a viewer gets beside the value. It returns what is to be seen.
 *
 * @typedef {object} Tools
 * @property {string} path of the resource, below v1/
 * @property {string} query the parameters that `select` has set
 * @property {(path: string, label: string) => HTMLElement} embed another resource, kept up to date
 * @property {(path: string, how?: object) => Promise<import('./ask.js').Answer | undefined>} act
 *     ask for a change, say what came of it, and look again
 * @property {(path: string, method: string, pending: string, done: string) => Promise<void>}
 *     operate start an operation, and report its progress and its outcome
 * @property {(query: string) => void} select show the same resource with other parameters
 * @property {(path: string) => void} go
 * @property {() => void} redraw since the viewer has something else to show of the same value
 * @property {(text: string, problem?: boolean) => void} say
 */

/** @typedef {(value: any, tools: Tools) => import('./make.js').Child[]} Viewer */

const LOOK = 1000; // milliseconds between two looks, or
const SHARE = 10; // so many times what one takes: neither the server nor the browser is kept busy

/** @param {string} id */
const element = (id) => /** @type {HTMLElement} */ (document.getElementById(id));
const place = element('place');
const enter = /** @type {HTMLFormElement} */ (element('enter'));

/** @param {string} text @param {boolean} [problem] */
function say(text, problem = false) {
    const said = element('said');
    said.textContent = text;
    said.className = problem ? 'problem' : '';
}

/** @param {unknown} error */
const wordsOf = (error) => (error instanceof Error ? error.message : String(error));

/** @param {number} milliseconds */
const pause = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));

/** @param {Problem} problem */
function askForToken(problem) {
    const reason = problem.message.includes('Authorization')
        ? 'The server does not accept this token. The address that it prints is valid only until it ends.'
        : `Not signed in: ${problem.message}.`;
    element('refused').textContent = hasToken() ? reason : '';
    enter.hidden = false;
}

/** A resource on the page: asked for again and again while it is seen. */
class Panel {
    /** @type {string | null} */
    #tag = null;
    #over = false;
    #took = 0;
    #asked = 0; // looks that have begun
    #newest = 0; // the latest of them that has its answer
    /** @type {Panel[]} */
    #inner = [];
    /** @type {Viewer | undefined} */
    #show;
    /** @type {any} */
    #value;
    #query = '';
    #problem = ''; // why the value is an old one

    /** @param {HTMLElement} where @param {string} path */
    constructor(where, path) {
        this.where = where;
        this.path = path;
        void this.#live();
    }

    end() {
        this.#over = true;
        this.#inner.forEach((panel) => panel.end());
    }

    /** One slow look says nothing about the next: the machine may have been busy, or asleep. */
    async #live() {
        for (let tookBefore = 0; !this.#over;) {
            this.#took = 0;
            if (!document.hidden) {
                await this.look();
            }
            const took = this.#took;
            await pause(Math.max(LOOK, SHARE * Math.min(took, tookBefore)));
            tookBefore = took;
        }
    }

    async look() {
        const begun = performance.now();
        let answered = false;
        const query = this.#query;
        const turn = ++this.#asked;
        try {
            const answer = await ask(this.path + query, { tag: this.#tag });
            if (turn < this.#newest) {
                return; // a later look has overtaken it
            }
            this.#newest = turn;
            answered = true;
            this.#problem = '';
            this.#took = performance.now() - begun;
            if (answer.value === undefined || this.#over || query !== this.#query) {
                return;
            }
            this.#tag = answer.tag;
            this.#value = answer.value;
            this.#show ??= (await import(answer.viewer ?? './plain.js')).show;
            const drawn = performance.now();
            this.draw();
            this.#took = Math.max(this.#took, performance.now() - drawn);
        } catch (error) {
            this.#tag = null;
            if (error instanceof Problem && error.status === 401) {
                if (!this.#over) {
                    askForToken(error);
                }
                this.#put([]);
            } else if (error instanceof Problem && error.status === 404) {
                this.#took = LOOK; // it may come, but hardly soon
                const label = this.where.getAttribute('aria-label');
                this.#put([label && make('h3', {}, label), make('p', { class: 'problem' }, error.message)]);
            } else if (!answered && this.#show) {
                this.#problem = wordsOf(error);
                this.draw(); // somebody may be typing
            } else {
                this.#put([make('p', { class: 'problem' }, wordsOf(error))]);
            }
        }
    }

    /** @param {import('./make.js').Child[]} children */
    #put(children) {
        if (!this.#over) {
            patch(this.where, make('div', {}, ...children));
        }
        const gone = this.#inner.filter((panel) => !panel.where.isConnected);
        gone.forEach((panel) => panel.end());
        this.#inner = this.#inner.filter((panel) => !gone.includes(panel));
    }

    /** @type {Tools['operate']} */
    async #operate(path, method, pending, done) {
        try {
            const { operation = path } = await ask(path, { method, repeatable: true });
            say(pending);
            while (!this.#over) {
                const { value } = await ask(operation);
                await this.look();
                if (value.status !== 'InProgress') {
                    say(value.error?.detail ?? done, value.status === 'Failed');
                    return;
                }
                await pause(LOOK / 2);
            }
        } catch (error) {
            say(wordsOf(error), true);
        }
    }

    draw() {
        /** @type {Tools} */
        const tools = {
            path: this.path,
            query: this.#query,
            embed: (path, label) => {
                const where = make('section', { 'aria-label': label, 'data-live': 'yes', 'data-key': path });
                if (!this.#inner.some((panel) => panel.path === path)) {
                    this.#inner.push(new Panel(where, path));
                }
                return where; // that of before stays in its place
            },
            act: async (path, how = {}) => {
                try {
                    const answer = await ask(path, how);
                    say('Done');
                    this.#tag = null;
                    await this.look();
                    return answer;
                } catch (error) {
                    say(wordsOf(error), true);
                    return undefined;
                }
            },
            operate: (path, method, pending, done) => this.#operate(path, method, pending, done),
            select: (query) => {
                this.#query = query;
                this.#tag = null;
                void this.look();
            },
            go: (path) => {
                location.hash = path;
            },
            redraw: () => this.draw(),
            say,
        };
        this.#put([
            this.#problem !== '' && make('p', { class: 'problem', 'data-key': 'problem' }, this.#problem),
            ...(this.#show?.(this.#value, tools) ?? []),
        ]);
    }
}

/** @type {Panel | undefined} */
let panel;

async function open() {
    takeTokenFromAddress();
    enter.hidden = true;
    panel?.end();
    say('');
    place.replaceChildren();
    const home = await showTabs();
    const path = location.hash.slice(1) || home;
    panel?.end(); // of another call that has waited too
    document.title = `${path.split('?')[0]} · Cairn`;
    markTab(path);
    panel = new Panel(place, path);
}

enter.addEventListener('submit', (event) => {
    event.preventDefault();
    setToken(/** @type {HTMLInputElement} */ (element('token')).value);
    void open();
    place.focus();
});
addEventListener('hashchange', () => {
    void open();
    place.focus();
});
void open();
