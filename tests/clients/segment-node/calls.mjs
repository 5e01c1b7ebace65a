// What an app's server sends: a visitor who buys something, and turns out to be a customer.
import { Analytics } from '@segment/analytics-node';
import assert from 'node:assert/strict';

const server = process.argv[2];
const writeKey = process.env.WRITE_KEY ?? '';
const analytics = new Analytics({ writeKey, host: server, path: '/segment/v1/batch', maxRetries: 3 });
const failures = [];
analytics.on('error', (error) => failures.push(error));

analytics.track({ anonymousId: 'browser-1', event: 'Order Completed', properties: { total: 12.5, currency: 'EUR' } });
analytics.page({ anonymousId: 'browser-1', name: 'Thank you' });
analytics.identify({ userId: 'ann', anonymousId: 'browser-1', traits: { plan: 'gold', favouriteColour: 'green' } });
analytics.track({ userId: 'ann', event: 'Order Completed', properties: { total: 7.5 } });
analytics.track({ userId: 'ann', event: 'Mouse Moved' });
await analytics.closeAndFlush({ timeout: 20000 });
assert.deepEqual(failures, []);

const headers = { authorization: `Bearer ${process.env.ADMIN_TOKEN}` };
const view = await (await fetch(`${server}/v1/customers/browser-1`, { headers })).json();
assert.equal(view.customer, 'ann');
assert.equal(view.tags.plan.value, 'gold');
assert.equal(view.tags.spent.value, 20);
assert.equal(view.tags.last_page.value, 'Thank you');
