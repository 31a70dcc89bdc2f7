// The life of a job that a server has started: it fails, is stopped at once, dies, and goes on.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { ask, pause, TOKENS, until } from './serve_ask.mjs';
import { rankPid } from './serve_ranks.mjs';
import { done } from './serve_deploy.mjs';

/** A job that is told to stop before it has begun does not run afterwards. */
export async function hasty() {
    assert.equal((await ask('POST', '/services', { body: { name: 'hasty' } })).status, 201);
    const body = { name: 'v1', program: 'heat', arguments: ['--size', '32', '--steps', '100000000'] };
    const { job } = (await ask('POST', '/services/hasty/slots/staging', { body })).json;
    await done(await ask('DELETE', '/services/hasty/slots/staging'));
    assert.equal((await ask('GET', `/jobs/${job}`)).json.state, 'stopped');
    assert.equal((await ask('DELETE', '/services/hasty')).status, 200);
}

/** The start of a job that refuses its arguments fails, and says why. */
export async function refused() {
    const start = (/** @type {string} */ word) =>
        ask('POST', '/jobs', { body: { program: 'heat', arguments: [word] } });
    assert.equal((await start('x'.repeat(200000))).status, 400);
    const count = async () => (await ask('GET', '/jobs')).json.jobs.length;
    const before = await count();
    assert.equal((await ask('POST', '/jobs', { body: { program: 'heat', from: 'none' } })).status, 404);
    assert.equal(await count(), before, 'a job that was not started is listed');
    const { id } = (await start('--nope')).json;
    while ((await ask('GET', `/jobs/${id}`)).json.state !== 'failed') {
        await pause();
    }
    const { status, error } = (await ask('GET', `/operations/start-${id}`)).json;
    assert.deepEqual([status, error?.status, /exit status 3/.test(error?.detail)], ['Failed', 409, true]);
}

/**
 * A job goes on with its keys, and the tokens of its locks go on rising.
 *
 * @param {string} id of one that does not run, and has the key `a`
 */
async function goesOn(id) {
    const job = `/jobs/${id}`;
    assert.equal((await ask('POST', job, { body: { processes: 2 } })).status, 400, 'it would be passed over');
    const headers = { 'Idempotency-Key': `go on ${id}` };
    await done(await ask('POST', job, { headers }));
    assert.equal((await ask('POST', job, { headers })).status, 202, 'repeated');
    assert.equal((await ask('POST', job)).status, 409, 'it runs');
    const { json: key } = await ask('GET', `${job}/keys/a`, { headers: { Accept: 'application/json' } });
    assert.equal(key.value, 'a');
    const { session } = (await ask('POST', `${job}/sessions`)).json;
    const { token } = (await ask('PUT', `${job}/locks/door`, { body: { session } })).json;
    assert.ok(Number(token) > Number(key.modified));
    await done(await ask('DELETE', job));
    assert.equal((await ask('POST', job)).status, 409, 'it is done');
}

/** The server is a client of the job: what is on disk is served when all of that is killed. */
export async function died() {
    const body = { program: 'coord', arguments: ['--quiet'] };
    const { id } = (await ask('POST', '/jobs', { body })).json;
    await until(`/operations/start-${id}`, (json) => json.status === 'Succeeded');
    assert.equal((await ask('PUT', `/jobs/${id}/keys/a`, { body: 'a' })).status, 201);
    const folder = `${dirname(TOKENS)}/jobs/${id}`;
    const runner = /^process (\d+)/.exec(readFileSync(`${folder}/lock`, 'utf8'))?.[1];
    const own = rankPid(folder, 0);
    for (const pid of [runner, own]) {
        process.kill(Number(pid), 'SIGKILL');
    }
    await until(`/jobs/${id}`, (json) => json.state === 'failed');
    for (const part of ['output', 'snapshots', 'processes']) {
        assert.equal((await ask('GET', `/jobs/${id}/${part}`)).status, 200, part);
    }
    assert.equal((await ask('GET', `/operations/start-${id}`)).json.status, 'Succeeded', 'it was, and stays so');
    const gone = await ask('GET', `/jobs/${id}/keys/a`);
    assert.deepEqual([gone.status, gone.json.type, gone.headers['retry-after']], [503, 'problems/no-job', '1']);
    await goesOn(id);
}
