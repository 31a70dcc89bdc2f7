// What RFC 9110 and RFC 9112 ask of a server, and what clients rarely send.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { ask, ONE, raw } from './serve_ask.mjs';
import { exchange, request } from './serve_ways.mjs';

const CLOSE = 'Connection: close\r\n';
const HEAD_MAX = 16384;

/** @param {string} line @param {import('./serve_ways.mjs').More} [more] */
const status = (line, more) => raw(request(line, more));

/** A target in absolute form names the host in place of `Host`. */
export async function targets() {
    assert.equal(await status('GET http://localhost:1/v1/keys?prefix=a', { host: 'other.example' }), '200');
    assert.equal(await status('GET HTTP://LOCALHOST'), '200');
    assert.equal(await status('GET http://other.example/v1/health'), '400');
    assert.equal(await status('GET http://localhost:1@other.example/v1/health'), '400');
    assert.equal(await status('OPTIONS *'), '204');
}

export async function fields() {
    const { headers } = await ask('PUT', '/keys/fields', { body: 'x' });
    const get = (/** @type {string} */ lines) => status('GET /v1/keys/fields', { headers: lines });
    assert.equal(await get(`If-None-Match: "other"\r\nIf-None-Match: ${headers.etag}\r\n`), '304');
    assert.equal(await get('Cairn-Read: strong \t\r\n'), '200');
    assert.equal(await get('X: a\rb\r\n'), '400');
    const chunked = request('PUT /v1/keys/fields', { headers: 'Transfer-Encoding: chunked\r\n' });
    assert.equal(await raw(`${chunked.replace('HTTP/1.1', 'HTTP/1.0')}0\r\n\r\n`), '400');
}

/** Preconditions hold back every read, whether or not its response has an ETag. */
export async function conditional() {
    await ask('PUT', '/keys/tagged', { body: 'value' });
    const tagged = ['/keys/tagged', '/keys', '/locks', '/jobs/current', '/data/flights'];
    for (const path of [...tagged, '/health', '/events']) {
        for (const method of ['GET', 'HEAD']) {
            assert.equal(await status(`${method} /v1${path}`, { headers: 'If-Match: "other"\r\n' }), '412', path);
            assert.equal(await status(`${method} /v1${path}`, { headers: 'If-Match: *\r\n' }), '200', path);
        }
    }
    for (const path of tagged) {
        const { headers, text } = await ask('GET', path);
        const get = (/** @type {string} */ line) => status(`GET /v1${path}`, { headers: `${line}\r\n` });
        assert.equal(await get(`If-Match: "other", ${headers.etag}`), '200', path);
        assert.equal(await get(`If-Match: W/${headers.etag}`), '412', path);
        assert.equal(await get(`If-Match: "other"\r\nIf-None-Match: ${headers.etag}`), '412', path);
        const known = `If-None-Match: W/${headers.etag}\r\n${CLOSE}`;
        const [head, body] = (await exchange(request(`GET /v1${path}`, { headers: known }))).split('\r\n\r\n');
        const length = /^Content-Length: (\d+)/m.exec(head)?.[1];
        assert.match(head, /^HTTP\/1.1 304 /, path);
        assert.ok(body === '' && (length === undefined || Number(length) === Buffer.byteLength(text)), head + body);
    }
    assert.equal(await status('GET /v1/keys/none', { headers: 'If-Match: "other"\r\n' }), '404');
    const { etag } = (await ask('GET', '/keys/tagged')).headers;
    const put = (/** @type {string} */ tags) => ask('PUT', '/keys/tagged', { body: '', headers: { 'If-Match': tags } });
    assert.equal((await put(`"other", W/${etag}`)).status, 412);
    assert.equal((await put(`"other", ${etag}`)).status, 200);
    assert.equal((await put('unquoted')).status, 400);
}

export async function encoded() {
    const put = (/** @type {string} */ coding) =>
        ask('PUT', '/keys/encoded', { body: 'x', headers: { 'Content-Encoding': coding } });
    const refused = await put('gzip');
    assert.deepEqual([refused.status, refused.headers['accept-encoding']], [415, 'identity']);
    assert.equal((await put('identity')).status, 201);
    const headers = { 'Content-Encoding': 'br' };
    assert.equal((await ask('POST', '/transactions', { body: {}, headers })).status, 415);
}

/** A chunked body is refused as soon as it is too large, however much of it follows. */
export async function oversized() {
    const head = request('PUT /v1/keys/oversized', { headers: 'Transfer-Encoding: chunked\r\n' });
    for (const bytes of [40000, 3000000]) {
        assert.equal(await raw(`${head}${bytes.toString(16)}\r\n${'x'.repeat(bytes)}\r\n`), '413', `${bytes}`);
    }
    assert.equal((await ask('GET', '/keys/oversized')).status, 404);
}

/** Every head gets a response: around the limit, and around the memory of a connection. */
export async function heads() {
    const get = (/** @type {string} */ lines) => request('GET /v1/health', { headers: `${CLOSE}${lines}` });
    for (const name of ['X: ', 'Cookie: a=']) {
        const padded = (/** @type {number} */ bytes) =>
            get(`${name}${'x'.repeat(bytes - get(`${name}\r\n`).length)}\r\n`);
        for (const border of name === 'X: ' ? [HEAD_MAX, 2 * HEAD_MAX, 4 * HEAD_MAX] : [HEAD_MAX]) {
            for (let bytes = border - 1024; bytes <= border + 64; bytes += 64) {
                assert.equal(await raw(padded(bytes)), bytes <= HEAD_MAX ? '200' : '431', `${name}${bytes}`);
            }
        }
    }
    for (let count = 50; count < 1500; count += 50) {
        assert.equal(await raw(get('a: b\r\n'.repeat(count))), count < 256 ? '200' : '431', `${count} fields`);
    }
    assert.equal(await raw(get(`Cookie: ${'a=b; '.repeat(300)}\r\n`)), '431');
    assert.equal(await status(`GET /v1/keys/${'x'.repeat(HEAD_MAX)}`), '414');
}

/** The text of an event stream, up to a match. @param {string} headers @param {RegExp} until */
async function listen(headers, until) {
    const url = new URL(ONE);
    const socket = connect(Number(url.port), url.hostname);
    let text = '';
    socket.write(request('GET /v1/events?prefix=streamed', { headers }));
    while (!until.test(text)) {
        text += await once(socket, 'data');
    }
    socket.destroy();
    return text;
}

/** A client that is cut off before the first event misses nothing, and HEAD has no body. */
export async function streamed() {
    const id = /^id: (\d+)$/m.exec(await listen('', /follow\n.*\n/))?.[1];
    assert.ok(id !== undefined, 'the stream begins without an id');
    await ask('PUT', '/keys/streamed', { body: 'meanwhile' });
    assert.match(await listen(`Last-Event-ID: ${id}\r\n`, /data: .*\n/), /meanwhile/);
    assert.match(await listen(`Last-Event-ID: ${id}.1\r\n`, /follow\n.*\n/), new RegExp(`follow\nid: ${id}.1\n`));
    const [head, body] = (await exchange(request('HEAD /v1/events'))).split(/(?<=\r\n\r\n)/);
    assert.match(head, /^HTTP\/1.1 200 .*text\/event-stream/s);
    assert.doesNotMatch(head, /Content-Length/);
    assert.equal(body, undefined);
}
