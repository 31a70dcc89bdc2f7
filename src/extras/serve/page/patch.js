// What is on the page becomes what it should be, and only what differs is touched: so nobody who
// reads, types or has the focus somewhere is disturbed.

const EVENTS = ['click', 'keydown', 'submit', 'input', 'change', 'blur', 'pointerdown', 'pointermove', 'pointerup'];
const SEEN = 60; // elements whose inside is made before the page is drawn: more than are seen,
const AT_ONCE = 250; // and after that, without a pause in which somebody can type

/**
 * What is still to be made inside of an element.
 *
 * @type {WeakMap<Node, {of: string, children: () => Element[]}>}
 */
const wanted = new WeakMap();
/** Of what the inside of an element on the page was made. @type {WeakMap<Node, string>} */
const made = new WeakMap();

/**
 * The children of an element are made when it gets onto the page, or soon after, and not at all if
 * one is there whose children were made of the same.
 *
 * @param {Element} element
 * @param {string} of
 * @param {() => Element[]} children
 */
export const postpone = (element, of, children) => void wanted.set(element, { of, children });

/** @param {Element} element */
function complete(element) {
    const inside = wanted.get(element);
    if (inside) {
        element.append(...inside.children());
        made.set(element, inside.of);
        wanted.delete(element);
    }
}

/**
 * What gets onto the page: its first parts are complete at once, the others when these are seen.
 *
 * @param {Element} element
 */
function completeAll(element) {
    const all = [element, ...element.querySelectorAll('*')].filter((one) => wanted.has(one));
    all.splice(0, SEEN).forEach(complete);
    const others = () => {
        if (all.length > 0) {
            all.splice(0, AT_ONCE).forEach(complete);
            setTimeout(others);
        }
    };
    requestAnimationFrame(() => setTimeout(others));
}

/** @param {Element} old @param {Element} fresh */
function patchAttributes(old, fresh) {
    for (const { name } of [...old.attributes]) {
        if (!fresh.hasAttribute(name) && name !== 'open') {
            old.removeAttribute(name);
        }
    }
    for (const { name, value } of fresh.attributes) {
        if (old.getAttribute(name) !== value) {
            old.setAttribute(name, value);
        }
    }
    for (const event of EVENTS) {
        /** @type {any} */ (old)[`on${event}`] = /** @type {any} */ (fresh)[`on${event}`];
    }
}

/** @param {Element} same @param {Element} next */
function patchElement(same, next) {
    const of = wanted.get(next)?.of;
    const kept = same instanceof HTMLElement && (same.dataset.asked || same.dataset.live);
    if (kept || (of !== undefined && (made.get(same) ?? wanted.get(same)?.of) === of)) {
        return;
    }
    wanted.delete(same);
    complete(next);
    patchAttributes(same, next);
    patch(same, next);
    if (of !== undefined) {
        made.set(same, of);
    }
}

/** @param {Node | null} node */
const keyOf = (node) => (node instanceof HTMLElement ? node.dataset.key : undefined);

/**
 * Give `old` the children of `fresh`. Elements with a key are known again by that.
 *
 * @param {Element} old
 * @param {ParentNode} fresh
 */
export function patch(old, fresh) {
    const keys = new Set([...fresh.children].map(keyOf));
    const there = new Map([...old.children].map((child) => [keyOf(child), child]));
    let at = old.firstChild;
    for (const next of [...fresh.childNodes]) {
        while (at && keyOf(at) !== undefined && !keys.has(keyOf(at))) {
            const gone = at;
            at = at.nextSibling;
            gone.remove();
        }
        const key = keyOf(next);
        const same = key === undefined ? (keyOf(at) === undefined ? at : null) : there.get(key);
        if (!same || same.nodeName !== next.nodeName) {
            if (next instanceof Element) {
                completeAll(next);
            }
            old.insertBefore(next, at);
            continue;
        }
        if (same === at) {
            at = at.nextSibling;
        } else {
            old.insertBefore(same, at);
        }
        if (same instanceof Element && next instanceof Element) {
            patchElement(same, next);
        } else if (same.nodeValue !== next.nodeValue) {
            same.nodeValue = next.nodeValue;
        }
    }
    while (at) {
        const gone = at;
        at = at.nextSibling;
        gone.remove();
    }
}
