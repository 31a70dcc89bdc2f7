// The processes of a job's ranks.
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const HEARTBEATS = fileURLToPath(new URL('../../heartbeats', import.meta.url));

/**
 * @param {string} dir
 * @param {number} rank
 */
export function rankPid(dir, rank) {
    return Number(/ pid (\d+)/.exec(execFileSync(HEARTBEATS, [dir, String(rank)], { encoding: 'utf8' }))?.[1]);
}
