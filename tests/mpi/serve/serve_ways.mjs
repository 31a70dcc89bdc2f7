// The response to a request does not depend on how the client ends the connection, on what it sends
// before and after the request, or on the number of parts in which the request arrives.
import assert from 'node:assert/strict';
import { connect } from 'node:net';
import { ask, ONE, tokens } from './serve_ask.mjs';

const CLOSE = 'Connection: close\r\n';

/** @typedef {{body?: string, headers?: string, right?: string, host?: string}} More */

/** @param {string} line @param {More} [more] */
export function request(line, { body, headers = '', right = 'run', host = 'localhost' } = {}) {
    const length = body === undefined ? '' : `Content-Length: ${body.length}\r\n`;
    const token = right ? `Authorization: Bearer ${tokens[right] ?? right}\r\n` : '';
    return `${line} HTTP/1.1\r\nHost: ${host}\r\n${token}${length}${headers}\r\n${body ?? ''}`;
}

/**
 * Send parts one after the other, with a request by another connection in between. Returns what
 * came until the server closed, since it was asked to, or since nothing more is sent.
 *
 * @param {string[]} parts
 * @returns {Promise<string>}
 */
export async function exchange(...parts) {
    const url = new URL(ONE);
    const socket = connect({ port: Number(url.port), host: url.hostname, allowHalfOpen: true });
    let text = '';
    socket.setEncoding('latin1');
    socket.on('data', (part) => (text += part));
    const closed = new Promise((resolve, reject) => socket.on('end', resolve).on('error', reject));
    for (const part of parts) {
        await new Promise((resolve) => socket.write(part, resolve));
        if (parts.length > 1) {
            await ask('GET', '/health');
        }
    }
    if (!parts.join('').includes(CLOSE)) {
        socket.end();
    }
    await closed;
    socket.destroy();
    return text;
}

/** What differs between two equal requests: times, ids, revisions. @param {string} text */
const same = (text) =>
    text
        .replace(/^Date: .*\r\n/m, '')
        .replace('Connection: close\r\n', '')
        .replace(/^Age: \d+/m, 'Age')
        .replace(/"instance":"[^"]*"/, '')
        .replace(/(ETag: "|Cairn-Token: |"(?:revision|modified|created)":")[\da-f-]+/g, '$1');

/** @type {[string, More?][]} */
const requests = [
    ['GET /v1/keys/ways'],
    ['HEAD /v1/keys/ways'],
    ['GET /v1/keys/ways', { headers: 'Accept: application/json\r\n' }],
    ['GET /v1/keys/ways', { headers: 'Cairn-Read: soon\r\n' }],
    ['GET /v1/keys/wa%79s', { right: 'read' }],
    ['GET /v1/keys?prefix=ways&limit=1'],
    ['GET /v1/keys/none'],
    ['GET /v1/keys/ways', { headers: 'If-None-Match: *\r\n' }],
    ['PUT /v1/keys/ways', { body: 'one' }],
    ['PUT /v1/keys/ways', { body: '' }],
    ['PUT /v1/keys/ways', { body: 'x', headers: 'If-None-Match: *\r\n' }],
    ['PUT /v1/keys/ways', { body: 'x', right: 'read' }],
    ['PUT /v1/keys/cairn/run', { body: 'x' }],
    ['PUT /v1/sessions/1', { body: '' }],
    ['DELETE /v1/keys/none'],
    ['DELETE /v1/health'],
    ['GET /v1/health'],
    ['GET /v1/health', { host: 'evil.example' }],
    ['GET /v1/health', { host: 'localhost:1' }],
    ['GET /v1/locks'],
    ['GET /v1/jobs/current/keys/ways'],
    ['GET /v1/keys/ways', { right: '' }],
    ['GET /v1/keys/ways', { right: 'a-token-of-nobody' }],
    ['GET /v1/keys/%zz'],
    ['GET /v1/nothing'],
    ['GET /'],
    ['GET /ui/main.js'],
];

/** The server closes after responding, whether the client requests that or closes its side. */
export async function ways() {
    assert.ok((await ask('PUT', '/keys/ways', { body: 'one' })).status < 300);
    for (const [line, more = {}] of requests) {
        const halfClosed = await exchange(request(line, more));
        const closed = await exchange(request(line, { ...more, headers: (more.headers ?? '') + CLOSE }));
        assert.match(halfClosed, /^HTTP\/1.1 \d+ /, line);
        assert.equal(same(halfClosed), same(closed), line);
    }
}

/** Pipelined requests get their responses in order. */
export async function mixed() {
    const put = (/** @type {string} */ value) => request('PUT /v1/keys/turn', { body: value });
    const get = request('GET /v1/keys/turn');
    const chunked = request('PUT /v1/keys/turn', { headers: 'Transfer-Encoding: chunked\r\n' });
    let all = put('first') + get + put('second') + get + `${chunked}5\r\nthird\r\n0\r\n\r\n` + get + put('4th');
    all += request('GET /v1/keys/turn', { headers: CLOSE });
    const values = (/** @type {string} */ text) => text.match(/first|second|third|4th/g);
    assert.deepEqual(values(await exchange(all)), ['first', 'second', 'third', '4th']);
    // In parts: within the head, and within the body.
    const cuts = [5, 60, put('first').length - 2, all.length - 3];
    const parts = [0, ...cuts].map((cut, i) => all.slice(cut, cuts[i]));
    assert.deepEqual(values(await exchange(...parts)), ['first', 'second', 'third', '4th']);
    // More than one client may have at once.
    const many = await exchange(get.repeat(300));
    assert.equal(many.match(/HTTP\/1.1 200 OK/g)?.length, 300);
    assert.equal(many.match(/4th/g)?.length, 300);
}
