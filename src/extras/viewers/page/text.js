// Events in words, the same as `cairn trace list` has them (text.c).
import { lineOf } from './past.js';

/** @typedef {import('./history.js').History} History */

/** By role. */
export const ROLES = ['process', 'consensus', 'clients'];

/** By the stream of a Paxos message. */
export const PHASES = ['prepare', 'promise', 'accept', 'accepted'];

/**
 * PROCESS, and after a recovery PROCESS.INCARNATION; with a letter if it is not the program.
 * @param {import('./history.js').Line} line
 */
export function nameOfLine({ role, process, incarnation }) {
    return `${['', 'c', 'k'][role]}${process}${incarnation === 0 ? '' : `.${incarnation}`}`;
}

/**
 * @param {History} h
 * @param {number} id
 */
export function nameOf(h, id) {
    const line = h.lines[lineOf(h, id)];
    return `${nameOfLine(line)}:${line.dropped + id - line.first + 1}`;
}

/**
 * The event of this name, or undefined.
 * @param {History} h
 * @param {string} name
 */
export function namedEvent(h, name) {
    const found = /^([ck]?\d+(?:\.[1-9]\d*)?)(?:\.0)?:(\d+)$/.exec(name.trim());
    const line = h.lines.find((l) => nameOfLine(l) === found?.[1]);
    if (found === null || line === undefined) {
        return undefined;
    }
    const id = line.first + Number(found[2]) - line.dropped - 1;
    return id >= line.first && id < line.end ? id : undefined;
}

/**
 * What a process did with the coordination service.
 * @param {History} h
 * @param {number} id
 */
function describeAccess(h, id) {
    const key = h.lines[lineOf(h, id)].labels[h.peer[id]];
    const second = (h.stream[id] & 1) !== 0;
    const whom = (h.stream[id] & 2) !== 0 ? ', for a client outside' : '';
    switch (h.kinds[h.kind[id]]) {
        case 'read':
            return `reads the key ${key}, revision ${h.number[id]}${whom}`;
        case 'write':
            return `writes the key ${key}${second ? ' on a condition' : ''}, revision ${h.number[id]}${whom}`;
        case 'acquire':
            return (second ? `leaves ${key}` : `gets ${key}, token ${h.number[id]}`) + whom;
        default:
            return (second ? `comes to ${key}` : `gives ${key} back`) + whom;
    }
}

/**
 * @param {History} h
 * @param {number} id of a Paxos message
 */
function describePhase(h, id) {
    return `${PHASES[h.stream[id]]} for ${h.stream[id] < 2 ? 'ballot' : 'slot'} ${h.number[id]}`;
}

/**
 * @param {History} h
 * @param {number} id
 */
export function describe(h, id) {
    const number = h.number[id];
    const peer = h.peer[id];
    const message = h.stream[id] === 1 ? 'collective message' : 'message';
    switch (h.kinds[h.kind[id]]) {
        case 'local': {
            const label = h.lines[lineOf(h, id)].labels[number];
            return label ? `local event: ${label}` : 'local event';
        }
        case 'send':
            return `sends ${message} ${number} to ${peer}`;
        case 'receive':
            return `receives ${message} ${number} from ${peer}`;
        case 'marker':
            return `marker of snapshot ${number} from ${peer}`;
        case 'record':
            return `is recorded for snapshot ${number}`;
        case 'in channel':
            return `the snapshot has ${message} ${number} from ${peer} in its channel`;
        case 'commit':
            return `snapshot ${number} is committed`;
        case 'suspicion':
            return `suspects process ${peer}`;
        case 'death':
            return `process ${peer} is lost`;
        case 'recovery':
            return `resumes from snapshot ${number}`;
        case 'read':
        case 'write':
        case 'acquire':
        case 'release':
            return describeAccess(h, id);
        case 'join':
            return 'joins';
        case 'leave':
            return 'leaves';
        case 'wait':
            return `has waited ${number} us`;
        case 'ballot':
            return `stands for election with ballot ${number}`;
        case 'promise':
            return `promises ballot ${number} of ${peer}`;
        case 'chosen':
            return `slot ${number} is chosen`;
        case 'value':
            return `the value chosen there is ${number.toString(16).padStart(8, '0')}`;
        case 'match':
            return `gets message ${number} of ${peer}${(h.stream[id] & 1) !== 0 ? ', and asked for one from any source' : ''}`;
        case 'tag':
            return `that message has tag ${number}`;
        case 'paxos send':
            return `sends ${describePhase(h, id)} to ${peer}`;
        case 'paxos receive':
            return `receives ${describePhase(h, id)} from ${peer}`;
        case 'unreceived':
            return `no receive has matched message ${number} from ${peer}`;
        default:
            return 'nothing';
    }
}

/**
 * Seconds with the unit that suits them.
 * @param {number} seconds
 */
export function duration(seconds) {
    const size = Math.abs(seconds);
    const [unit, scale] = size >= 1 || size === 0 ? ['s', 1] : size >= 1e-3 ? ['ms', 1e3] : ['µs', 1e6];
    return `${Number((seconds * scale).toPrecision(7))} ${unit}`;
}
