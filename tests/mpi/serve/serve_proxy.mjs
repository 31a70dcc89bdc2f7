// What serve_proxy.sh asks through a proxy that keeps answers, and gives each request to the other
// of two servers.
import assert from 'node:assert/strict';
import { ask } from './serve_ask.mjs';

const { SERVERS = '', VICTIM = '' } = process.env;
const READS = 400;
const CHANGES = 20; // one in 20 reads is of something that has changed

/** How many requests the servers have had: each problem has a number. */
async function counted() {
    let sum = 0;
    for (const server of SERVERS.split(' ')) {
        const { json } = await ask('GET', '/nothing', { server });
        sum += Number(json.instance.split('-')[1]);
    }
    return sum;
}

/** Weak reads cost a server nothing while nothing changes; strong ones are never old. */
export async function cached() {
    const headers = { 'Cairn-Read': 'weak' };
    const before = await counted();
    for (let i = 0; i < READS; i++) {
        const changed = i - (i % (READS / CHANGES));
        if (i === changed) {
            await ask('PUT', `/keys/c/${i}`, { body: `${i}` });
        }
        let answer = await ask('GET', `/keys/c/${changed}`, { headers });
        assert.ok([200, 404].includes(answer.status)); // a copy may not have it yet
        while (answer.status === 404) {
            answer = await ask('GET', `/keys/c/${changed}`, { headers });
        }
        assert.equal(answer.text, `${changed}`);
    }
    const asked = (await counted()) - before - CHANGES - 2;
    console.log(`  ${READS} reads, ${asked} of which reached a server`);
    assert.ok(asked * 5 <= READS);
    await ask('PUT', '/keys/c/0', { body: 'new' });
    assert.equal((await ask('GET', '/keys/c/0')).text, 'new');
    assert.equal((await ask('GET', '/keys/c/0', { headers: { 'Cairn-Read': 'strong' } })).text, 'new');
}

/** A body that is refused unread must not look like a dead server, or the proxy leaves out both. */
export async function unread() {
    for (let i = 0; i < 20; i++) {
        const large = await ask('PUT', '/keys/large', { body: 'x'.repeat(600000) });
        assert.equal(large.status, 413, large.text);
    }
}

/** One of the servers is killed in the middle, and nobody notices. */
export async function killed() {
    for (let i = 0; i < 60; i++) {
        if (i === 20) {
            process.kill(Number(VICTIM), 'SIGKILL');
        }
        const put = await ask('PUT', `/keys/k/${i}`, { body: `${i}` });
        assert.ok(put.status < 300, `PUT ${i}: ${put.status} ${put.text}`);
        assert.equal((await ask('GET', `/keys/k/${i}`)).text, `${i}`);
    }
    assert.equal((await ask('GET', '/keys?prefix=k/')).json.keys.length, 60);
}
