// Services with what is in production and in staging.
import { fold, form, words } from './form.js';
import { badge, danger, make } from './make.js';
import { programs } from './programs.js';

/** @typedef {import('./main.js').Tools} Tools */

/** @param {any} service @param {string} slot @param {Tools} tools */
function deploy(service, slot, tools) {
    /** @type {Record<string, import('./form.js').Field>} */
    const fields = {
        name: { label: 'Name', needed: true, hint: 'v2' },
        program: { label: 'Program', needed: true, list: 'programs' },
        arguments: { label: 'Arguments', words: true },
        processes: { label: 'Ranks', value: '1', whole: [1, 4096] },
        ready: { label: 'Ready when this key is set' },
    };
    if (slot === 'staging' && service.production) {
        fields.from = { label: 'Start from the newest snapshot of production', choice: true };
    }
    return form('Deploy', fields, ({ from, ready, ...rest }) => {
        const body = { ...rest, arguments: words(rest.arguments), processes: Number(rest.processes) };
        const more = { ...(from && { from: 'production' }), ...(ready && { ready }) };
        return tools.act(`services/${service.name}/slots/${slot}`, { method: 'POST', body: { ...body, ...more } });
    });
}

/** @param {any} service @param {string} slot @param {Tools} tools */
function deployment(service, slot, tools) {
    const one = service[slot];
    const stop = () => tools.act(`services/${service.name}/slots/${slot}`, { method: 'DELETE' });
    return make(
        'div',
        { class: `slot ${slot}`, 'data-key': `${slot} ${one?.name ?? ''}` },
        make('h4', {}, slot === 'staging' ? 'Staging' : 'Production'),
        ...(one
            ? [
                  make('p', {}, make('b', {}, one.name), ' ', badge(one.state)),
                  make('p', {}, make('a', { href: `#jobs/${one.job}` }, `${one.program}: its job`)),
                  one.ready && make('p', { class: 'faint' }, 'Ready when it has set ', make('code', {}, one.ready)),
                  danger('Stop and delete', one.name, stop),
              ]
            : [make('p', { class: 'faint' }, 'Empty'), fold('Deploy', deploy(service, slot, tools))]),
    );
}

/** @type {import('./main.js').Viewer} */
export const show = (value, tools) => [
    make('h2', {}, 'Services'),
    programs(tools),
    fold(
        'Create a service',
        form('Create', { name: { label: 'Name', needed: true } }, (body) =>
            tools.act('services', { method: 'POST', body }),
        ),
    ),
    value.services.length === 0 && make('p', { class: 'faint' }, 'No services yet.'),
    ...value.services.map((/** @type {any} */ service) => {
        const body = { production: service.production?.name ?? null, source: service.staging?.name };
        const swap = () => tools.act(`services/${service.name}`, { method: 'POST', body });
        return make(
            'section',
            { class: 'service', 'aria-label': `service ${service.name}`, 'data-key': service.name },
            make('h3', {}, service.name),
            deployment(service, 'production', tools),
            make(
                'button',
                { class: 'swap', disabled: service.staging?.state !== 'running', click: swap },
                service.staging ? `Swap: ${service.staging.name} into production` : 'Swap',
            ),
            deployment(service, 'staging', tools),
            !service.production &&
                !service.staging &&
                danger('Delete', `service ${service.name}`, () =>
                    tools.act(`services/${service.name}`, { method: 'DELETE' }),
                ),
        );
    }),
    value.next && make('p', {}, make('a', { href: `#services${value.next}` }, 'More services')),
];
