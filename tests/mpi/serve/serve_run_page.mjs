// node serve_run_page.mjs ADDRESS DIR WEEKS_ADDRESS WEEKS_DIR [SCRIPT_ADDRESS SCRIPT_WORKDIR
// FINISHED_ADDRESS]: a user follows a run of `cairn run` in a browser, then a job script to its
// end, and looks at a finished run and at a made-up run of weeks in the empty WEEKS_DIR.
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';

import { readable } from './serve_contrast.mjs';
import { checkResponse } from './serve_openapi.mjs';
import { rankPid } from './serve_ranks.mjs';
import { Browser } from '../../support/browser.mjs';

const [address, dir, weeksAddress, weeksDir, scriptAddress, scriptWorkdir, finishedAddress] = process.argv.slice(2);
const browser = new Browser('chromium');
const watchdog = setTimeout(
    async () => {
        console.error(`FAILED: it waits, and the page says: ${await browser.value('document.body.innerText')}`);
        process.exitCode = 1;
        await browser.close();
    },
    15000 * Number(process.env.CAIRN_TEST_SLOW ?? 4),
).unref();

const one = (/** @type {string} */ selector) => `document.querySelector(${JSON.stringify(selector)})`;
const count = (/** @type {string} */ selector) => `document.querySelectorAll(${JSON.stringify(selector)}).length`;
const button = (/** @type {string} */ label) =>
    `[...document.querySelectorAll('button')].find((one) => one.textContent === '${label}')`;
/** @param {string} selector @param {RegExp} pattern */
const awaitText = (selector, pattern) => browser.until(`${pattern}.test(${one(selector)}?.innerText ?? '')`);

/** The texts of the links that a user sees. @param {string} selector */
const links = (selector) =>
    browser.value(
        `[...document.querySelectorAll('${selector} a')].filter((a) => a.checkVisibility()).map((a) => a.textContent)`,
    );

/** @param {string} selector */
async function isRed(selector, property = 'color') {
    const [red, green] = (await browser.value(`getComputedStyle(${one(selector)}).${property}`))
        .match(/\d+/g)
        .map(Number);
    assert.ok(red > 2 * green, `${selector} is not red`);
}

/** It is readable and fits, light and dark, wide and narrow. @param {string} name */
async function look(name) {
    await readable(browser);
    for (const [size, width, height] of [
        ['narrow', 390, 1500],
        ['wide', 1280, 1000],
    ]) {
        await browser.send('Emulation.setDeviceMetricsOverride', {
            width,
            height,
            deviceScaleFactor: 1,
            mobile: false,
        });
        assert.ok(await browser.value(`document.documentElement.scrollWidth <= ${width}`), `${name} is too wide`);
        for (const value of process.env.PICTURES ? ['dark', 'light'] : []) {
            await browser.send('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-color-scheme', value }] });
            await browser.picture(`${process.env.PICTURES}/${name}-${value}-${size}.png`);
        }
    }
}

/** The responses behind the page fit their schemas. @param {string} server */
async function fitsSchemas(server) {
    const [root, key] = server.split('#token=');
    for (const part of ['', '/summary', '/timeline', '/snapshots', '/processes']) {
        const response = await fetch(`${root}v1/jobs/current${part}`, { headers: { Authorization: `Bearer ${key}` } });
        const { status, headers } = response;
        assert.equal(status, 200);
        checkResponse('GET', `/jobs/current${part}`, {
            status,
            headers: Object.fromEntries(headers),
            json: await response.json(),
        });
    }
}

async function signIn() {
    await browser.open(address.replace(/#.*/, ''));
    await browser.until(`${one('#enter')}?.hidden === false`);
    assert.equal(await browser.value(`${one('#refused')}.textContent`), '');
    await browser.value(`${one('#token')}.value = 'wröng ✓', ${button('Sign in')}.click()`);
    await awaitText('#refused', /does not accept this token/);
    await isRed('#refused');
    await browser.open(address);
    await awaitText('h2', /heat\s+running/);
    assert.equal(await browser.value(`location.hash + ${one('#enter')}.hidden`), 'true');
    assert.deepEqual(await links('nav'), ['Run']);
    assert.deepEqual(await links('main > .row'), ['Keys', 'Locks']);
    await browser.value(`${one('main > .row a')}.click()`);
    await awaitText('main', /at revision/);
    await browser.value(`location.hash = 'jobs'`);
    await awaitText('tbody tr', /running\s+heat --size 24.*\s+cairn-heat\s+\d+ %\s+2\s+0\s/);
    await browser.value(`${one('tbody a')}.click()`);
    browser.errors = []; // the responses of 401
}

/** The page goes on after an answer that has taken an hour, as when a laptop has slept. */
async function slowAnswer() {
    await awaitText('.facts', /Availability\s+[\d.]+ %/);
    await browser.value(`new Promise((done) => {
        const [send, now] = [fetch, performance.now.bind(performance)];
        let looks = 0;
        performance.now = () => now() + (looks > 0 ? 3600e3 : 0);
        window.fetch = (url, how) => {
            if (String(url).endsWith('/timeline') && ++looks === 2) {
                window.fetch = send;
                done();
            }
            return send(url, how);
        };
    })`);
}

async function failure() {
    process.kill(rankPid(dir, 1), 'SIGKILL');
    await awaitText('.events', /Recovered from snapshot \d+[^]*Failure: .*rank 1 was killed/);
    await awaitText('.log', /restart 1 of/);
    await awaitText('.facts', /Failures\s+1\s/);
    await isRed('.events .problem');
    await fitsSchemas(address);
    assert.equal(await browser.value(`${count('.timeline .failure')} + ' ' + ${count('.timeline .recovery')}`), '1 1');
}

async function stop() {
    await browser.until(`${one('h2 .running')} !== null`);
    await browser.value(`(${button('Stop')}.click(), ${button('Sure?')}.click())`);
    await awaitText('#said', /^Stopped$/);
    await browser.until(`${one('h2 .stopped')} && ${count('[aria-label=Ranks] .stopped')} === 2`);
}

/** An answer from before the stop arrives after it, and does not make the job run again. */
async function stopBeforeLateAnswer() {
    await browser.value(`new Promise((done) => {
        const send = fetch;
        window.fetch = async (url, how) => {
            if (!/jobs.[^/]+$/.test(url)) {
                return send(url, how);
            }
            window.fetch = send;
            const answer = await send(url, { headers: { Authorization: how.headers.Authorization } });
            const value = await answer.json();
            answer.json = () => new Promise((give) => (window.deliver = () => give(value), done()));
            return answer;
        };
    })`);
    await stop();
    await browser.value('deliver(), new Promise((done) => setTimeout(done))');
    assert.equal(await browser.value(`${button('Resume')}.disabled`), false);
}

async function stopAndResume() {
    await browser.until(`${one('h2 .running')} !== null`);
    await browser.value(`${button('Take a snapshot')}.click()`);
    await awaitText('#said', /is committed/);
    await stopBeforeLateAnswer();
    await awaitText('[aria-label=Summary]', /cairn resume cairn-heat/);
    assert.deepEqual(await links('main > .row'), []);
    await look('stopped');
    await fitsSchemas(address);
    await browser.value(`${button('Resume')}.click()`);
    await awaitText('#said', /^Resumed$/);
    await awaitText('.events', /Resumed from snapshot \d+[^]*Stopped/);
    await stop();
}

/** Ten allocations of two days, with a snapshot every ten minutes. The last one was killed. */
function recordWeeks() {
    const run = '00000000000000aa';
    /** @type {object[]} */
    const lines = [{ format: 1, run }];
    let time = Date.now() / 1000 - 23.3 * 86400;
    let snapshot = 0;
    let launch = 0;
    const add = (/** @type {number} */ seconds, /** @type {string} */ event, members = {}) =>
        lines.push({ event, time: (time += seconds), ...members });
    const begin = () => {
        add(2, 'launch', { launch: launch++, ranks: 4096, hosts: 32 });
        add(90, 'computing', { snapshot });
    };
    for (let job = 0; job < 10; job++) {
        add(job === 0 ? 0 : 9000 * (1 + (job % 4)), 'start', {
            job: 481500 + 37 * job,
            text: 'process 912 on node001',
        });
        begin();
        for (let i = 0; i < 288; i++) {
            add(600, 'snapshot', {
                snapshot: ++snapshot,
                step: 250 * snapshot,
                level: 'local',
                duration: 41,
                pause: 3,
            });
            if (snapshot % 411 === 0) {
                add(430, 'failure', {
                    text: `host node0${10 + job} was lost`,
                    launch: launch - 1,
                    recovery: 'relaunch',
                    snapshot,
                });
                begin();
            }
        }
        add(1, 'progress', {
            done: snapshot,
            total: 4000,
            step: 250 * snapshot,
            snapshot,
            left: 600 * (4000 - snapshot),
            warning: '3 snapshots in a row failed, since the disk is full',
        });
        if (job < 9) {
            add(5, 'end', { state: 'stopped', exit_status: 75, snapshot, text: 'the allocation ends' });
        }
    }
    const record = { format: 1, run, finished: false, launches: launch, arguments: ['ocean', '--years', '300'] };
    mkdirSync(`${weeksDir}/log`);
    writeFileSync(`${weeksDir}/log/output`, 'year 215: mean temperature 3.912\nyear 216: mean temperature 3.914\n');
    writeFileSync(`${weeksDir}/log/events.jsonl`, lines.map((line) => `${JSON.stringify(line)}\n`).join(''));
    writeFileSync(`${weeksDir}/run.json`, JSON.stringify(record));
}

async function weeks() {
    const name = `${one('.timeline')}?.getAttribute('aria-label')`;
    recordWeeks();
    await browser.open(weeksAddress);
    await awaitText('h2', /^ocean/);
    await browser.value(`location.hash = 'jobs'`);
    await browser.until(`${one('tbody a')}?.textContent === 'ocean --years 300'`);
    await awaitText('tbody .alert', /not protected: 3 snapshots in a row failed/);
    await look('jobs');
    await browser.value(`${one('tbody a')}.click()`);
    await browser.until(`${name}?.endsWith('with 2880 snapshots')`);
    await awaitText('.alert', /not protected: 3 snapshots in a row failed/);
    await awaitText(
        '.facts',
        /72 %[^]*Time left\s+7 d 18 h[^]*Availability\s+99\.\d %[^]*Failures\s+8\s[^]*4096\s+on 32 hosts/,
    );
    await isRed('.alert');
    assert.ok((await browser.value(count('.timeline .snapshot'))) <= 200);
    assert.equal(await browser.value(count('.timeline .failure')), 8);
    assert.equal(await browser.value(count('.timeline .lost')), 8);
    assert.equal(await browser.value(count('[aria-label=Ranks]')), 0);
    assert.ok(
        await browser.value(`${button('Resume')}.disabled && /Slurm job 481833.*sbatch/.test(document.body.innerText)`),
    );
    await look('weeks');
    await fitsSchemas(weeksAddress);
    await browser.value(`${button('Last day')}.click()`);
    await browser.until(`/with 14[34] snapshots$/.test(${name})`);
    const { x, y, width } = await browser.value(`${one('.timeline')}.getBoundingClientRect().toJSON()`);
    await browser.mouse('mousePressed', x + width * 0.75, y + 30);
    await browser.mouse('mouseReleased', x + width - 1, y + 30);
    await browser.until(`/with 3[4-7] snapshots$/.test(${name})`);
}

async function steps() {
    if (!scriptAddress) {
        return;
    }
    await browser.open(scriptAddress);
    await awaitText('h2', /^sh\s+running/);
    assert.deepEqual([await links('nav'), await links('main > .row')], [['Run'], []]);
    await browser.value(`location.hash = 'jobs'`);
    await browser.until(`${one('tbody a')}?.textContent.startsWith('sh -c')`);
    await awaitText('tbody .badge.failed', /^running, 1 failed step$/);
    await browser.value(`${one('tbody a')}.click()`);
    await awaitText(
        '.steps',
        /2 of 3 have ended[^]*1\s+finished\s+mpirun -n 2 --oversubscribe true\s+2\s[^]*2\s+failed status 1\s/,
    );
    await awaitText('.events', /Step 3: Started[^]*Step 2: Failed with exit status 1[^]*Step 1: Finished/);
    await isRed('h2 .badge');
    await isRed('.timeline rect.failed', 'fill');
    await awaitText('[aria-label=Snapshots]', /step 3\s+\d+\s+yes[^]*the script\s+\d+\s+yes/);
    await browser.until(`/ of step 3: /.test(${one('.timeline')}.textContent)`);

    process.kill(rankPid(`${scriptWorkdir}/cairn-script/steps/000003`, 0), 'SIGKILL');
    await awaitText('.events', /Step 3: Recovered from snapshot \d+[^]*Step 3: Failure: .*rank 0 was killed/);
    await browser.until(`${one('.timeline .lost')}?.textContent.startsWith('Step 3: lost work')`);
    await look('steps');
    await fitsSchemas(scriptAddress);

    writeFileSync(`${scriptWorkdir}/done`, '');
    await awaitText('h2 .badge.failed', /^finished, 1 failed step$/);
}

/** A run of `cairn mpirun` removes its snapshots when it finishes. */
async function finished() {
    if (!finishedAddress) {
        return;
    }
    await browser.open(finishedAddress);
    await awaitText('h2', /^mpirun\s+finished/);
    assert.deepEqual([await links('nav'), await links('main > .row')], [['Run'], []]);
    await awaitText('[aria-label=Snapshots] p', /./);
    const said = await browser.value(`${one('[aria-label=Snapshots] p')}.innerText`);
    const taken = /^The run took ([1-9]\d*) and has ended/.exec(said)?.[1] ?? assert.fail(said);
    await awaitText('.facts', new RegExp(`Snapshots\\s+${taken}\\s`));
    await look('finished');
    await fitsSchemas(finishedAddress);
}

async function errors() {
    assert.deepEqual(browser.errors, []);
    await browser.value(`location.hash = 'jobs/none'`);
    await awaitText('main .problem', /no such job/);
    await isRed('main .problem');
    await browser.value(`location.hash = 'jobs'`);
    await browser.until(`${one('[name=program]')} !== null`);
    await browser.value(`${one('[name=program]')}.value = 'heat', ${button('Start')}.click()`);
    await awaitText('#said', /cannot start jobs/);
    await isRed('#said');
}

try {
    for (const part of [steps, finished, signIn, slowAnswer, failure, stopAndResume, weeks, errors]) {
        watchdog.refresh();
        await part();
    }
} finally {
    await browser.close();
}
