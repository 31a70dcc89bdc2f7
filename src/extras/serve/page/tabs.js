// The tabs of the page. It has only those behind which this server has something.
import { ask } from './ask.js';

const RUN = 'jobs/current';

const links = [...document.querySelectorAll('nav a')];
const pathOf = (/** @type {Element} */ link) => link.getAttribute('href')?.slice(1).split('?')[0] ?? '';

/** @param {string[]} paths */
function reveal(paths) {
    links.filter((link) => paths.includes(pathOf(link))).forEach((link) => link.removeAttribute('hidden'));
}

/** A server that starts jobs, or has done so, is about all of them. Any other one is about DIR. */
async function findTabs() {
    const forMany = ['jobs', 'services', 'keys', 'locks'];
    if ((await ask('programs')).value.programs.length > 0) {
        return forMany;
    }
    /** @type {{directory: string}[]} */
    const jobs = (await ask('jobs')).value.jobs;
    if (jobs.some(({ directory }) => directory.includes('/'))) {
        return forMany;
    }
    return jobs.length === 0 ? ['jobs'] : [RUN];
}

/** @type {string | undefined} */
let home;

/** Shows the tabs, once the server answers, and returns the path on which the page opens. */
export async function showTabs() {
    try {
        if (home === undefined) {
            const tabs = await findTabs();
            home = tabs[0];
            reveal(tabs);
            ask('data').then(
                ({ value }) => reveal(value.data.length > 0 ? ['data'] : []),
                () => reveal(['data']), // its page says what is wrong
            );
        }
        return home;
    } catch {
        return 'jobs'; // its panel says what is wrong, or asks for a token
    }
}

/** @param {string} path that the page shows */
export function markTab(path) {
    const root = (/** @type {string} */ text) => text.split(/[/?]/)[0];
    links.forEach((link) => (link.ariaCurrent = root(pathOf(link)) === root(path) ? 'page' : null));
}
