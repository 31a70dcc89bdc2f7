// node diagram.mjs CAIRN NAME:DIR...: NAME.html, the diagram of DIR, opens where it can be read,
// has a legend and an overview, and no two of its labels overlap. The labels are taken from the
// calls that the canvas gets, so the page's own idea of their places does not count.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { pathToFileURL } from 'node:url';

import { Browser } from '../../support/browser.mjs';

/** @typedef {import('../../../src/extras/viewers/page/labels.js').Box} Box */
/** @typedef {Box & {text: string, font: string}} Label */
/** @typedef {{event: string, kind: string} & Record<'process'|'clock'|'number', number>} Event */

const [cairn, ...pages] = process.argv.slice(2);
const browser = new Browser('chromium');
const byId = (/** @type {string} */ id) => `document.getElementById('${id}')`;

// Each frame begins with its pixels.
const SPY = `{
    const canvas = CanvasRenderingContext2D.prototype;
    const { fillText, putImageData } = canvas;
    canvas.putImageData = function (...all) {
        window.written = [];
        window.lines = all[0].data;
        putImageData.apply(this, all);
    };
    canvas.fillText = function (text, x, y) {
        const ink = this.measureText(text);
        const [left, right] = [x - ink.actualBoundingBoxLeft, x + ink.actualBoundingBoxRight];
        const [top, bottom] = [y - ink.actualBoundingBoxAscent, y + ink.actualBoundingBoxDescent];
        written.push({ text, font: this.font, left, right, top, bottom });
        fillText.call(this, text, x, y);
    };
}`;

// Which of the colours of a snapshot the diagram has. Thin lines are mixed with the paper, so
// orange is looked for before there are letters, whose edges have all colours.
const COLOURS = `(() => {
    const { width, height } = ${byId('diagram')};
    const { data } = ${byId('diagram')}.getContext('2d').getImageData(0, 0, width, height);
    const has = { cut: false, marker: false, flight: false };
    for (let i = 0; i < data.length; i += 4) {
        const [red, green, blue] = [data[i], data[i + 1], data[i + 2]];
        has.cut ||= red === 0x1f && green === 0x6f && blue === 0xb4;
        has.marker ||= red === 0 && green === 0x85 && blue === 0x7a;
        has.flight ||= lines[i] > lines[i + 1] + 15 && lines[i + 1] > lines[i + 2] + 15;
    }
    return has;
})()`;

/** @returns {Promise<Label[]>} */
const labels = () =>
    browser.value('new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(() => done(written))))');

const clocksOf = (/** @type {Label[]} */ all) => all.filter(({ font }) => font.startsWith('10px'));
const numbersOf = (/** @type {Label[]} */ all) => all.map(({ text }) => Number(text));

/** @param {number} width @param {number} height */
const resize = (width, height) =>
    browser.send('Emulation.setDeviceMetricsOverride', { width, height, deviceScaleFactor: 1, mobile: false });

/** @param {string} name */
async function open(name) {
    await browser.open(pathToFileURL(`${name}.html`).href);
    await browser.until(
        `performance.getEntriesByName('drawn').length > 0 || /cannot/.test(${byId('said')}?.innerText)`,
    );
}

/** The events of the programs. @param {string} dir @returns {Event[]} */
function eventsOf(dir) {
    const list = execFileSync(cairn, ['trace', 'list', '--json', dir], { encoding: 'utf8', maxBuffer: 2 ** 30 });
    const all = list.trim().split('\n');
    return all.map((line) => JSON.parse(line)).filter(({ event }) => /^\d/.test(event));
}

/**
 * Each process is in sight, and each of its events there has its Lamport time below it.
 * @param {Event[]} events
 */
async function checkClocks(events) {
    const all = await labels();
    const names = all.filter(({ text }) => /^(process|consensus) /.test(text));
    const shown = numbersOf(clocksOf(all));
    const [first, last] = [Math.min(...shown), Math.max(...shown)];
    assert.ok(last - first >= 10, `only the clocks ${first} to ${last} are in sight`);
    for (const process of new Set(events.map((event) => event.process))) {
        const row = names.findIndex(({ text }) => text === `process ${process}`);
        assert.ok(row >= 0, `process ${process} is not in sight`);
        const below = clocksOf(all).filter(({ top }) => top > names[row].top && !(top > names[row + 1]?.top));
        const due = events
            .filter((event) => event.process === process && /^(local|send|receive)$/.test(event.kind))
            .map(({ clock }) => clock);
        const inside = (/** @type {number} */ clock) => clock > first && clock < last;
        assert.deepEqual(numbersOf(below).filter(inside), due.filter(inside), `the clocks of process ${process}`);
    }
}

/** @param {Event[]} events */
async function checkSnapshot(events) {
    const said = await browser.value(`${byId('said')}.textContent`);
    if (!events.some(({ kind }) => kind === 'commit')) {
        assert.match(said, /^The first events/);
        assert.equal(Math.min(...numbersOf(clocksOf(await labels()))), 1);
        return;
    }
    const [, snapshot, flight] = (/^Snapshot (\d+) .* the (\d+) message/.exec(said) ?? assert.fail(said)).map(Number);
    /** @type {Map<number, number>} */
    const recorded = new Map();
    const saved = events.filter(({ kind, process, number }) => {
        if (kind === 'record') {
            recorded.set(process, number);
        }
        return kind === 'in channel' && recorded.get(process) === snapshot;
    });
    assert.ok(flight > 0 && flight === saved.length, `${saved.length} messages were in flight, but: ${said}`);
    assert.ok(
        (await labels()).some(({ text }) => text === `snapshot ${snapshot}`),
        'the cut has no name',
    );
    const marker = events.some(({ kind, number }) => kind === 'marker' && number === snapshot);
    assert.deepEqual(await browser.value(COLOURS), { cut: true, marker, flight: true });

    const legend = await browser.value(`${byId('legend')}.innerText`);
    assert.match(legend, /Lamport time[^]*message\n[^]*cut[^]*in flight[^]*Paxos/);
    assert.equal(
        /marker/.test(legend),
        events.some(({ kind }) => kind === 'marker'),
    );
    assert.doesNotMatch(legend, /killed|lock/);
}

/**
 * A click at the left end of the overview and a drag to its right end keep the scale.
 * @param {Event[]} events
 */
async function checkOverview(events) {
    const { x, y, width } = await browser.value(`${byId('overview')}.getBoundingClientRect().toJSON()`);
    const clocks = events.map(({ clock }) => clock);
    await browser.mouse('mousePressed', x + 84, y + 5);
    assert.equal(Math.min(...numbersOf(clocksOf(await labels()))), 1, 'the first event is not in sight');
    const held = { type: 'mouseMoved', x: x + width - 4, y: y + 5, button: 'left', buttons: 1 };
    await browser.send('Input.dispatchMouseEvent', held);
    await browser.mouse('mouseReleased', held.x, held.y);
    const axis = (await labels()).filter(({ text, font }) => font.startsWith('11px') && /^\d+$/.test(text));
    const last = clocks.reduce((most, clock) => Math.max(most, clock));
    assert.ok(Math.min(...numbersOf(axis)) > last - 100, `${numbersOf(axis)} is not the end, which is ${last}`);
}

/** @param {string} where @returns {Promise<number>} how many labels there are */
async function checkOverlaps(where) {
    const all = await labels();
    all.forEach((a, i) => {
        const b = all.find(
            (o, k) => k > i && a.left < o.right && o.left < a.right && a.top < o.bottom && o.top < a.bottom,
        );
        assert.ok(b === undefined, `${where}: "${a.text}" and "${b?.text}" overlap`);
    });
    assert.ok(all.length > 3, `${where}: there are no labels`);
    return all.length;
}

/**
 * From the whole run down to a few events, around the place where the page has opened.
 * @param {string} where
 */
async function checkScales(where) {
    let count = await checkOverlaps(where);
    await browser.value(`${byId('diagram')}.focus()`);
    await browser.press('ArrowRight'); // zooming keeps the chosen event in its place
    await browser.press('Home');
    for (let i = 0; i < 8; i++) {
        count += await checkOverlaps(`${where}, scale ${i}`);
        await browser.press('+', 2);
    }
    return count;
}

try {
    await browser.open('about:blank');
    await browser.send('Page.enable');
    await browser.send('Page.addScriptToEvaluateOnNewDocument', { source: SPY });
    for (const [name, dir] of pages.map((page) => page.split(':'))) {
        const events = eventsOf(dir);
        await resize(1280, 800);
        await open(name);
        if (process.env.PICTURES) {
            await browser.picture(`${process.env.PICTURES}/${name}.png`);
        }
        await checkClocks(events);
        await checkSnapshot(events);
        await checkOverview(events);
        await open(name);
        let count = await checkScales(name);
        await resize(700, 600);
        await browser.value(`${byId('wall')}.click()`);
        count += await checkScales(`${name} in wall time, in a small window`);
        console.log(`  ${name}: ${count} labels, of which no two overlap`);
    }
    assert.deepEqual(browser.errors, []);
} finally {
    await browser.close();
}
