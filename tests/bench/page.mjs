// node page.mjs PAGE.html: the seconds until the diagram is drawn, and the frames a second while it
// is moved, at the slowest of three scales.
import { Browser } from '../support/browser.mjs';

const FRAMES = 60;
const move = `(async () => {
    const diagram = document.getElementById('diagram');
    const begun = await new Promise(requestAnimationFrame);
    let now = begun;
    for (let i = 0; i < ${FRAMES}; i++) {
        const deltaX = i < ${FRAMES / 2} ? 15 : -15;
        diagram.dispatchEvent(new WheelEvent('wheel', { deltaX, bubbles: true, cancelable: true }));
        now = await new Promise(requestAnimationFrame);
    }
    return (${FRAMES} * 1000) / (now - begun);
})()`;

const browser = new Browser('chromium');
try {
    await browser.open(`file://${encodeURI(process.argv[2])}`);
    await browser.until("performance.getEntriesByName('drawn').length > 0");
    const drawn = await browser.value("performance.getEntriesByName('drawn')[0].startTime");
    let frames = Infinity;
    for (const closer of [0, 3, 9]) {
        await browser.value("document.getElementById('diagram').focus()");
        for (let i = 0; i < closer; i++) {
            await browser.press('+');
        }
        frames = Math.min(frames, await browser.value(move));
    }
    console.log(`SAMPLE\tdrawn\t${drawn / 1000}\nSAMPLE\tframes\t${frames}`);
} finally {
    await browser.close();
}
