// Deployments: two versions of a service change places, and a new one goes on from the old one.
import assert from 'node:assert/strict';
import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { ask, location, OTHER, pause, TOKENS, until } from './serve_ask.mjs';

const SWAPS = Number(process.env.SWAPS ?? 1000);

/** @param {import('./serve_ask.mjs').Answer} answer */
export async function done(answer) {
    assert.equal(answer.status, 202, answer.text);
    await until(location(answer), (json) => json.status === 'Succeeded');
    return answer.json.job;
}

/**
 * A job as a server leaves it that was killed between its start and the change of the service.
 *
 * @param {string} slot
 */
async function forgotten(slot) {
    const body = { program: 'coord', arguments: ['--quiet'] };
    const { id } = (await ask('POST', '/jobs', { body })).json;
    writeFileSync(`${dirname(TOKENS)}/jobs/${id}/slot`, `${slot}\n`);
    await until(`/jobs/${id}`, (json) => json.state === 'running');
    return id;
}

const DONE = '0006000000000001';

/** What the folder of a job that is done says. @param {string} word */
function write(word) {
    const folder = `${dirname(TOKENS)}/jobs/${DONE}`;
    const run = { format: 1, run: DONE, finished: true, launches: 1, arguments: ['done', word] };
    mkdirSync(folder, { recursive: true });
    writeFileSync(`${folder}/run.json.new`, JSON.stringify(run));
    renameSync(`${folder}/run.json.new`, `${folder}/run.json`);
}

/** A list of jobs has what their folders say now, also of those that the server knows already. */
export async function listed() {
    for (const word of ['early', 'later', 'again']) {
        if (word !== 'early') {
            write(word); // the first one was written long ago
        }
        for (let i = 0; i < 2; i++) {
            const { json } = await ask('GET', '/jobs');
            const { arguments: said } = json.jobs.find((/** @type {any} */ job) => job.id === DONE);
            assert.deepEqual(said, ['done', word]);
        }
    }
}

/**
 * What a client has of the store that was in production is not taken for what is there now: lists
 * and locks of equal stores have other tags.
 *
 * @param {string[]} jobs in staging and production, at the same revision
 */
async function kept(jobs) {
    const locks = [];
    for (const job of jobs) {
        const { session } = (await ask('POST', `/jobs/${job}/sessions`)).json;
        locks.push((await ask('PUT', `/jobs/${job}/locks/same`, { body: { session, holder: 'me' } })).json);
    }
    assert.deepEqual(locks[0], locks[1]);
    /**
     * Ask for this with what was the tag in production before.
     *
     * @param {string} path
     * @param {string} [method]
     */
    const tagged = async (path, method = 'GET') => {
        const names = ['v2', 'v1'];
        const had = String((await ask('GET', `/services/web/live/${path}`)).headers.etag);
        const headers = { [method === 'GET' ? 'If-None-Match' : 'If-Match']: had };
        const statuses = [];
        for (let i = 0; i < 2; i++) {
            const [production, source] = names;
            assert.equal((await ask('POST', '/services/web', { body: { production, source } })).status, 200);
            names.reverse();
            statuses.push((await ask(method, `/services/web/live/${path}`, { headers })).status);
        }
        return statuses; // with the other one in production, and with the same again
    };
    for (const path of ['keys?prefix=same', 'locks/same']) {
        assert.deepEqual(await tagged(path), [200, 304], path);
    }
    assert.deepEqual(await tagged('locks/same', 'DELETE'), [412, 200]);
    const free = (/** @type {string} */ token) =>
        ask('DELETE', `/jobs/${jobs[0]}/locks/same`, { headers: { 'If-Match': `"${token}"` } });
    assert.equal((await free(`${locks[0].token}0`)).status, 412);
    assert.equal((await free(locks[0].token)).status, 200);
}

/**
 * Two stores may have another value of the same revision. Who knows that of staging does not change
 * production.
 *
 * @param {string[]} jobs in staging and production
 */
async function others(jobs) {
    const put = (/** @type {number} */ i) => ask('PUT', `/jobs/${jobs[i]}/keys/same`, { body: `of ${i}` });
    const revision = (/** @type {import('./serve_ask.mjs').Answer} */ answer) => Number(answer.json.modified);
    const made = [await put(0), await put(1)];
    while (revision(made[0]) !== revision(made[1])) {
        const behind = revision(made[0]) < revision(made[1]) ? 0 : 1;
        made[behind] = await put(behind);
    }
    await kept(jobs);
    for (const method of ['PUT', 'DELETE']) {
        const change = (/** @type {number} */ i) =>
            ask(method, '/services/web/live/keys/same', {
                ...(method === 'PUT' && { body: 'changed' }),
                headers: { 'If-Match': String(made[i].headers.etag) },
            });
        assert.equal((await change(0)).status, 412, method);
        made[1] = await change(1);
        assert.equal(made[1].status, 200, method);
    }
}

/** Clients ask for the one in production, through another server, and each is answered by it. */
export async function deployments() {
    write('early');
    assert.equal((await ask('POST', '/services', { body: { name: 'web' } })).status, 201);
    assert.equal((await ask('POST', '/services', { body: { name: 'web' } })).status, 409);
    const wrongs = [
        { program: '../coord' },
        { interval: 'soon' },
        { interval: -1 },
        { trace: 'yes' },
        { argument: [] },
    ];
    for (const wrong of wrongs) {
        assert.equal((await ask('POST', '/jobs', { body: { program: 'coord', ...wrong } })).status, 400);
    }
    const none = { program: 'coord', from: '0000000000000001' };
    assert.equal((await ask('POST', '/jobs', { body: none })).status, 404);
    const { programs } = (await ask('GET', '/programs', { right: 'read' })).json;
    assert.ok(programs.includes('coord') && programs.includes('heat'));
    assert.ok(!programs.some((/** @type {string} */ name) => /^\.|CMake/.test(name)), `${programs}`);
    const program = { program: 'coord', arguments: ['--quiet'], processes: 1, ready: 'who' };
    const slots = { staging: 'v1', production: 'v2' };
    const jobs = [];
    const lost = await forgotten('web staging');
    for (const [slot, name] of Object.entries(slots)) {
        jobs.push(await done(await ask('POST', `/services/web/slots/${slot}`, { body: { name, ...program } })));
    }
    await until(`/jobs/${lost}`, (json) => json.state === 'finished');
    // The one in staging runs, and has not said yet that it is ready.
    const first = { production: 'v2', source: 'v1' };
    const early = await ask('POST', '/services/web', { body: first });
    assert.deepEqual([early.status, /not ready/.test(early.json.detail)], [409, true], early.text);
    for (const [i, name] of Object.values(slots).entries()) {
        assert.equal((await ask('PUT', `/jobs/${jobs[i]}/keys/who`, { body: name })).status, 201);
    }
    await others(jobs);
    let [production, source] = ['v2', 'v1'];
    let over = false;
    let changes = 0; // odd during a swap
    let sure = 0;
    const seen = { v1: 0, v2: 0 };
    const client = async () => {
        while (!over) {
            const before = changes;
            const { status, text } = await ask('GET', '/services/web/live/keys/who', { server: OTHER });
            assert.equal(status, 200, text);
            if (before === changes && before % 2 === 0) {
                assert.equal(text, production, 'it was in staging all the time');
                sure++;
            }
            seen[/** @type {'v1'} */ (text)]++;
        }
    };
    const clients = [client(), client()];
    for (let i = 0; i < SWAPS; i++) {
        const swap = { production, source };
        changes++;
        assert.equal((await ask('POST', '/services/web', { body: swap })).status, 200);
        [production, source] = [source, production];
        changes++;
        assert.equal((await ask('POST', '/services/web', { body: swap })).status, 409, 'repeated');
    }
    assert.equal((await ask('GET', '/services/web/live/keys/who', { server: OTHER })).text, production);
    over = true;
    await Promise.all(clients);
    assert.ok(seen.v1 > 0 && seen.v2 > 0 && sure > 0, JSON.stringify({ ...seen, sure }));
    assert.equal((await ask('GET', '/services/web/deployments/v2')).json.slot, 'production');
    assert.equal((await ask('DELETE', '/services/web')).status, 409);
    for (const place of ['slots/staging', `deployments/${production}`]) {
        await done(await ask('DELETE', `/services/web/${place}`));
    }
    assert.equal((await ask('DELETE', '/services/web')).status, 200);
    const output = await ask('GET', `/jobs/${jobs[0]}/output`, { headers: { Range: 'bytes=0-4' } });
    assert.ok([206, 416].includes(output.status), output.text);
    console.log(`  ${SWAPS} swaps, and ${seen.v1 + seen.v2} requests that were all answered`);
}

/**
 * Snapshots of a job that does not run can be deleted, but for the last one that is whole.
 *
 * @param {string} path
 */
async function deleted(path) {
    const { snapshots } = (await ask('GET', path)).json;
    const whole = snapshots.filter((/** @type {any} */ one) => one.usable === 'yes');
    const last = whole.pop();
    assert.ok(whole.length > 0);
    assert.equal((await ask('DELETE', `${path}/${whole[0].number}x`)).status, 404);
    for (const { number } of whole) {
        assert.equal((await ask('DELETE', `${path}/${number}`)).status, 200);
        assert.equal((await ask('DELETE', `${path}/${number}`)).status, 404);
    }
    assert.equal((await ask('DELETE', `${path}/${last.number}`)).status, 409);
    assert.equal((await ask('GET', `${path}/${last.number}`)).json.usable, 'yes');
}

/** A new version begins where the one in production is, and that goes on undisturbed. */
export async function continued() {
    const heat = { program: 'heat', processes: 1, interval: 0.1 };
    const fill = (/** @type {string} */ slot, /** @type {object} */ more) =>
        ask('POST', `/services/sim/slots/${slot}`, { body: { name: slot, ...heat, ...more } });
    assert.equal((await ask('POST', '/services', { body: { name: 'sim' } })).status, 201);
    assert.equal((await fill('staging', { from: 'production' })).status, 409, 'nothing is there');
    const slowly = ['--size', '32', '--work', '1000'];
    // With this interval, no newer snapshot takes the place of the requested one.
    const old = await done(
        await fill('production', { arguments: ['--steps', '100000000000', ...slowly], interval: 3600 }),
    );
    await until(`/jobs/${old}`, (json) => Number(json.done) > 1);
    const taken = await ask('POST', `/jobs/${old}/snapshots`);
    const { answer } = await until(location(taken), (json) => json.status === 'Succeeded');
    assert.equal((await ask('GET', `/${answer}`)).status, 200);
    const { jobs: all } = (await ask('GET', '/jobs')).json;
    assert.equal(all.find((/** @type {any} */ one) => one.id === old).percent, 0);
    const { done: steps, total, started, links } = (await ask('GET', `/jobs/${old}`)).json;
    assert.ok(Number(steps) > 0 && total === '100000000000' && Date.parse(started) > 0);
    assert.equal((await ask('GET', `/${links.processes}`)).status, 200);
    const next = await done(
        await fill('staging', { arguments: ['--steps', '90000000000', ...slowly], from: 'production' }),
    );
    await until(`/jobs/${next}/snapshots`, (json) => json.snapshots.length > 1);
    let output;
    do {
        await pause();
        output = (await ask('GET', `/jobs/${next}/output`)).text;
    } while (!output.includes('restarted from snapshot'));
    assert.match(output, /restarted from snapshot \d+ \(step [1-9]/);
    for (const [from, rest] of [
        [7, output.slice(7, 17)],
        [99999999, ''],
    ]) {
        const more = await ask('GET', `/jobs/${next}/output?from=${from}`);
        assert.deepEqual([more.status, more.text.slice(0, 10)], [200, rest]);
    }
    assert.equal((await ask('GET', `/jobs/${old}`)).json.state, 'running');
    const [newest] = (await ask('GET', `/jobs/${old}/snapshots`)).json.snapshots;
    assert.ok([404, 409].includes((await ask('DELETE', `/jobs/${old}/snapshots/${newest.number}`)).status), 'it runs');
    for (const slot of ['staging', 'production']) {
        await done(await ask('DELETE', `/services/sim/slots/${slot}`));
    }
    await deleted(`/jobs/${old}/snapshots`);
    assert.equal((await ask('DELETE', '/services/sim')).status, 200);
}
