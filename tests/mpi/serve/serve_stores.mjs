// What a job's store can do. All of it is there in three places: below /v1 for the job whose folder
// is served, below /jobs/ID for any other one, and below /services/NAME/live for production.
import assert from 'node:assert/strict';
import { request } from 'node:http';
import { ask, location, ONE, OTHER, tokens, until } from './serve_ask.mjs';

/** Several changes are made at once, or none. @param {string} [at] */
export async function together(at = '') {
    assert.ok((await ask('PUT', `${at}/keys/a`, { body: 'two' })).status < 300);
    const both = {
        if: [{ key: 'sum', exists: false }],
        then: [{ put: 'sum', value: '1' }, { get: 'a' }],
        else: [{ get: 'sum' }],
    };
    const first = await ask('POST', `${at}/transactions`, { body: both });
    assert.deepEqual([first.status, first.json.held, first.json.got[0].value], [200, true, 'two']);
    const again = await ask('POST', `${at}/transactions`, { body: both });
    assert.deepEqual([again.json.held, again.json.got[0].value], [false, '1']);
    assert.equal((await ask('POST', `${at}/transactions`, { body: { then: [{ put: 1 }] } })).status, 400);
    // Without the comparisons, whose name is not right, all would be changed.
    const wrong = { iff: both.if, then: [{ put: 'sum', value: 'wrong' }] };
    for (const body of [wrong, { ...both, than: [] }, []]) {
        assert.equal((await ask('POST', `${at}/transactions`, { body })).status, 400);
    }
    assert.equal((await ask('GET', `${at}/keys/sum`)).text, '1');
}

/**
 * A list is read page by page, and all keys with a prefix are replaced by those of a list.
 *
 * @param {string} [at]
 */
export async function whole(at = '') {
    const path = `${at}/keys?prefix=${encodeURIComponent('w/ä&')}`;
    const names = ['w/ä&1', 'w/ä&2', 'w/ä&3'];
    const keys = names.map((key) => ({ key, value: `of ${key}` }));
    for (let i = 0; i < 2; i++) {
        assert.equal((await ask('PUT', path, { body: { keys } })).status, 200);
    }
    const list = (await ask('GET', path)).json;
    assert.deepEqual(
        list.keys.map((/** @type {any} */ one) => [one.key, one.value]),
        keys.map((one) => [one.key, one.value]),
    );
    const seen = [];
    /** @type {string | undefined} */
    let next = `${path}&limit=2`;
    let part;
    while (next) {
        part = await ask('GET', next);
        seen.push(...part.json.keys.map((/** @type {any} */ one) => one.key));
        next = part.json.next && `${at}/keys${part.json.next}`;
        if (next) {
            // what is not whole replaces nothing
            assert.equal((await ask('PUT', path, { body: part.json })).status, 400);
        }
    }
    assert.deepEqual(seen, names);
    list.keys.shift();
    assert.equal((await ask('PUT', path, { body: list })).status, 200);
    assert.equal((await ask('GET', path)).json.keys.length, 2);

    /** @param {object[]} others */
    const refused = async (others) => (await ask('PUT', path, { body: { keys: others } })).status;
    assert.equal(await refused([{ key: 'elsewhere', value: '' }]), 400);
    assert.equal(await refused([{ key: names[0], value: 'AA==', value_encoding: 'base64' }]), 400);
    assert.equal(await refused(Array.from({ length: 128 }, (_, i) => ({ key: `w/ä&${i}`, value: '' }))), 400);
    assert.equal((await ask('PUT', `${at}/keys`, { body: { keys: [] } })).status, 400, 'no prefix');
    assert.equal((await ask('PUT', `${at}/keys?prefix=serve/`, { body: { keys: [] } })).status, 409);
    const long = ['1', '2', '3'].map((name) => ({ key: `w/ä&${name}`, value: 'x'.repeat(30000) }));
    assert.equal(await refused(long), 413);
    const range = { 'Content-Range': 'bytes 0-0/9' };
    assert.equal((await ask('PUT', `${at}/keys/a`, { body: 'x', headers: range })).status, 400);
    assert.equal((await ask('GET', path)).json.keys.length, 2);

    for (const method of ['GET', 'PUT', 'DELETE']) {
        // a slip of the pen must not mean all keys
        const slip = await ask(method, `${path}&prefx=w`, { body: { keys: [] } });
        assert.deepEqual([slip.status, /`prefx`/.test(slip.json.detail)], [400, true], method);
        for (const wrong of [`${path}&prefix=w`, `${path}%00`, `${path}&key=w`, `${at}/keys?prefix&=w`]) {
            assert.equal((await ask(method, wrong, { body: { keys: [] } })).status, 400, `${method} ${wrong}`);
        }
    }
    assert.equal((await ask('GET', `${at}/locks?prefix=w`)).status, 400, 'it would say all');
    for (const [method, where] of [
        ['PUT', path],
        ['DELETE', path],
        ['POST', `${at}/transactions`],
    ]) {
        // nobody would heed it
        const headers = { 'If-Match': '"1"' };
        assert.equal((await ask(method, where, { body: { keys: [] }, headers })).status, 400, method);
    }
    assert.equal((await ask('DELETE', `${at}/keys`)).status, 400, 'no prefix');
    assert.equal((await ask('DELETE', path)).status, 200);
    assert.deepEqual((await ask('GET', path)).json.keys, []);
    assert.equal((await ask('DELETE', `${at}/keys/w`)).status, 404);
}

/** Who holds a lock, and who waits for it. @param {string} [at] */
export async function locks(at = '') {
    const sessions = [];
    for (const server of [ONE, OTHER]) {
        sessions.push((await ask('POST', `${at}/sessions`, { body: { ttl: 60 }, server })).json.session);
    }
    const [mine, yours] = sessions;
    assert.equal((await ask('POST', `${at}/sessions`, { body: { TTL: 60 } })).status, 400);
    assert.equal((await ask('PUT', `${at}/locks/door`, { body: { session: mine, holder: 7 } })).status, 400);
    const held = await ask('PUT', `${at}/locks/door`, { body: { session: mine } });
    assert.equal(held.status, 201);
    assert.equal((await ask('PUT', `${at}/locks/door`, { body: { session: mine } })).status, 200, 'repeated');
    const refused = await ask('PUT', `${at}/locks/door`, { body: { session: yours }, server: OTHER });
    assert.deepEqual([refused.status, refused.json.holder.session], [409, mine]);
    const late = await ask('PUT', `${at}/locks/door?wait=1`, { body: { session: yours }, server: OTHER });
    assert.deepEqual([late.status, late.json.holder.session], [409, mine], '`wait` counts, not --timeout');
    // Who waits gets it as soon as the holder's session ends, with a larger token. Who sends the
    // request again, since the answer does not come, waits in the place of the first one.
    const wait = (/** @type {string} */ server) =>
        ask('PUT', `${at}/locks/door?wait=60`, { body: { session: yours }, server });
    const both = [wait(ONE), wait(OTHER)];
    const early = await Promise.race(both);
    assert.deepEqual([early.status, /another request/.test(early.text)], [409, true], early.text);
    assert.equal((await ask('DELETE', `${at}/sessions/${mine}`)).status, 200);
    const got = (await Promise.all(both)).find((one) => one.status === 201);
    assert.ok(got);
    assert.ok(BigInt(got.json.token) > BigInt(held.json.token));
    assert.equal((await ask('DELETE', `${at}/locks/door`, { headers: { 'If-Match': '"1"' } })).status, 412);
    assert.equal((await ask('DELETE', `${at}/locks/door`)).status, 200);
    assert.equal((await ask('GET', `${at}/locks/door`)).status, 404);
}

/**
 * Changes come in order, once, and who was cut off goes on behind the last one.
 *
 * @param {string} [at]
 */
export async function events(at = '') {
    const revision = (await ask('PUT', `${at}/keys/e/0`, { body: '0' })).json.modified;
    const url = new URL(ONE);
    /** @param {string} last @param {number} count @returns {Promise<string[]>} */
    const listen = (last, count) =>
        new Promise((resolve, reject) => {
            const headers = { Authorization: `Bearer ${tokens.read}`, 'Last-Event-ID': last };
            const path = `${url.pathname}${at}/events?prefix=e/`;
            const sent = request({ host: url.hostname, port: url.port, path, headers }, (answer) => {
                let text = '';
                answer.on('data', (part) => {
                    text += part;
                    const seen = [...text.matchAll(/^id: (.*)\nevent: /gm)].map((match) => match[1]);
                    if (seen.length >= count) {
                        sent.destroy();
                        resolve(seen);
                    }
                });
            });
            sent.on('error', reject);
            sent.end();
        });
    const heard = listen(revision, 3);
    const made = [];
    for (const name of ['1', '2', '3']) {
        made.push((await ask('PUT', `${at}/keys/e/${name}`, { body: name })).json.modified);
    }
    const ids = await heard;
    const revisions = (/** @type {string[]} */ some) => some.map((id) => id.replace(/^[0-9a-f]{16}-/, ''));
    assert.deepEqual(revisions(ids), made);
    assert.deepEqual(revisions(await listen(ids[0], 2)), made.slice(1));
    // Who is cut off between the events of one revision gets the rest of them.
    const then = ['4', '5', '6'].map((name) => ({ put: `e/${name}`, value: name }));
    const { revision: all } = (await ask('POST', `${at}/transactions`, { body: { then } })).json;
    const three = await listen(ids[2], 3);
    assert.deepEqual(revisions(three), [`${all}.1`, `${all}.2`, all]);
    assert.deepEqual(await listen(three[0], 2), three.slice(1));
    assert.deepEqual(await listen(three[1], 1), three.slice(2));
    const headers = { 'Last-Event-ID': '999999999' }; // of a store that was there before this one
    assert.equal((await ask('GET', `${at}/events`, { headers })).status, 410);
}

/** A POST that is sent again, to another server, is done once. @param {string} [at] */
export async function repeated(at = '') {
    const headers = { 'Idempotency-Key': `order 7 of ${at}` };
    const first = await ask('POST', `${at}/keys?prefix=once/`, { body: '1', headers });
    const second = await ask('POST', `${at}/keys?prefix=once/`, { body: '1', headers, server: OTHER });
    assert.deepEqual([first.status, second.status, second.text], [201, 201, first.text]);
    assert.equal(second.headers.location, first.headers.location);
    assert.equal((await ask('GET', `${at}/keys?prefix=once/`)).json.keys.length, 1);
    assert.equal((await ask('POST', `${at}/keys?prefix=once/`, { body: '2', headers })).status, 422);
    // The answer leads to the key, whatever is in its name, also when it is repeated.
    const odd = `${at}/keys?prefix=${encodeURIComponent(`once/a&b+ä\r\n${'x'.repeat(300)}`)}`;
    for (let i = 0; i < 2; i++) {
        const made = await ask('POST', odd, { body: 'odd', headers: { 'Idempotency-Key': `order 8 of ${at}` } });
        assert.equal((await ask('GET', location(made))).text, 'odd');
    }
}

/** To delete a prefix leaves what the server itself keeps below it. */
export async function spared() {
    assert.equal((await ask('POST', '/services', { body: { name: 'spared' } })).status, 201);
    /** @type {[string, string, object?][]} */
    const ways = [
        ['DELETE', '/keys?prefix=se'],
        ['PUT', '/keys?prefix=se', { keys: [] }],
        ['POST', '/transactions', { then: [{ 'delete-prefix': 'se' }] }],
    ];
    for (const [method, path, body] of ways) {
        assert.equal((await ask('PUT', '/keys/server', { body: '' })).status, 201);
        assert.equal((await ask(method, path, { body, right: 'write' })).status, 200, method);
        assert.equal((await ask('GET', '/services/spared')).status, 200, method);
    }
    assert.equal((await ask('GET', '/keys/server')).status, 404);
    assert.equal((await ask('DELETE', '/services/spared')).status, 200);
}

/** One session takes more locks than the store remembers answers, and the list has them all. */
export async function busy() {
    const COUNT = 4200;
    const { session } = (await ask('POST', '/sessions', { body: { ttl: 3600 } })).json;
    let taken = 0;
    const take = async () => {
        while (taken < COUNT) {
            const answer = await ask('PUT', `/locks/busy/${taken++}`, { body: { session } });
            assert.equal(answer.status, 201, answer.text);
        }
    };
    await Promise.all(Array.from({ length: 32 }, take));
    assert.equal((await ask('DELETE', '/locks/busy/0')).status, 200);
    const names = new Set();
    for (let next = ''; next !== undefined;) {
        const { json } = await ask('GET', `/locks${next}`);
        json.locks.forEach((/** @type {any} */ one) => one.session === session && names.add(one.name));
        next = json.next;
    }
    assert.equal(names.size, COUNT - 1);
    assert.equal((await ask('DELETE', `/sessions/${session}`)).status, 200);
}

/**
 * What somebody hears of a service until the server ends that. Resolves once it has begun.
 *
 * @param {string} path
 * @returns {Promise<{end: Promise<string>}>}
 */
function hear(path) {
    const url = new URL(ONE);
    const headers = { Authorization: `Bearer ${tokens.read}` };
    return new Promise((begun, reject) => {
        const sent = request({ host: url.hostname, port: url.port, path: url.pathname + path, headers }, (answer) => {
            let text = '';
            answer.on('data', (part) => (text += part));
            begun({ end: new Promise((resolve) => answer.on('end', () => resolve(text))) });
        });
        sent.on('error', reject);
        sent.end();
    });
}

/** A job that runs beside the one of the folder, and is in production, has all of that. */
export async function stores() {
    assert.equal((await ask('POST', '/services', { body: { name: 'own' } })).status, 201);
    const jobs = [];
    for (const [slot, name] of Object.entries({ production: 'v1', staging: 'v2' })) {
        const body = { name, program: 'coord', arguments: ['--quiet'] };
        const made = await ask('POST', `/services/own/slots/${slot}`, { body });
        await until(location(made), (json) => json.status === 'Succeeded');
        jobs.push(made.json.job);
    }
    const heard = await hear('/services/own/live/events');
    assert.equal((await ask('PUT', '/services/own/live/keys/before', { body: '' })).status, 201);
    assert.equal((await ask('POST', '/services/own', { body: { production: 'v1', source: 'v2' } })).status, 200);
    assert.equal((await ask('DELETE', '/services/own/slots/staging')).status, 202);
    const job = `/jobs/${jobs[1]}`;
    for (const part of [together, whole, locks, events, repeated]) {
        await part(job);
        assert.equal((await ask('DELETE', `${job}/keys?prefix=`)).status, 200);
        await part('/services/own/live');
        assert.equal((await ask('DELETE', `/services/own/live/keys?prefix=`)).status, 200);
    }
    // Who heard the first job is told that there is another one, whose changes are not the first's.
    const id = /^id: (.*)$/m.exec(await heard.end)?.[1] ?? '';
    assert.match(id, new RegExp(`^${jobs[0]}-\\d+$`));
    const headers = { 'Last-Event-ID': id };
    assert.equal((await ask('GET', '/services/own/live/events', { headers })).status, 410);
    assert.equal((await ask('GET', '/services/own/live/status')).status, 200);
    assert.equal((await ask('DELETE', '/services/own/slots/production')).status, 202);
    assert.equal((await ask('DELETE', '/services/own')).status, 200);
}
