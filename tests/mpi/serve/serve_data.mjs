// Data sets that `cairn serve` has, and questions to them.
import assert from 'node:assert/strict';
import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { ask, location, TOKENS, until } from './serve_ask.mjs';

const ROWS = '/data/flights/rows';
const WORDS = { 'group-by': 'origin', agg: 'count,mean(delay)', limit: '2' };
const CSV = 'origin,count,mean(delay)\nABE,107,3.8878504672897196\nABI,48,5.520833333333333\n';

export async function data() {
    const { json } = await ask('GET', '/data', { right: 'read' });
    assert.deepEqual(
        json.data.map((/** @type {any} */ one) => [one.name, one.table]),
        [
            ['small.table', true],
            ['flights', false],
            ['odd.csv', false],
        ],
    );
    const table = await ask('GET', '/data/small.table');
    assert.deepEqual(
        table.json.columns.map((/** @type {any} */ one) => `${one.name} ${one.holds}`),
        ['city text', 'people numbers'],
    );
    assert.equal((await ask('GET', '/data/none')).status, 404);
    assert.equal((await ask('GET', '/data/..%2Fflights')).status, 404);

    // The order of the words does not matter, and those that scan does not know are no question.
    const path = `${ROWS}?${new URLSearchParams(WORDS)}`;
    const got = await ask('GET', path, { right: 'read' });
    assert.deepEqual([got.status, got.headers['content-type'], got.text], [200, 'text/csv; charset=utf-8', CSV]);
    const headers = { 'If-None-Match': String(got.headers.etag) };
    const turned = `${ROWS}?${new URLSearchParams(Object.entries(WORDS).reverse())}`;
    assert.equal((await ask('GET', turned, { headers })).status, 304);
    const wrong = await ask('GET', `${ROWS}?where=${encodeURIComponent('dely > 3')}`);
    assert.deepEqual(
        [wrong.status, wrong.json.detail.slice(0, 50)],
        [400, '--where: character 1: no column named dely; the co'],
    );
    assert.equal((await ask('GET', `${ROWS}?group_by=origin`)).status, 400);
    assert.equal((await ask('GET', `${ROWS}?limit=1&limit=2`)).status, 400);

    // A tab in a text does not part fields, and a comma does not either.
    const odd = await ask('GET', '/data/odd.csv/rows?select=*', { headers: { Accept: 'text/tab-separated-values' } });
    assert.equal(odd.text, 'a\tb\n"x\ty"\t"1,5"\n"say ""a\tb"", or not"\t2\n');
    const preferred = { Accept: 'text/csv;q=0.5, application/json, text/*;q=0.1' };
    assert.deepEqual((await ask('GET', '/data/odd.csv/rows', { headers: preferred })).json, [{ count: 2 }]);
    assert.equal((await ask('GET', ROWS, { headers: { Accept: 'image/png' } })).status, 406);

    // A spreadsheet must not take a text for a formula; plain CSV stays exact.
    const file = `${dirname(TOKENS)}/../data/formulas.csv`;
    writeFileSync(file, '# a comment\nname,n\n=1+1,-5\n');
    const cells = '/data/formulas.csv/rows?select=*&comment=%23';
    assert.equal((await ask('GET', cells)).text, 'name,n\n=1+1,-5\n');
    assert.match((await ask('GET', `${cells}&format=spreadsheet`)).text, /^"?'=1\+1"?,-5$/m);
    assert.equal((await ask('GET', `${cells}&format=other`)).status, 400);
    rmSync(file);
}

/** Who has an answer is told so without a look at the data: its shards may even be away. */
export async function sealed() {
    const path = '/data/small.table/rows?select=*';
    const got = await ask('GET', path);
    assert.deepEqual([got.status, got.text], [200, 'city,people\nBonn,3\n']);
    const headers = { 'If-None-Match': String(got.headers.etag) };
    const table = `${dirname(TOKENS)}/small.table`;
    const shard = `${table}/shard-000000.h5`;
    renameSync(shard, `${shard}.away`);
    assert.equal((await ask('GET', path, { headers })).status, 304);
    assert.ok((await ask('GET', path)).status >= 400, 'the shard is needed for an answer');
    renameSync(`${shard}.away`, shard);
    assert.equal((await ask('GET', path)).text, got.text);
}

/** What takes long is an operation, and its answer stays. */
export async function queries() {
    const made = await ask('POST', '/queries', { body: { data: 'flights', ...WORDS, processes: 1 } });
    assert.equal(made.status, 202, made.text);
    const { answer } = await until(location(made), (json) => json.status === 'Succeeded');
    const got = await ask('GET', `/${answer}`, { headers: { Range: 'bytes=7-11' } });
    assert.deepEqual([got.status, got.text], [206, 'count']);
    const last = await ask('GET', `/${answer}`, { headers: { Range: 'bytes=-9' } });
    assert.deepEqual([last.status, last.text], [206, CSV.slice(-9)]);
    const again = { Range: 'bytes=7-11', 'If-Range': '"another"' };
    assert.equal((await ask('GET', `/${answer}`, { headers: again })).text, CSV);
    assert.equal((await ask('DELETE', `/${answer}`)).status, 200);
    assert.equal((await ask('GET', `/${answer}`)).status, 404);
    assert.equal((await ask('POST', '/queries', { body: { data: 'flights', output: '/tmp/x' } })).status, 400);
    assert.equal((await ask('POST', '/queries', { body: { data: 'none' } })).status, 404);
}
