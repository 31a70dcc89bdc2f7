// node page.mjs BROWSER PAGE CAIRN DIR SIMPLE: the diagram of DIR in a browser, used with pointer
// and keys. What it says of an event is what `cairn trace` says. SIMPLE is the page of
// layer_race.c, of which a reader wants to see less.
import { execFileSync } from 'node:child_process';

import { Browser } from '../../support/browser.mjs';

const [program, page, cairn, dir, simple] = process.argv.slice(2);
let failures = 0;

/**
 * @param {boolean} good
 * @param {string} what
 */
function check(good, what) {
    if (!good) {
        failures++;
        console.log(`FAILED: ${what}`);
    }
}

const trace = (/** @type {string[]} */ ...words) => execFileSync(cairn, ['trace', ...words], { encoding: 'utf8' });
const isBefore = (/** @type {string} */ a, /** @type {string} */ b) =>
    trace('why', dir, a, b).startsWith(`${a} is before ${b},`);

/**
 * The event so many places further in the life of its process, or undefined.
 * @param {string} name
 * @param {number} by
 */
function beside(name, by) {
    const [line, number] = name.split(':');
    const other = `${line}:${Number(number) + by}`;
    return events.has(other) ? other : undefined;
}

/** @type {Map<string, {event: string, kind: string}>} */
const events = new Map();
for (const line of trace('list', '--json', dir).trim().split('\n')) {
    const event = JSON.parse(line);
    events.set(event.event, event);
}
const words = new Map(
    trace('list', dir)
        .trim()
        .split('\n')
        .map((line) => [line.split(' ')[0], line.replace(/^(\S+ +){4}/, '')]),
);
const received = [...events.values()].filter((e) => e.kind === 'receive' && e.event.startsWith('1.'));
const chosen = received[Math.floor(received.length / 2)].event;
const accepted = [...words].find(([, text]) => text.startsWith('receives accepted'))?.[0] ?? '';
const browser = new Browser(program);
const byId = (/** @type {string} */ id) => `document.getElementById('${id}')`;

const said = () => browser.value(`${byId('said')}.textContent`);

/** @param {string} event */
async function search(event) {
    await browser.value(`${byId('find')}.focus(); ${byId('find')}.value = ''`);
    await browser.send('Input.insertText', { text: event });
    await browser.press('Enter');
    await browser.until(`${byId('said')}.textContent.startsWith('${event} ')`);
    check((await said()).startsWith(`${event} ${words.get(event)}, clock `), `the page says: ${await said()}`);
}

async function clickTheEvent() {
    await search(chosen);
    await browser.value(`${byId('diagram')}.focus()`);
    await browser.press('Escape');
    check((await said()) === '', 'Escape ends the choice');
    // The search has moved it into the middle: point there, row by row, until the page names it.
    const box = await browser.value(
        `(({ x, y, width, height }) => [x, y, width, height])(${byId('diagram')}.getBoundingClientRect())`,
    );
    const x = box[0] + (84 + box[2]) / 2;
    for (let y = box[1] + 10; y < box[1] + box[3]; y += 10) {
        await browser.mouse('mouseMoved', x, y);
        if (await browser.value(`!${byId('tip')}.hidden && ${byId('tip')}.textContent.startsWith('${chosen} ')`)) {
            await browser.click(x, y);
            return;
        }
    }
    check(false, `nothing in the middle is ${chosen}`);
}

/** @param {string} event that the page has chosen */
async function comparePast(event) {
    const rows = await browser.value(
        "Array.from(document.querySelectorAll('#around tr'), (row) => Array.from(row.cells, (cell) => cell.textContent))",
    );
    const lines = new Set([...events.keys()].map((name) => name.split(':')[0]));
    check(rows.length === lines.size, `${rows.length} lines instead of ${lines.size}`);
    let compared = 0;
    for (const [, before, after] of rows) {
        const next = before && beside(before, 1);
        const previous = after && beside(after, -1);
        check(before === '' || isBefore(before, event), `${before} is before ${event}`);
        check(!next || !isBefore(next, event), `${next} is not before ${event}`);
        check(after === '' || isBefore(event, after), `${after} is after ${event}`);
        check(!previous || !isBefore(event, previous), `${previous} is not after ${event}`);
        compared += (before ? 1 : 0) + (after ? 1 : 0);
    }
    check(compared >= 4, `only ${compared} events of the past and the future were compared`);
}

async function useKeys() {
    await browser.press('ArrowRight');
    const next = beside(chosen, 1) ?? chosen;
    check((await said()).startsWith(`${next} ${words.get(next)},`), `the next event is ${next}: ${await said()}`);
    await browser.press('ArrowLeft');
    await browser.press('Enter');
    const chain = trace('why', dir, (await said()).split(' ')[0], chosen);
    check(/, by 1 message:/.test(chain) || /in the same process/.test(chain), `Enter follows the message: ${chain}`);
}

async function chooseLess() {
    const change = "dispatchEvent(new Event('change', { bubbles: true }))";
    await browser.value(`${byId('processes')}.value = '0, 2-9'; ${byId('processes')}.${change}`);
    const names = await browser.value(
        "Array.from(document.querySelectorAll('#around th'), (name) => name.textContent)",
    );
    check(/^0,2,c0,c2,0.1,2.1(,c[02].1)*$/.test(names.join()), `processes 0 and 2, not ${names}`);
    await browser.value(`${byId('wall')}.click()`);
    await browser.value(
        `${byId('find')}.value = 'SENDS message 1 to'; ${byId('find')}.dispatchEvent(new Event('input'))`,
    );
    await browser.until(`/^[1-9][0-9]* found$/.test(${byId('found')}.textContent)`);
    await browser.value('new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))');
}

/** The clocks of all events of the first process that are shown, from the first to the last. */
async function walk() {
    /** @type {string[]} */
    const seen = [];
    await browser.value(`${byId('diagram')}.focus()`);
    await browser.press('Escape');
    await browser.press('Home');
    for (let last = ''; ; seen.push(last)) {
        await browser.press('ArrowRight');
        const now = await said();
        if (now === last) {
            return seen.map((text) => Number(/, clock (\d+),/.exec(text)?.[1]));
        }
        last = now;
    }
}

/** Kinds, a part of the time, and local events that repeat. */
async function filter() {
    await browser.value(
        "document.querySelectorAll('#kinds label').forEach((one) => one.textContent.trim() === 'local' || one.click())",
    );
    check((await walk()).length === 1, 'five equal local events are drawn as one');
    await browser.value(`${byId('collapse')}.click()`);
    const clocks = await walk();
    check(clocks.length === 5, `and as ${clocks.length} if nothing is collapsed`);
    for (const [field, clock] of Object.entries({ from: clocks[1], to: clocks[3] })) {
        await browser.value(
            `${byId(field)}.value = ${clock}; ${byId(field)}.dispatchEvent(new Event('change', { bubbles: true }))`,
        );
    }
    check((await walk()).join() === clocks.slice(1, 4).join(), 'three of them are in a part of the time');
}

/** @param {string} path */
async function open(path) {
    await browser.open(`file://${encodeURI(path)}`);
    await browser.until(`performance.getEntriesByName('drawn').length > 0 || ${byId('said')}?.textContent`);
}

try {
    await open(simple);
    await filter();
    await open(page);
    check((await browser.value(`${byId('title')}.textContent`)) === dir, 'the title is the folder');
    check(/^The newest failure: process 1 ends/.test(await said()), `it opens at the failure: ${await said()}`);
    await clickTheEvent();
    check((await said()).startsWith(`${chosen} ${words.get(chosen)}, clock `), `the page says: ${await said()}`);
    await comparePast(chosen);
    await useKeys();
    await search(accepted);
    await comparePast(accepted);
    await chooseLess();
    check(browser.errors.length === 0, `errors of the page: ${browser.errors.join('; ')}`);
    if (process.env.PICTURE) {
        await browser.picture(process.env.PICTURE);
    }
} finally {
    await browser.close();
}
process.exit(failures > 0 ? 1 : 0);
