// node cycle.mjs BROWSER CAIRN DIR: the page of three deadlocked philosophers opens on their cycle.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';

import { Browser } from '../../support/browser.mjs';

const [program, cairn, dir] = process.argv.slice(2);
const list = execFileSync(cairn, ['trace', 'list', dir], { encoding: 'utf8' });
const browser = new Browser(program);
const said = "document.getElementById('said')?.textContent";
const ranks = "document.querySelectorAll('#deadlock [role=button]')";

// The red of a corner of the canvas, in the frame in which it changes its size.
const cornerAfterResize = `new Promise((done) => {
    const canvas = document.getElementById('diagram');
    new ResizeObserver(() => done(canvas.getContext('2d').getImageData(0, 0, 1, 1).data[0])).observe(canvas);
    document.getElementById('deadlock').hidden = true;
})`;

try {
    await browser.open(`file://${encodeURI(dir)}/deadlock.html`);
    await browser.until(said);
    assert.match(await browser.value(said), /^The last event of each rank in the cycle is marked/);
    const panel = await browser.value("document.getElementById('deadlock').checkVisibility()");
    assert.ok(panel, 'the cycle is visible');
    assert.match(
        await browser.value("document.getElementById('deadlock').innerText"),
        /rank 0 waits .*for the lock `fork 1` that rank 1 holds/,
    );
    const ring = await browser.value(`Array.from(${ranks}, (node) => node.textContent)`);
    assert.match(ring.join(''), /^(012|120|201)$/);
    assert.notEqual(await browser.value(cornerAfterResize), 0, 'the diagram is never black');
    for (const [i, rank] of ring.entries()) {
        const last = list.match(new RegExp(`^${rank}:\\d+`, 'gm'))?.at(-1);
        await browser.value(`${ranks}[${i}].dispatchEvent(new Event('click'))`);
        assert.equal((await browser.value(said)).split(' ')[0], last, `a click on rank ${rank}`);
    }
    assert.deepEqual(browser.errors, []);
} finally {
    await browser.close();
}
