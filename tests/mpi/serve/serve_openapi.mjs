// The OpenAPI document: it is valid, every response fits it, and a client that is generated from it
// compiles and works. The tools are in $WEB; without that nothing is checked.
// @ts-nocheck
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';

const { WEB, ONE } = process.env;
const require = createRequire(`${WEB ?? ''}/`);
const api = WEB ? await (await fetch(`${ONE}/openapi.json`)).json() : null;

// The document allows further members, for later versions. This version must not send any.
function strictValidator() {
    const Ajv = require('ajv/dist/2020');
    const closed = JSON.parse(JSON.stringify(api), (_, value) =>
        value?.type === 'object' && value.properties ? { ...value, additionalProperties: false } : value,
    );
    return new Ajv({ strict: false }).addSchema(closed, 'api');
}
const validator = api && strictValidator();

function templateOf(path) {
    const pattern = (template) => template.replace(/\{(key|lock)\}/, '.+').replace(/\{\w+\}/g, '[^/]+');
    return Object.keys(api.paths).find((template) => new RegExp(`^${pattern(template)}$`).test(path.split('?')[0]));
}

export function checkResponse(method, path, { status, headers, json }) {
    const template = api && templateOf(path);
    const responses = template && api.paths[template][method.toLowerCase()]?.responses;
    if (!responses || status === 304) {
        return;
    }
    const code = status in responses || status < 400 ? String(status) : 'default';
    const type = headers['content-type']?.split(';')[0];
    const what = `${method} ${path}: ${status} ${type}`;
    assert.ok(responses[code]?.content[type], `${what} is not described`);
    if (json !== null) {
        const pointer = ['paths', template, method.toLowerCase(), 'responses', code, 'content', type, 'schema'];
        const validate = validator.getSchema(
            `api#/${pointer.map((name) => encodeURIComponent(name.replaceAll('/', '~1'))).join('/')}`,
        );
        assert.ok(validate(json), `${what}: ${JSON.stringify(validate.errors)} in ${JSON.stringify(json)}`);
    }
}

export async function described() {
    const { Validator } = await import(require.resolve('@seriousme/openapi-schema-validator'));
    const { valid, errors } = await new Validator().validate(structuredClone(api));
    assert.ok(valid, JSON.stringify(errors));
    const { schema } = api.paths['/jobs'].post.requestBody.content['application/json'];
    assert.deepEqual([schema.required, schema.properties.processes.type], [['program'], 'integer']);
    for (const { operationId, responses } of Object.values(api.paths).flatMap(Object.values)) {
        for (const [status, { content }] of Object.entries(responses)) {
            const schemas = Object.values(content ?? {}).map((medium) => medium.schema);
            assert.ok(
                /^[13]/.test(status) || (schemas.length > 0 && schemas.every(Boolean)),
                `${operationId} ${status}`,
            );
        }
    }
}

export async function generatedClient() {
    const cwd = mkdtempSync(`${tmpdir()}/client-`);
    const run = (program, ...words) => execFileSync(program, words, { cwd, stdio: 'inherit' });
    writeFileSync(`${cwd}/openapi.json`, JSON.stringify(api));
    copyFileSync(new URL('client.mts', import.meta.url), `${cwd}/client.mts`);
    symlinkSync(`${WEB}/node_modules`, `${cwd}/node_modules`);
    run('node_modules/.bin/openapi-typescript', 'openapi.json', '-o', 'api.mts');
    run(
        'node_modules/.bin/tsc',
        '--strict',
        '--skipLibCheck',
        '--target',
        'es2022',
        '--module',
        'nodenext',
        '--types',
        'node',
        'client.mts',
    );
    run('node', 'client.mjs');
}
