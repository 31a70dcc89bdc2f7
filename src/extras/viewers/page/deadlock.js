// DIR/deadlock.html: the cycle of waits above the diagram, which opens on the ranks' last events.

/** @typedef {import('./diagram.js').Diagram} Diagram */

/**
 * @typedef {object} Deadlock
 * @property {string} headline
 * @property {{rank: number, call: string | null}[]} cycle each waits for the next one
 * @property {string[]} lines the report
 */

const RING_NODES = 8; // a longer cycle has a gap
const RING_RADIUS = 62;
const NODE_RADIUS = 15;
const ROWS_IN_SIGHT = 16;

/** @returns {Deadlock | undefined} */
export function readDeadlock() {
    const text = document.getElementById('deadlock-data')?.textContent;
    return text ? JSON.parse(text) : undefined;
}

/**
 * The ranks to show at first, as the field "Processes" takes them. "": all.
 * @param {Deadlock} deadlock
 * @param {number} processes
 */
export function ranksOfInterest({ cycle }, processes) {
    return processes <= ROWS_IN_SIGHT || cycle.length === processes ? '' : cycle.map(({ rank }) => rank).join(', ');
}

/**
 * @param {Element} parent
 * @param {string} name
 * @param {Record<string, string | number>} attributes
 * @param {string} [text]
 */
function addShape(parent, name, attributes, text = '') {
    const shape = document.createElementNS(parent.namespaceURI, name);
    Object.entries(attributes).forEach(([key, value]) => shape.setAttribute(key, String(value)));
    shape.textContent = text;
    parent.append(shape);
    return shape;
}

/**
 * @param {Element} ring
 * @param {Deadlock['cycle']} cycle
 * @param {(rank: number) => void} visit
 */
function drawRing(ring, cycle, visit) {
    const nodes = cycle.length <= RING_NODES ? cycle : [...cycle.slice(0, RING_NODES - 2), undefined, cycle.at(-1)];
    const turn = (2 * Math.PI) / nodes.length;
    const gap = (NODE_RADIUS + 3) / RING_RADIUS;
    const at = (/** @type {number} */ angle, radius = RING_RADIUS) => [
        -radius * Math.cos(angle),
        -radius * Math.sin(angle),
    ];
    nodes.forEach((node, i) => {
        const [x, y] = at(i * turn);
        const [labelX, labelY] = at(i * turn, RING_RADIUS + NODE_RADIUS + 8);
        const arc = `A ${RING_RADIUS} ${RING_RADIUS} 0 ${nodes.length === 1 ? 1 : 0} 1`;
        addShape(ring, 'path', { class: 'waits', d: `M ${at(i * turn + gap)} ${arc} ${at((i + 1) * turn - gap)}` });
        if (node === undefined) {
            addShape(ring, 'text', { x, y }, '...');
            return;
        }
        const button = addShape(ring, 'g', { role: 'button', tabindex: 0, 'aria-label': `rank ${node.rank}` });
        addShape(button, 'circle', { cx: x, cy: y, r: NODE_RADIUS });
        addShape(button, 'text', { x, y }, String(node.rank));
        const side = Math.abs(labelX) < 1 ? '' : labelX < 0 ? 'left' : 'right';
        addShape(ring, 'text', { class: side, x: labelX, y: labelY }, node.call ?? '');
        button.addEventListener('click', () => visit(node.rank));
        button.addEventListener('keydown', (event) => {
            if (event instanceof KeyboardEvent && event.key === 'Enter') {
                visit(node.rank);
            }
        });
    });
}

/**
 * @param {Deadlock} deadlock
 * @param {Diagram} diagram
 */
export function showDeadlock({ headline, cycle, lines }, diagram) {
    const panel = /** @type {HTMLElement} */ (document.getElementById('deadlock'));
    const { h } = diagram.frame.scene;
    /** @type {Map<number, number>} */
    const lastEvents = new Map();
    for (const line of h.lines.filter(({ role, count }) => !role && count > 0)) {
        lastEvents.set(line.process, line.end - 1);
    }
    panel.hidden = false;
    panel.querySelector('h2')?.replaceChildren(headline);
    for (const line of lines) {
        panel.querySelector('ul')?.append(Object.assign(document.createElement('li'), { textContent: line }));
    }
    drawRing(/** @type {Element} */ (panel.querySelector('svg')), cycle, (rank) => {
        const id = lastEvents.get(rank);
        if (id !== undefined) {
            diagram.visit(id);
        }
    });
    const ends = cycle.flatMap(({ rank }) => lastEvents.get(rank) ?? []);
    diagram.resize();
    diagram.setFound(ends);
    if (ends.length > 0) {
        const { x } = diagram.frame.scene;
        const last = ends.reduce((most, id) => Math.max(most, x[id]), -Infinity);
        const first = ends.reduce((least, id) => Math.min(least, x[id]), Infinity);
        const from = Math.max(first - 20, diagram.frame.scene.left);
        const margin = Math.max((last - from) * 0.1, 1);
        diagram.look(from - margin, last + margin);
    }
}
