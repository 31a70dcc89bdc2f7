// Requests to the server, with the token of this tab.

const ROOT = new URL('v1/', document.baseURI);

const SIGN_IN = '#token=';

let token = sessionStorage.getItem('token') ?? '';

export const hasToken = () => token !== '';

/** @param {string} text */
export function setToken(text) {
    token = text.trim().replace(/[^ -~]/g, '?'); // fetch refuses other characters in a header
    sessionStorage.setItem('token', token);
}

/** Signs in with the address that `cairn serve` has printed, and takes its token out of sight. */
export function takeTokenFromAddress() {
    if (location.hash.startsWith(SIGN_IN)) {
        setToken(location.hash.slice(SIGN_IN.length));
        history.replaceState(null, '', location.pathname);
    }
}

/** What the server said no to, in its words. */
export class Problem extends Error {
    /** @param {number} status @param {string} detail */
    constructor(status, detail) {
        super(detail);
        this.status = status;
    }
}

/**
 * What was sent and has no answer yet: sent again, it is still the same request, and done once.
 *
 * @type {Map<string, string>}
 */
const open = new Map();

/** @param {string} request */
function keyOf(request) {
    const key = open.get(request) ?? crypto.getRandomValues(new BigUint64Array(2)).join('-');
    open.set(request, key);
    return key;
}

/**
 * @typedef {object} Answer
 * @property {any} value JSON, or a text; undefined: nothing has changed
 * @property {string | null} tag
 * @property {string | null} viewer the module that shows it
 * @property {string} [operation] the address of the operation, if the request was only accepted
 */

/**
 * @typedef {object} Request
 * @property {string} [method]
 * @property {any} [body]
 * @property {string | null} [tag]
 * @property {string} [accept]
 * @property {boolean} [repeatable] a POST that needs no Idempotency-Key, and so no running job
 */

/**
 * @param {string} path below v1/
 * @param {Request} [how]
 * @returns {Promise<Answer>}
 */
export async function ask(path, { method = 'GET', body, tag, accept, repeatable } = {}) {
    /** @type {Record<string, string>} */
    const all = {};
    if (token) {
        all.Authorization = `Bearer ${token}`;
    }
    if (tag) {
        all['If-None-Match'] = tag;
    }
    if (accept) {
        all.Accept = accept;
    }
    if (body !== undefined && typeof body !== 'string') {
        all['Content-Type'] = 'application/json';
        body = JSON.stringify(body);
    }
    const url = new URL(path, ROOT);
    const request = `${path} ${body}`;
    if (method === 'POST' && !repeatable) {
        all['Idempotency-Key'] = keyOf(request);
    }
    let answer = await fetch(url, { method, body, headers: all, cache: 'no-store' });
    if (method === 'POST' && answer.status === 503 && /no-job/.test(await answer.clone().text())) {
        delete all['Idempotency-Key']; // nobody is there to remember it
        answer = await fetch(url, { method, body, headers: all, cache: 'no-store' });
    }
    if (answer.status !== 503) {
        open.delete(request);
    }
    if (answer.status === 304) {
        return { value: undefined, tag: tag ?? null, viewer: null };
    }
    const json = /json/.test(answer.headers.get('Content-Type') ?? '');
    const value = json ? await answer.json() : await answer.text();
    if (!answer.ok) {
        throw new Problem(answer.status, json ? value.detail : answer.statusText);
    }
    const viewer = /<([^>]*)>; rel="viewer"/.exec(answer.headers.get('Link') ?? '');
    const operation = answer.status === 202 ? new URL(answer.headers.get('Location') ?? '', url).href : undefined;
    return { value, tag: answer.headers.get('ETag'), viewer: viewer && new URL(viewer[1], url).href, operation };
}
