// Searching the texts of all events that are shown, without keeping the reader waiting.
import { describe, nameOf, namedEvent } from './text.js';

/** @typedef {import('./scene.js').Scene} Scene */

const SLICE = 8; // milliseconds, and then the page may do something else

/**
 * The name of an event finds it; other words find what is described so. A newer search ends an
 * older one.
 * @param {Scene} scene
 * @param {string} words
 * @param {AbortSignal} signal
 * @param {(found: number) => void} tell now and then
 * @returns {Promise<number[]>} sorted by time
 */
export async function find(scene, words, signal, tell) {
    const { h, ids } = scene;
    const named = namedEvent(h, words);
    if (named !== undefined) {
        return [named];
    }
    const wanted = words.trim().toLowerCase();
    const found = [];
    let until = performance.now() + SLICE;
    for (let i = 0; i < ids.length && wanted !== ''; i++) {
        if (describe(h, ids[i]).toLowerCase().includes(wanted)) {
            found.push(ids[i]);
        }
        if (i % 256 === 255 && performance.now() > until) {
            tell(found.length);
            await new Promise((resume) => setTimeout(resume));
            if (signal.aborted) {
                return [];
            }
            until = performance.now() + SLICE;
        }
    }
    return found.sort((a, b) => scene.x[a] - scene.x[b]);
}

/**
 * "0-3, 7" as a test of numbers; undefined: it is none.
 * @param {string} text
 * @returns {((process: number) => boolean) | undefined}
 */
export function readProcesses(text) {
    const parts = text.split(/[\s,]+/).filter((part) => part !== '');
    const ranges = parts.map((part) => /^(\d+)(?:-(\d+))?$/.exec(part));
    if (ranges.includes(null)) {
        return undefined;
    }
    const pairs = ranges.map((range) => [Number(range?.[1]), Number(range?.[2] ?? range?.[1])]);
    return (process) => pairs.length === 0 || pairs.some(([from, to]) => process >= from && process <= to);
}

/**
 * @param {Scene} scene
 * @param {number} id
 */
export function sentence(scene, id) {
    const { h } = scene;
    return `${nameOf(h, id)} ${describe(h, id)}`;
}
