// Requests of serve.sh: `serve.mjs running` while there is a job, `serve.mjs ended` afterwards. And
// of serve_proxy.sh: `serve.mjs behind`, with a proxy in front of two servers.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { dirname } from 'node:path';
import { ONE, OTHER, TOKENS, ask, raw, tokens } from './serve_ask.mjs';
import { continued, deployments, listed } from './serve_deploy.mjs';
import { died, hasty, refused } from './serve_jobs.mjs';
import { rankPid } from './serve_ranks.mjs';
import { data, queries, sealed } from './serve_data.mjs';
import { idle, limits, shutdown } from './serve_limits.mjs';
import { described, generatedClient } from './serve_openapi.mjs';
import { conditional, encoded, fields, heads, oversized, streamed, targets } from './serve_protocol.mjs';
import { cached, killed, unread } from './serve_proxy.mjs';
import { busy, events, locks, repeated, spared, stores, together, whole } from './serve_stores.mjs';
import { tables } from './serve_tables.mjs';
import { mixed, ways } from './serve_ways.mjs';

/** @typedef {import('./serve_ask.mjs').Answer} Answer */

/** No path answers a method that the description does not have, and each problem is one. */
async function paths() {
    const { json: api } = await ask('GET', '/openapi.json', { right: '' });
    assert.equal(api.openapi, '3.1.0');
    const methods = ['GET', 'HEAD', 'POST', 'PUT', 'DELETE', 'PATCH'];
    let asked = 0;
    for (const [path, item] of Object.entries(api.paths)) {
        const here = path.replace('{key}', 'none').replace(/\{\w+\}/g, '999999999');
        const allowed = Object.keys(item).map((method) => method.toUpperCase());
        if (allowed.includes('GET')) {
            allowed.push('HEAD');
        }
        const options = await ask('OPTIONS', here, { right: '' });
        assert.equal(options.status, 204, path);
        assert.deepEqual((options.headers.allow ?? '').split(', ').sort(), [...allowed, 'OPTIONS'].sort(), path);
        for (const method of methods) {
            const operation = item[method === 'HEAD' ? 'get' : method.toLowerCase()];
            const open = operation?.security?.length === 0;
            const nobody = await ask(method, here, { right: '' });
            assert.equal(
                nobody.status,
                !allowed.includes(method) ? 405 : open ? nobody.status : 401,
                `${method} ${path}`,
            );
            if (!operation || path === '/events' || (path === '/jobs/{job}' && method === 'DELETE')) {
                continue;
            }
            const { status, headers, json } = await ask(method, here, { headers: { Origin: 'http://evil.example' } });
            const shared = Object.keys(headers).filter((name) => /^(access-control-|set-cookie)/.test(name));
            assert.deepEqual(shared, [], 'another page could act for a user');
            assert.ok(status === 304 || headers['x-content-type-options'] === 'nosniff', `${method} ${path}`);
            assert.ok(String(status) in operation.responses, `${method} ${path}: ${status} is not in its description`);
            assert.notEqual(status, 500, `${method} ${path}`);
            if (status >= 400 && method !== 'HEAD') {
                assert.equal(headers['content-type'], 'application/problem+json');
                assert.equal(json.status, status);
                assert.equal((await ask('GET', `/${json.type}`, { right: '' })).status, 200, json.type);
            }
            asked++;
        }
    }
    assert.ok(asked > 30, 'hardly anything was asked');
}

async function keys() {
    const made = await ask('PUT', '/keys/a', { body: 'one' });
    assert.equal(made.status, 201);
    const tag = /** @type {string} */ (made.headers.etag);
    // Stateless: the other server, behind a prefix, knows the same, tags included.
    const got = await ask('GET', '/keys/a', { server: OTHER });
    assert.deepEqual([got.status, got.text, got.headers.etag], [200, 'one', tag]);
    assert.equal((await ask('GET', '/keys/a', { headers: { 'If-None-Match': tag } })).status, 304);
    assert.equal((await ask('PUT', '/keys/a', { body: 'x', headers: { 'If-None-Match': '*' } })).status, 412);
    assert.equal((await ask('PUT', '/keys/a', { body: 'two', headers: { 'If-Match': tag } })).status, 200);
    assert.equal((await ask('PUT', '/keys/a', { body: 'three', headers: { 'If-Match': tag } })).status, 412);
    assert.equal((await ask('GET', '/keys/a')).text, 'two');
    // Any key, whatever clients make of its path.
    for (const key of ['..', 'a/../b', '//', '%2F', 'ä €', '?', '+']) {
        const there = `/keys?key=${encodeURIComponent(key)}`;
        assert.equal((await ask('PUT', there, { body: key })).status, 201, key);
        assert.equal((await ask('GET', there)).text, key);
        assert.equal((await ask('DELETE', there)).status, 200, key);
    }
    assert.equal((await ask('PUT', '/keys/large', { body: 'x'.repeat(32769) })).status, 413);
    assert.equal((await ask('PUT', '/keys/cairn/run', { body: 'x' })).status, 409);
    assert.equal((await ask('PUT', '/keys/a', { body: 'x', right: 'read' })).status, 403);
    assert.equal((await ask('PUT', '/keys/kept', { body: 'for all' })).status, 201);
    const page = await ask('GET', '/keys?limit=1');
    assert.equal(page.json.keys.length, 1);
    const next = await ask('GET', `/keys?limit=1000&after=${encodeURIComponent(page.json.after)}`);
    assert.ok(next.json.keys.every((/** @type {any} */ one) => one.key > page.json.after));
}

/** A second request must not hide in a first one; names of others are not served. */
async function strict() {
    const head = `PUT /v1/keys/x HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer ${tokens.run}\r\n`;
    assert.equal(await raw(`${head}Content-Length: 1\r\nContent-Length: 2\r\n\r\nab`), '400');
    assert.equal(await raw(`${head}Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n`), '400');
    assert.equal(await raw(`${head}Content-Length : 1\r\n\r\na`), '400');
    assert.equal(await raw(`${head}Content-Length: 99999999999\r\n\r\na`), '413');
    assert.equal(await raw(`GET /v1/keys HTTP/1.1\r\nHost: localhost\r\nX: ${'x'.repeat(20000)}\r\n\r\n`), '431');
    assert.equal((await ask('GET', '/health', { headers: { Host: 'evil.example' } })).status, 400);
    assert.equal((await ask('GET', '/health', { headers: { Host: 'a.example' }, server: OTHER })).status, 200);
    for (const path of ['/keys', '/events']) {
        const refusal = await ask('GET', `${path}?prefix=${'a'.repeat(1025)}`);
        assert.equal(refusal.status, 400);
        assert.match(refusal.text, /at most 1024/);
    }
    const value = await ask('GET', '/keys/a');
    assert.equal(value.headers['content-type'], 'application/octet-stream');
    assert.match(String(value.headers['content-security-policy']), /sandbox/);
}

/** Many read one key at once, and share questions: each finds what was written before it asked. */
async function crowd() {
    let written = 0;
    let over = false;
    await ask('PUT', '/keys/crowd', { body: '0' });
    const read = async () => {
        while (!over) {
            const before = written;
            const { status, text } = await ask('GET', '/keys/crowd');
            assert.ok(status === 200 && Number(text) >= before, `${status} ${text} after ${before}`);
        }
    };
    const readers = Promise.all(Array.from({ length: 16 }, read));
    for (let i = 1; i <= 100; i++) {
        assert.equal((await ask('PUT', '/keys/crowd', { body: `${i}`, server: OTHER })).status, 200);
        written = i;
    }
    over = true;
    await readers;
}

/** A question that is under way is not shared: its answer may be older than the next reader. */
async function late() {
    const pids = [0, 1].map((rank) => rankPid(dirname(TOKENS), rank));
    const job = (/** @type {string} */ signal) => pids.forEach((pid) => process.kill(pid, signal));
    const server = (/** @type {string} */ signal) => process.kill(Number(process.env.ONE_PID), signal);
    await ask('PUT', '/keys/late', { body: 'old' });
    const head = `GET /v1/keys/late HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer ${tokens.read}\r\n\r\n`;
    const [first, second] = [0, 1].map(() => connect(Number(new URL(ONE).port), '127.0.0.1'));
    const send = (/** @type {import('node:net').Socket} */ socket) => new Promise((sent) => socket.write(head, sent));
    await Promise.all([first, second].map((socket) => once(socket, 'connect')));
    try {
        job('SIGSTOP');
        await send(first);
        for (let i = 0; i < 2; i++) {
            await ask('GET', '/health'); // then the server has asked the job
        }
        server('SIGSTOP');
        job('SIGCONT');
        for (const body of ['older', 'new']) {
            assert.equal((await ask('PUT', '/keys/late', { body, server: OTHER })).status, 200);
        }
        await send(second);
    } finally {
        job('SIGCONT');
        server('SIGCONT');
    }
    assert.match(String(await once(second, 'data')), /\r\n\r\nnew$/);
    first.destroy();
    second.destroy();
}

/** Weak reads say how old they may be, and follow what is written. */
async function weak() {
    const headers = { 'Cairn-Read': 'weak' };
    let answer;
    for (const value of ['1', '2']) {
        await ask('PUT', '/keys/weak', { body: value });
        do {
            answer = await ask('GET', '/keys/weak', { headers });
        } while (answer.text !== value || answer.headers.age === undefined);
    }
    assert.ok(Number(answer?.headers.age) < 60);
    assert.equal((await ask('GET', '/keys/a', { headers: { 'Cairn-Read': 'soon' } })).status, 400);
}

/** A session reads what it has written, from the other server's copy as soon as that has it. */
async function session() {
    const read = async (/** @type {Answer} */ last) => {
        const token = String(last.headers['cairn-token']);
        return ask('GET', '/keys/own', { server: OTHER, headers: { 'Cairn-Read': 'session', 'Cairn-Token': token } });
    };
    let written;
    for (let i = 0; i < 20; i++) {
        written = await ask('PUT', '/keys/own', { body: `${i}` });
        assert.equal((await read(written)).text, `${i}`);
    }
    let answer = /** @type {Answer} */ (written);
    do {
        answer = await read(answer);
        assert.equal(answer.text, '19');
    } while (answer.headers.age === undefined);
    assert.equal((await ask('GET', '/keys/own', { headers: { 'Cairn-Read': 'session' } })).status, 400);
}

/** @type {Record<string, (() => Promise<void>)[]>} */
const parts = {
    running: [keys, strict, ways, mixed, crowd, late, weak, session],
    deployments: [deployments],
    stores: [stores, spared, busy],
    jobs: [hasty, refused, continued, died, data, sealed, queries, listed, paths],
    protocol: [targets, fields, conditional, encoded, oversized, heads, streamed],
    tables: [tables],
    described: [described, generatedClient],
    full: [limits],
    idle: [idle],
    shutdown: [shutdown],
    behind: [
        keys,
        session,
        together,
        whole,
        locks,
        events,
        repeated,
        deployments,
        continued,
        died,
        data,
        sealed,
        queries,
        listed,
        paths,
        cached,
        unread,
        killed,
    ],
};
if (process.argv[2] in parts) {
    for (const part of parts[process.argv[2]]) {
        await part();
        console.log(`  ${part.name}: well`);
    }
} else {
    const server = OTHER;
    assert.equal((await ask('GET', '/jobs/current', { server })).json.state, 'finished');
    assert.equal((await ask('GET', '/jobs/current/snapshots', { server })).status, 200);
    const gone = await ask('GET', '/keys/a', { server });
    assert.deepEqual([gone.status, gone.headers['retry-after']], [503, '1']);
    assert.equal((await ask('DELETE', '/jobs/current', { server })).status, 409);
    console.log('  what is on disk is served');
}
