// What tests of `cairn serve` share: requests, and answers that are waited for.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { request } from 'node:http';
import { connect } from 'node:net';
import { checkResponse } from './serve_openapi.mjs';

export const { ONE = '', OTHER = '', TOKENS = '' } = process.env;
/** @type {Record<string, string>} */
export const tokens = {};
for (const line of readFileSync(TOKENS, 'utf8').split('\n')) {
    const [right, token] = line.split(' ');
    tokens[right] = token;
}

/** @typedef {Record<string, string>} Names */
/** @typedef {{body?: any, headers?: Names, right?: string, server?: string}} More */
/** @typedef {import('node:http').IncomingHttpHeaders} Headers */
/** @typedef {{status: number, headers: Headers, text: string, json: any, at: URL}} Answer */

/**
 * @param {string} method
 * @param {string} path
 * @param {More} [more]
 * @returns {Promise<Answer>}
 */
export async function ask(method, path, { body, headers = {}, right = 'run', server = ONE } = {}) {
    const url = new URL(server);
    /** @type {Record<string, string>} */
    const all = { ...headers };
    if (right) {
        all.Authorization = `Bearer ${tokens[right]}`;
    }
    if (body !== undefined && typeof body !== 'string') {
        all['Content-Type'] = 'application/json';
        body = JSON.stringify(body);
    }
    if (typeof body === 'string') {
        all['Content-Length'] = String(Buffer.byteLength(body)); // Node says it for PUT and POST alone
    }
    const at = new URL(url.pathname + path, url);
    const response = await new Promise((resolve, reject) => {
        const sent = request(
            { host: url.hostname, port: url.port, method, path: url.pathname + path, headers: all },
            (answer) => {
                let text = '';
                answer.setEncoding('utf8');
                answer.on('data', (part) => (text += part));
                answer.on('end', () => {
                    const json = /json/.test(answer.headers['content-type'] ?? '') && text ? JSON.parse(text) : null;
                    resolve({ status: answer.statusCode ?? 0, headers: answer.headers, text, json, at });
                });
            },
        );
        sent.on('error', reject);
        sent.end(body);
    });
    checkResponse(method, path, response);
    return response;
}

/**
 * Bytes as they are, and the status that they get.
 *
 * @param {string} bytes
 * @returns {Promise<string>}
 */
export function raw(bytes) {
    const url = new URL(ONE);
    return new Promise((resolve, reject) => {
        const socket = connect(Number(url.port), url.hostname, () => socket.write(bytes));
        let text = '';
        socket.on('data', (part) => {
            text += part;
            if (text.includes('\r\n')) {
                socket.destroy();
                resolve(text.split(' ')[1]);
            }
        });
        socket.on('error', reject);
        socket.on('close', () => resolve('closed'));
    });
}

/** The path that `Location` names, behind that of all resources. @param {Answer} answer */
export function location({ headers, at }) {
    const { pathname, search } = new URL(String(headers.location), at);
    return pathname.replace(/^.*\/v1(?=\/)/, '') + search;
}

/** Between two looks at what takes its time: without a pause, asking slows it down. */
export const pause = () => new Promise((resolve) => setTimeout(resolve, 20));

/**
 * Ask until the answer is as wanted.
 *
 * @param {string} path
 * @param {(json: any) => boolean} wanted
 */
export async function until(path, wanted) {
    for (;;) {
        const answer = await ask('GET', path);
        assert.equal(answer.status, 200, path);
        assert.notEqual(answer.json.status, 'Failed', answer.text);
        if (wanted(answer.json)) {
            return answer.json;
        }
        await pause();
    }
}
