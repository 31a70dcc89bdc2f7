// Transactions over tables. serve.sh has created the eager primary tables north and south.
// @ts-nocheck
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { dirname } from 'node:path';
import { OTHER, TOKENS, ask } from './serve_ask.mjs';

const transact = (operations, more = {}) =>
    ask('POST', '/table-transactions', { ...more, body: { operations, ...more.body } });
const operation = (op, table, value) => ({ op, table, key: 'money', value });
const transfer = (amount) => [operation('add', 'north', `-${amount}`), operation('add', 'south', `${amount}`)];
const kv = (...words) =>
    execFileSync(process.env.CAIRN, ['kv', '--dir', dirname(TOKENS), ...words], { encoding: 'utf8' });

async function balances() {
    const { json } = await transact([operation('get', 'north'), operation('get', 'south')]);
    return json.reads.map((read) => Number(read.value));
}

async function conditions() {
    const opened = await transact([operation('get', 'south'), operation('put', 'north', '100'), ...transfer(30)]);
    assert.deepEqual(opened.json, { committed: true, reads: [{ table: 'south', key: 'money', found: false }] });
    const refused = await transact([...transfer(80), { ...operation('if', 'north', '0'), is: '>=' }]);
    assert.deepEqual([refused.status, refused.json], [200, { committed: false, failed: 2, reads: [] }]);
    assert.deepEqual(await balances(), [70, 30]);
}

async function contention() {
    const responses = await Promise.all(
        Array.from({ length: 10 }, (_, i) =>
            transact(transfer(1), i % 2 === 0 ? {} : { server: OTHER, body: { commit: 'paxos' } }),
        ),
    );
    assert.ok(responses.every((response) => response.json.committed));
    assert.deepEqual(await balances(), [60, 40]);
}

async function errors() {
    for (const [operations, status, text] of [
        [[], 400, /not empty/],
        [[{ op: 'get', table: 'north' }], 400, /operations\[0\]: it needs/],
        [[...transfer(1), operation('if', 'north', '1')], 400, /operations\[2\]: a condition needs `is`/],
        [[operation('add', 'north', 5)], 400, /not a string/],
        [[operation('add', 'north', 'five')], 400, /only integers/],
        [[{ op: 'put', table: 'north', key: 'cairn/lock/money', value: '' }], 400, /Cairn's own/],
        [[...transfer(1), operation('get', 'east')], 409, /table east: there is no such table/],
        [[...transfer(1), operation('append', 'north', 'x')], 409, /nothing was done: its value is not a list/],
    ]) {
        const response = await transact(operations);
        assert.equal(response.status, status, response.text);
        assert.match(response.json.detail, text);
    }
    assert.equal((await transact(transfer(1), { right: 'read' })).status, 403);
    assert.deepEqual(await balances(), [60, 40]);
}

// Two servers run the same request at once, so the store's record does not keep them apart.
async function repeats() {
    const expired = `cairn/receipt/${'1'.padStart(20, '0')}-1`;
    const operations = [...transfer(5), operation('get', 'south')];
    const headers = { 'Idempotency-Key': 'one transfer' };
    kv('put', '--table', 'north', expired, '{}');
    const responses = await Promise.all(
        [undefined, OTHER, undefined].map((server) => transact(operations, { headers, server })),
    );
    responses.push(await transact(operations, { headers }));
    for (const response of responses) {
        assert.equal(response.json.reads?.[0].value, '45', response.text);
    }
    assert.deepEqual(await balances(), [55, 45]);
    assert.ok(!kv('list', '--table', 'north', 'cairn/receipt/').includes(expired));
}

export async function tables() {
    await conditions();
    await contention();
    await errors();
    await repeats();
}
