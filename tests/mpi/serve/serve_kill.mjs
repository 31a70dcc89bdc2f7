// node serve_kill.mjs CAIRN DIR: the server, the job and both are killed while requests are under
// way. Each is sent again until it is answered. What was answered is there then, and once; a
// service has changed as often as it was told.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { request } from 'node:http';
import { rankPid } from './serve_ranks.mjs';

const [cairn, dir, programs] = process.argv.slice(2);
const COUNT = 45;
const socketPath = `${dir}/serve.sock`;
const start = () => spawn(cairn, ['serve', '--dir', dir, '--programs', programs], { stdio: 'ignore' });
let server = start();

/**
 * @param {string} method
 * @param {string} path
 * @param {string} [body]
 * @param {Record<string, string>} [headers]
 */
function once(method, path, body, headers = {}) {
    return new Promise((resolve) => {
        const sent = request({ socketPath, method, path: `/v1${path}`, headers }, (answer) => {
            let text = '';
            answer.on('data', (part) => (text += part));
            answer.on('end', () => resolve({ status: answer.statusCode ?? 0, text }));
            answer.on('error', () => resolve({ status: 0, text }));
        });
        sent.on('error', () => resolve({ status: 0, text: '' }));
        sent.end(body);
    });
}

/** @param {Parameters<typeof once>} how */
async function ask(...how) {
    for (;;) {
        const { status, text } = await once(...how);
        if (status >= 200 && status < 300) {
            return text;
        }
        assert.ok([0, 503].includes(status), `${how[0]} ${how[1]}: ${status} ${text}`);
        await new Promise((resolve) => setTimeout(resolve, 20));
    }
}

function killJob() {
    process.kill(rankPid(dir, 0), 'SIGKILL');
}

function killServer() {
    server.kill('SIGKILL');
    server = start();
}

/** Notes of requests as they are made in the store: the server that makes one is killed at once. */
const notes = spawn(cairn, ['kv', '--dir', dir, 'watch', 'serve/once/', '--prefix']);
let victim = { key: '', note: 0 };
notes.stdout.on('data', (part) => {
    const count = String(part).split(new RegExp(`^put.serve/once/${victim.key}\\b`, 'm')).length - 1;
    if (victim.key && count > 0 && (victim.note -= count) <= 0) {
        victim.key = '';
        killServer();
    }
});

/** @param {string} path @param {object} body @param {string} key */
const post = (path, body, key) =>
    ask('POST', path, JSON.stringify(body), { 'Idempotency-Key': key, 'Content-Type': 'application/json' });

/** Two deployments, each of which is sent again since its server dies. */
async function deploy() {
    await post('/services', { name: 'web' }, 'web');
    for (const [slot, name] of Object.entries(names)) {
        const body = { name, program: 'coord', arguments: ['--quiet'] };
        victim = { key: slot, note: 1 };
        const { job } = JSON.parse(await post(`/services/web/slots/${slot}`, body, slot));
        while (JSON.parse(await ask('GET', `/operations/start-${job}`)).status !== 'Succeeded') {
            await new Promise((resolve) => setTimeout(resolve, 50));
        }
    }
    assert.equal(JSON.parse(await ask('GET', '/jobs')).jobs.length, 3, 'a job was started twice');
}

/** A swap. The names say who is in production, so one done twice or not at all is noticed. */
async function swap(/** @type {string} */ key) {
    const { production, staging } = names;
    const text = await post('/services/web', { production, source: staging }, key);
    [names.production, names.staging] = [staging, production];
    return text;
}

const names = { production: 'a', staging: 'b' };
await deploy();
/** @type {string[]} */
const made = [];
for (let i = 0; i < COUNT; i++) {
    const put = ask('PUT', `/keys/put/${i}`, `${i}`);
    const posted = ask('POST', '/keys?prefix=post/', `${i}`, { 'Idempotency-Key': `order ${i}` });
    if (i % 5 === 4) {
        // Before the change, or between the change and its answer.
        victim = { key: `swap-${i}`, note: 1 + (i % 2) };
    }
    const swapped = swap(`swap-${i}`);
    if (i === 17 || i === 34) {
        killJob();
    }
    await put;
    await swapped;
    made.push(JSON.parse(await posted).modified);
}
/** @param {string} prefix */
const list = async (prefix) => JSON.parse(await ask('GET', `/keys?prefix=${prefix}/`)).keys;
const numbers = Array.from({ length: COUNT }, (_, i) => `${i}`).sort();
for (const prefix of ['put', 'post']) {
    const values = (await list(prefix)).map((/** @type {any} */ key) => key.value);
    assert.deepEqual(values.sort(), numbers, prefix);
}
const revisions = (await list('post')).map((/** @type {any} */ key) => key.modified);
assert.deepEqual(revisions.sort(), made.sort(), 'an answer that was repeated is another one');
for (const slot of Object.keys(names)) {
    await ask('DELETE', `/services/web/slots/${slot}`);
}
console.log(`  ${COUNT} puts, posts and swaps, ${COUNT / 5} kills of the server and 2 of the job`);
notes.kill();
server.kill('SIGTERM');
