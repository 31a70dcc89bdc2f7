// node serve_page.mjs URL TOKEN DIR: the page of `cairn serve` in a browser, used by somebody who
// starts a job and watches how it gets over the death of a process.
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';

import { readable } from './serve_contrast.mjs';
import { rankPid } from './serve_ranks.mjs';
import { Browser } from '../../support/browser.mjs';

const LARGEST = 60 * 1024; // bytes of the whole page, compressed
const MANY = 1000; // jobs
const [url, token, dir] = process.argv.slice(2);
const root = url.replace(/v1$/, '');
const browser = new Browser('chromium');
// A part that hangs says where: the test's own limit only ends it.
const patience = setTimeout(
    async () => {
        console.log(`FAILED: it waits, and the page says: ${await browser.value('document.body.innerText')}`);
        process.exitCode = 1;
        await browser.close();
    },
    15000 * Number(process.env.CAIRN_TEST_SLOW ?? 4),
).unref();
const text = (/** @type {string} */ wanted) => `document.body.innerText.includes(${JSON.stringify(wanted)})`;

/** Fill in the form whose button has this label, and press it. */
async function send(/** @type {string} */ label, /** @type {string[]} */ values) {
    const filled = `(() => {
        const button = [...document.querySelectorAll('form button')].find((one) => one.textContent === '${label}');
        const inputs = button ? [...button.form.querySelectorAll('input')] : [];
        ${JSON.stringify(values)}.forEach((value, i) => {
            inputs[i].checked = inputs[i].type === 'checkbox';
            inputs[i].value = value;
        });
        button?.click();
        return button !== undefined;
    })()`;
    assert.ok(await browser.value(filled), label);
}

/** Look at another resource. */
async function go(/** @type {string} */ path, /** @type {string} */ until) {
    await browser.value(`location.hash = ${JSON.stringify(path)}`);
    await browser.until(until);
}

/** A resource of which the page has never heard names the module that shows it. */
async function unheardOf() {
    const viewer = `export const show = (tides) => [tides.map((one) => one.harbour + ' at ' + one.high).join()];`;
    const type = 'Content-Type';
    await browser.standIn({
        [`${url}/tides`]: {
            headers: { [type]: 'application/json', Link: '<../ui/tides.js>; rel="viewer"' },
            body: '[{"harbour": "Husum", "high": "12:40"}]',
        },
        [`${root}ui/tides.js`]: { headers: { [type]: 'text/javascript' }, body: viewer },
    });
    await go('tides', text('Husum at 12:40'));
    await browser.send('Fetch.disable');
}

/** The whole page fits into the bytes that it may have. */
async function small() {
    let bytes = 0;
    for (const name of readdirSync(new URL('../../../src/extras/serve/page', import.meta.url))) {
        if (!name.endsWith('.cmake')) {
            const part = await fetch(name === 'index.html' ? root : `${root}ui/${name}`);
            assert.equal(part.status, 200, name);
            bytes += gzipSync(Buffer.from(await part.arrayBuffer())).length;
        }
    }
    assert.ok(bytes < LARGEST, `${bytes} bytes`);
    console.log(`  the page: ${(bytes / 1024).toFixed(0)} KiB compressed`);
}

/**
 * Stops rank 1 of a job once that is under way, and returns its pid. After a slow response the page
 * pauses ten times as long, and the job must not end meanwhile.
 */
async function hold(/** @type {string} */ id) {
    const headers = { Authorization: `Bearer ${token}` };
    /** @type {{done: string}[]} */
    let processes = [];
    while (processes.filter((one) => Number(one.done) >= 10).length < 2) {
        await pause(100);
        ({ processes } = await (await fetch(`${url}/jobs/${id}/processes`, { headers })).json());
    }
    const pid = rankPid(`${dir}/jobs/${id}`, 1);
    process.kill(pid, 'SIGSTOP');
    return pid;
}

/** A job is started, loses a process, and ends; all of that is seen. */
async function job() {
    await browser.until(`document.querySelector('#programs option[value=heat]') !== null`);
    await send('Start', ['heat', '--size 32 --steps 200 --work 50000', '2', '0', '0.5', 'on']);
    await browser.until(`/^#jobs\\/[0-9a-f]{16}$/.test(location.hash)`);
    const id = (await browser.value('location.hash')).slice(6);
    const victim = await hold(id);
    try {
        await browser.until(
            `document.querySelectorAll('td progress').length === 2 && document.querySelector('td progress').value > 1`,
        );
    } finally {
        process.kill(victim, 'SIGKILL');
    }
    await browser.until(text('restart 1 of 10'));
    await browser.until(`document.querySelector('h2 .finished') !== null`);
    await browser.until(text('checksum'));
    await readable(browser);
    await go(`jobs/${id}/trace`, `document.querySelector('img')?.naturalWidth > 100`);
    const picture = await (
        await fetch(`${url}/jobs/${id}/trace`, { headers: { Authorization: `Bearer ${token}` } })
    ).text();
    const cross = Number([...picture.matchAll(/class="kill" d="M([\d.]+)/g)].at(-1)?.[1]);
    assert.ok(cross > 0, 'the diagram does not have the failure');
    await browser.until(
        `(({ scrollLeft: x, clientWidth: width }) => x < ${cross} && ${cross} < x + width)` +
            `(document.querySelector('.scroll'))`,
    );
    await browser.value(
        `[...document.querySelectorAll('main button')].find((one) => /^Explore/.test(one.textContent)).click()`,
    );
    let said;
    while (!/^\d+ events of 2 processes$/.test(said)) {
        said = await browser.valueInFrame(`document.getElementById('size')?.textContent`);
    }
    const headers = { Authorization: `Bearer ${token}`, Accept: 'application/json' };
    const { traceEvents } = await (await fetch(`${url}/jobs/${id}/trace`, { headers })).json();
    assert.ok(traceEvents.some((/** @type {any} */ event) => event.ph === 's' && event.name === 'message'));
}

/** Who presses twice gets one job, and a job that was stopped goes on in another one. */
async function again() {
    const press = (/** @type {string} */ label) =>
        `[...document.querySelectorAll('main button')].find((one) => one.textContent === '${label}')`;
    const headers = { Authorization: `Bearer ${token}` };
    const jobs = async () => (await (await fetch(`${url}/jobs`, { headers })).json()).jobs;
    const before = (await jobs()).length;
    await go('jobs', `document.querySelector('#programs option[value=heat]') !== null`);
    await browser.value(`${press('Start')}.form.addEventListener('submit', (event) => {
        if (event.isTrusted) {
            event.currentTarget.dispatchEvent(new Event('submit', { cancelable: true }));
        }
    })`);
    await send('Start', ['heat', '--size 32 --steps 100000000', '1', '0', '0.1', '']);
    await browser.until(`document.querySelector('h2 .running') !== null`);
    assert.equal((await jobs()).length, before + 1, 'it was started twice');
    const stopped = await browser.value('location.hash');
    await browser.until(`document.querySelector('main .yes') !== null`);
    await browser.value(`(${press('Stop')}.click(), ${press('Sure?')}.click())`);
    await browser.until(`document.querySelector('h2 .stopped') !== null`);
    await browser.value(`${press('Resume')}.click()`);
    await browser.until(`location.hash === '${stopped}' && ${text('restarted from snapshot')}`);
    await browser.until(`document.querySelector('h2 .running') !== null`);
    await browser.value(`(${press('Stop')}.click(), ${press('Sure?')}.click())`);
    await browser.until(`document.querySelector('h2 .stopped') !== null`);
}

/** What is stored is text and never markup; a lock says who holds it. */
async function store() {
    await go('keys', text('at revision'));
    await send('Set', ['<img src=x onerror=alert(1)>', '<b>bold</b>']);
    await browser.until(text('<b>bold</b>'));
    assert.equal(await browser.value(`document.querySelectorAll('main img, main b').length`), 0);
    const headers = { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' };
    const { session } = await (await fetch(`${url}/sessions`, { method: 'POST', headers, body: '{"ttl": 60}' })).json();
    const body = JSON.stringify({ session, holder: 'the night shift' });
    assert.equal((await fetch(`${url}/locks/door`, { method: 'PUT', headers, body })).status, 201);
    await go('locks', text('the night shift'));
    const release = `document.querySelector('button[aria-label$="Release door"]')`;
    await browser.value(`${release}.focus()`);
    await browser.press('Enter', 3); // somebody holds the key
    assert.equal(await browser.value(`${release}.textContent`), 'Sure?');
    await browser.value(`${release}.click()`);
    await browser.until(`!${text('the night shift')}`);
}

/** More keys than fit into a list are on further pages. */
async function pages() {
    const headers = { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' };
    for (let first = 1000; first < 2024; first += 128) {
        const then = Array.from({ length: 128 }, (_, i) => ({ put: `page/${first + i}`, value: '' }));
        const asked = { method: 'POST', headers, body: JSON.stringify({ then }) };
        assert.equal((await fetch(`${url}/transactions`, asked)).status, 200);
    }
    await go('keys?prefix=page/', text('1000 keys, and there are more'));
    await browser.value(
        `[...document.querySelectorAll('main a')].find((one) => one.textContent === 'More keys').click()`,
    );
    await browser.until(text('24 keys, at revision'));
    await browser.until(text('page/2023'));
    assert.equal((await fetch(`${url}/keys?prefix=page/`, { method: 'DELETE', headers })).status, 200);
}

/** A question to a data set has a table and a plot as answer. */
async function data() {
    await go('data', `document.querySelector('#columns') !== null`);
    await browser.value(
        `[...document.querySelectorAll('main table button')].find((one) => one.textContent === 'flights').click()`,
    );
    await browser.until(`document.querySelector('#columns')?.children.length === 5`);
    await send('Run query', ['', 'origin', 'count', 'count desc', '5']);
    await browser.until(`document.querySelectorAll('.plot rect').length === 5`);
    assert.equal(await browser.value(`document.querySelector('#answer td').textContent`), 'ORD');
}

/** A deployment goes into production by a button. */
async function deployment() {
    await go('services', text('Create a service'));
    await send('Create', ['site']);
    await browser.until(`document.querySelectorAll('.slot').length === 2`);
    const slot = (/** @type {string} */ name) => `document.querySelector('.${name}')?.innerText`;
    await browser.value(`document.querySelector('.production').remove()`); // so that the form is that of staging
    await send('Deploy', ['v1', 'coord', '--quiet', '1', '']);
    await browser.until(`document.querySelector('.swap:enabled')?.textContent === 'Swap: v1 into production'`);
    await readable(browser);
    await browser.value(`document.querySelector('.swap').click()`);
    await browser.until(`${slot('production')}?.includes('v1') && ${slot('staging')}?.includes('Empty')`);
    const stop = `document.querySelector('button[aria-label$="Stop and delete v1"]')`;
    await browser.value(`(${stop}.click(), ${stop}.click())`);
    await browser.until(`${slot('production')}?.includes('Empty')`);
}

/** With a thousand jobs one is found by typing, and whoever has the focus on a job keeps it. */
async function many() {
    const record = (/** @type {number} */ i) => {
        const folder = `${dir}/jobs/00060000000${String(i).padStart(5, '0')}`;
        const run = String(i).padStart(16, '0');
        mkdirSync(folder, { recursive: true });
        writeFileSync(
            `${folder}/run.json`,
            JSON.stringify({ format: 1, run, finished: true, launches: 1, arguments: ['many', `--number=${i}`] }),
        );
    };
    for (let i = 0; i < MANY; i++) {
        record(i);
    }
    await browser.open(`${root}?again`);
    const now = async () => (await browser.value('performance.now() / 1000')).toFixed(2);
    await browser.until(`document.querySelector('main tbody tr:nth-child(20) td') !== null`);
    const seen = await now();
    await browser.until(`document.querySelectorAll('main tbody tr:has(td)').length >= ${MANY}`);
    console.log(`  ${MANY} jobs: the newest are there ${seen} s after the start, and all after ${await now()} s`);
    await go('jobs?before=0006000000000001', `document.querySelectorAll('main tbody tr').length === 1`);
    await go('jobs', `document.querySelectorAll('main tbody tr:has(td)').length >= ${MANY}`);
    await browser.value(
        `[...document.querySelectorAll('main a')].find((one) => one.textContent === 'Older jobs').click()`,
    );
    await browser.until(text('many --number=0'));
    await go('jobs', `document.querySelectorAll('main tbody tr:has(td)').length >= ${MANY}`);
    await browser.value(`document.querySelector('main tbody tr:nth-child(3) a').focus()`);
    const focus = `document.activeElement.textContent`;
    const before = await browser.value(focus);
    mkdirSync(`${dir}/jobs/ffffffffffffffff`); // a newer one, above it
    await browser.until(`document.querySelector('main tbody tr[data-key=ffffffffffffffff]') !== null`);
    assert.equal(await browser.value(focus), before);
    await browser.value(`document.querySelector('#filter').focus()`);
    await browser.send('Input.insertText', { text: '--number=77' });
    await browser.until(`document.querySelectorAll('main tbody tr').length === 11`);
    assert.equal(await browser.value(`document.activeElement.id`), 'filter');
}

/** Whoever types goes on when the server is away for a moment. */
async function away() {
    const net = { latency: 0, downloadThroughput: -1, uploadThroughput: -1 };
    await browser.send('Network.enable');
    await browser.send('Network.emulateNetworkConditions', { ...net, offline: true });
    await browser.until(`document.querySelector('main .problem') !== null`);
    assert.equal(await browser.value(`document.activeElement.id`), 'filter');
    await browser.send('Network.emulateNetworkConditions', { ...net, offline: false });
    await browser.until(`document.querySelector('main .problem') === null`);
    assert.equal(await browser.value(`document.querySelector('#filter').value`), '--number=77');
    browser.errors = []; // the browser's own words on that
}

/** What a screen reader says, and what the Tab key reaches. */
async function heard() {
    const { nodes } = await browser.send('Accessibility.getFullAXTree');
    /** @type {{role: string, name: string}[]} */
    const all = nodes
        .filter((/** @type {any} */ node) => !node.ignored)
        .map((/** @type {any} */ node) => ({ role: node.role?.value, name: node.name?.value ?? '' }));
    const has = (/** @type {string} */ role, /** @type {string} */ name) =>
        assert.ok(
            all.some((one) => one.role === role && one.name === name),
            `no ${role} "${name}"`,
        );
    has('navigation', 'What there is');
    has('heading', 'Jobs');
    has('searchbox', 'Filter jobs');
    has('columnheader', 'State');
    assert.ok(all.some((one) => one.role === 'table' && / of \d+ jobs$/.test(one.name)));
    assert.ok(all.some((one) => one.role === 'main'));
    const unnamed = all.filter((one) => /^(link|button|textbox|searchbox|checkbox|image)$/.test(one.role) && !one.name);
    assert.deepEqual(unnamed, []);
    await browser.value(`document.querySelector('nav a').focus()`);
    const order = [];
    for (let i = 0; i < 7; i++) {
        order.push(await browser.value(`document.activeElement.id || document.activeElement.textContent`));
        await browser.press('Tab');
    }
    assert.deepEqual(order, ['Jobs', 'Services', 'Data', 'Keys', 'Locks', 'Start a job', 'filter']);
    assert.match(await browser.value(`document.activeElement.textContent`), /^many --number=77/);
}

try {
    await small();
    await browser.open(root);
    await browser.until(`document.querySelector('#enter')?.hidden === false`);
    await send('Sign in', [token]);
    await browser.until(`document.querySelector('#filter') !== null`);
    browser.errors = []; // it was told 401, as it should
    for (const part of [job, again, store, pages, data, deployment, unheardOf, many, away, heard]) {
        patience.refresh();
        await part();
    }
    assert.deepEqual(browser.errors, []);
} finally {
    await browser.close();
}
