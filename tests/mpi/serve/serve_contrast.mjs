// Whether the texts of the web UI can be read.
import assert from 'node:assert/strict';

/**
 * In the page: each text that is seen with less contrast than WCAG asks for (4.5 to 1), and how
 * bright the paper is. What is switched off may be faint.
 */
function seenTexts() {
    const numbers = (/** @type {string} */ color) => (color.match(/[\d.]+/g) ?? []).map(Number);
    const light = (/** @type {string} */ color) => {
        const [r, g, b] = numbers(color).map((part) => {
            const share = part / 255;
            return share <= 0.04045 ? share / 12.92 : ((share + 0.055) / 1.055) ** 2.4;
        });
        return 0.2126 * r + 0.7152 * g + 0.0722 * b;
    };
    const behind = (/** @type {Element | null} */ one) => {
        while (one && numbers(getComputedStyle(one).backgroundColor)[3] === 0) {
            one = one.parentElement;
        }
        return light(getComputedStyle(one ?? document.body).backgroundColor);
    };
    const faint = [];
    let count = 0;
    for (const one of document.querySelectorAll('body *')) {
        const says = [...one.childNodes].some((node) => node.nodeType === 3 && node.nodeValue?.trim());
        if (says && one.checkVisibility() && !one.closest(':disabled, option, svg, script')) {
            const [low, high] = [light(getComputedStyle(one).color), behind(one)].sort((a, b) => a - b);
            const contrast = (high + 0.05) / (low + 0.05);
            count++;
            if (contrast < 4.5) {
                faint.push(`${contrast.toFixed(1)} of ${one.localName}.${one.className}: ${one.textContent}`);
            }
        }
    }
    return { faint, count, paper: behind(document.body) };
}

/**
 * All texts can be read, by day and by night.
 *
 * @param {import('../../support/browser.mjs').Browser} browser
 */
export async function readable(browser) {
    for (const value of ['dark', 'light']) {
        await browser.send('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-color-scheme', value }] });
        const { faint, count, paper } = await browser.value(`(${seenTexts})()`);
        assert.deepEqual(faint, [], value);
        assert.ok(count > 10, `${count} texts`);
        assert.equal(paper < 0.2, value === 'dark', `${value}: the paper has ${paper}`);
    }
}
