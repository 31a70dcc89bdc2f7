// Bodies and heads that are too large, many at once: each is refused, and the server goes on.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { ask, ONE, OTHER, pause, raw, tokens } from './serve_ask.mjs';

const MANY = 64;
const PART = 900000; // so many of these are more than the server may take

/** @param {string} path @param {string} more @param {string} [method] */
const head = (path, more, method = 'PUT') =>
    `${method} /v1${path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer ${tokens.run}\r\n${more}\r\n\r\n`;

/**
 * All clients send a part of a value, and its end when the others have come as far. Returns their
 * statuses.
 */
async function together() {
    const url = new URL(ONE);
    const begun = head('/keys/large', 'Transfer-Encoding: chunked') + `${PART.toString(16)}\r\n${'x'.repeat(PART)}\r\n`;
    /** @type {Promise<string>[]} */
    const answers = [];
    const sent = Array.from({ length: MANY }, () => {
        const socket = connect(Number(url.port), url.hostname);
        answers.push(
            new Promise((resolve) => {
                socket.on('data', (part) => resolve(String(part).split(' ')[1]));
                socket.on('error', () => resolve('broken'));
                socket.on('close', () => resolve('closed'));
            }),
        );
        return new Promise((resolve) => socket.write(begun, () => resolve(socket)));
    });
    const sockets = await Promise.all(sent);
    assert.equal((await ask('GET', '/health')).status, 200);
    sockets.forEach((socket) => socket.write('0\r\n\r\n'));
    const statuses = await Promise.all(answers);
    sockets.forEach((socket) => socket.destroy());
    return statuses;
}

const CONNECTIONS = 512; // the limit in docs/extras/rest.md

/** Who comes when all places are taken is served as soon as one is free. */
async function crowd() {
    const url = new URL(ONE);
    /** @type {import('node:net').Socket[]} */
    const served = [];
    let leave = false;
    /** @type {() => void} */
    let full = () => {};
    const nearly = new Promise((resolve) => (full = () => resolve(null)));
    const clients = Array.from({ length: CONNECTIONS + 40 }, () => {
        const socket = connect(Number(url.port), url.hostname);
        socket.write('GET /v1/health HTTP/1.1\r\nHost: localhost\r\n\r\n');
        return new Promise((resolve, reject) => {
            socket.on('error', reject);
            socket.once('data', () => {
                if (served.push(socket) === CONNECTIONS - 20) {
                    full();
                }
                if (leave) {
                    socket.destroy();
                }
                resolve(null);
            });
        });
    });
    await nearly;
    for (let i = 0; i < 10; i++) {
        await new Promise((resolve) => {
            served[0].once('data', resolve);
            served[0].write('GET /v1/health HTTP/1.1\r\nHost: localhost\r\n\r\n');
        });
    }
    assert.ok(served.length <= CONNECTIONS, `${served.length} at once`);
    leave = true;
    served.forEach((socket) => socket.destroy());
    await Promise.all(clients);
}

const STREAMS = 64; // clients that listen to events

/**
 * A client that listens to events; null: it is refused.
 *
 * @returns {Promise<import('node:net').Socket | null>}
 */
function listen() {
    const url = new URL(ONE);
    const socket = connect(Number(url.port), url.hostname);
    socket.write(head('/events', 'Accept: text/event-stream', 'GET'));
    return new Promise((resolve, reject) => {
        socket.on('error', reject);
        socket.once('data', (part) => {
            const status = String(part).split(' ')[1];
            assert.ok(['200', '429'].includes(status), status);
            if (status !== '200') {
                socket.destroy();
            }
            resolve(status === '200' ? socket : null);
        });
    });
}

/** One more is refused, and those who have left make room soon. */
async function streams() {
    for (let round = 0; round < 2; round++) {
        const sockets = [];
        while (sockets.length < STREAMS) {
            const socket = await listen();
            if (socket) {
                sockets.push(socket);
            } else {
                await pause();
            }
        }
        assert.equal(await listen(), null);
        sockets.forEach((socket) => socket.destroy());
    }
}

const REMEMBERED = 16384; // changes, by the store

/** Who was away for too long is told so, and does not miss changes without knowing it. */
async function behind() {
    const then = Array.from({ length: 128 }, (_, i) => ({ put: `away/${i}`, value: '' }));
    for (let i = 0; i <= REMEMBERED; i += then.length) {
        assert.equal((await ask('POST', '/transactions', { body: { then } })).status, 200);
    }
    const headers = { 'Last-Event-ID': '1' };
    const { status, json } = await ask('GET', '/events', { headers });
    assert.deepEqual([status, json.type], [410, 'problems/too-far-behind']);
    assert.equal((await ask('DELETE', '/keys?prefix=away/')).status, 200);
}

/** @param {string} bytes */
const many = async (bytes) => [...new Set(await Promise.all(Array.from({ length: MANY }, () => raw(bytes))))];

export async function limits() {
    assert.deepEqual([...new Set(await together())], ['413']);
    await crowd();
    await streams();
    await behind();
    // Refused by their heads: the bodies do not come.
    assert.deepEqual(await many(head('/keys/large', 'Content-Length: 40000')), ['413']);
    assert.deepEqual(await many(head('/transactions', 'Content-Length: 600000', 'POST')), ['413']);
    assert.deepEqual(await many(head('/keys/large', `X: ${'x'.repeat(20000)}`)), ['431']);
    // The longest transaction takes six characters for each byte.
    const then = [1, 2].map((i) => ({ put: `long/${i}`, value: '\u0001'.repeat(30000) }));
    const { status, text } = await ask('POST', '/transactions', { body: { then } });
    assert.equal(status, 200, text);
}

/** A client that sends no request for --idle seconds is cut off. The other server allows 60. */
export async function idle() {
    const open = (/** @type {string} */ more) => {
        const socket = connect(String(process.env.SOCKET)).resume();
        if (more) {
            socket.write(`GET /v1/health HTTP/1.1\r\nHost: localhost\r\n${more}\r\n`);
        }
        return new Promise((resolve, reject) => socket.on('close', resolve).on('error', reject));
    };
    // Neither does it help to send a little all the time.
    const drip = (/** @type {string} */ begun) => {
        const socket = connect(String(process.env.SOCKET)).resume();
        socket.write(begun);
        const more = setInterval(() => socket.write('x'), 100);
        return new Promise((resolve) => socket.on('error', () => {}).on('close', resolve)).then(() =>
            clearInterval(more),
        );
    };
    const other = new URL(OTHER);
    const patient = connect(Number(other.port), other.hostname).resume();
    await Promise.all([
        ...['', 'Accept: */*\r\n'].map(open),
        ...['', 'GET /v1/health HTTP/1.1\r\nX: ', head('/keys/slow', 'Content-Length: 30000')].map(drip),
    ]);
    assert.equal(patient.readyState, 'open');
    patient.destroy();
}

/** SIGTERM with an event stream, a tunnel and a request that waits for a lock. */
export async function shutdown() {
    const server = String(process.env.THIRD);
    const open = async (/** @type {string} */ request) => {
        const socket = connect(Number(new URL(server).port), '127.0.0.1');
        let text = '';
        socket.on('data', (part) => (text += part)).write(request);
        await once(socket, 'data');
        return { closed: once(socket, 'close').then(() => text) };
    };
    const lock = async (/** @type {string} */ query, /** @type {string} */ session) =>
        ask('PUT', `/locks/shutdown${query}`, { body: { session }, server });
    const session = async () => (await ask('POST', '/sessions', { server })).json.session;

    const stream = await open(head('/events', 'Accept: text/event-stream', 'GET'));
    const tunnel = await open(head('/socket', 'Connection: Upgrade\r\nUpgrade: cairn', 'GET'));
    assert.equal((await lock('', await session())).status, 201);
    // Of two requests of one session, one takes over the wait. So that one has surely arrived.
    const waiter = await session();
    const both = [lock('?wait=3600', waiter), lock('?wait=3600', waiter)];
    assert.equal((await Promise.race(both)).status, 409);
    process.kill(Number(process.env.THIRD_PID), 'SIGTERM');
    assert.deepEqual((await Promise.all(both)).map(({ status }) => status).sort(), [409, 503]);
    assert.match(await stream.closed, /^HTTP\/1.1 200 .*\r\n0\r\n\r\n$/s);
    assert.match(await tunnel.closed, /^HTTP\/1.1 101 /);
}
