// Chromium without a window, for tests: CDP over a pipe, so that no package is needed beside node.
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** A page in a browser of its own, which a test uses as somebody would: with a pointer and keys. */
export class Browser {
    #next = 1;
    /** @type {Map<number, {resolve: (value: any) => void, reject: (error: Error) => void}>} */
    #waiting = new Map();
    /** @type {string | undefined} */
    #session;
    /** @type {string[]} what went wrong in the page */
    errors = [];
    /** @type {Record<string, {headers: Record<string, string>, body: string}>} */
    #stand_ins = {};

    /** @param {string} program */
    constructor(program) {
        this.folder = mkdtempSync(join(tmpdir(), 'cairn-browser-'));
        this.process = spawn(
            program,
            [
                '--headless=new',
                '--no-sandbox',
                '--disable-gpu',
                '--disable-dev-shm-usage',
                '--disable-background-networking',
                '--disable-component-update',
                '--no-first-run',
                '--window-size=1280,800',
                '--remote-debugging-pipe',
                `--user-data-dir=${this.folder}`,
                'about:blank',
            ],
            { stdio: ['ignore', 'ignore', 'ignore', 'pipe', 'pipe'] },
        );
        this.to = /** @type {import('node:stream').Writable} */ (this.process.stdio[3]);
        const from = /** @type {import('node:stream').Readable} */ (this.process.stdio[4]);
        /** @type {Buffer[]} */
        let parts = [];
        from.on('data', (/** @type {Buffer} */ data) => {
            let end;
            while ((end = data.indexOf(0)) >= 0) {
                this.#take(JSON.parse(Buffer.concat([...parts, data.subarray(0, end)]).toString()));
                parts = [];
                data = data.subarray(end + 1);
            }
            parts.push(data);
        });
        this.process.on('exit', () => {
            for (const { reject } of this.#waiting.values()) {
                reject(new Error('the browser has ended'));
            }
        });
    }

    /** @param {any} message */
    #take(message) {
        const waiting = this.#waiting.get(message.id);
        this.#waiting.delete(message.id);
        if (message.error) {
            waiting?.reject(new Error(message.error.message));
        } else {
            waiting?.resolve(message.result);
        }
        if (message.method === 'Runtime.exceptionThrown') {
            const { exceptionDetails: what } = message.params;
            this.errors.push(what.exception?.description ?? what.text);
        }
        if (message.method === 'Fetch.requestPaused') {
            const { headers, body } = this.#stand_ins[message.params.request.url];
            void this.send('Fetch.fulfillRequest', {
                requestId: message.params.requestId,
                responseCode: 200,
                responseHeaders: Object.entries(headers).map(([name, value]) => ({ name, value })),
                body: Buffer.from(body).toString('base64'),
            });
        }
        if (message.method === 'Log.entryAdded' && message.params.entry.level === 'error') {
            this.errors.push(message.params.entry.text);
        }
    }

    /**
     * @param {string} method
     * @param {object} [params]
     * @param {string} [sessionId]
     * @returns {Promise<any>}
     */
    send(method, params = {}, sessionId = this.#session) {
        const id = this.#next++;
        this.to.write(`${JSON.stringify({ id, method, params, sessionId })}\0`);
        return new Promise((resolve, reject) => this.#waiting.set(id, { resolve, reject }));
    }

    /** @param {string} url */
    async open(url) {
        if (this.#session === undefined) {
            const { targetInfos } = await this.send('Target.getTargets');
            const { targetId } = targetInfos.find((/** @type {any} */ target) => target.type === 'page');
            this.#session = (await this.send('Target.attachToTarget', { targetId, flatten: true })).sessionId;
            await this.send('Runtime.enable');
            await this.send('Log.enable');
        }
        await this.send('Page.navigate', { url });
    }

    /**
     * What these addresses answer from now on, instead of the server.
     * @param {Record<string, {headers: Record<string, string>, body: string}>} answers
     */
    async standIn(answers) {
        this.#stand_ins = answers;
        await this.send('Fetch.enable', { patterns: Object.keys(answers).map((urlPattern) => ({ urlPattern })) });
    }

    /**
     * The value of an expression in the page; promises are awaited.
     * @param {string} expression
     * @returns {Promise<any>}
     */
    async value(expression) {
        const options = { expression, awaitPromise: true, returnByValue: true };
        const { result, exceptionDetails: fault } = await this.send('Runtime.evaluate', options);
        if (fault) {
            throw new Error(fault.exception?.description ?? fault.text);
        }
        return result.value;
    }

    /**
     * The value of an expression in a frame of the page, which may have a process of its own.
     * undefined: there is no frame yet, or its document was just replaced.
     *
     * @param {string} expression
     * @returns {Promise<any>}
     */
    async valueInFrame(expression) {
        try {
            return await this.#askFrame(expression);
        } catch (error) {
            const gone = /Cannot find context|No frame|Session with given id|No target|navigated or closed/;
            if (error instanceof Error && gone.test(error.message)) {
                return undefined;
            }
            throw error;
        }
    }

    /**
     * @param {string} expression
     * @returns {Promise<any>}
     */
    async #askFrame(expression) {
        const { targetInfos } = await this.send('Target.getTargets');
        const apart = targetInfos.find((/** @type {any} */ target) => target.type === 'iframe');
        if (apart) {
            const { sessionId } = await this.send('Target.attachToTarget', { targetId: apart.targetId, flatten: true });
            return (await this.send('Runtime.evaluate', { expression, returnByValue: true }, sessionId)).result.value;
        }
        const { frameTree } = await this.send('Page.getFrameTree');
        const frameId = frameTree.childFrames?.[0].frame.id;
        if (!frameId) {
            return undefined;
        }
        const { executionContextId: contextId } = await this.send('Page.createIsolatedWorld', { frameId });
        return (await this.send('Runtime.evaluate', { expression, contextId, returnByValue: true })).result.value;
    }

    /**
     * Until the expression is true.
     * @param {string} expression
     */
    async until(expression) {
        const condition = `new Promise((done) => {
            const look = () => ((${expression}) ? done(true) : setTimeout(look, 10));
            look();
        })`;
        await this.value(condition);
    }

    /**
     * @param {'mouseMoved' | 'mousePressed' | 'mouseReleased'} type
     * @param {number} x
     * @param {number} y
     */
    async mouse(type, x, y) {
        const held = type === 'mouseMoved' ? {} : { button: 'left', clickCount: 1 };
        await this.send('Input.dispatchMouseEvent', { type, x, y, ...held });
    }

    /**
     * @param {number} x
     * @param {number} y
     */
    async click(x, y) {
        await this.mouse('mousePressed', x, y);
        await this.mouse('mouseReleased', x, y);
    }

    /**
     * @param {string} key
     * @param {number} [times] that the keyboard sends it while it is held
     */
    async press(key, times = 1) {
        const text = key === 'Enter' ? '\r' : key.length === 1 ? key : undefined;
        const code = { Enter: 13, Tab: 9 }[key];
        for (let i = 0; i < times; i++) {
            const what = { type: 'keyDown', key, text, windowsVirtualKeyCode: code, autoRepeat: i > 0 };
            await this.send('Input.dispatchKeyEvent', what);
        }
        await this.send('Input.dispatchKeyEvent', { type: 'keyUp', key, windowsVirtualKeyCode: code });
    }

    /** @param {string} path */
    async picture(path) {
        const { writeFileSync } = await import('node:fs');
        writeFileSync(path, Buffer.from((await this.send('Page.captureScreenshot')).data, 'base64'));
    }

    async close() {
        const ended = new Promise((resolve) => this.process.once('exit', resolve));
        const late = setTimeout(() => this.process.kill('SIGKILL'), 10000);
        this.send('Browser.close').catch(() => {}); // which may end it before it answers
        await ended;
        clearTimeout(late);
        rmSync(this.folder, { recursive: true, force: true, maxRetries: 10 });
    }
}
