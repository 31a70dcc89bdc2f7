// A client with the types that openapi-typescript has generated, for serve_openapi.mjs.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import createClient from 'openapi-fetch';
import type { paths } from './api.mjs';

const token = /^run (\S+)/m.exec(readFileSync(process.env.TOKENS ?? '', 'utf8'))?.[1];
const client = createClient<paths>({ baseUrl: process.env.ONE, headers: { Authorization: `Bearer ${token}` } });
const params = { path: { job: 'current' } };

const { data: job } = await client.GET('/jobs/{job}', { params });
const launches: number | undefined = job?.launches;
assert.ok(job?.state === 'running' && launches !== undefined && launches >= 1);
// @ts-expect-error: a job has no such member
assert.equal(job.colour, undefined);

const { data: result } = await client.POST('/table-transactions', {
    body: { operations: [{ op: 'get', table: 'north', key: 'none' }] },
});
assert.equal(result?.reads[0].found, false);

const { error } = await client.POST('/table-transactions', {
    // @ts-expect-error: there is no such operation
    body: { operations: [{ op: 'x', table: 't', key: 'k' }] },
});
assert.equal(error?.status, 400);
